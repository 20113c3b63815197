"""Turn a worker's settings into the record that a run keeps of them."""

from collections.abc import Sequence
from dataclasses import fields

from labkit.clients.worker_settings import WorkerSettings
from labkit.ledger.worker_setup import Subscription, WorkerKind, WorkerSetup

_FIELDS = frozenset(field.name for field in fields(WorkerSetup))
# The subscription and the fields about retries have these in another form.
_CONVERTED = ("prefetch", "priority", "queue_settings", "concurrency", "retries")
_COPIED = [field.name for field in fields(WorkerSettings) if field.name not in _CONVERTED]


def setup_of(
    name: str, kind: WorkerKind, queues: Sequence[str], settings: WorkerSettings, latency: float | None = None
) -> WorkerSetup:
    """Return the record of one of the lab's own workers. ``latency`` is in seconds each way."""
    consumers = [settings.on_queue(queue) for queue in queues]
    subscription = Subscription.of_consumers(
        queues,
        [0 if settings.polls else int(consumer.prefetch or 0) for consumer in consumers],
        [consumer.priority for consumer in consumers],
        polls=settings.polls,
        concurrency=int(settings.concurrency),
    )
    values = {key: getattr(settings, key) for key in _COPIED if key in _FIELDS}
    values["other_settings"] = {key: getattr(settings, key) for key in _COPIED if key not in _FIELDS}
    values["handlers"] = tuple(map(str, settings.handlers))
    values["dead_letters"] = bool(settings.dead_letters)
    if settings.retries is not None:
        values["retry_delays"] = tuple(map(float, settings.retries.delays))
        values["retry_limit"] = int(settings.retries.limit)
    return WorkerSetup(name, kind=kind, subscription=subscription, latency=latency, **values)
