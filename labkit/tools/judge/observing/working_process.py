"""Find the child process that is working on a task, so that a trial can kill only that one.

The out-of-memory killer picks a single process. If that is the one with the connection to RabbitMQ, the task is
requeued, just as when the whole program is killed. If it is a child, the parent decides what happens to the task.

Activity only suggests a candidate. The proof is to suspend it: a task that finishes anyway was running elsewhere.
"""

import re
import time
from collections.abc import Sequence
from dataclasses import dataclass, replace

import psutil

from labkit.base.log import ignoring
from labkit.base.processes import INSPECTION_ERRORS
from labkit.tools.judge.observing.process_activity import Activity, ProcessWatch, descendants
from labkit.tools.judge.running.tapped_program import TappedProgram
from labkit.tools.judge.running.task_log import WHOLE_WORK, TaskDelivery, TriedTask
from labkit.tools.judge.running.trial_runner import STUCK_AFTER, TrialRunner

TASK_SECONDS = 1.0
MAX_SECONDS = 10.0
MIN_SECONDS = 0.3  # a shorter task is over before its process can be found
UNDER_WAY = 0.4  # share of a task's time after which its process is picked
MARGIN = 1.0  # seconds that a task must be overdue to prove that the suspended process was working on it
STRETCHES = (1.0, 1.5, 2.5, 4.0)  # of the task in each attempt: on a busy machine, the search can be too slow
LOOK_INTERVAL = 0.1  # seconds between two looks for child processes
MAX_ACK_DELAY = 1.5  # seconds from the end of the work in a child to the parent's acknowledgement


@dataclass(frozen=True)
class Suspect:
    """A child process, with the task that it is working on. ``seconds`` is how long that task takes."""

    activity: Activity
    watch: ProcessWatch
    history: TriedTask
    delivery: TaskDelivery
    seconds: float

    def kill(self) -> None:
        """Send SIGKILL to this process alone."""
        self.delivery.killed = time.perf_counter()
        with ignoring(psutil.NoSuchProcess):
            self.activity.process.kill()

    def done_by_another_process(self) -> bool:
        """Return True if another child could have done the whole task just before it was acknowledged."""
        self.watch.sample()
        if self.delivery.answered - self.delivery.killed < WHOLE_WORK * self.seconds:
            return False
        # An idle process may wake up now and then, but it reads nothing.
        reads_its_tasks = bool(self.activity.first_read)
        for other in self.watch.activities.values():
            began = other.first_read if reads_its_tasks else other.first_active
            if other is self.activity or not began:
                continue
            long_enough = other.last_active - began >= WHOLE_WORK * self.seconds
            if long_enough and other.last_active >= self.delivery.answered - MAX_ACK_DELAY:
                return True
        return False


