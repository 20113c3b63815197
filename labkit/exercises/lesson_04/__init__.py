"""Lesson 04, durability: questions, and exercises on what survives a restart of RabbitMQ."""

import re
from collections import Counter
from collections.abc import Iterable

from pika import DeliveryMode
from pika.spec import RESOURCE_LOCKED

from labkit.base.waiting import becomes_true
from labkit.base.words import listed, plural
from labkit.errors import BrokerError, QueueMissingError
from labkit.exercises.lesson_04.lasting_orders import expect_lasting_orders
from labkit.exercises.lesson_04.reconnecting import ORDERS, order_names
from labkit.exercises.lesson_04.reconnecting import deliver as deliver
from labkit.exercises.lesson_04.reconnecting import serve as serve
from labkit.exercises.shared.check_lab import open_lab, restart_broker
from labkit.exercises.shared.exercise import Function, Wrong, expect
from labkit.exercises.shared.harness import FunctionTrial
from labkit.exercises.shared.texts import Texts
from labkit.lab import Lab, survival
from labkit.management.api_objects import Queue

texts = Texts("lesson_04")
before, pager = texts.questions("before", "pager")
ARRIVAL_TIMEOUT = 2.0  # seconds until all published messages must be in the queue
PUBLISH_TIMEOUT = 20.0  # seconds that a learner's function may take to publish a few messages
NOT_DURABLE = "The queue is not durable, so a restart would delete it, along with all its orders."
NOT_DURABLE_AND_REFUSED = (
    f"{NOT_DURABLE} This broker doesn't allow such queues, so it closed your connection."
)
TRANSIENT_QUEUES = (
    "transient_nonexcl_queues"  # the deprecated feature that RabbitMQ names when it refuses one
)

# The answer of RabbitMQ 4.3.6 to the declaration of a transient queue, unless its configuration permits them.
REFUSAL = "541 INTERNAL_ERROR - Feature `transient_nonexcl_queues` is deprecated. …"


@texts.exercise
def promised(answer: Iterable[str]) -> str:
    not_promised = {
        "a": "Without a confirm, the message may still have been on its way to the disk.",
        "c": "The confirm says that RabbitMQ has the message, but a classic queue still loses transient messages.",
        "e": "No confirm arrived, so RabbitMQ may or may not have the message. The producer has to publish it again.",
        "f": "The queue is not durable, and a persistent message is lost along with its queue.",
    }
    letters = {str(item).strip().lower() for item in answer}
    form = f'Answer with letters from a to f, such as ["a", "f"]. You entered {answer!r}.'
    expect(letters and letters <= {*"abcdef"}, form)
    for letter in sorted(letters & {*not_promised}):
        raise Wrong(f"Case {letter} isn't guaranteed. {not_promised[letter]}")
    expect(len(letters) == 2, "That case is correct, but there is one more. Consider both queue types.")
    return (
        "The message has to be confirmed. It also has to be either a persistent message in a durable"
        " classic queue or any message in a quorum queue."
    )


@texts.exercise
def keep(answer: Function) -> str:
    with open_lab() as lab:
        queue = lab.name("orders")  # the answer declares it
        with FunctionTrial(answer, lab.broker) as trial:
            try:
                trial.call(trial.channel(), queue, list(ORDERS), timeout=PUBLISH_TIMEOUT)
            except Wrong:
                expect(TRANSIENT_QUEUES not in trial.wire.refusal(), NOT_DURABLE_AND_REFUSED)
                raise
            expect_lasting_orders(trial.wire, queue)
        _expect_all_published(lab, queue)
        settings = lab.management.queue(queue)
        # There is no need to make the learner wait for a restart to find these mistakes.
        expect(settings.durable, NOT_DURABLE)
        result = _expect_all_kept(_would_survive(lab, settings), restarted=False)
        if not lab.broker.can_restart:
            print("The lab can't restart this broker, so the checker worked out what would survive.")
            return result
        restart_broker(lab)
        return _expect_all_kept(survival.fetch(lab, queue) or [], restarted=True)


def _expect_all_kept(survivors: list[survival.Fetched], *, restarted: bool) -> str:
    """Return the verdict if every order is among the survivors, and raise Wrong otherwise."""
    missing = set(ORDERS) - {message.body for message in survivors}
    result = _describe_survivors(len(ORDERS) - len(missing), restarted=restarted)
    expect(survivors, f"{result} The queue is durable now, but are the messages persistent?")
    expect(not missing, f"{result} Missing: {order_names(missing)}. Did you publish them all the same way?")
    return result


def _describe_survivors(count: int, *, restarted: bool) -> str:
    survived = "survived the restart" if restarted else "would survive a restart"
    if count == 0:
        return f"None of the {len(ORDERS)} orders {survived}."
    if count == len(ORDERS):
        return f"All {count} orders {survived}."
    return f"Only {count} of the {len(ORDERS)} orders {survived}."


def _would_survive(lab: Lab, queue: Queue) -> list[survival.Fetched]:
    """Return the messages of a durable queue that a restart would leave, judging by their settings."""
    found = survival.fetch(lab, queue.name, remove=False) or []
    if queue.type == "quorum":
        return found
    return [message for message in found if message.delivery_mode == DeliveryMode.Persistent.value]


def _expect_all_published(lab: Lab, queue: str) -> None:
    """Raise Wrong if the orders are not in the queue before the restart, so that no restart is needed to see it."""
    try:
        becomes_true(lambda: lab.depth(queue)[0] >= len(ORDERS), ARRIVAL_TIMEOUT, poll=0.1)
        ready, _ = lab.depth(queue)
    except QueueMissingError:
        raise Wrong("The queue was missing even before any restart. Make sure you declare it.") from None
    except BrokerError as error:
        # Only an exclusive queue is the learner's mistake.
        if error.reply_code != RESOURCE_LOCKED:
            raise
        raise Wrong(f"No other program can use the queue. {error.what}") from None
    wanted = (
        f"The queue holds {plural(ready, 'message')}. Publish each of the {len(ORDERS)} orders exactly once."
    )
    expect(ready == len(ORDERS), wanted)


def times_sent(output: str) -> Counter[str]:
    """Return how often a worker printed that it sent each email, by the email's body."""
    return Counter(re.findall(r"sent (b'.*?')", output))


def condensed(output: str) -> str:
    """Return a worker's output in a few lines: when it connected, which emails it sent, and its errors."""
    lines: list[str] = []
    # Two threads print, so a line may contain parts of both.
    for event in re.finditer(r"Waiting for tasks|sent b'\D*(\d+)", output):
        number = event[1]
        if number is None:
            lines.append("connected")
        elif lines and lines[-1].startswith("sent:"):
            lines[-1] += f" {number}"
        else:
            lines.append(f"sent: {number}")
    errors = Counter(re.findall(r"reconnecting after (\w+)", output))
    counted = [f"{error} ({'once' if times == 1 else f'{times} times'})" for error, times in errors.items()]
    if counted:
        lines.append(f"Errors while reconnecting: {listed(counted)}")
    return "\n".join(lines)
