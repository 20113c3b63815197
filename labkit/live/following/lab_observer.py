"""Collect what the picture needs from a running lab and the ledger doesn't have: queues, settings, programs' output."""

import re
import threading
import time
from collections import defaultdict
from collections.abc import Callable
from functools import partial

from labkit.base.log import ignoring
from labkit.errors import LabError, QueueMissingError
from labkit.experiments.workspace import Workspace
from labkit.ledger.fate import never_existed
from labkit.live.following.program_output import ProgramOutput
from labkit.live.following.restart_check import RestartCheck
from labkit.live.state.observations import DeclaredQueue, Report, observations_of
from labkit.management.topology import Topology

REPORT = re.compile(r"^(started|redelivered|sent) (.+?) *$", re.MULTILINE)
# A worker's main thread prints this while its callback is already at work, so it can land in the middle of a report.
PROMPT = re.compile(r"Waiting for tasks\..*\n")
ANSWER_TIMEOUT = 3.0  # seconds that the last picture waits for the broker's answers
RECHECK_INTERVAL = 1.0  # seconds between two counts while tasks are unaccounted for after a restart
OVERFLOWED = "overflowed"  # stands for the output of a program that printed more than the lab keeps


class LabObserver:
    """Fills the ``Observations`` of the lab's current experiment.

    It asks the broker only when a new queue is used and after a restart, in a thread, so that drawing never waits.
    The exception is a queue that nobody has declared, which can't be drawn until it's known to exist.
    """

    def __init__(self, workspace: Workspace) -> None:
        self._workspace = workspace
        self._experiment = workspace.experiment
        self.ledger = self._experiment.ledger
        self._seen = observations_of(self.ledger)
        self._seen.seconds_per_dot = workspace.seconds_per_dot
        self.output = ProgramOutput()
        self.answers = 0  # how often the broker has told it something
        self._tasks_read = 0
        self._queues_asked = 0
        self._tasks_routed = 0
        self._existing_queues: set[str] = set()
        self._restart_check = RestartCheck(workspace, self.ledger)
        self._restarts_checked = 0
        self._recheck_due = 0.0  # monotonic
        self._asking: threading.Thread | None = None

    def read_output(self) -> bool:
        """Read what the programs have printed, and return True if any of it is new."""
        self._read_reports()
        return self.output.read(list(self._experiment.programs.launched))

    def _read_reports(self) -> None:
        """Read the lines that programs whose work no probe sees have printed since the last call."""
        seen = self._seen
        for name, program in list(self._experiment.programs.by_name.items()):
            seen.programs.add(name)
            # In this order, a program can't begin its work between the two looks without being skipped.
            output = program.output
            if self._experiment.programs.probes.sees(program):
                continue
            output = PROMPT.sub("", output)
            output = output[: output.rfind("\n") + 1]
            key = f"{name} {program.pid}"
            before = seen.printed.get(key, "")
            if before == OVERFLOWED or output == before:
                continue
            now = self.ledger.now()
            if not output.startswith(before):
                seen.printed[key] = OVERFLOWED
                seen.reports.append(Report(now, name, "overflow"))
                continue
            seen.printed[key] = output
            for verb, body in REPORT.findall(output, len(before)):
                seen.reports.append(Report(now, name, "sent" if verb == "sent" else "started", body))

    def read_queues(self) -> None:
        """Record the queues that are in use, in the order of their first use."""
        routing = self.ledger.routing
        queues = list(self._experiment.queues)
        for subscription in list(routing.subscriptions.values()):
            queues += subscription.queues
        if len(routing.queue_of) != self._tasks_read:
            self._tasks_read = len(routing.queue_of)
            queues += dict.fromkeys(list(routing.queue_of.values()))
        for queue in filter(None, queues):
            self._seen.queues.setdefault(queue, DeclaredQueue())

    def find_unroutable(self, task_count: int) -> None:
        """Record which of the new tasks were published through a tap to a queue that doesn't exist.

        Without the mandatory flag, no frame says so, and the tap takes more than a second to miss such a task.
        """
        ledger = self.ledger
        new_tasks = range(self._tasks_routed, task_count)
        self._tasks_routed = task_count
        if not ledger.message_ids.tapped:
            return
        by_queue: defaultdict[str, list[int]] = defaultdict(list)
        for task in new_tasks:
            by_queue[ledger.routing.queue_of.get(ledger.task_id(task), "")].append(task)
        for queue, tasks in by_queue.items():
            if queue and queue not in self._existing_queues and self._is_missing(queue):
                self._seen.unroutable.update(tasks)

    def _is_missing(self, queue: str) -> bool:
        if never_existed(queue, self.ledger):
            with ignoring(LabError):
                try:
                    self._workspace.session.depth(queue)
                except QueueMissingError:
                    return True
        self._existing_queues.add(queue)
        return False

    def ask_broker(self, *, broker_down: bool, restarts: int) -> None:
        """Start asking for the settings of new queues, and for what has survived a restart."""
        if broker_down or (self._asking is not None and self._asking.is_alive()):
            return
        if restarts > self._restarts_checked:
            self._restarts_checked = restarts
            self._ask(self._check_survivors)
        elif len(self._seen.queues) > self._queues_asked:
            self._queues_asked = len(self._seen.queues)
            self._ask(self._read_settings)
        elif self._needs_recheck():
            self._ask(self._check_survivors)

    def _needs_recheck(self) -> bool:
        """Return True if missing tasks may have turned up: a quorum queue seems empty until it has elected a leader."""
        if self._experiment.stopped or not self._seen.unaccounted_after_restart:
            return False
        return time.monotonic() > self._recheck_due

    def check_result(self, *, restarts: int) -> None:
        """After a restart, count the queues for the last picture, unless ``Lab.finish`` has done that."""
        if not restarts or self._experiment.stopped:
            return
        if self.wait_for_answers():
            self._ask(partial(self._check_survivors, final=True))
            if self.wait_for_answers():
                return
        self._restart_check.give_up()

    def _ask(self, question: Callable[[], None]) -> None:
        self._asking = threading.Thread(target=question, name="live view asks the broker", daemon=True)
        self._asking.start()

    def wait_for_answers(self) -> bool:
        """Wait until the broker has answered, for at most ``ANSWER_TIMEOUT``. Return False if it hasn't."""
        if self._asking is None:
            return True
        self._asking.join(ANSWER_TIMEOUT)
        return not self._asking.is_alive()

    def _read_settings(self) -> None:
        topology = Topology.of(self._workspace.broker)
        for name in list(self._seen.queues):
            if (queue := topology.queues.get(name)) is not None:
                targets = frozenset(
                    topology.dead_letter_queues(name, [name]) & (topology.queues.keys() - {name})
                )
                self._seen.queues[name] = DeclaredQueue(queue.durable, targets, queue.delays)
        self.answers += 1

    def _check_survivors(self, *, final: bool = False) -> None:
        self._restart_check.count(final=final)
        self._recheck_due = time.monotonic() + RECHECK_INTERVAL
        self.answers += 1
