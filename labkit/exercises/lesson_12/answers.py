"""Spoilers for lesson 12: its outcomes, explanations and self-checks, which the notebook's folded cells call."""

import random
from collections.abc import Mapping, Sequence
from statistics import median
from typing import Protocol

from IPython.display import Markdown

from labkit import lesson
from labkit.base.words import plural
from labkit.exercises import lesson_12
from labkit.lab import Lab
from labkit.lesson import Prediction
from labkit.lesson.claims import Timed
from labkit.results.one_run.run import Run


class Rates(Protocol):
    """The measurements that ``labkit.bench.costs`` returns; exercises can't import that layer."""

    def times(self, fast: str, slow: str, /) -> float:
        """Return how many times as fast one setting is as the other."""

    def overlap(self, first: str, second: str, /) -> bool:
        """Return True if the difference between two settings may be chance."""


Samples = Mapping[str, Sequence[float]]  # the measurements of each setting, by its name


def _times(rates: Rates | Samples, fast: str, slow: str) -> float:
    if isinstance(rates, Mapping):
        return median(rates[fast]) / median(rates[slow])
    return rates.times(fast, slow)


def reveal_prefetch(
    lab: Lab, prediction: Prediction, working: Rates | Samples, high: int, low: int
) -> Markdown:
    """Show the outcome for “What prefetch and acknowledgements cost”."""
    gain = _times(working, f"prefetch {high}", f"prefetch {low}")
    prediction.reveal(
        lesson_12.describe_factor(gain, 2, 10),
        "With prefetch 1, every message costs a round trip: the worker sits idle while its"
        " acknowledgement travels to the broker and the next message comes back.",
        measured=f"Throughput was {gain:.1f} times as high with prefetch {high} as with prefetch {low}.",
        restated=None,
    )
    quicker = _times(working, "auto-ack", f"prefetch {low}") > 1
    lesson.claims(lab, {"automatic acknowledgement is faster than prefetch 1": Timed(quicker)})
    return Markdown(
        "Once the worker always has its next message waiting, a higher prefetch gains little. The"
        " [documentation](https://www.rabbitmq.com/docs/confirms#channel-qos-prefetch-throughput) suggests a"
        " prefetch of 100 to 300. If the worker crashes, all of its prefetched messages are redelivered. With"
        " automatic acknowledgement, they're lost instead (lesson 02)."
    )


def check_slow_motion(lab: Lab, run: Run) -> None:
    """Check the results for “The round trip in slow motion”."""
    ada = len(run.ledger.finished_by("Ada"))
    ben = len(run.ledger.finished_by("Ben"))
    lesson.claims(lab, {"Ben finished more tasks than Ada": Timed(ben > ada)})


def reveal_compute(prediction: Prediction, computing: Rates, workers: int) -> Markdown:
    """Show the outcome for “CPU-bound work: threads or processes?”"""
    threads = round(computing.times(f"{workers} threads", "1 thread"), 1)
    processes = round(computing.times(f"{workers} processes", "1 thread"), 1)
    prediction.reveal(
        lesson_12.describe_factor(threads, 1.5, 2),
        measured=f"Compared with one thread, throughput was {threads:.1f} times as high with"
        f" {plural(workers, 'thread')}, and {processes:.1f} times as high with {workers}"
        f" {'process' if workers == 1 else 'processes'}.",
        restated=None,
    )
    return Markdown(
        "Python's global interpreter lock (*GIL*) lets only one thread run Python code at a time, so"
        " these threads get no more done than one. Each process can use its own core, if one is free."
        " Threads do help when tasks *wait* for a database or a web service: see *More workers for I/O-bound"
        " tasks* under *Deeper*."
    )


def ask_ui_question(lab: Lab) -> None:
    """Ask the question that only the management UI can answer."""
    queue = lab.queue("clicks")
    lab.workers(1, queue, names=["Ada"], prefetch=random.randint(2, 5), loads=False)
    lesson.look(
        lab,
        "Expand Consumers. What's this worker's prefetch count?",
        at="queues",
        queue=queue,
        answer=lambda: {channel.prefetch for channel in lab.management.channels() if queue in channel.queues},
        why="A prefetch that low is fine for long tasks, but with tiny ones the worker often has to wait for"
        " the network.",
    )


