"""Find out whether a worker that acknowledges several tasks at a time does so after its work.

Acknowledging only full batches causes a warning in ``early``. With any batching, ``repeated`` and ``alarm`` are
skipped.
"""

import time

from labkit.base.words import duration
from labkit.tools.judge.messages.sample_tasks import FILLER_SECONDS, Batch
from labkit.tools.judge.running.task_log import WHOLE_WORK, TriedTask
from labkit.tools.judge.running.trial_runner import STUCK_AFTER, TrialRunner
from labkit.tools.judge.verdicts import TrialResult, failed, not_shown, warning

MAX_BATCH = 200  # tasks
SAME_MOMENT = 0.05  # seconds between acknowledgements that belong to one batch
SETTLING = 0.5  # seconds in which an idle worker sends the acknowledgements that are due
PROBE_SECONDS = 2.0
MAX_TIMER = 11.0  # seconds between two batches: waiting for a slower timer would take too long


def judge_batches_by_count(runner: TrialRunner) -> TrialResult | None:
    """Judge a worker that has kept a finished task unacknowledged. Return None if more tasks don't change that.

    A long task that completes a batch must delay the acknowledgement of that batch.
    """
    size = _batch_size(runner)
    if not size:
        return None
    held = sum(history.held for history in runner.log.tasks)
    fillers = _publish_fillers(runner, (size - 1 - held) % size)
    runner.pause(_total_seconds(fillers) + SETTLING)
    (last,) = runner.publish_new(1, PROBE_SECONDS, measure=True)
    seconds = last.task.seconds or 0.0
    if not seconds or not runner.finish([last]):
        return not_shown(
            f"The worker acknowledges in batches of {size}, and it's unclear whether the work is finished by then"
        )
    if last.answered_after >= WHOLE_WORK * seconds:
        runner.source.batch = Batch(size)
        what = (
            f"The worker acknowledges after doing the work, but only in batches of {size}. Finished tasks stay"
            " unacknowledged while the queue is empty, so they would run twice after a crash"
        )
        return warning(what, runner.advise("batch"))
    soon = f"The worker acknowledges a batch of {size} tasks {duration(last.answered_after)} after the last one arrives"
    following = _publish_fillers(runner, size)
    if runner.finish(following):
        delay = following[-1].deliveries[-1].answered - last.deliveries[-1].time - _total_seconds(following)
        if delay >= WHOLE_WORK * seconds > 2 * last.answered_after:
            return failed(f"{soon}, and does the work afterward", runner.advise("early"))
    return not_shown(f"{soon}, although that task is supposed to take {duration(seconds)}")


def judge_batches_by_timer(runner: TrialRunner) -> TrialResult | None:
    """Judge a worker whose acknowledgements came late. Return None unless they still wait for the work.

    A task that outlasts the longest delay so far would be acknowledged too soon by a timer that ignores the work.
    """
    delay = max(history.answered_after for history in runner.log.tasks)
    if delay > MAX_TIMER:
        return None
    (task,) = runner.source.make(1, 2 * delay + PROBE_SECONDS, measure=True)
    seconds = task.seconds or 0.0
    if not delay + SETTLING < WHOLE_WORK * seconds < 3 * MAX_TIMER:
        return None
    (history,) = runner.publish([task])
    if not runner.finish([history]) or history.answered_after < seconds - SAME_MOMENT:
        return None
    runner.source.batch = Batch(None)
    what = (
        f"The worker acknowledges after doing the work, but it held a short task for {duration(delay)}, probably to"
        " acknowledge in batches. Finished tasks that are still unacknowledged would run twice after a crash"
    )
    return warning(what, runner.advise("batch"))


def _batch_size(runner: TrialRunner) -> int:
    """Publish short tasks until the worker acknowledges some, and return how many it acknowledged together, or 0."""
    tasks = runner.log.tasks

    def acknowledged() -> list[float]:
        return [history.deliveries[-1].answered for history in tasks if history.acknowledged]

    deadline = time.perf_counter() + STUCK_AFTER
    while not acknowledged() and len(tasks) < MAX_BATCH and time.perf_counter() < deadline:
        runner.wait_until(acknowledged, _total_seconds(_publish_fillers(runner, 1)))
    if not runner.wait_until(acknowledged, PROBE_SECONDS):
        return 0
    runner.pause(SETTLING)
    moments = acknowledged()
    size = sum(moment - min(moments) <= SAME_MOMENT for moment in moments)
    # A worker that merely skips an acknowledgement doesn't use batches.
    return size if tasks[0].acknowledged and size > 1 else 0


def _publish_fillers(runner: TrialRunner, count: int) -> list[TriedTask]:
    return runner.publish_new(count, FILLER_SECONDS, equal=True)


def _total_seconds(tasks: list[TriedTask]) -> float:
    return sum(max(history.task.seconds or 0.0, FILLER_SECONDS) for history in tasks)
