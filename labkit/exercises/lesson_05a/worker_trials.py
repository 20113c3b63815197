"""The trials that put the learner's worker through a fault. Each returns its evidence, or raises Failure."""

import time

from labkit.base.waiting import becomes_true
from labkit.base.words import called, plural
from labkit.exercises.lesson_05a import evidence
from labkit.exercises.lesson_05a.failures import Failure
from labkit.exercises.lesson_05a.specification import MALFORMED, QUEUE
from labkit.exercises.lesson_05a.stand_in_store import BEGUN, FAILED, SAVED
from labkit.exercises.lesson_05a.workbench import PublishedTask, Workbench
from labkit.tap import amqp_events
from labkit.tools.judge.running.tapped_program import TappedProgram
from labkit.tools.judge.running.task_log import TriedTask

BACKLOG = 5  # tasks, beyond those that the first worker's prefetch limit allows
MAX_CAPACITY = 64  # tasks that one worker is assumed to be able to process in parallel
THREAD_START_TIMEOUT = 2.0  # seconds in which a worker's threads begin the tasks that it has received
REQUEUE_TIMEOUT = 3.0  # seconds in which a busy RabbitMQ requeues a dead worker's tasks
SETTLING_TIME = 0.5  # seconds in which an early ack reaches RabbitMQ, or a requeued task is redelivered


def work_is_shared(bench: Workbench) -> str:
    """Keep Ada busy, start Ben, and check that he processes every task that Ada hasn't begun."""
    bench.store.hold("Ada")
    ada = bench.start_worker("Ada")
    count = BACKLOG + min(ada.prefetch, MAX_CAPACITY)
    tasks = bench.publish([bench.new_calculation() for _ in range(count)])
    _wait_until_begun(bench, ada, tasks[0])
    ben = bench.start_worker("Ben")

    def with_ada() -> list[PublishedTask]:
        return [task for task in tasks if _was_delivered_to(ada, task)]

    def not_begun() -> list[PublishedTask]:
        return [task for task in with_ada() if not bench.store.calls_for(task.calculation, BEGUN)]

    becomes_true(lambda: not not_begun(), THREAD_START_TIMEOUT)
    for_ben = [task for task in tasks if task not in with_ada()]
    evidence.expect_saved(bench, ben, for_ben)
    waiting = len(not_begun())
    if waiting:
        what = f"Ben had nothing to do while {plural(waiting, 'task')} waited behind Ada's slow one."
        raise Failure(f"{what} {_why_hoarding(ada, tasks[0].history)}")
    if not for_ben:
        raise Failure(f"Ada took all {count} tasks, and Ben got none. {_why_hoarding(ada, tasks[0].history)}")
    slow_tasks = plural(count - len(for_ben), "slow task")
    return f"While Ada was busy with {slow_tasks}, Ben processed the other {len(for_ben)}."


def _why_hoarding(worker: TappedProgram, slow_task: TriedTask) -> str:
    if evidence.is_automatic(slow_task):
        return "A prefetch limit doesn't apply with `auto_ack=True`."
    if slow_task.acknowledged:
        return "Ada had already acknowledged the slow task, so RabbitMQ thought that she was free."
    if worker.prefetch:
        return f"Her prefetch count is {worker.prefetch}, which is more than she processes at a time."
    if any(limit.prefetch for limit in worker.wire.all(amqp_events.QosSet)):
        return "Her `basic_qos` call has to come before `basic_consume`, on the same channel."
    return "She has no prefetch limit."


def kill_loses_nothing(bench: Workbench) -> str:
    """Kill the only worker while it's saving a result, and check that the next worker finishes every task."""
    calculations = [bench.new_calculation() for _ in range(3)]
    bench.store.hold(calculations[0])
    ada = bench.start_worker("Ada")
    tasks = bench.publish(calculations)
    _wait_until_begun(bench, ada, tasks[0])
    time.sleep(SETTLING_TIME)
    bench.kill(ada)
    bench.store.release()
    unsaved = [task for task in tasks if not bench.store.calls_for(task.calculation)]
    situation = (
        f"Ada was killed while she was saving a result, with {plural(len(unsaved), 'task')} unfinished."
    )
    ben = bench.start_worker("Ben")
    # RabbitMQ delivers in order, so by the end of a later task, Ben has had whatever was requeued.
    evidence.expect_saved(bench, ben, bench.publish([bench.new_calculation()]), situation)

    def missing() -> list[PublishedTask]:
        return [task for task in unsaved if not _was_delivered_to(ben, task)]

    becomes_true(lambda: all(task.history.finished for task in missing()), REQUEUE_TIMEOUT)
    lost = missing()
    if lost:
        cause, lesson = _why_lost(ada, ben, lost[0].history)
        raise Failure(
            f"{situation} Ben took over, but {plural(len(lost), 'task')} never reached him. {cause}".strip(),
            lesson=lesson,
        )
    evidence.expect_saved(bench, ben, unsaved, situation)
    return f"{situation} Ben took over, and every result was saved."


def _was_delivered_to(worker: TappedProgram, task: PublishedTask) -> bool:
    return any(delivery.wire is worker.wire for delivery in task.history.deliveries)


def _why_lost(killed: TappedProgram, successor: TappedProgram, history: TriedTask) -> tuple[str, str]:
    """Return why a task didn't outlive its worker, and the lesson about that ("" for the item's own)."""
    if evidence.is_automatic(history):
        return "With `auto_ack=True`, RabbitMQ deletes a task as soon as it delivers it.", "02"
    if history.acknowledged:
        return "Ada had acknowledged a task before its result was saved.", ""
    queue = killed.declaration
    if queue and queue.private:
        setting = "exclusive" if queue.exclusive else "auto_delete"
        return f"With `{setting}=True`, RabbitMQ deletes the queue when its last worker leaves.", "04"
    if evidence.has_emptied_queue(successor):
        return evidence.EMPTIES_QUEUE, "04"
    return "", ""


