"""Work out whom the ready messages were waiting for, from each queue's consumers.

A queue is *shared* if two workers ever subscribed to it together. Otherwise, it is the *own queue* of its latest
consumer, even after that worker has left. A worker that never has company has no own queue, just the queue.
"""

from collections.abc import Sequence
from dataclasses import dataclass

from labkit.base.words import natural
from labkit.loads.samples import Depth, QueueSample, Sample

UNLISTED = ""  # stands for a consumer whose worker the API doesn't name


@dataclass(frozen=True)
class QueueHistory:
    """One queue in every sample.

    Attributes:
        depths: Its messages in each sample, or None where they are unknown.
        consumers: Every worker that subscribed to it.
        owners: The one worker that its messages were waiting for in each sample. It is empty unless there was one.
    """

    name: str
    depths: list[Depth | None]
    consumers: frozenset[str]
    owners: list[str]


def queue_histories(samples: Sequence[Sample]) -> list[QueueHistory]:
    """Return the history of each queue that these samples list, in the order of their names."""
    listings = [{queue.name: queue for queue in sample.queues} for sample in samples]
    has_company = any(sum(not load.stale for load in sample.loads) > 1 for sample in samples)
    histories = []
    for name in sorted({name for listing in listings for name in listing}, key=natural):
        consumers = [listing[name].consumers if name in listing else () for listing in listings]
        owners = _owners(consumers) if has_company else []
        histories.append(QueueHistory(name, _depths(name, listings), frozenset().union(*consumers), owners))
    return histories


def _depths(name: str, listings: Sequence[dict[str, QueueSample]]) -> list[Depth | None]:
    depths = []
    if_missing = None  # until it is listed, the queue may exist without being sampled
    for listing in listings:
        if name in listing:
            depths.append(listing[name].depth)
            if_missing = Depth(0, 0)
        else:
            depths.append(if_missing if listing else None)
    return depths


def _owners(consumers: Sequence[tuple[str, ...]]) -> list[str]:
    owner = next((name for names in consumers for name in names if name != UNLISTED), None)
    if owner is None or any(len(names) > 1 for names in consumers):
        return []
    owners = []
    for names in consumers:
        if names and names[0] != UNLISTED:
            owner = names[0]
        owners.append(owner)
    return owners
