"""Say in one sentence what the latest click in the hands-on panel did. Each stays true until the next click."""

from collections.abc import Sequence

from labkit.base.words import plural, prefetch_limit
from labkit.ledger import Delivery
from labkit.lesson import restart_button
from labkit.panels.hands_on_setup import Setup
from labkit.panels.queue_audit import Survivors

CONNECTING = "Connecting to RabbitMQ…"
INVITATION = "Publish a task, and watch where it goes."
ASLEEP = "The panel is off. Click any button to turn it on."
CLEARED = "You cleared the queue and the picture."
RESTARTING = restart_button.RESTARTING
DOWN = "The panel can't reach RabbitMQ, and will reconnect when it's back."
QUEUE_DELETED = "Someone deleted the queue, so the panel declared it again."
ONLY_DURABLE = "This broker only allows durable queues, so the new queue is durable too."
NOT_OUR_BROKER = (
    "The lab can't restart this broker. If its administrator restarts it, the panel will show what survives."
)
BROKER_IN_USE = "A restart would break the cell or race that is running. Wait for it to finish."


def published(batch: str, first: int, last: int) -> str:
    """Describe a click on one of the Publish buttons."""
    if first == last:
        return f"You published task {first}, a {batch} one."
    return f"You published tasks {first} to {last}, alternating long and short."


def no_more_workers(names: Sequence[str]) -> str:
    """Explain why no worker was added."""
    if len(names) == 1:
        return f"{names[0]} is already running."
    return f"The panel has room for {len(names)} workers."


def killed(name: str, held: Sequence[Delivery], *, broker_down: bool) -> str:
    """Describe what happens to the deliveries that a killed worker was holding."""
    if not held:
        return f"You killed {name}, who wasn't holding any tasks."
    if held[0].acked_early:
        lost = plural(len(held), "task was", "tasks were")
        return f"You killed {name}, and {lost} lost because of auto-ack."
    if broker_down:
        return f"You killed {name}."
    return f"You killed {name}, so {plural(len(held), 'task')} went back to the queue."


def worker_settings(setup: Setup, changed: str) -> str:
    """Describe a change of the prefetch count or the acknowledgement mode."""
    if setup.ack == "manual":
        return f"Workers switch to manual acks and {prefetch_limit(setup.prefetch)} by restarting."
    if changed == "prefetch":
        return "The prefetch count has no effect with auto-ack."
    return "Workers switch to auto-ack by restarting."


def after_outage(survivors: Survivors, dropped: int = 0) -> str:
    """Describe what was left when the broker came back, and why auto-ack workers lost ``dropped`` tasks."""
    if not dropped:
        return _queue_after_outage(survivors)
    # The loss comes first, because the picture has room for only a few lines.
    return (
        f"Auto-ack lost {plural(dropped, 'task')}: RabbitMQ had already deleted {'it' if dropped == 1 else 'them'},"
        f" and disconnected workers drop their buffers. {_queue_after_outage(survivors)}"
    )


def _queue_after_outage(survivors: Survivors) -> str:
    exists, kept, lost, lost_persistent = survivors
    if not exists:
        along = f", along with {plural(lost, 'message')}" if lost else ""
        return f"RabbitMQ is back, but the queue was lost{along}. The panel declared it again."
    # A message may have been on its way from the producer, or to an auto-ack worker.
    if lost_persistent:
        missing = plural(lost_persistent, "persistent message was", "persistent messages were")
        doubt = " The panel can't tell which." if kept else ""
        return f"RabbitMQ is back with its queue, but {missing} lost, probably in transit.{doubt}"
    if kept and lost:
        transient = plural(lost, "transient one")
        return f"RabbitMQ is back. The queue kept {plural(kept, 'message')} and lost {transient}."
    if lost:
        return f"RabbitMQ is back. The queue survived, but it lost {plural(lost, 'transient message')}."
    if kept:
        return f"RabbitMQ is back. The queue survived with {_all(kept)}."
    return "RabbitMQ is back. The queue was empty, and it survived."


def _all(count: int) -> str:
    return {1: "its only message", 2: "both messages"}.get(count, f"all {count:,} messages")
