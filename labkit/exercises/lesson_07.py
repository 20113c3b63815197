"""Lesson 07, publisher confirms: questions, exercises, and a button that raises a memory alarm."""

from __future__ import annotations

import html
import time
from collections import Counter
from collections.abc import Callable, Iterable, Mapping, Sequence
from pathlib import Path
from queue import Empty, SimpleQueue
from typing import Any

import pika

from labkit import tasks
from labkit.brokers.faults import can_alarm, memory_alarm
from labkit.clients.producer import Producer
from labkit.errors import LabError
from labkit.exercises.call_answer import call_function
from labkit.exercises.exercise import Function, Wrong, expect
from labkit.exercises.harness import Trial
from labkit.exercises.texts import Texts
from labkit.lab import Lab
from labkit.lesson import card, html_lines
from labkit.lesson.asking import ask
from labkit.log import ignoring
from labkit.waiting import becomes_true
from labkit.words import natural

texts = Texts("lesson_07")
before, pager = texts.questions("before", "pager")
PUBLISH_TIMEOUT = 20.0  # seconds that a learner's function may take to publish a few messages
ALARM_DURATION = 10.0  # seconds, at most
STORED_TIMEOUT = 15.0  # seconds after an alarm in which a blocked message is stored
_MESSAGES, _PER_SECOND = 1500, 5  # enough for five minutes
ANSWER_TIMEOUT = 10.0  # seconds to wait for RabbitMQ's answer to a publish
ANSWERS = {"Basic.Ack": "a confirm", "Basic.Nack": "a nack", "Basic.Return": "a return"}


def wait_for_answers(answers: SimpleQueue[str], timeout: float = ANSWER_TIMEOUT) -> list[str]:
    """Return RabbitMQ's answers to one publish: everything up to its ack or nack, or until ``timeout`` seconds pass."""
    received: list[str] = []
    with ignoring(Empty):
        while not received or received[-1] == "Basic.Return":
            received.append(answers.get(timeout=timeout))
    return received


def describe_answers(received: Sequence[str]) -> str:
    """Return answers in words, such as "a return, then a confirm"."""
    return ", then ".join(ANSWERS.get(answer, answer) for answer in received) or "no answer"


def peek(lab: Lab, queue: str) -> list[tuple[pika.BasicProperties, bytes]]:
    """Return the properties and body of each ready message, oldest first, and leave the messages in the queue."""
    messages = []
    with lab.channel() as channel:  # closing the channel requeues them
        while True:
            _, properties, body = channel.basic_get(queue)
            if properties is None:
                break
            messages.append((properties, body or b""))
    return messages


def set_aside(filename: str) -> None:
    """Rename a file left by an earlier run, if there is one. It may be the learner's, so it's never deleted."""
    path = Path(filename)
    if path.exists():
        renamed = path.rename(path.with_stem(f"{path.stem}-{int(time.time())}"))
        print(f"The existing {path} was renamed to {renamed}.")


def keep_publishing(lab: Lab, name: str, routing_key: str) -> None:
    """Publish to this routing key, with confirms, until the experiment ends. A queue for it need not exist."""
    producer = Producer(
        lab.parameters(name), routing_key, tasks.equal(_MESSAGES), name=name, rate=_PER_SECOND
    )
    producer.start()
    lab.at_end(producer.stop)


def channel_of(lab: Lab, name: str) -> set[str]:
    """Return the names of this connection's channel that a learner may type, among them that of the management page."""
    names = {name}
    for connection in lab.management.connections():
        if connection.user_provided_name == name:
            address = connection.name.partition(" -> ")[0]
            names |= {f"{address} (1)", address, address.rpartition(":")[2]}
    return names


@texts.exercise
def deliver(answer: Function) -> str:
    bodies = [f"order {number}".encode() for number in range(1, 9)]
    typo, for_full = (
        {bodies[2], bodies[5]},
        [bodies[3], bodies[6], bodies[7]],
    )  # a queue that takes one message
    with Trial(answer) as trial:
        paid, full = trial.queue("paid"), trial.queue("full", x_max_length=1, x_overflow="reject-publish")
        keys = {body: trial.unique_name("piad") for body in typo} | dict.fromkeys(for_full, full)
        orders = [(keys.get(body, paid), body) for body in bodies]
        left = trial.call(trial.channel(), list(orders), timeout=PUBLISH_TIMEOUT)
        found = [*trial.fetch_messages(paid), *trial.fetch_messages(full)]
    if isinstance(left, list | tuple | set):  # the pairs that it got are as good as their orders
        left = [each[1] if each in orders else each for each in left]
    if not isinstance(left, list) or any(order not in bodies for order in left):
        raise Wrong(f"Return a list of the orders that are in no queue; this is {left!r}.")
    stored = Counter(body for _, body in found)
    gone = {*bodies} - {*stored}
    possible = _names(gone - typo - {*for_full[1:]})
    expect(
        not possible,
        f"{possible} could have been stored, and was not. What does your program do after the first error?",
    )
    missed = gone - {*left}
    why = "No such queue" if missed & typo else f"The queue had room for one, {for_full[0].decode()}"
    expect(
        not missed,
        f"Neither in a queue nor in your list: {_names(missed)}. {why}: who tells you? A returned message has a"
        " confirm, too, which must not be taken for that of the next order.",
    )
    wrongly = _names({*left} - gone)
    expect(
        not wrongly,
        f"{wrongly} is in a queue, but also in your list. If you think that it is lost, you send it twice.",
    )
    twice = _names(body for body, count in stored.items() if count > 1)
    expect(not twice, f"{twice} is in the queue twice.")
    expect(
        {properties.delivery_mode for properties, _ in found} == {2},
        "Your list is right. But a restart of RabbitMQ would drop messages that are not persistent.",
    )
    return f"{len(stored)} orders are in their queues, and your program knows the other {len(left)}."


