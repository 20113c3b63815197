"""Wait for a worker to finish its tasks, and say what happened to a task that it didn't finish."""

import time
from collections.abc import Sequence

from labkit.base.words import called, duration, plural
from labkit.exercises.lesson_05a.failures import Failure
from labkit.exercises.lesson_05a.specification import QUEUE, RETRY_WITHIN
from labkit.exercises.lesson_05a.stand_in_store import BEGUN
from labkit.exercises.lesson_05a.workbench import PATIENCE, PublishedTask, Workbench
from labkit.tap import amqp_events
from labkit.tools.judge.running.tapped_program import TappedProgram
from labkit.tools.judge.running.task_log import TriedTask

MAX_DELIVERIES = 10  # of one task; more than that is a loop
LOOP_SECONDS = 1.0  # for which a loop may run, so that the learner sees how fast it spins
MAX_QUOTED = 100  # characters of a call's arguments
EMPTIES_QUEUE = "The worker purges or deletes the queue, along with the tasks in it."
KEEP_RUNNING = (
    'Python exits at the end of the file, so end yours with a call that waits: `input("Press Enter to stop.")`, or'
    " `channel.start_consuming()` on a `BlockingConnection`. If your worker has its own loop, keep that loop going."
)


def expect_saved(
    bench: Workbench, worker: TappedProgram, tasks: Sequence[PublishedTask], situation: str = ""
) -> None:
    """Wait until each task's result is saved and its message acknowledged, or raise Failure.

    ``situation`` is a sentence that comes before the evidence.
    """

    def unfinished() -> list[PublishedTask]:
        return [task for task in tasks if not _is_done(bench, task)]

    def is_decided() -> bool:
        remaining = unfinished()
        return not remaining or any(_is_hopeless(worker, task.history) for task in remaining)

    bench.wait_until(is_decided)
    if remaining := unfinished():
        # A task that is stuck or looping holds up those behind it.
        task = max(remaining, key=lambda candidate: len(candidate.history.deliveries))
        raise failure_of(bench, worker, task, situation)


def expect_retry(bench: Workbench, worker: TappedProgram, task: PublishedTask, situation: str) -> None:
    """Wait until the worker calls ``save_result`` for the task a second time, or raise Failure."""

    def is_retried() -> bool:
        return len(bench.store.calls_for(task.calculation, BEGUN)) > 1

    bench.wait_until(lambda: is_retried() or _is_hopeless(worker, task.history))
    if not is_retried():
        raise failure_of(bench, worker, task, situation)


def failure_of(bench: Workbench, worker: TappedProgram, task: PublishedTask, situation: str = "") -> Failure:
    """Return the failure that says what happened to an unfinished task."""
    evidence, lesson = _fate(bench, worker, task)
    failure = Failure(f"{situation} {evidence}".strip(), output=bench.complaint(worker), lesson=lesson)
    if worker.exit_code == 0 and not (bench.store.calls() or worker.wire.refusal()):
        # A worker that doesn't wait for its tasks would fail every other item in the same way.
        failure.unusable = bench.files.worker.name
        failure.lesson = "00"
    return failure


def _is_done(bench: Workbench, task: PublishedTask) -> bool:
    is_acknowledged = task.history.acknowledged or is_automatic(task.history)
    return is_acknowledged and bool(bench.store.calls_for(task.calculation))


def _is_hopeless(worker: TappedProgram, history: TriedTask) -> bool:
    is_discarded = history.rejected and not has_delay_queue(worker)
    return is_discarded or has_looped(history) or has_stopped(worker)


def is_automatic(history: TriedTask) -> bool:
    """Return True if the task was delivered to a consumer with ``auto_ack=True``."""
    return any(delivery.automatic for delivery in history.deliveries)


def has_delay_queue(worker: TappedProgram) -> bool:
    """Return True if the worker has declared a queue from which a rejected task may come back later."""
    return any(declared.settings.delays for declared in worker.wire.all(amqp_events.QueueDeclared))


def has_emptied_queue(worker: TappedProgram) -> bool:
    """Return True if the worker has purged or deleted the queue."""
    return any(emptied.queue == QUEUE for emptied in worker.wire.all(amqp_events.QueueEmptied))


def has_looped(history: TriedTask) -> bool:
    """Return True if a task is in a loop, and that has run for long enough to report."""
    if len(history.deliveries) <= MAX_DELIVERIES:
        return False
    return time.perf_counter() - history.deliveries[0].time > LOOP_SECONDS


