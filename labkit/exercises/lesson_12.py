"""Lesson 12, throughput: exercises on acknowledgements, prefetch and settings."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any
from urllib.parse import quote

from labkit.exercises.exercise import Function, NotAttempted, Wrong, expect, expect_numbers
from labkit.exercises.harness import SETTLING_TIME, Trial
from labkit.exercises.texts import Texts
from labkit.lab import Lab
from labkit.tap import amqp_events

texts = Texts("lesson_12")
before, pager = texts.questions("before", "pager")


def describe_factor(factor: float, low: float, high: float) -> str:
    """Return the range that a measured factor falls into: "less than 2", "2 to 10" or "more than 10"."""
    if factor < low:
        return f"less than {low:g}"
    if factor > high:
        return f"more than {high:g}"
    return f"{low:g} to {high:g}"


def in_memory(lab: Lab, queue: str) -> set[str]:
    """Return how many messages of the queue are in memory, as a learner may write it: "5000", "5,000".

    Only the notebooks of earlier releases ask this.
    """
    row = lab.management.get(f"queues/{quote(lab.broker.vhost, safe='')}/{quote(queue, safe='')}")
    count = row.get("messages_ram", 0)
    return {f"{count}", f"{count:,}"}


# ---------------------------------------------------------------- on_message, in the notebooks of earlier releases

_MESSAGES, _BATCH = 30, 10


@texts.exercise
def on_message(answer: Function) -> str:
    acks = 0
    with Trial(answer) as trial:
        queue, channel = trial.queue(), trial.channel()
        trial.publish(queue, [f"task {number}".encode() for number in range(_MESSAGES)])
        acknowledge = channel.basic_ack

        def basic_ack(*arguments: Any, **named: Any) -> None:
            nonlocal acks
            acks += 1
            acknowledge(*arguments, **named)

        def all_processed() -> bool:
            # Silence alone doesn't show it: this process may have stalled with callbacks still waiting.
            delivered = max(_MESSAGES, len(trial.wire.all(amqp_events.Delivered)))
            return trial.program.finished_callbacks >= delivered and trial.quiet(2 * SETTLING_TIME)

        channel.basic_ack = basic_ack
        trial.consume(until=all_processed, function=lambda: channel.basic_consume(queue, answer))
        cancelled = trial.wire.all(amqp_events.Unsubscribed)
        trial.end_program()
        trial.wait_until(lambda: not trial.consumer_count(queue), 2)
        requeued = len(trial.fetch(queue))
    expect(not cancelled, "Some messages were never delivered. Did your function end the subscription?")
    result = (
        f"{acks} acknowledgements for {_MESSAGES} messages, and {requeued} messages went back to the queue."
    )
    expect(acks, f"{result} Nothing was acknowledged with channel.basic_ack.")
    expect(
        not requeued, f"{result} One acknowledgement has to be valid for all ten. Which argument does that?"
    )
    expect(
        acks <= _MESSAGES // _BATCH,
        f"{result} That is more than one for every ten. For which message do you have to acknowledge?",
    )
    return f"{result} On each channel delivery tags count up from 1, so you acknowledge every tenth one."


# ---------------------------------------------------------------- round_trip


@texts.exercise
def round_trip(answer: object) -> str:
    numbers = expect_numbers(answer, "with_1", "prefetch")
    with_1, prefetch = numbers["with_1"], numbers["prefetch"]
    expect(
        with_1 != 500, "with_1: and when is the work done? The worker begins when the message has arrived."
    )
    expect(
        with_1 != 2000,
        "with_1: that would be a worker that never waits. With prefetch 1 it waits for every message.",
    )
    expect(
        abs(with_1 - 400) <= 1,
        "with_1: how long is it from one message to the next? How many of these make a second?",
    )
    expect(prefetch >= 4, f"prefetch: that would be at most {prefetch * 400:.0f} a second.")
    expect(prefetch == 4, "prefetch: that is enough, but a smaller one is enough, too.")
    return "400 a second with prefetch 1. With 4 it does 4 in 2.5 ms: 1600 a second."


# ---------------------------------------------------------------- settings

_RIGHT = {"clicks": "a", "orders": "b", "films": "c"}
_WHY = {
    "clicks b": "clicks: this is safe, but some clicks may be lost, and it costs you most of the throughput.",
    "clicks c": "clicks: this is the slowest of all for tiny messages.",
    "orders a": "orders: the first crash of a worker, or of the broker, would lose some.",
    "orders c": "orders: this is safe, but with prefetch 1 tiny tasks mostly wait for the network.",
    "films a": "films: if a worker crashes, all films that it was sent are lost.",
    "films b": "films: one worker may hold a hundred of them while the others have nothing to do.",
}


@texts.exercise
def settings(answer: object) -> str:
    if not isinstance(answer, Mapping) or set(answer) != set(_RIGHT):
        raise Wrong('Three letters are wanted: {"clicks": …, "orders": …, "films": …}.')
    if any(value is None or value is ... for value in answer.values()):
        raise NotAttempted
    for name, right in _RIGHT.items():
        letter = str(answer[name]).strip().lower()
        if letter not in "abc" or len(letter) != 1:
            raise Wrong(f"{name}: one of the letters a, b and c, not {answer[name]!r}.")
        if letter != right:
            raise Wrong(_WHY[f"{name} {letter}"])
    return "First ask what may be lost, then how long a task takes, and only then about the throughput."
