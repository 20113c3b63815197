"""The trials that run the learner's producer. Each returns its evidence, or raises Failure."""

from collections.abc import Sequence
from dataclasses import replace

from labkit.base.waiting import becomes_true
from labkit.base.words import as_text, called, plural
from labkit.exercises.lesson_04.lasting_orders import DROPPING_ARGUMENTS
from labkit.exercises.lesson_05a.evidence import EMPTIES_QUEUE, MAX_QUOTED, expect_saved, has_emptied_queue
from labkit.exercises.lesson_05a.failures import Failure
from labkit.exercises.lesson_05a.specification import QUEUE, Calculation
from labkit.exercises.lesson_05a.workbench import CONNECT_ADVICE, PASSIVE, PublishedTask, Workbench
from labkit.exercises.shared.check_lab import restart_broker
from labkit.management.api_objects import Queue
from labkit.tap import amqp_events
from labkit.tools.judge.running.tapped_program import TappedProgram

ARRIVAL_TIMEOUT = 2.0  # seconds until a published task must be in the queue
RECOVERY_TIMEOUT = 5.0  # seconds in which a quorum queue elects a leader after a restart
OPERATIONS = ("sum", "multiply")


def producer_works(bench: Workbench) -> str:
    """Run the producer alone, and check the tasks that it publishes."""
    _publish_with_producer(bench)
    return "The producer published the right tasks."


def results_are_right(bench: Workbench) -> str:
    """Publish a task of each kind with the producer, start a worker afterward, and check what it saves."""
    tasks = _publish_with_producer(bench)
    worker = bench.start_worker("Ada")
    _expect_right_results(bench, worker, tasks)
    if worker.declaration is None:
        evidence = "The worker doesn't declare the queue, so it would fail if it started before the producer."
        raise Failure(f"{evidence} {PASSIVE}", lesson="04")
    first = tasks[0].calculation
    return f"A sum and a product went from your producer to your worker. `{first}` gave {first.result}."


def worker_works(bench: Workbench) -> str:
    """Give the worker alone a task of each kind, and check what it saves."""
    worker = bench.start_worker("Ada")
    tasks = bench.publish([bench.new_calculation(operation) for operation in OPERATIONS])
    _expect_right_results(bench, worker, tasks)
    return "The worker saved the right results."


def restart_loses_nothing(bench: Workbench) -> str:
    """Publish tasks with the producer, restart RabbitMQ if the lab may, and count the tasks that are left."""
    tasks = _publish_with_producer(bench)
    queue = bench.programs[-1].declaration or Queue(QUEUE)
    messages = [_published_by(producer)[0].message for producer in bench.programs]
    _expect_no_limit(queue, messages)
    cause = _why_restart_loses(queue, messages)
    count = len(tasks)
    if not bench.lab.broker.can_restart:
        inferred = (
            "The lab can't restart this broker, so the check went by the settings that RabbitMQ received."
        )
        if cause:
            raise Failure(f"A restart would lose tasks. {cause} {inferred}")
        return f"All {count} tasks would survive. {inferred}"
    restart_broker(bench.lab)
    becomes_true(lambda: bench.ready_count() == count, 0 if cause else RECOVERY_TIMEOUT)
    left = bench.ready_count() or 0
    evidence = f"RabbitMQ restarted with {count} tasks waiting, and came back with {left}."
    if left < count:
        raise Failure(f"{evidence} {cause}".strip())
    return evidence


def worker_joins_after_restart(bench: Workbench) -> str:
    """Do as ``restart_loses_nothing``, and then check that the worker keeps the queue as it finds it."""
    evidence = restart_loses_nothing(bench)
    if has_emptied_queue(bench.start_worker("Ada")):
        raise Failure(f"The tasks outlasted the restart, but not the worker's start. {EMPTIES_QUEUE}")
    return evidence


def _why_restart_loses(queue: Queue, messages: Sequence[amqp_events.Message]) -> str:
    """Return the setting that makes a restart lose these messages, or "" if there is none."""
    if not queue.durable:
        return "The queue isn't durable."
    if queue.type == "classic" and not all(message.persistent for message in messages):
        return "The queue is durable, but the producer's messages aren't persistent."
    return ""