def malformed_tasks_are_discarded(bench: Workbench) -> str:
    """Publish malformed tasks of every kind and then a valid one, and check that the worker gets past them."""
    worker = bench.start_worker("Ada")
    malformed = bench.publish_bodies(list(MALFORMED))
    (valid,) = bench.publish([bench.new_calculation()])

    def unsettled() -> list[TriedTask]:
        return [history for history in malformed if not _is_given_up(bench, worker, history)]

    def is_decided() -> bool:
        is_looping = any(map(evidence.has_looped, malformed))
        # Only waiting shows whether a rejected task comes back through a delay queue.
        may_return = evidence.has_delay_queue(worker) and any(history.rejected for history in malformed)
        return is_looping or evidence.has_stopped(worker) or not (may_return or unsettled())

    bench.wait_until(is_decided)
    if remaining := unsettled():
        # A task that is stuck or looping holds up those behind it.
        history = max(remaining, key=lambda candidate: len(candidate.deliveries))
        raise _stuck_on(bench, worker, history)
    evidence.expect_saved(
        bench, worker, [valid], "The check published a valid task after the malformed ones."
    )
    for call in bench.store.calls():
        if call.state == SAVED and not valid.calculation.is_named_in(call.task):
            arguments = called(f"{call.task}, {call.result}", evidence.MAX_QUOTED)
            raise Failure(f"The worker saved a result for a malformed task: `save_result({arguments})`.")
    return f"The worker got past {len(MALFORMED)} kinds of malformed task, and processed the valid task behind them."


def _is_given_up(bench: Workbench, worker: TappedProgram, history: TriedTask) -> bool:
    """Return True if a task won't be delivered again, and wasn't in a loop before."""
    if len(history.deliveries) > evidence.MAX_DELIVERIES or history.will_be_retried:
        return False
    if history.rejected and evidence.has_delay_queue(worker):
        return len(history.deliveries) == 1
    if history.answer == "requeue":
        # A quorum queue drops a task that has reached its delivery limit.
        is_overdue = time.perf_counter() - history.deliveries[-1].answered > SETTLING_TIME
        return is_overdue and bench.ready_count() == 0
    return history.finished


def _stuck_on(bench: Workbench, worker: TappedProgram, history: TriedTask) -> Failure:
    body = history.task.body
    situation = f"The check published `{repr(body)[2:-1]}`, which {MALFORMED[body]}."
    if evidence.has_stopped(worker):
        return Failure(f"{situation} {evidence.describe_stop(worker)}", output=bench.complaint(worker))
    if len(history.deliveries) > 1:
        return Failure(f"{situation} {evidence.describe_loop(history, 'it')} A retry can't fix that task.")
    if history.held:
        what = f"{situation} The worker never acknowledged or rejected it."
        if waiting := bench.ready_count():
            what += f" The queue has stalled, with {plural(waiting, 'task')} waiting."
        return Failure(what, output=bench.complaint(worker))
    if history.deliveries:
        return Failure(f"{situation} The worker scheduled another attempt, but a retry can't fix that task.")
    return Failure(
        f"{situation} The worker stalled before it received that task.", output=bench.complaint(worker)
    )


def failed_task_is_retried(bench: Workbench) -> str:
    """Make ``save_result`` time out once, and check that this task and the next one are both finished."""
    calculations = [bench.new_calculation() for _ in range(2)]
    bench.store.fail_once(calculations[0])
    bench.store.hold(calculations[0])
    worker = bench.start_worker("Ada")
    (task,) = bench.publish(calculations[:1])
    _wait_until_begun(bench, worker, task, FAILED)
    situation = "`save_result` raised `TimeoutError` once."
    evidence.expect_retry(bench, worker, task, situation)
    time.sleep(SETTLING_TIME)
    has_copy = task.history.deliveries[-1].publishes > 0  # such as in a queue for retries
    if task.history.finished and not has_copy:
        raise Failure(
            f"{situation} The worker tried again, but RabbitMQ had already deleted the task, so a crash during"
            " the retry would lose it.",
            lesson="03",
        )
    bench.store.release()
    evidence.expect_saved(bench, worker, [task], situation)
    evidence.expect_saved(bench, worker, bench.publish(calculations[1:]), situation)
    _expect_safe_copies(worker, task.history)
    return f"{situation} The worker tried that task again, and saved its result."


def _expect_safe_copies(worker: TappedProgram, history: TriedTask) -> None:
    """Raise Failure if the worker retries by publishing a copy, in a way that can lose the task."""
    first = history.deliveries[0]
    copies = [copy for copy in worker.wire.all(amqp_events.Published) if copy.routing_key == QUEUE]
    if copies and first.answer == "ack" and not first.publishes:
        what = "The worker acknowledged the task before it published a copy, so a crash in between would lose it."
        raise Failure(what, lesson="03")
    is_classic = worker.declaration is None or worker.declaration.type == "classic"
    if is_classic and not all(copy.message.persistent for copy in copies):
        what = "The retry isn't safe: the worker publishes a copy that isn't persistent, so RabbitMQ can lose it."
        raise Failure(what, lesson="04")


def _wait_until_begun(
    bench: Workbench, worker: TappedProgram, task: PublishedTask, state: str = BEGUN
) -> None:
    """Wait until the call of ``save_result`` for this task has reached the state, which proves the fault."""

    def has_begun() -> bool:
        return bool(bench.store.calls_for(task.calculation, state))

    bench.wait_until(lambda: has_begun() or evidence.has_stopped(worker))
    if not has_begun():
        raise evidence.failure_of(bench, worker, task)
