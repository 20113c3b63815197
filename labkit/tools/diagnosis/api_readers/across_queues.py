"""Work out what no single queue's numbers show: each worker's overall load, and how sibling queues compare."""

from collections import defaultdict
from collections.abc import Mapping, Sequence

from labkit.loads.uneven import family
from labkit.management import Queue
from labkit.tools.diagnosis.api_readers.reports import ConsumingChannel, OverallLoad, QueueId, Sibling

Queues = Mapping[QueueId, Queue | None]
Channels = Mapping[QueueId, Sequence[ConsumingChannel]]


def overall_loads(queues: Queues, channels: Channels) -> dict[str, OverallLoad]:
    """Return the load of each worker with several queues, as the load chart adds it up, by its connection's name."""
    subscriptions: defaultdict[str, list[ConsumingChannel]] = defaultdict(list)
    subscribed: defaultdict[str, set[QueueId]] = defaultdict(set)
    sources: defaultdict[str, list[str]] = defaultdict(list)
    ready: defaultdict[str, int] = defaultdict(int)
    for key, queue in queues.items():
        receivers = set()
        for channel in channels[key]:
            subscriptions[channel.client.name].append(channel)
            subscribed[channel.client.name].add(key)
            if any(consumer.active for consumer in channel.consumers):
                receivers.add(channel.client.name)
        for client in receivers:
            sources[client].append(key.name)
            if queue and len(receivers) == 1:
                ready[client] += queue.ready
    loads = {}
    for client, own in subscriptions.items():
        if len(subscribed[client]) > 1 or any(channel.shared for channel in own):
            # A channel is listed under each of its queues, with the same counts.
            distinct = {channel.counts.name: channel for channel in own}.values()
            held = sum(channel.held for channel in distinct)
            acknowledged = sum(channel.counts.acknowledged for channel in distinct)
            loads[client] = OverallLoad(tuple(sources[client]), held, ready[client], acknowledged)
    return loads


def siblings(queues: Queues, channels: Channels) -> dict[QueueId, list[Sibling]]:
    """Return the family of each work queue that has a worker."""
    busy = {each.client.name for own in channels.values() for each in own if each.held}
    families: defaultdict[tuple[str, str], list[Sibling]] = defaultdict(list)
    by_queue = {}
    for key, queue in queues.items():
        if queue and channels[key] and not queue.private and queue.type != "stream":
            is_idle = not queue.ready and any(
                each.is_active and each.client.name not in busy for each in channels[key]
            )
            by_queue[key] = families[key.vhost, family(key.name)]
            by_queue[key].append(Sibling(key.name, queue.published, is_idle))
    return by_queue
