"""The trials ``stop`` and ``deploy``: SIGTERM during a short task, and during a long one.

docs/own-system/judge.md has the verdicts.
"""

import sys
import time
from dataclasses import replace

from labkit.base.words import duration
from labkit.tools.judge.observing.unfinished import expect_done, expect_held_task, rejected_good_task
from labkit.tools.judge.running.tapped_program import TappedProgram
from labkit.tools.judge.running.task_log import WHOLE_WORK, TaskDelivery, TriedTask
from labkit.tools.judge.running.trial_runner import STUCK_AFTER, NothingTriedError, TrialRunner
from labkit.tools.judge.trials.fault_trials import FAULT_TIMEOUT, TASK_SECONDS
from labkit.tools.judge.verdicts import TrialResult, failed, left_out, not_shown, passed, warning

SIGTERM_TIMEOUT = 10.0  # seconds in which a program must exit after SIGTERM, on top of the time for its task
LONG_SECONDS = 15.0  # longer than the 10 s after which many libraries stop waiting for a task
MIN_LONG_SECONDS, MAX_LONG_SECONDS = 12.0, 120.0  # of a user's task that can stand in for it
STARTING_SECONDS = 0.15  # in which a worker starts on a short task
UNDER_WAY = 1.0  # seconds after its delivery when a task has surely been started
FINISHED_SHARE = 0.95  # of a long task's time: a worker that answers or exits sooner hasn't finished it
WATCHED_SECONDS = 2.0  # for which the other worker must keep a redelivered task, instead of dropping it
SAME_TIME = 1.5  # seconds by which two runs of a long task may differ
WINDOWS_STOP_ADVICE = (
    "In Python, give every wait in the main thread a timeout, as in event.wait(1). In other languages, exit on Ctrl-C."
    " Alternatively, run this trial on Linux or macOS."
)


def program_stopped(runner: TrialRunner) -> TrialResult:
    """Send SIGTERM to one of two programs, as every deployment does; pass if it exits and no task is lost."""
    runner.start("Ada", "Ben")
    runner.publish_new(8, TASK_SECONDS)
    program, _ = expect_held_task(runner)
    delivery = _delivery_in_progress(runner, program)
    stopped = time.perf_counter()
    timeout = SIGTERM_TIMEOUT + max(history.task.seconds or 0 for history in runner.log.tasks)
    if not _stop(runner, program, timeout):
        what = f"The worker was still running {timeout:g} s after SIGTERM"
        if sys.platform == "win32":
            return _only_imitated(what)
        return failed(what, runner.advise("stop", program))
    runner.wait_until(lambda: delivery.answer, FAULT_TIMEOUT)
    expect_done(runner)
    if delivery.answer != "ack":
        what = (
            "Nothing was lost, but the worker exited without acknowledging its task, so the other worker had to take"
            " over"
        )
        return warning(what, runner.advise("stop", program))
    if delivery.answered < stopped:
        raise NothingTriedError("SIGTERM arrived while the worker was between tasks")
    hurried = [history for history in runner.log.tasks if _was_hurried(history)]
    if len(hurried) == 1 and hurried[0].deliveries == [delivery] and not hurried[0].task.from_user:
        what = (
            f"On SIGTERM, the worker acknowledged its task without doing the work, only {duration(delivery.seconds)}"
            " after delivery"
        )
        return failed(what, runner.advise("stop", program))
    return passed("The worker finished its task and exited")


def stopped_during_long_task(runner: TrialRunner) -> TrialResult:
    """Send SIGTERM to one of two programs early in a long task; pass if it finishes and acknowledges that task."""
    (task,) = runner.source.make(1, LONG_SECONDS, measure=True)
    seconds = task.seconds or 0.0
    if not MIN_LONG_SECONDS <= seconds <= MAX_LONG_SECONDS:
        return left_out(
            f"None of the tasks takes around {LONG_SECONDS:g} s", runner.source.how_to_add(LONG_SECONDS)
        )
    runner.start("Ada", "Ben")
    (history,) = runner.publish([replace(task, fails=True)])  # this trial checks the work itself
    program, delivery = expect_held_task(runner)
    if runner.wait_until(lambda: delivery.answer, UNDER_WAY):
        return not_shown(
            f"The worker finished or gave up on a {seconds:g} s task after only {duration(delivery.seconds)}"
        )
    stopped = time.perf_counter()
    exited = _stop(runner, program, seconds + SIGTERM_TIMEOUT)
    if not exited and sys.platform == "win32":
        return _only_imitated("The worker was still running after SIGTERM")
    runner.wait_until(lambda: delivery.answer, FAULT_TIMEOUT)
    if delivery.answer in ("ack", "reject") and not history.moved_to and not _comes_back(runner, history):
        if delivery.answer == "reject" or delivery.seconds < FINISHED_SHARE * seconds:
            return _dropped(runner, program, history, stopped)
        if exited:
            return passed(f"The worker finished and acknowledged a {seconds:g} s task, and then exited")
    if not exited:
        what = f"Nothing was lost, but the worker was still running {seconds + SIGTERM_TIMEOUT:g} s after SIGTERM"
        return warning(what, runner.advise("stop", program))
    return _handed_over(runner, program, history, delivery, stopped)


