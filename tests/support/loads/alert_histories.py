"""Two minutes of a queue's metrics in several situations, and the alerts that each one raises."""

from typing import NamedTuple

from labkit.alerts import QueueActivity, Snapshot

SECONDS = range(120)
START = 20  # the second at which something changes


class Queue(NamedTuple):
    ready: int = 0
    consumers: int = 0
    unacknowledged: int = 0
    acknowledged: int = 0
    redelivered: int = 0
    oldest: int = 0


def healthy(second):
    """A queue that would hide problems in a sum: it drains fast, and gains a consumer when the other loses one."""
    return Queue(
        ready=max(0, 400 - 100 * second),
        consumers=1 + (second >= START),
        unacknowledged=5,
        acknowledged=100 * second,
    )


def bursts(second):
    """Every 10 s, 30 tasks arrive, and the worker processes 20."""
    return Queue(30 * (second // 10 + 1) - 2 * second, 1, 1, 2 * second)


def one_burst(second):
    """After a quiet period, 90 tasks arrive at once, and the worker processes 10 per second."""
    done = min(90, 10 * max(0, second - START))
    ready = 90 - done if second >= START else 0
    return Queue(ready, 1, min(1, ready), done)


def one_batch(second):
    """After a quiet period, 500 tasks arrive at once, and the worker processes 2 per second."""
    done = 2 * max(0, second - START)
    ready = 500 - done if second >= START else 0
    return Queue(ready, 1, min(1, ready), done)


def growing_bursts_that_drain(second):
    size = 10 * (second // 10 + 1)
    return Queue(size if second % 10 == 0 else 0, 1, 1, 100 * second)


# Queue(ready, consumers, unacknowledged, acknowledged, redelivered) at each second, and the alerts that this raises
HISTORIES = {
    "idle": (lambda second: Queue(0, 1), set()),
    "never acknowledged": (lambda second: Queue(0, 1, 5), {"NothingAcknowledged"}),
    "stops acknowledging": (lambda second: Queue(0, 1, 5, min(second, START)), {"NothingAcknowledged"}),
    "10 s tasks": (lambda second: Queue(0, 1, 1, second // 10), set()),
    "10 s tasks and a long queue": (
        lambda second: Queue(50 - second // 10, 1, 1, second // 10),
        {"WaitsTooLong"},
    ),
    "fast loop": (lambda second: Queue(0, 1, 1, 0, 20 * second), {"RedeliveryLoop"}),
    "slow loop": (lambda second: Queue(0, 1, 1, 0, second // 4), {"NothingAcknowledged"}),
    "two redeliveries and one ack per second": (
        lambda second: Queue(0, 1, 1, second, 2 * second),
        {"RedeliveryLoop"},
    ),
    "a loop that barely counts": (lambda second: Queue(0, 1, 1, second // 2, second), {"RedeliveryLoop"}),
    "a loop that only counts at times": (
        lambda second: Queue(0, 1, 1, 0, 9 * second // 10),
        {"NothingAcknowledged"},
    ),
    "crashes every 8 s": (lambda second: Queue(0, 1, 10, 0, 10 * (second // 8)), {"NothingAcknowledged"}),
    "crashes once": (lambda second: Queue(0, 1, 30, second, 30 * (second >= 2)), set()),
    "a burst that drains in two seconds": (
        lambda second: Queue({3: 80, 4: 40}.get(second, 0), 1, 1, 40 * second),
        set(),
    ),
    "a burst as the default watch ends": (
        lambda second: Queue({5: 80, 6: 40}.get(second, 0), 1, 1, 40 * second),
        set(),
    ),
    "no consumer": (lambda second: Queue(3), {"NobodyConsumes"}),
    "a consumer comes and goes": (lambda second: Queue(0, 1 + (second == 2)), {"ConsumersFell"}),
    "grows steadily": (lambda second: Queue(2 * second, 1, 1, 50 * second), {"BacklogGrows"}),
    "loses a consumer": (lambda second: Queue(0, 2 - (second >= START)), {"ConsumersFell"}),
    "grows in bursts": (bursts, {"BacklogGrows", "WaitsTooLong"}),
    "grows slowly": (lambda second: Queue(second // 2, 1, 1, 50 * second), {"BacklogGrows"}),
    "one burst": (one_burst, set()),
    "one batch": (one_batch, {"WaitsTooLong"}),
    "growing bursts that drain": (growing_bursts_that_drain, set()),
}


def snapshot_of(second, queues, **totals):
    """Return the snapshot of a broker that has these queues, by name."""
    depths = {name: (queue.ready, queue.consumers) for name, queue in queues.items()}
    activity = {
        name: QueueActivity(queue.unacknowledged, queue.acknowledged, queue.redelivered, queue.oldest)
        for name, queue in queues.items()
    }
    for metric in ("acknowledged", "redelivered", "unacknowledged"):
        totals[metric] = sum(getattr(queue, metric) for queue in queues.values())
    return Snapshot(second, depths, activity=activity, **totals)