def _expect_no_limit(queue: Queue, messages: Sequence[amqp_events.Message]) -> None:
    limits = [name for name in DROPPING_ARGUMENTS if name in queue.arguments]
    if any(message.ttl is not None for message in messages):
        limits.append("expiration")
    if limits:
        raise Failure(f"With `{limits[0]}`, RabbitMQ can drop tasks while the workers are down.")


def _expect_right_results(bench: Workbench, worker: TappedProgram, tasks: Sequence[PublishedTask]) -> None:
    """Check the results of these tasks, and then of two with numbers that a worker may mistake for invalid."""
    try:
        expect_saved(bench, worker, tasks)
    except Failure as failure:
        if not (has_emptied_queue(worker) or any(bench.store.calls_for(task.calculation) for task in tasks)):
            failure.unusable = bench.files.worker.name
        raise
    edge_cases = bench.publish([bench.new_calculation("multiply", 0), bench.new_calculation("sum", -7)])
    expect_saved(bench, worker, edge_cases)
    for task in [*tasks, *edge_cases]:
        calculation = task.calculation
        for call in bench.store.calls_for(calculation):
            if not calculation.is_result(call.result):
                saved = called(call.result, MAX_QUOTED)
                evidence = (
                    f"For `{calculation}`, the worker saved `{saved}` instead of `{calculation.result}`."
                )
                if replace(calculation, end=calculation.end - 1).is_result(call.result):
                    evidence += " It left out `end`: Python's `range` stops just before its second argument."
                raise Failure(evidence)


def _publish_with_producer(bench: Workbench) -> list[PublishedTask]:
    """Run the producer once for each operation, and return its tasks once they're in the queue."""
    file = bench.files.producer.name
    tasks: list[PublishedTask] = []
    for operation in OPERATIONS:
        calculation = bench.new_calculation(operation)
        producer = bench.run_producer(calculation)
        try:
            body = _expect_one_task(producer, calculation)
            _expect_in_queue(bench, producer, len(tasks) + 1)
        except Failure as failure:
            evidence = f"`python {file} {calculation}` {failure.evidence}"
            raise Failure(evidence, lesson=failure.lesson, unusable=file) from None
        tasks.append(bench.follow(calculation, body))
    return tasks


def _published_by(producer: TappedProgram) -> list[amqp_events.Published]:
    return producer.wire.all(amqp_events.Published)


def _expect_one_task(producer: TappedProgram, calculation: Calculation) -> bytes:
    """Return the body that the producer published. A Failure's evidence is a sentence without its subject."""
    published = _published_by(producer)
    has_closed = any(closed.by == "client" for closed in producer.wire.all(amqp_events.ConnectionClosed))
    is_confirmed = any(confirm.acked for confirm in producer.wire.all(amqp_events.Confirmed))
    if not producer.wire.events:
        raise Failure(f"didn't connect to the check's broker. {CONNECT_ADVICE}", lesson="00")
    if not (has_closed or is_confirmed):
        evidence = "exited without closing its connection, so its task may never reach RabbitMQ."
        raise Failure(evidence, lesson="00")
    if len(published) != 1:
        raise Failure(f"published {plural(len(published), 'message')} instead of one.", lesson="00")
    body = published[0].message.body
    if not calculation.is_body(body):
        quoted = called(as_text(body), MAX_QUOTED)
        raise Failure(f"published `{quoted}` instead of `{calculation.body.decode()}`.")
    return body


def _expect_in_queue(bench: Workbench, producer: TappedProgram, count: int) -> None:
    """Raise Failure unless the queue holds ``count`` tasks. The evidence is a sentence without its subject."""
    queue = producer.declaration
    if queue is None:
        evidence = f"didn't declare the queue `{QUEUE}`. RabbitMQ drops a task if its queue doesn't exist."
        raise Failure(evidence, lesson="00")
    if queue.exclusive:
        raise Failure(
            "declared an exclusive queue, which RabbitMQ deleted when the producer exited.", lesson="04"
        )
    if not becomes_true(lambda: bench.ready_count() == count, ARRIVAL_TIMEOUT):
        published = _published_by(producer)[0]
        raise Failure(
            f"left {plural(bench.ready_count() or 0, 'task')} in `{QUEUE}` instead of {count}. It published to the"
            f" exchange `{published.exchange!r}` with the routing key `{published.routing_key!r}`.",
            lesson="00",
        )
