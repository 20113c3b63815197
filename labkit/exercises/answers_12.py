"""Spoilers for lesson 12: its outcomes, explanations and self-checks, which the notebook's folded cells call."""

from __future__ import annotations

import random
from statistics import median
from typing import Protocol

from IPython.display import Markdown

from labkit import lesson
from labkit.exercises import lesson_12
from labkit.lab import Lab
from labkit.lesson import Prediction


class Rates(Protocol):
    """The measurements that ``labkit.bench.costs`` returns; exercises can't import that layer."""

    def times(self, fast: str, slow: str, /) -> float:
        """Return how many times as fast one setting is as the other."""

    def overlap(self, first: str, second: str, /) -> bool:
        """Return True if the difference between two settings may be chance."""


def reveal_prefetch(lab: Lab, prediction: Prediction, working: Rates, high: int, low: int) -> Markdown:
    """Show the outcome for “What prefetch and acknowledgements cost”."""
    gain = working.times(f"prefetch {high}", f"prefetch {low}")
    prediction.reveal(
        lesson_12.describe_factor(gain, 2, 10),
        f"{gain:.1f} times as many here. With prefetch 1 each message is a round trip:"
        " the acknowledgement there, the next message back.",
    )
    quicker = working.times("automatic", f"prefetch {low}") > 1
    lesson.claims(lab, {"automatic acknowledgement is quicker than prefetch 1": quicker})
    return Markdown(
        "A prefetch larger than what a worker does in a round trip brings nothing. The"
        " [documentation](https://www.rabbitmq.com/docs/confirms#channel-qos-prefetch-throughput) says 100"
        " to 300: compare your bars. After a crash all of these messages are delivered again. With"
        " automatic acknowledgement nothing travels back, and a crash loses them (lesson 02)."
    )


def reveal_compute(prediction: Prediction, computing: Rates, workers: int) -> Markdown:
    """Show the outcome for “Work that computes”."""
    threads = round(computing.times(f"{workers} threads", "1 thread"), 1)
    processes = round(computing.times(f"{workers} processes", "1 thread"), 1)
    prediction.reveal(
        lesson_12.describe_factor(threads, 1.5, 2),
        f"Throughput was {threads:.1f} times as high with {workers} threads, and {processes:.1f} times with"
        f" {workers} processes.",
    )
    return Markdown(
        "Python runs one thread at a time (the *GIL*), so threads share one processor core. Each process"
        " can use a core of its own, if one is free. Threads do help where tasks *wait* for a database or a"
        " web page: see *More workers* in Deeper."
    )


def ask_ui_question(lab: Lab) -> None:
    """Ask the question that only the management UI can answer."""
    queue = lab.queue("clicks")
    lab.workers(1, queue, names=["Ada"], prefetch=random.randint(2, 5), loads=False)
    lesson.look(
        lab,
        "Expand Consumers. What's this worker's Prefetch count?",
        at="queues",
        queue=queue,
        answer=lambda: {channel.prefetch for channel in lab.management.channels() if queue in channel.queues},
        why="That's fine for long tasks, but with tiny ones the worker often has to wait for the network.",
    )


def reveal_reuse(lab: Lab, prediction: Prediction, rates: dict[str, list[float]]) -> Markdown:
    """Show the outcome for “A connection for each message?”"""
    gain = median(rates["reuse both"]) / median(rates["new connections"])
    channel_gain = median(rates["reuse both"]) / median(rates["new channels"])
    if 0.67 <= gain < 1.5:
        outcome = "about the same"
    elif gain < 2:
        outcome = f"{gain:.1f} times"
    else:
        outcome = f"{lesson_12.describe_factor(gain, 2, 5)} times"
    prediction.reveal(
        outcome,
        f"Reusing both was {gain:.1f} times as fast as a new connection per message, and {channel_gain:.1f} times"
        " as fast as a new channel. Opening a channel takes one round trip, and a connection takes several.",
    )
    lesson.claims(lab, {"it is faster to keep the connection": gain > 1.5})
    return Markdown(
        "So open a [connection](https://www.rabbitmq.com/docs/connections#high-connection-churn) when the"
        " program starts, and keep it, together with its channel."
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
        outcome = "both the same"
    prediction.reveal(
        outcome,
        f"Without waiting, the producer is {slower:,.1f} times as fast. RabbitMQ has to write persistent"
        " messages to disk, but the producer does not wait for that.",
    )
    lesson.claims(lab, {"waiting for confirms is slower than not waiting": slower > 1.2})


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
        f"The quorum queue confirmed {ratio:.1f} times as many messages. The result depends on your disk.",
    )
    return Markdown(
        "The quorum queue waits until its log is really on the disk. A slow disk makes that expensive, and"
        " on a fast one you may see no difference. A classic queue writes too, but since RabbitMQ 3.13 it"
        " confirms without waiting for the disk. So measure on the machine that you will use."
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
        f"The largest message takes {1 / more_messages:.1f} times as long to publish as the smallest.",
    )
    lesson.claims(lab, {"more megabytes a second in large messages": more_bytes > 1})
    return Markdown(
        "Each message costs some time, and each byte costs a little more. So a few large messages carry"
        " more bytes than many small ones. But do not send a large picture through RabbitMQ: send its"
        " *address*."
    )


def reveal_more(lab: Lab, prediction: Prediction, seconds: dict[str, list[float]], workers: int) -> Markdown:
    """Show the outcome for “More workers”."""
    faster = round(min(seconds["one worker"]) / min(seconds[f"{workers} workers"]), 1)
    prediction.reveal(
        lesson_12.describe_factor(faster, 2, 4),
        f"{faster:.1f} times. Where it is far from 3, the machine was busy: run this cell and the one above it again.",
    )
    lesson.claims(lab, {"three are faster than one": faster > 1.3})
    return Markdown(
        "Where tasks wait, more workers help more than any setting. Where they compute, take as many as"
        " there are cores. The settings of this lesson matter when your tasks take a millisecond or less,"
        " or when RabbitMQ is far away."
    )
