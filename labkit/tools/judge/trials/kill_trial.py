"""The trial ``kill``: SIGKILL for the whole program, and then for only the child process that does the work.

When memory runs out, the kernel usually kills only that child. docs/own-system/judge.md has the verdicts.
"""

import time

from labkit.base.words import duration
from labkit.tools.judge.observing.evidence import MEASURABLE, sentence_on_duplicates
from labkit.tools.judge.observing.unfinished import (
    DecidedError,
    expect_done,
    expect_held_task,
    rejected_good_task,
    why_unfinished,
)
from labkit.tools.judge.observing.working_process import ChildProcesses, Suspect
from labkit.tools.judge.running.tapped_program import TappedProgram
from labkit.tools.judge.running.task_log import WHOLE_WORK, TaskDelivery
from labkit.tools.judge.running.trial_runner import STUCK_AFTER, NothingTriedError, TrialRunner
from labkit.tools.judge.trials.fault_trials import FAULT_TIMEOUT, TASK_SECONDS, expect_done_after_fault
from labkit.tools.judge.verdicts import TrialResult, failed, not_shown, passed, warning

CHILD_KILLED = "When only the child process running a task was killed"
NOT_IDENTIFIED = (
    "The judge couldn't identify a child process that does the work, so it only killed the whole program"
)
SHARE_BEFORE_KILL = 1 / 3  # of a task's time
MAX_SECONDS_BEFORE_KILL = 1.0
ATTEMPTS = 3
FIRST_SECONDS = 1.0  # of a task whose process is killed
TOLERANCE = 0.5  # seconds by which a task that the parent does itself may be late


def program_killed(runner: TrialRunner) -> TrialResult:
    """Kill one of two busy programs, and then the working child of the other one. Pass if no task is lost."""
    children_of = {program: ChildProcesses(runner, program) for program in runner.start("Ada", "Ben")}
    histories = runner.publish_new(8, TASK_SECONDS)
    program, delivery = expect_held_task(runner)
    _kill_mid_task(runner, program, delivery)
    if not runner.wait_until(lambda: delivery.answer, FAULT_TIMEOUT):
        return not_shown("RabbitMQ didn't notice that the connection was lost")
    (survivor,) = (other for other in children_of if other is not program)
    children = children_of[survivor]
    has_children = children.appear_during(histories)
    expect_done_after_fault(runner, program, "The worker was killed while it was between tasks")
    result = passed("The task was requeued and the other worker completed it, so nothing was lost")
    result = result.adding(sentence_on_duplicates(histories))
    if not has_children:
        return result
    runner.supervised = True  # exiting is a valid way to react to the death of a child
    seconds = FIRST_SECONDS
    for attempt in range(1, ATTEMPTS + 1):
        suspect = children.catch_at_work(seconds)
        if suspect is None:
            return result.adding(NOT_IDENTIFIED)
        outcome = _kill_child(runner, survivor, suspect)
        if outcome:
            break
        # Starting a new pool can look like running the task again. Only the latter takes longer with a longer task.
        if attempt > 1 and suspect.done_by_another_process():
            outcome = "another child ran the task again"
            break
        seconds = 2 * (suspect.delivery.answered - suspect.delivery.killed) + FIRST_SECONDS
    outcome = outcome or "the worker took long enough that it could have run the task again"
    expect_done(runner, runner.publish_new(1, TASK_SECONDS), "child")
    return result.adding(f"{CHILD_KILLED}, {outcome}")


def _kill_mid_task(runner: TrialRunner, program: TappedProgram, delivery: TaskDelivery) -> None:
    """Kill the program once it has had time to start the task, but not to finish it.

    Only then does it show whether a worker skips a task that another one has started. Raises NothingTriedError if the
    kill came too late.
    """
    history = next(history for history in runner.log.tasks if delivery in history.deliveries)
    seconds = history.task.seconds
    delay = min(SHARE_BEFORE_KILL * (MEASURABLE if seconds is None else seconds), MAX_SECONDS_BEFORE_KILL)
    runner.wait_until(lambda: delivery.answer, delivery.time + delay - time.perf_counter())
    program.kill()
    if seconds and seconds >= MEASURABLE and program.wire.ended - delivery.time >= WHOLE_WORK * seconds:
        raise NothingTriedError("The worker had nearly finished its task before the judge could kill it")


def _kill_child(runner: TrialRunner, program: TappedProgram, suspect: Suspect) -> str:
    """Kill the working process, and return how its task was saved; "" if the worker may have run it again itself.

    Raises DecidedError if the task is lost or stuck.
    """
    history, delivery = suspect.history, suspect.delivery
    suspect.kill()

    def answered() -> bool:
        suspect.watch.sample_if_due()
        return not delivery.held

    do = runner.advise("child", program)
    if not runner.wait_until(answered, STUCK_AFTER + suspect.seconds):
        what = (
            f"{CHILD_KILLED}, the worker was still holding that task {STUCK_AFTER:g} s later. The task isn't lost, but"
            " it may be stuck until the worker restarts"
        )
        raise DecidedError(warning(what, do))
    if history.moved_to:
        return f"the worker moved the task to {history.moved_to}"
    if not runner.finish([history]):
        if history.rejected:
            raise DecidedError(rejected_good_task(runner, f"{CHILD_KILLED}, the worker", do))
        raise DecidedError(why_unfinished(runner, "child"))
    if len(history.deliveries) > 1:
        return "the task was requeued and completed"
    waited = delivery.answered - delivery.killed
    parent_had_time = WHOLE_WORK * suspect.seconds <= waited <= suspect.seconds + TOLERANCE
    if parent_had_time or suspect.done_by_another_process():
        return ""
    what = (
        f"{CHILD_KILLED} (as happens when memory runs out), the worker acknowledged the unfinished task"
        f" {duration(waited)} later, so the task is lost"
    )
    raise DecidedError(failed(what, do).adding(program.last_output if program.output.strip() else ""))
