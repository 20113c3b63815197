"""An exercise and a helper that only earlier releases of lesson 12's notebook use."""

from __future__ import annotations

from pathlib import Path
from typing import Any
from urllib.parse import quote

from labkit.base.words import plural
from labkit.exercises.shared.exercise import Function, expect
from labkit.exercises.shared.harness import SETTLING_TIME, FunctionTrial
from labkit.exercises.shared.texts import Texts
from labkit.lab import Lab
from labkit.tap import amqp_events

_MESSAGES = 30
_BATCH = 10

texts = Texts("lesson_12", Path(__file__).parent)


def in_memory(lab: Lab, queue: str) -> set[str]:
    """Return how many messages of the queue are in memory, as a learner may write it: "5000", "5,000"."""
    row = lab.management.get(f"queues/{quote(lab.broker.vhost, safe='')}/{quote(queue, safe='')}")
    count = row.get("messages_ram", 0)
    return {f"{count}", f"{count:,}"}


@texts.exercise
def on_message(answer: Function) -> str:
    acks = 0
    with FunctionTrial(answer) as trial:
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
    expect(not cancelled, "Some messages were never delivered. Did your function cancel the subscription?")
    result = (
        f"Your function sent {plural(acks, 'acknowledgement')} for {_MESSAGES} messages,"
        f" and {plural(requeued, 'message')} went back to the queue."
    )
    expect(acks, f"{result} Nothing was acknowledged with channel.basic_ack.")
    expect(
        not requeued, f"{result} One acknowledgement has to cover all ten messages. Which argument does that?"
    )
    expect(
        acks <= _MESSAGES // _BATCH,
        f"{result} That's more than one for every ten. Which of the messages do you need to acknowledge?",
    )
    return f"{result} Delivery tags count up from 1 on each channel, so you acknowledge every tenth one."
