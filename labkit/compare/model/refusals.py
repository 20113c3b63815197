"""Refuse, by name, whatever would affect a real run but isn't part of the model."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import fields
from typing import Any

from labkit.base.words import brief, listed
from labkit.clients.worker_settings import WorkerSettings
from labkit.compare.layout import Layout, queue_type_of
from labkit.compare.strategy import TYPES, Strategy
from labkit.compare.turns import COMPUTING_KINDS
from labkit.errors import UsageError
from labkit.lab.fault_schedule import Fault
from labkit.tasks import Task

MAX_TASKS = 1_000_000
MAX_WORKERS = 10_000
MAX_CONSUMERS = 10_000_000  # one for each worker and each of its queues

MODELED_ARGUMENTS = {"x-queue-type", "x-max-priority", "x-single-active-consumer"}
MODELED_SETTINGS = {
    "ack",
    "ack_when",
    "concurrency",
    "poll_interval",
    "prefetch",
    "priority",
    "queue_settings",
    "seconds_per_dot",
    "speed",
}
# These matter only when a task, a connection or a node fails, and nothing fails in the model.
HARMLESS_ARGUMENTS = {
    "x-dead-letter-exchange",
    "x-dead-letter-routing-key",
    "x-dead-letter-strategy",
    "x-delivery-limit",
    "x-queue-leader-locator",
    "x-quorum-initial-group-size",
}
HARMLESS_SETTINGS = {"dead_letter_queue", "dead_letters", "on_error", "own_thread", "reconnect", "retries"}
RACE_INSTEAD = "race the strategy on a real broker with compare"


def check_strategy(strategy: Strategy, layout: Layout) -> None:
    """Raise UsageError if the model would have to ignore part of this strategy."""
    if layout.uses_hash_exchange:
        raise strategy.impossible(
            "routes through the consistent-hash exchange, whose choices the model can't predict",
            do=f"Use hashing=producer, or {RACE_INSTEAD}.",
        )
    if parts := list(dict.fromkeys(_unmodeled_parts(strategy, layout))):
        raise strategy.impossible(
            f"uses {listed(parts)}, which the model can't simulate",
            do=f"Leave {'that' if len(parts) == 1 else 'those'} out, or {RACE_INSTEAD}.",
        )


def check_size(tasks: int) -> None:
    """Raise UsageError if there are too many tasks to compare strategies on."""
    if tasks > MAX_TASKS:
        raise UsageError(
            f"The workload has {tasks:,} tasks, but strategies can be simulated on at most {MAX_TASKS:,}.",
            do="Use a shorter period, such as the busiest day.",
            field="workload",
        )


def check_workload(tasks: Sequence[Task], pace: float, faults: Sequence[Fault]) -> None:
    """Raise UsageError if the model can't tell how long the tasks take, or if a fault is scheduled."""
    if faults:
        raise UsageError(
            f"The model can't simulate the fault {faults[0].what!r}, or any other fault.",
            do="Leave out the faults, or race the strategies on a real broker.",
            field="faults",
        )
    if kind := next((task.kind for task in tasks if task.kind in COMPUTING_KINDS), ""):
        raise UsageError(
            f"The model can't tell how long a {kind!r} task takes, because that depends on the CPU.",
            do="Use tasks with a cost, or race the strategies on a real broker.",
            field="workload",
        )
    if not pace:
        raise UsageError(
            "The model can't tell how long the tasks take, because seconds_per_dot is 0.",
            do="Set seconds_per_dot to the time that one dot takes.",
            field="seconds_per_dot",
        )


def _unmodeled_parts(strategy: Strategy, layout: Layout) -> Iterator[str]:
    if strategy.publish_first:
        yield "the setting publish_first"
    for arguments in layout.queues.values():
        for name in arguments:
            if name not in MODELED_ARGUMENTS and name not in HARMLESS_ARGUMENTS:
                yield f"the queue argument {brief(name)}"
        if (queue_type := queue_type_of(arguments, strategy.queue_type)) not in TYPES:
            yield f"the queue type {brief(queue_type)}"
        # A quorum queue reports on a slower schedule of its own.
        if strategy.loads == "api" and queue_type == "quorum":
            yield "loads=api with quorum queues"
    for queue, priority in layout.distinct_destinations:
        # They are ranked differently in 4.0 and in 4.3, and the model doesn't know the version.
        if priority is not None and queue_type_of(layout.queues[queue], strategy.queue_type) == "quorum":
            yield "message priorities on a quorum queue"
    if layout.is_chosen_live and len({own.get("x-max-priority") for own in layout.queues.values()}) > 1:
        yield "choose_queue() with a different x-max-priority per queue"
    for _, _, settings in layout.roles:
        # The API stops counting a task when it is acknowledged, and the model when it is finished.
        if strategy.loads == "api" and (settings["ack"] == "automatic" or settings["ack_when"] == "before"):
            yield "loads=api with tasks that are acknowledged before they finish"
        yield from _unmodeled_settings(settings)


def _unmodeled_settings(settings: Mapping[str, Any]) -> Iterator[str]:
    if settings.get("ack") == "forgotten":
        yield "the setting ack=forgotten"
    defaults = WorkerSettings()
    for field in fields(defaults):
        is_known = field.name in MODELED_SETTINGS or field.name in HARMLESS_SETTINGS
        default = getattr(defaults, field.name)
        if not is_known and settings.get(field.name, default) != default:
            yield f"the setting {field.name}"
