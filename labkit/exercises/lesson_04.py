"""Lesson 04, durability: questions, and exercises on what survives a restart of RabbitMQ."""

from __future__ import annotations

from collections.abc import Iterable

from pika.spec import RESOURCE_LOCKED

from labkit.errors import BrokerError, QueueMissingError
from labkit.exercises.exercise import Function, Wrong, expect
from labkit.exercises.harness import Trial
from labkit.exercises.reconnecting import ORDERS, open_lab, order_names, restart_broker
from labkit.exercises.reconnecting import deliver as deliver
from labkit.exercises.reconnecting import serve as serve
from labkit.exercises.texts import Texts
from labkit.lab import Lab, survival
from labkit.tap import amqp_events
from labkit.waiting import becomes_true

texts = Texts("lesson_04")
before, pager = texts.questions("before", "pager")
on_call_question = pager  # its name in an earlier release
ARRIVAL_TIMEOUT = 2.0  # seconds until all published messages must be in the queue
PUBLISH_TIMEOUT = 20.0  # seconds that a learner's function may take to publish a few messages

# The answer of RabbitMQ 4.3.6 to the declaration of a transient queue, unless its configuration permits them.
REFUSAL = "541 INTERNAL_ERROR - Feature `transient_nonexcl_queues` is deprecated. …"


@texts.exercise
def promised(answer: Iterable[str]) -> str:
    not_promised = {
        "a": "Persistent on a durable queue is only on its way to the disk: no confirm, no promise.",
        "c": "A confirm says that RabbitMQ has the message. But a classic queue loses transient ones in a restart.",
        "e": "There was no confirm. Perhaps RabbitMQ has the message, perhaps not: the producer has to send it again.",
        "f": "A persistent message is lost with its queue, and this queue is not durable.",
    }
    letters = {str(item).strip().lower() for item in answer}
    form = f'Answer with some of the letters a to f, like ["a", "f"]; this is {answer!r}.'
    expect(letters and letters <= {*"abcdef"}, form)
    for letter in sorted(letters & {*not_promised}):
        raise Wrong(f"Not ({letter}). {not_promised[letter]}")
    expect(len(letters) == 2, "What you have is right, but there is one more. Which queues keep everything?")
    return "Either durable, persistent and confirmed, or a quorum queue and confirmed."


@texts.exercise
def keep(answer: Function) -> str:
    with open_lab() as lab:
        queue = lab.name("orders")  # the answer declares it
        with Trial(answer, lab.broker) as trial:
            trial.call(trial.channel(), queue, list(ORDERS), timeout=PUBLISH_TIMEOUT)
            confirms = any(each.number for each in trial.wire.all(amqp_events.Published))
        _expect_all_published(lab, queue)
        restart_broker(lab)
        found = survival.fetch(lab, queue)
    if found is None:
        raise Wrong(
            "RabbitMQ is running again, and the queue is gone with all its messages. What makes a queue durable?"
        )
    kept = {message.body for message in found}
    result = f"The queue came back with {len(kept & set(ORDERS))} of {len(ORDERS)} orders."
    expect(kept, f"{result} The queue is durable. And the messages?")
    missing = set(ORDERS) - kept
    expect(not missing, f"{result} Missing: {order_names(missing)}. Were all published in the same way?")
    if confirms:
        return f"{result} And your producer knew that they were safe before it returned."
    return f"{result} One more thing: with publisher confirms your producer would know that they are safe."


def _expect_all_published(lab: Lab, queue: str) -> None:
    """Raise Wrong if the orders are not in the queue before the restart, so that no restart is needed to see it."""
    try:
        becomes_true(lambda: lab.depth(queue)[0] >= len(ORDERS), ARRIVAL_TIMEOUT, poll=0.1)
        ready, _ = lab.depth(queue)
    except QueueMissingError:
        raise Wrong(
            "The queue is gone as soon as your connection closes, without any restart. Is it declared, and neither"
            " exclusive nor auto-delete?"
        ) from None
    except BrokerError as error:
        # Only an exclusive queue is the learner's mistake.
        if error.reply_code != RESOURCE_LOCKED:
            raise
        raise Wrong(f"No other program can use the queue. {error.what}") from None
    wanted = f"{ready} messages are in the queue; publish each of the {len(ORDERS)} orders once."
    expect(ready == len(ORDERS), wanted)