class ChildProcesses:
    """The processes that a ``program`` has started, below the one that is connected to RabbitMQ."""

    def __init__(self, runner: TrialRunner, program: TappedProgram) -> None:
        self._runner = runner
        self._program = program
        self._main_processes = _connected_processes_and_their_parents(program)
        self._bystanders: set[psutil.Process] = set()  # active during a task that finished without them
        self._worker_command = ""  # of a child that has been shown to do the work
        self._usual_seconds = 0.0
        self._overhead = 0.0

    def current(self) -> list[psutil.Process]:
        """Return the child processes that exist right now."""
        return [process for process in descendants(self._program.pid) if process not in self._main_processes]

    def appear_during(self, tasks: Sequence[TriedTask]) -> bool:
        """Return True if the program has a child process at some point while it works on these tasks."""
        total = sum(history.task.seconds or TASK_SECONDS for history in tasks)
        deadline = time.perf_counter() + total + MARGIN
        while not self.current():
            if time.perf_counter() > deadline or all(history.finished for history in tasks):
                return False
            self._runner.wait_until(lambda: all(history.finished for history in tasks), LOOK_INTERVAL)
        return True

    def catch_at_work(self, seconds: float = TASK_SECONDS) -> Suspect | None:
        """Give the idle program a task, and return the child that is working on it, suspended.

        The task takes about that many ``seconds``. Return None if no child could be shown to do the work.
        """
        if not self._usual_seconds and not self._measure_a_task():
            return None
        for stretch in STRETCHES:
            watch = ProcessWatch(self.current)
            history = self._publish(min(MAX_SECONDS, stretch * seconds))
            if not self._runner.wait_until(lambda: history.deliveries, STUCK_AFTER):  # noqa: B023
                return None
            suspect = self.suspect(watch, history)
            if suspect and self._task_depends_on(suspect):
                self._worker_command = _command_without_numbers(suspect.activity.process)
                return suspect
            if not self._runner.finish([history]):
                return None
        return None

    def suspect(self, watch: ProcessWatch, history: TriedTask) -> Suspect | None:
        """Wait until the task's latest delivery is under way, and return the child most likely to be working on it."""
        delivery = history.deliveries[-1]
        seconds = history.task.seconds or self._usual_seconds
        self._runner.pause(delivery.time + UNDER_WAY * seconds - time.perf_counter())
        while delivery.held and time.perf_counter() < delivery.time + seconds + self._overhead:
            watch.sample()
            if candidates := self._candidates(watch):
                return Suspect(max(candidates, key=self._likelihood), watch, history, delivery, seconds)
            self._runner.pause(LOOK_INTERVAL)
        return None

    def _publish(self, seconds: float) -> TriedTask:
        (task,) = self._runner.source.make(1, seconds, measure=True)
        return self._runner.publish([replace(task, fails=True)])[0]  # the trial may not let it finish

    def _measure_a_task(self) -> bool:
        """Find out how long an undisturbed task takes. Return False if tasks are unsuitable for the search."""
        if self._runner.source.batch:  # an acknowledgement doesn't tell when one task ended
            return False
        history = self._publish(TASK_SECONDS)
        if not self._runner.finish([history]):
            return False
        seconds = history.task.seconds or history.answered_after
        if history.answered_after < max(MIN_SECONDS, WHOLE_WORK * seconds):
            return False
        self._usual_seconds = history.answered_after
        self._overhead = max(0.0, history.answered_after - seconds)
        return True

    def _candidates(self, watch: ProcessWatch) -> list[Activity]:
        """Return the active children, except for those that merely wait for an active child of their own."""
        active = [
            activity
            for activity in watch.activities.values()
            if activity.last_active and not activity.exited and activity.process not in self._bystanders
        ]
        parents = {parent for activity in active for parent in _parents(activity.process)}
        return [activity for activity in active if activity.process not in parents]

    def _task_depends_on(self, suspect: Suspect) -> bool:
        """Suspend the process, and return True if its task doesn't finish. Otherwise let it continue."""
        process = suspect.activity.process
        try:
            process.suspend()
        except psutil.Error:
            return False
        elapsed = time.perf_counter() - suspect.delivery.time
        timeout = max(0.0, suspect.seconds + 2 * self._overhead - elapsed) + MARGIN
        stalled = False
        try:
            stalled = not self._runner.wait_until(lambda: suspect.delivery.answer, timeout)
        finally:
            if not stalled:
                with ignoring(psutil.Error):
                    process.resume()
        if not stalled and elapsed < WHOLE_WORK * suspect.seconds:  # otherwise it may have finished already
            self._bystanders.add(process)
        return stalled

    def _likelihood(self, activity: Activity) -> tuple[bool, bool, bool, float, int]:
        """Prefer a process like a known worker, then a pool member that has read something, then a new or busy one."""
        looks_like_a_worker = _command_without_numbers(activity.process) == self._worker_command
        got_a_task = not activity.is_new and bool(activity.first_read)
        switches = activity.now.context_switches - activity.before.context_switches
        return looks_like_a_worker, got_a_task, activity.is_new, activity.cpu_seconds, switches


def _command_without_numbers(process: psutil.Process) -> str:
    with ignoring(*INSPECTION_ERRORS):
        return re.sub(r"\d+", "", " ".join(process.cmdline()))
    return ""


def _connected_processes_and_their_parents(program: TappedProgram) -> set[psutil.Process]:
    """Return the program's processes that opened a connection to its tap, and wrappers such as npm above them."""
    children = descendants(program.pid)
    if not children or _is_connected(program.pid, program):
        return set()
    connected = {process for process in children if _is_connected(process.pid, program)}
    # A forked child inherits the socket, so only the topmost process counts.
    owners = {process for process in connected if connected.isdisjoint(_parents(process))}
    return owners | {parent for process in owners for parent in _parents(process)}


def _is_connected(pid: int, program: TappedProgram) -> bool:
    with ignoring(*INSPECTION_ERRORS):
        sockets = psutil.Process(pid).net_connections("tcp")
        return any(socket.raddr and socket.raddr.port == program.tap.parameters.port for socket in sockets)
    return False


def _parents(process: psutil.Process) -> list[psutil.Process]:
    with ignoring(*INSPECTION_ERRORS):
        return process.parents()
    return []
