"""Record tasks from the user's own producer, which runs against the worker in a scratch virtual host.

The sender gets the broker's address in ``AMQP_URL`` and through ``--env``. It runs twice, to reveal which IDs must
change in each copy. ``{seconds}`` becomes a decimal number; without it, trials that need a long task can't run. If
the message is binary or uses another unit, the sender runs once per duration. In a binary message, ``{number}`` is
the same in every copy. Without ``--failing-sender``, the failing task is bytes that aren't valid text.
"""

import time
from collections.abc import Mapping, Sequence
from dataclasses import replace

from labkit.base.waiting import becomes_true
from labkit.base.words import listed
from labkit.errors import UsageError
from labkit.tap import amqp_events
from labkit.tools.judge.judged_program.frameworks import is_helper_queue
from labkit.tools.judge.judged_program.program_arguments import WorkerCommand
from labkit.tools.judge.messages.recorded_message import (
    MARKERS,
    changing_ids,
    recorded_task,
    with_placeholders,
    with_queue,
)
from labkit.tools.judge.messages.sample_tasks import TaskSource
from labkit.tools.judge.messages.user_tasks import HANGS, MAX_AT_A_TIME, NUMBER, SECONDS, UserTask
from labkit.tools.judge.running.tapped_program import SENDER, TappedProgram
from labkit.tools.judge.running.task_log import TaskLog
from labkit.tools.judge.running.trial_queue import TrialQueue
from labkit.tools.judge.running.trial_runner import NotConsumingError, TrialRunner

SENDER_TIMEOUT = 60.0  # seconds until the sender must have published a message
QUIET_TIME = 2.0  # seconds after which a sender that has published something and keeps running is done
DELIVERY_TIMEOUT = 5.0  # seconds until the worker must have received one of its messages
# The durations to record if {seconds} can't be found in the message, for example because that is binary.
FIXED_SECONDS = (0.5, 1.0, 5.0, 15.0, HANGS)
USE_ENVIRONMENT = (
    "Make the sender read the broker's address from AMQP_URL, or pass {url} in its command. If it reads a different"
    " variable, set that variable with --env NAME={url}."
)


def record_sender(
    command: WorkerCommand, queue: TrialQueue, sender: WorkerCommand, failing_sender: WorkerCommand | None
) -> list[UserTask]:
    """Return the tasks that the senders publish to the worker. Raises UsageError if there are none."""
    trial_queue = queue.name
    with TrialRunner(queue, command, TaskSource()) as runner:
        if not queue.in_own_vhost:
            raise UsageError(
                "The judge can't create a virtual host on this broker, so the sender could reach real queues.",
                do="Record the tasks on the lab's own broker with --save-tasks FILE, and use --tasks FILE here.",
                field="sender",
            )
        try:
            (worker,) = runner.start("Ada")
        except NotConsumingError as error:
            what = f"No tasks could be recorded. {error.what}"
            raise UsageError(what, do=error.do, field="command") from error
        published = _run(sender, queue, MARKERS)
        task_queue, routes = _routes_to(worker, published)

        def tasks_among(events: Sequence[amqp_events.Published]) -> list[UserTask]:
            return [recorded_task(event) for event in events if _route(event) in routes][:MAX_AT_A_TIME]

        second_run = tasks_among(_run(sender, queue, MARKERS))
        tasks = tasks_among(published)
        if any(SECONDS in word for word in sender.words) and not with_placeholders(tasks[0]).contains(
            SECONDS
        ):
            tasks = []
            for seconds in FIXED_SECONDS:
                events = _run(sender, queue, MARKERS | {SECONDS: f"{seconds:g}"})
                tasks += [replace(task, seconds=seconds) for task in tasks_among(events)]
        if failing_sender:
            events = _run(failing_sender, queue, MARKERS, may_fail=True)
            if not (failing := tasks_among(events)):
                what = (
                    f"The failing sender published to {_destinations(events)}, which isn't where the normal sender"
                    " publishes."
                )
                raise UsageError(
                    what, do="Make both senders publish the same kind of task.", field="failing_sender"
                )
            tasks.append(replace(failing[0], fails=True))
    second_run = [*second_run, *map(with_placeholders, second_run)]
    templates = [with_queue(with_placeholders(task), task_queue, trial_queue) for task in tasks]
    return [replace(task, ids=changing_ids(task, second_run)) for task in templates]


def _run(
    sender: WorkerCommand, queue: TrialQueue, values: Mapping[str, str], *, may_fail: bool = False
) -> list[amqp_events.Published]:
    """Run a sender with these values for its placeholders, and return what it has published.

    A sender that waits for the result of a failing task ``may_fail`` itself.
    """
    words = [word.replace(NUMBER, values[NUMBER]).replace(SECONDS, values[SECONDS]) for word in sender.words]
    program = TappedProgram(
        SENDER,
        replace(sender, words=words),
        parameters=queue.parameters,
        ownership=queue.ownership,
        log=TaskLog(queue.name),
    )

    def is_done() -> bool:
        if program.ended:
            return not program.wire.connected  # the tap may still be reading its last messages
        published = program.wire.all(amqp_events.Published)
        is_quiet = time.perf_counter() - program.wire.last_event > QUIET_TIME
        return len(published) > MAX_AT_A_TIME or (bool(published) and is_quiet)

    try:
        becomes_true(is_done, SENDER_TIMEOUT)
        exit_code = program.exit_code
    finally:
        program.close()
    published = program.wire.all(amqp_events.Published)
    if published and (may_fail or not exit_code):
        return published
    if program.wire.heartbeat is None and not exit_code:
        what = (
            "The sender never connected to the judge's address, so it may have published to another broker."
        )
        raise UsageError(f"{what} {program.last_output}", do=USE_ENVIRONMENT, field="sender")
    what = (
        f"The sender failed with exit status {exit_code}." if exit_code else "The sender published nothing."
    )
    do = (
        "Make the sender publish at least one task. If you pass it {seconds}, it must accept a decimal number"
        " such as 0.5."
    )
    if program.wire.heartbeat is None:
        do = f"{do} {USE_ENVIRONMENT}"
    raise UsageError(f"{what} {program.last_output}", do=do, field="sender")


def _routes_to(
    worker: TappedProgram, published: Sequence[amqp_events.Published]
) -> tuple[str, set[tuple[str, str]]]:
    """Return the queue from which the worker got the sender's tasks, and the routes that led there."""
    bodies = {event.message.body for event in published}

    def deliveries() -> list[amqp_events.Delivered]:
        delivered = worker.wire.all(amqp_events.Delivered)
        return [
            event for event in delivered if event.message.body in bodies and not is_helper_queue(event.queue)
        ]

    if not becomes_true(deliveries, DELIVERY_TIMEOUT):
        queues = listed(sorted(repr(name) for name in worker.wire.queues if not is_helper_queue(name)))
        raise UsageError(
            f"The sender published to {_destinations(published)}, but the worker consumes from {queues}.",
            do="Make the sender and the worker use the same queue, and publish without a delay. To use the judge's"
            " queue, put {queue} in both commands.",
            field="sender",
        )
    queue = deliveries()[0].queue
    received = {event.message.body for event in deliveries() if event.queue == queue}
    return queue, {_route(event) for event in published if event.message.body in received}


def _route(event: amqp_events.Published) -> tuple[str, str]:
    return event.exchange, event.routing_key


def _destinations(published: Sequence[amqp_events.Published]) -> str:
    names = [
        f"the exchange {exchange!r} with the routing key {key!r}" if exchange else f"the queue {key!r}"
        for exchange, key in dict.fromkeys(map(_route, published))
    ]
    return listed(names[:3])