def _names(bodies: Iterable[bytes]) -> str:
    """Return the bodies for a sentence: "order 1, order 2"."""
    return ", ".join(sorted(body.decode() for body in bodies))


@texts.exercise
def next_step(answer: Mapping[str, object]) -> str:
    steps = {  # by answer: the right letter, and why
        "Basic.Ack": ("a", "Nothing was returned, and RabbitMQ has confirmed: the order is in its queue."),
        "Basic.Nack": (
            "c",
            "The queue is full or its node is down. If you retry immediately, RabbitMQ will refuse it again.",
        ),
        "returned": (
            "d",
            "No queue has this name, and RabbitMQ won't create one. Someone has to fix the name.",
        ),
        "no answer": (
            "b",
            "The order is in doubt: perhaps it is in the queue. The same id lets the worker notice that.",
        ),
    }
    form = f"Keep the four answers of RabbitMQ, and give each a letter; this is {answer!r}."
    expect(isinstance(answer, Mapping) and answer.keys() >= steps.keys(), form)
    for event, (letter, why) in steps.items():
        found = str(answer[event]).strip().lower()
        expect(found in {*"abcd"}, f"After {event!r}: choose a letter from a to d, not {answer[event]!r}.")
        expect(found == letter, f"After {event!r}, not {found}. {why}")
    return "Only a confirm without a return means that the order is safe. In every other case, keep it."


# How many were published; the frames that arrived before the connection was lost (what, tag, multiple); a hint.
_CASES: list[tuple[int, list[tuple[str, int, bool]], str]] = [
    (3, [("ack", 1, False), ("ack", 2, False), ("ack", 3, False)], "All three were confirmed"),
    (
        6,
        [("ack", 4, True), ("ack", 6, False)],
        "With multiple=True a frame speaks of all up to its tag, without it of that tag alone",
    ),
    (5, [("ack", 2, False), ("ack", 1, False)], "Confirms may come out of order: 2 before 1"),
    (
        5,
        [("ack", 2, True), ("nack", 4, True)],
        "A nack has multiple, too. It is about the tags that are still open",
    ),
    (4, [("nack", 2, False), ("ack", 3, True)], "A refused tag stays refused"),
    (3, [], "No frame at all"),
]


@texts.exercise
def settle(answer: Function) -> str:
    for count, frames, hint in _CASES:
        found = call_function(answer, count, list(frames))
        try:
            doubt, refused = (set(each) for each in found)
        except (TypeError, ValueError):
            raise Wrong(f"Return two sets, in_doubt and refused; this is {found!r}.") from None
        expect(
            (doubt, refused) == _expected_sets(count, frames),
            f"{count} published, and these frames: {frames or 'none'}. You say in doubt {_in_order(doubt)}, refused"
            f" {_in_order(refused)}; that is not right. {hint}.",
        )
    return "Publish again what is in doubt, with the same id. For refused messages you have to decide what to do."


def _in_order(tags: Iterable[object]) -> list[object]:
    """Return the tags sorted, even if the learner has mixed numbers with other values."""
    return sorted(tags, key=lambda tag: natural(str(tag)))


def _expected_sets(count: int, frames: Sequence[tuple[str, int, bool]]) -> tuple[set[int], set[int]]:
    """Return the tags that are in doubt, and those that were refused."""
    doubt, refused = set(range(1, count + 1)), set()
    for what, tag, multiple in frames:
        meant = {each for each in doubt if each == tag or (multiple and each < tag)}
        doubt -= meant
        refused |= meant if what == "nack" else set()
    return doubt, refused


# ---------------------------------------------------------------- the alarm


def alarmed(lab: Lab, publish: Callable[[], object], queue: str) -> tuple[str, int, int]:
    """Call ``publish`` in a memory alarm. Return its result, and how many messages the queue had then and has now."""
    with memory_alarm(lab.broker, ALARM_DURATION):
        began = time.monotonic()
        said = f"{publish()} (after {time.monotonic() - began:.1f} s)"
        during, _ = lab.depth(queue)
    # No error if nothing arrives: RabbitMQ 3.10 sometimes drops the message of a connection that has given up.
    becomes_true(lambda: lab.depth(queue)[0] > during, STORED_TIMEOUT)
    return said, during, lab.depth(queue)[0]


def alarm_button(lab: Lab, publish: Callable[[], object], queue: str) -> None:
    """Show a button that does the same and shows the result. Nothing happens unless it is clicked."""
    if can_alarm(lab.broker):
        text = "The lab raises the alarm with rabbitmqctl while your program publishes. After a few seconds it is over."
    else:
        text = "This RabbitMQ does not belong to the lab, so there is no alarm here: it would block all producers."

    def widgets() -> list[Any]:
        import ipywidgets

        button = ipywidgets.Button(
            description="Raise the alarm", disabled=not can_alarm(lab.broker), layout={"margin": ".3em 1em"}
        )
        said = ipywidgets.HTML()

        def clicked(_: object) -> None:
            button.disabled = True
            said.value = card("neutral", "", "The alarm is being raised. This takes up to half a minute.")
            try:
                result, during, after = alarmed(lab, publish, queue)
                text = f"Your program: {result}.\nIn the queue during the alarm: {during}; after it: {after}."
                said.value = card("neutral", "", html_lines(text))
            except LabError as error:
                said.value = card("wrong", "", html.escape(str(error)))
            finally:
                button.disabled = False

        button.on_click(clicked)
        return [button, said]

    ask(card("question", "A memory alarm, on your own RabbitMQ", html_lines(text)), text, widgets)