def _delivery_in_progress(runner: TrialRunner, program: TappedProgram) -> TaskDelivery:
    """Return the oldest delivery that the program holds, once it has had time to start on it.

    Giving back a task that it hasn't started is the right thing to do, and says nothing about its work.
    """
    while True:
        deliveries = runner.log.deliveries(program.wire)
        oldest = next((delivery for delivery in deliveries if delivery.held), None)
        if oldest is None:
            break
        began = max(oldest.time, *(delivery.answered for delivery in deliveries))
        runner.pause(began + STARTING_SECONDS - time.perf_counter())
        if oldest.held:
            return oldest
    raise NothingTriedError("The worker finished its tasks before the judge could send SIGTERM")


def _was_hurried(history: TriedTask) -> bool:
    return history.answered_after < WHOLE_WORK * (history.task.seconds or 0.0)


def _stop(runner: TrialRunner, program: TappedProgram, timeout: float) -> bool:
    """Send SIGTERM, and return True if the program exits in time."""
    program.stopped_by_judge = True
    program.ask_to_end()
    return runner.wait_until(lambda: program.ended, timeout, supervise=False)


def _only_imitated(what: str) -> TrialResult:
    """Return no verdict, because the same program may exit on Linux."""
    return not_shown(f"{what}, but on Windows the judge can only simulate that signal", WINDOWS_STOP_ADVICE)


def _comes_back(runner: TrialRunner, history: TriedTask) -> bool:
    """Return True if a task that was answered is delivered again, as a copy or as a dead letter."""
    if history.rejected:
        runner.wait_until(lambda: len(history.deliveries) > 1, WATCHED_SECONDS)
    return history.returning or len(history.deliveries) > 1


def _dropped(runner: TrialRunner, program: TappedProgram, history: TriedTask, stopped: float) -> TrialResult:
    """Judge a worker that answered its long task too soon. That may have nothing to do with SIGTERM."""
    delivery, seconds = history.deliveries[0], history.task.seconds or 0.0
    (task,) = runner.source.make(1, LONG_SECONDS, measure=True)
    (control,) = runner.publish([replace(task, fails=True)])
    if not runner.wait_until(lambda: control.deliveries, STUCK_AFTER):
        return not_shown("The other worker didn't pick up the next task")
    undisturbed = control.deliveries[0]
    runner.wait_until(lambda: undisturbed.answer, delivery.seconds + SAME_TIME)
    if undisturbed.answer == delivery.answer and abs(undisturbed.seconds - delivery.seconds) < SAME_TIME:
        what = f"Even without SIGTERM, the worker cuts a {seconds:g} s task short after {duration(undisturbed.seconds)}"
        return not_shown(
            what, f"If a time limit is the cause, raise the limit above {seconds:g} s for this trial."
        )
    when = f"{duration(delivery.answered - stopped)} after SIGTERM, the worker"
    if delivery.answer == "reject":
        return rejected_good_task(runner, when, runner.advise("long_stop", program))
    what = f"{when} acknowledged a {seconds:g} s task that it hadn't finished, so the task is lost"
    return failed(what, runner.advise("long_stop", program))


def _handed_over(
    runner: TrialRunner, program: TappedProgram, history: TriedTask, delivery: TaskDelivery, stopped: float
) -> TrialResult:
    """Judge a worker that exited and left its long task to the other one."""
    seconds = history.task.seconds or 0.0
    do = runner.advise("long_stop", program)
    gave_back = (
        f"The worker gave up on a {seconds:g} s task {duration(delivery.answered - stopped)} after SIGTERM"
    )
    if history.moved_to:
        return warning(
            f"{gave_back} and moved it to {history.moved_to}. Part of the work may be repeated", do
        )
    if not runner.wait_until(lambda: len(history.deliveries) > 1, STUCK_AFTER):
        return not_shown(f"{gave_back}, and the task never reached the other worker")
    second = history.deliveries[1]
    runner.wait_until(lambda: second.answer, second.time + WATCHED_SECONDS - time.perf_counter())
    ran_to_the_end = program.wire.ended - delivery.time >= FINISHED_SHARE * seconds
    dropped = history.finished and not history.moved_to and second.seconds < FINISHED_SHARE * seconds
    if dropped and ran_to_the_end:
        return warning(
            f"{gave_back}, but kept running long enough to finish it. The other worker skipped the task", do
        )
    if dropped:
        return failed(f"{gave_back}, and the other worker dropped it without doing the work", do)
    if ran_to_the_end:
        what = (
            f"{gave_back}, and the other worker started it over. The first worker kept running long enough to finish,"
            " so the task most likely ran twice"
        )
        return warning(what, do)
    what = f"{gave_back}, and the other worker started it over. Nothing was lost, but some work may have been repeated"
    return warning(what, do)
