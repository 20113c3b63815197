"""The experiment of lesson 04: publish tasks, restart the broker, and let a worker process whatever is left."""

from labkit.errors import BrokerError, FeatureRefusedError, QueueMissingError
from labkit.lab import Lab, survival
from labkit.ledger import Kind
from labkit.management.api_objects import QueueType
from labkit.panels.experiment import NAMES, QUEUE, Control, Measurement, PanelExperiment, emails

WORKLOAD = emails([4] * 6)
PUBLISH_RATE = 8  # tasks per second: slow enough to see the queue fill


def durability(lab: Lab, *, queue_type: QueueType, durable: bool, persistent: bool) -> Measurement:
    try:
        lab.queue(QUEUE, durable=durable, type=queue_type)
    except BrokerError as error:
        if queue_type == "quorum" and not durable:
            return Measurement(
                "RabbitMQ refused to declare the queue, because quorum queues must be durable.", "refused"
            )
        if isinstance(error, FeatureRefusedError):
            return Measurement(
                "RabbitMQ refused to declare the queue, because this broker only allows durable queues.",
                "refused",
            )
        raise
    if not lab.broker.can_restart:
        return _recorded(queue_type, durable, persistent)
    lab.publish(QUEUE, WORKLOAD, persistent=persistent, rate=PUBLISH_RATE)
    lab.restart_broker()
    queue_survived = True
    if queue_type == "classic":  # a quorum queue can't be counted until it has elected a leader
        queue_survived = _record_losses(lab)
    if queue_survived:
        lab.workers(1, QUEUE, names=NAMES[:1], prefetch=1, loads=False)
    run = lab.finish()
    return Measurement.of(run, _summary(run.facts.counts.done if queue_survived else None, len(WORKLOAD)))


def _record_losses(lab: Lab) -> bool:
    """Record lost tasks right away, so that the picture shows the loss. Return False if the queue is gone."""
    try:
        ready, _ = lab.depth(QUEUE)
        exists = True
    except QueueMissingError:
        ready = 0
        exists = False
    if not ready:
        for task in WORKLOAD:
            lab.ledger.record(Kind.LOST, task.id)
    return exists


def _summary(survivors: int | None, total: int) -> str:
    """Return what survived in a few words; ``survivors`` is None if the queue itself is gone."""
    summaries = {None: "queue lost", 0: "messages lost", total: "everything survived"}
    return summaries.get(survivors, f"{survivors} survived")


def _recorded(queue_type: str, durable: bool, persistent: bool) -> Measurement:
    """Return the recorded result, for a broker that the lab isn't allowed to restart."""
    queue = "quorum"
    if queue_type == "classic":
        queue = "durable classic" if durable else "non-durable classic"
    recorded = survival.RESTART[queue, "persistent" if persistent else "transient"]
    summary = _summary(recorded.kept, recorded.sent)
    story = "the queue was gone, along with its messages"
    if recorded.kept is not None:
        story = f"the queue survived with {recorded.kept or 'none'} of its {recorded.sent} messages"
    sentence = f"The lab can't restart this broker. When we restarted a different broker, {story}."
    return Measurement(sentence, f"{summary} (recorded)")


DURABILITY = PanelExperiment(
    settings=(
        Control("queue_type", "Queue type", {"classic": "classic", "quorum": "quorum"}, "classic"),
        Control("durable", "Queue", {True: "durable", False: "non-durable"}, True),
        Control("persistent", "Messages", {True: "persistent", False: "transient"}, False),
    ),
    questions=(
        "Does a durable queue keep transient messages? Does a non-durable queue keep persistent ones?",
        "Does a quorum queue lose transient messages?",
        "Can a quorum queue be non-durable?",
    ),
    perform=durability,
    restarts_broker=True,
)
