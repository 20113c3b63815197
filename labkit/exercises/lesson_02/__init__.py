"""Lesson 02, automatic acknowledgement: what its experiments measure, its questions, and its exercises."""

import random
from collections.abc import Callable, Iterable, Mapping

from labkit import tasks
from labkit.base.words import some
from labkit.brokers import faults
from labkit.clients.worker_settings import Ack
from labkit.exercises.shared.exercise import Function, Wrong, expect
from labkit.exercises.shared.harness import ARRIVAL_TIMEOUT, FunctionTrial
from labkit.exercises.shared.texts import Texts
from labkit.lab import Lab
from labkit.results.one_run.run import Run

texts = Texts("lesson_02")
before, pager = texts.questions("before", "pager")


def cut_off_unread(lab: Lab, seconds: int) -> int:
    """Shorten the time after which RabbitMQ cuts off clients that read nothing; return that time in seconds."""
    return faults.cut_off_unread(lab.broker, seconds)


def lost_tasks(run: Run) -> str:
    """Return which tasks were lost: "none", "task 3", "tasks 3 to 10" or "tasks 6, 8 and 10"."""
    task_ids = run.ledger.task_ids()
    lost = run.ledger.lost()
    labels = [run.ledger.label(task_id) for task_id in lost]
    if not lost:
        return "none"
    if len(lost) == 1:
        return f"task {labels[0]}"
    consecutive = task_ids.index(lost[-1]) - task_ids.index(lost[0]) == len(lost) - 1
    if consecutive and len(lost) > 2:
        return f"tasks {labels[0]} to {labels[-1]}"
    return f"tasks {some(labels)}"


def start_two(lab: Lab, queue: str) -> Callable[[], list[str]]:
    """Start Ada and Ben with a hundred slow tasks; one of them, chosen at random, acknowledges automatically.

    Return a function that asks RabbitMQ for the tag of that consumer.
    """
    acks: list[Ack] = ["manual", "automatic"]
    for name, ack in zip(("Ada", "Ben"), random.sample(acks, 2), strict=True):
        lab.workers(1, queue, names=[name], ack=ack)
    lab.publish(queue, tasks.equal(100, cost=600))
    return lambda: [each.tag for each in lab.management.consumers(queue) if not each.acknowledges]


PROGRAM = """\
def letter(channel, method, properties, body):
    channel.basic_ack(method.delivery_tag)
    send_letter(body)

def email(channel, method, properties, body):
    send_email(body)

connection = pika.Connection(pika.URLParameters(os.environ["AMQP_URL"]))
channel = connection.channel()
channel.queue_declare("letters", durable=True)
channel.queue_declare("emails", durable=True)
channel.basic_consume("letters", letter)
channel.basic_consume("emails", email, True)
input("Waiting for letters and emails.")
"""
program = "\n".join(f"{number:>2}  {line}" for number, line in enumerate(PROGRAM.splitlines(), start=1))


def _numbers(answer: object, what: str, of: str) -> tuple[int, ...]:
    """Return the answer without duplicates, sorted; raise Wrong unless it is a list of whole numbers."""
    if isinstance(answer, Mapping | str) or not isinstance(answer, Iterable):
        raise Wrong(f"'{what}' should be a list of {of} numbers, but it is {answer!r}.")
    numbers = list(answer)
    if any(not isinstance(number, int) or isinstance(number, bool) for number in numbers):
        raise Wrong(f"'{what}' should contain only {of} numbers, but it is {answer!r}.")
    return tuple(sorted(set(numbers)))


@texts.exercise
def risky(answer: Iterable[int]) -> str:
    numbers = _numbers(answer, "risky", "line")
    expect(set(numbers) <= {*range(1, program.count("\n") + 2)}, "The program has no line with that number.")
    expect(
        not {3, 6} & set(numbers),
        "The worker can crash while it's sending a letter or an email. But which line lets RabbitMQ delete the"
        " message before it's sent?",
    )
    expect(12 not in numbers, "Line 12 subscribes correctly. When are the letters acknowledged?")
    expect(numbers != (2,), "Yes, line 2 loses letters. Which line loses the emails?")
    expect(numbers != (13,), "Good catch: line 13 loses emails. Which line loses the letters?")
    expect(
        numbers == (2, 13),
        "RabbitMQ deletes a message once it is acknowledged. Which two lines make that happen too early?",
    )
    return "Line 2 acknowledges letters before they're sent. On line 13, the third argument is auto_ack."


@texts.exercise
def gone(answer: Iterable[int]) -> str:
    numbers = _numbers(answer, "gone", "task")
    expect(
        not any(number % 2 for number in numbers), "The odd-numbered tasks are Ada's, and she didn't crash."
    )
    add_up = "Add up the durations of Ben's tasks, one by one. Which tasks has he finished after 0.9 seconds?"
    said = {
        (2, 4, 6, 8, 10, 12): "Not all of those tasks are lost: Ben finished some in those 0.9 seconds.",
        (6,): "That's the task he was working on. What else had RabbitMQ already delivered to him?",
        (8, 10, 12): "Those are the tasks he hadn't started. What about the one he was working on?",
    }
    expect(numbers == (6, 8, 10, 12), said.get(numbers, add_up))
    return "Ben had finished tasks 2 and 4. He was working on task 6, with tasks 8, 10 and 12 waiting in his memory."


@texts.exercise
def peek(answer: Function) -> str:
    bodies = [b"first", b"second", b"third"]
    with FunctionTrial(answer) as trial:
        queue = trial.queue()
        trial.publish(queue, bodies)

        def ready() -> int:
            trial.wait_until(lambda: trial.ready_count(queue) == len(bodies), ARRIVAL_TIMEOUT)
            return trial.ready_count(queue)

        seen = trial.call(trial.channel(), queue)
        kept = ready()
        trial.end_program()
        left, order = ready(), trial.fetch(queue)
    expect(
        seen is not None,
        "peek(…) returned nothing. Did you forget the return statement, or print the body instead of returning it?",
    )
    expect(seen in (b"first", "first"), f"The first message is b'first', but peek(…) returned {seen!r}.")
    expect(
        left == 3,
        f"The queue is down to {left} of its 3 messages. The message you peeked at is gone for good.",
    )
    expect(
        kept == 3,
        f"After peek(…) returns, the queue has only {kept} of its 3 messages ready, because your channel still holds"
        " one. Put it back by calling basic_nack with requeue=True, or by closing the channel.",
    )
    expect(
        order == bodies,
        f"The order is now {order}. A republished message counts as a new one, so it goes to the back of the queue.",
    )
    return "You read the first message, and all three are still in the queue in their original order."