def reveal_reuse(lab: Lab, prediction: Prediction, rates: dict[str, list[float]]) -> Markdown:
    """Show the outcome for “Reuse connections and channels”."""
    gain = median(rates["reuse both"]) / median(rates["new connections"])
    channel_gain = median(rates["reuse both"]) / median(rates["new channels"])
    if 0.67 <= gain < 1.5:
        outcome = "about the same"
    elif gain < 2:
        outcome = f"{gain:.1f} times as fast"
    else:
        outcome = f"{lesson_12.describe_factor(gain, 2, 5)} times as fast"
    prediction.reveal(
        outcome,
        "Opening a channel takes one round trip, and opening a connection takes several.",
        measured=f"Reusing the connection and channel was {gain:.1f} times as fast as opening a connection per"
        f" message, and {channel_gain:.1f} times as fast as opening a channel per message.",
        restated=None,
    )
    lesson.claims(lab, {"reusing the connection is faster": Timed(gain > 1.5)})
    return Markdown(
        "So open a [connection](https://www.rabbitmq.com/docs/connections#high-connection-churn) when the"
        " program starts, and keep both the connection and its channel open."
    )


def reveal_confirm(lab: Lab, prediction: Prediction, publishing: Rates) -> None:
    """Show the outcome for “What persistence and confirms cost”."""
    slower = publishing.times("persistent", "confirmed")
    persistence = publishing.times("transient", "persistent")
    if slower > 1.1 * persistence:
        outcome = "waiting for confirms"
    elif persistence > 1.1 * slower:
        outcome = "persistence"
    else:
        outcome = "they cost about the same"
    prediction.reveal(
        outcome,
        "RabbitMQ has to write persistent messages to disk, but without confirms, the producer doesn't"
        " wait for that.",
        measured=f"The setting “transient” was {persistence:,.1f} times as fast as “persistent”, which was"
        f" {slower:,.1f} times as fast as “confirmed”.",
        restated="Which slowed the producer down more, persistence or confirms?",
    )
    lesson.claims(lab, {"waiting for confirms is slower than not waiting": Timed(slower > 1.2)})


def reveal_type(prediction: Prediction, types: Rates) -> Markdown:
    """Show the outcome for “Classic or quorum?”"""
    ratio = types.times("quorum", "classic")
    if types.overlap("quorum", "classic"):
        outcome = "too close to call: the measurements overlap"
    elif ratio < 1:
        outcome = "slower"
    else:
        outcome = "faster"
    prediction.reveal(
        outcome,
        measured=f"The quorum queue's throughput was {ratio:.1f} times the classic queue's."
        " The result depends on your disk.",
        restated="Was the quorum queue slower or faster?",
    )
    return Markdown(
        "A quorum queue waits until its log has been flushed to disk. That's expensive on a slow disk, while"
        " on a fast one you may see no difference. A classic queue also writes to disk, but since RabbitMQ 4.0,"
        " it confirms messages without waiting for the flush. So measure on the hardware that you'll actually use."
    )


def reveal_large(lab: Lab, prediction: Prediction, rates: Rates, sizes: list[int]) -> Markdown:
    """Show the outcome for “Large messages”."""
    more_messages = rates.times(f"{max(sizes):,} bytes", f"{min(sizes):,} bytes")
    more_bytes = more_messages * max(sizes) / min(sizes)
    if more_messages > 1:
        outcome = "both rise"
    elif more_bytes > 1:
        outcome = "messages fall, megabytes rise"
    elif more_bytes < 1:
        outcome = "both fall"
    else:
        outcome = "neither changes"
    prediction.reveal(
        outcome,
        measured=f"The largest message takes {1 / more_messages:.1f} times as long to publish as the smallest.",
        restated="As messages get larger, what happens to messages and megabytes per second?",
    )
    lesson.claims(lab, {"large messages move more megabytes per second": Timed(more_bytes > 1)})
    return Markdown(
        "Every message has a fixed overhead, and each byte adds only a little to it. That's why large messages"
        " move more data per second than small ones. Even so, don't send a large image through RabbitMQ. Store"
        " it somewhere else, and publish a *reference* to it."
    )


def reveal_more(lab: Lab, prediction: Prediction, seconds: dict[str, list[float]], workers: int) -> Markdown:
    """Show the outcome for “More workers for I/O-bound tasks”."""
    faster = round(_times(seconds, "1 worker", f"{workers} workers"), 1)
    prediction.reveal(
        lesson_12.describe_factor(faster, 2, 4),
        "Three workers should be about three times as fast, unless the machine was busy with other work.",
        measured=f"Throughput was {faster:.1f} times as high with {plural(workers, 'worker')} as with one.",
        restated=None,
    )
    lesson.claims(lab, {"three workers are faster than one": Timed(faster > 1.3)})
    return Markdown(
        "For I/O-bound tasks, add workers until the service that they wait for becomes the limit. For CPU-bound"
        " tasks, run one process per core. The settings in this lesson matter when your tasks take a millisecond"
        " or less, or when the network latency to RabbitMQ is high."
    )