def has_stopped(worker: TappedProgram) -> bool:
    """Return True if the worker has exited, or RabbitMQ has closed its channel."""
    return worker.ended or bool(worker.wire.refusal())


def describe_stop(worker: TappedProgram) -> str:
    """Return a sentence on why a worker that ``has_stopped`` has done so."""
    refusal = worker.wire.refusal()
    if "delivery tag" in refusal:
        return (
            f"RabbitMQ closed the worker's channel ({refusal}). Answer each delivery exactly once, and not at all"
            " with `auto_ack=True`."
        )
    if refusal:
        return f"RabbitMQ closed the worker's channel ({refusal})."
    if worker.exit_code == 0:
        return f"The worker exited normally, but it should keep running. {KEEP_RUNNING}"
    return f"The worker crashed (exit code {worker.exit_code})."


def describe_loop(history: TriedTask, subject: str) -> str:
    """Return a sentence on how often a task was delivered."""
    deliveries = list(history.deliveries)
    seconds = duration(deliveries[-1].time - deliveries[0].time)
    times = plural(len(deliveries), "time")
    return f"The worker kept requeuing {subject}, so RabbitMQ delivered it {times} in {seconds}."


def _fate(bench: Workbench, worker: TappedProgram, task: PublishedTask) -> tuple[str, str]:
    """Return what happened to an unfinished task, and the lesson about that ("" for the item's own)."""
    history = task.history
    subject = f"the task `{task.calculation}`"
    is_saved = bool(bench.store.calls_for(task.calculation))
    if has_stopped(worker):
        return describe_stop(worker), ""
    if len(history.deliveries) > MAX_DELIVERIES:
        return describe_loop(history, subject), ""
    whereabouts = _whereabouts(worker, history, subject)
    if whereabouts and not (is_saved or history.held):
        return whereabouts, ""
    if history.rejected:
        return f"The worker rejected {subject} with `requeue=False`, although the task is valid.", ""
    if is_automatic(history):
        return (
            f"With `auto_ack=True`, RabbitMQ deleted {subject} on delivery, and its result was never saved.",
            "",
        )
    if history.acknowledged:
        return f"The worker acknowledged {subject}, but its result was never saved.{_stray_call(bench)}", ""
    if history.held and is_saved:
        return f"The worker saved the result of {subject}, but never acknowledged it.", "03"
    if history.held and not bench.store.calls_for(task.calculation, BEGUN):
        return (
            f"The worker received {subject}, but neither saved its result nor answered.{_stray_call(bench)}",
            "",
        )
    if history.held:
        return f"After {duration(PATIENCE)}, the worker still hadn't retried or answered {subject}.", ""
    if history.deliveries:
        return f"The worker requeued {subject}, and still hadn't finished it when time ran out.", ""
    if has_emptied_queue(worker):
        return EMPTIES_QUEUE, "04"
    if waiting := bench.ready_count():
        return f"The worker stalled, with {plural(waiting, 'task')} still waiting in the queue.", ""
    return f"The worker never received {subject}, and the task is no longer in `{QUEUE}`.", ""


def _whereabouts(worker: TappedProgram, history: TriedTask, subject: str) -> str:
    """Return sentences on a task that the worker has sent to another queue or exchange; "" if it hasn't."""
    queue = worker.declaration
    if history.moved_to:
        what = f"The worker published a copy of {subject} to `{history.moved_to}`"
    elif history.rejected and queue and queue.dead_letter_exchange is not None:
        what = f"The worker rejected {subject} to the queue's dead-letter exchange"
    else:
        return ""
    if history.will_be_retried or (history.rejected and has_delay_queue(worker)):
        return (
            f"{what} for a later retry, but it didn't come back within the {RETRY_WITHIN:g} seconds allowed."
        )
    return f"{what} instead of finishing it, although the task is valid."


def _stray_call(bench: Workbench) -> str:
    """Return a sentence that quotes a call of ``save_result`` for no known task; "" if there is none."""
    for call in bench.store.calls():
        if not any(calculation.is_named_in(call.task) for calculation in bench.calculations):
            arguments = called(f"{call.task}, {call.result}", MAX_QUOTED)
            return f" It called `save_result({arguments})`, but the first argument should be the whole task."
    return ""
