"""Lesson 07, publisher confirms: questions, exercises, and a button that raises a memory alarm."""

import html
import time
from collections.abc import Callable, Iterable, Sequence
from pathlib import Path
from queue import Empty, SimpleQueue
from typing import Any

import pika
lazy import ipywidgets

from labkit import tasks
from labkit.base.log import ignoring
from labkit.base.paths import backup_path
from labkit.base.waiting import becomes_true
from labkit.base.words import brief, natural, plural
from labkit.brokers.faults import can_alarm, memory_alarm
from labkit.clients.producer import Producer
from labkit.errors import LabError
from labkit.exercises.lesson_07.publish_check import check_publish
from labkit.exercises.shared.call_answer import call_function
from labkit.exercises.shared.exercise import Function, Wrong, expect
from labkit.exercises.shared.texts import Texts
from labkit.lab import Lab
from labkit.ledger import Kind
from labkit.lesson import card, html_lines
from labkit.lesson.asking import ask, feedback_area
from labkit.live.state.observations import observations_of
from labkit.tap import Tap

texts = Texts("lesson_07")
before, pager = texts.questions("before", "pager")
CUT_DELAY = 0.5  # seconds between blocking a connection's traffic and cutting it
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


def lose_message(tap: Tap) -> None:
    """Block the traffic on the tap's connections, and cut them a moment later. What is published meanwhile is lost."""
    tap.silence()
    tap.schedule([(CUT_DELAY, "cut", None)])


def show_answer(lab: Lab, message_id: object, answer: str) -> None:
    """Tell the picture how a publish ended for the producer. Without an answer from RabbitMQ, it's in doubt."""
    ledger = lab.ledger
    task_id = str(message_id)
    in_doubt = observations_of(ledger).in_doubt
    if answer in ANSWERS:
        in_doubt.pop(task_id, None)
        return
    # The tap only records what it forwards to RabbitMQ.
    if task_id not in ledger.task_ids():
        with ledger.locked():
            ledger.add([tasks.Task(task_id, b"")])
            ledger.record(Kind.PUBLISHED, task_id)
            ledger.record(Kind.LOST, task_id, note="the connection broke before it reached RabbitMQ")
    in_doubt[task_id] = ledger.now()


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
        renamed = path.rename(backup_path(path))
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
def publish(answer: Function) -> str:
    return check_publish(answer)


# How many were published; the frames that arrived before the connection was lost (what, tag, multiple); a hint.
_CASES: list[tuple[int, list[tuple[str, int, bool]], str]] = [
    (
        3,
        [("ack", 1, False), ("ack", 2, False), ("ack", 3, False)],
        "An ack confirms the message with that tag",
    ),
    (
        6,
        [("ack", 4, True), ("ack", 6, False)],
        "A frame with multiple=True covers every tag up to its own, and any other frame covers only its own tag",
    ),
    (5, [("ack", 2, False), ("ack", 1, False)], "Confirms can arrive out of order, such as 2 before 1"),
    (
        5,
        [("ack", 2, True), ("nack", 4, True)],
        "A nack can have multiple=True too. It then covers only the tags that are still in doubt",
    ),
    (
        4,
        [("nack", 2, False), ("ack", 3, True)],
        "An ack with multiple=True covers every lower tag in doubt, but a refused tag stays refused",
    ),
    (
        4,
        [("ack", 2, False), ("nack", 3, True)],
        "A nack with multiple=True covers every lower tag in doubt, but a confirmed tag stays confirmed",
    ),
    (3, [("nack", 2, False)], "A nack with multiple=False covers only its own tag"),
    (3, [], "If no frame arrives, every message is in doubt"),
]


@texts.exercise
def settle(answer: Function) -> str:
    for count, frames, hint in _CASES:
        found = call_function(answer, count, list(frames))
        try:
            doubt, refused = (set(each) for each in found)
        except TypeError, ValueError:
            raise Wrong(
                f"Return two sets: in_doubt and refused. Your function returned {brief(found)}."
            ) from None
        wanted_doubt, wanted_refused = _expected_sets(count, frames)
        expect(
            (doubt, refused) == (wanted_doubt, wanted_refused),
            f"settle({count}, {frames}) reported {_in_order(doubt)} as in doubt and {_in_order(refused)} as refused,"
            f" instead of {_in_order(wanted_doubt)} and {_in_order(wanted_refused)}. {hint}.",
        )
    return (
        "Republish the messages that are in doubt, with the same IDs. It's up to you what to do with the"
        " refused messages."
    )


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
    # No error if nothing arrives: RabbitMQ sometimes drops the message of a connection that has given up.
    becomes_true(lambda: lab.depth(queue)[0] > during, STORED_TIMEOUT)
    return said, during, lab.depth(queue)[0]


def alarm_button(lab: Lab, publish: Callable[[], object], queue: str) -> None:
    """Show a button that does the same and shows the result. Nothing happens unless it is clicked."""
    if can_alarm(lab.broker):
        text = "The lab raises the alarm with rabbitmqctl while the shop publishes, and clears it a few seconds later."
    else:
        text = "The lab doesn't own this broker, so it won't raise an alarm that would block every producer."

    def widgets() -> list[Any]:
        button = ipywidgets.Button(
            description="Raise the alarm", disabled=not can_alarm(lab.broker), layout={"margin": ".3em 1em"}
        )
        said = feedback_area()

        def clicked(_: object) -> None:
            button.disabled = True
            said.value = card("neutral", "", "Raising the alarm. This can take up to half a minute.")
            try:
                result, during, after = alarmed(lab, publish, queue)
                text = (
                    f"The shop's result: {result}.\nThe queue held {plural(during, 'message')} during the alarm,"
                    f" and {after} after it cleared."
                )
                said.value = card("neutral", "", html_lines(text))
            except LabError as error:
                said.value = card("wrong", "", html.escape(str(error)))
            finally:
                button.disabled = False

        button.on_click(clicked)
        return [button, said]

    ask(card("question", "Trigger a memory alarm", html_lines(text)), text, widgets)
