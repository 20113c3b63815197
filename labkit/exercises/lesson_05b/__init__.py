"""Lesson 05b, dispatch strategies: the questions, the exercise, and what the outcome cells measure."""

import contextlib
import json
import numbers
import zlib
from collections import defaultdict
from collections.abc import Iterator
from typing import Any

from labkit.base.words import brief, plural
from labkit.exercises.lesson_05b.example_day import write_example_day as write_example_day
from labkit.exercises.shared.exercise import Function, Wrong, expect
from labkit.exercises.shared.harness import ARRIVAL_TIMEOUT, FunctionTrial
from labkit.exercises.shared.texts import Texts
from labkit.ledger import Kind
from labkit.results.one_run.run import Run

texts = Texts("lesson_05b")
before, pager = texts.questions("before", "pager")

NOTABLE_FACTOR = 1.5  # between two times; anything less counts as "about as long"
NOISE = 0.1  # seconds by which two times may differ on a busy machine, however short they are


def compared(seconds: float, baseline: float) -> str:
    """Return "much shorter", "about as long" or "much longer" for a time next to another one."""
    if baseline > max(seconds * NOTABLE_FACTOR, seconds + NOISE):
        return "much shorter"
    if seconds > max(baseline * NOTABLE_FACTOR, baseline + NOISE):
        return "much longer"
    return "about as long"


def start_order(run: Run, attribute: str) -> list[Any]:
    """Return this attribute of each task, such as its "key", in the order in which the workers started them."""
    spans = [span for span in run.ledger.spans() if span.started is not None]
    spans.sort(key=lambda span: span.started or 0.0)
    return [getattr(run.ledger.task(span.task_id), attribute) for span in spans]


def overtaking(run: Run, attribute: str, backlog: str) -> int:
    """Return how many other tasks started while tasks whose ``attribute`` is ``backlog`` were still in line.

    The last few of the backlog don't count: workers that get their tasks at the same moment start them in any order.
    """
    order = start_order(run, attribute)
    remaining = order.count(backlog)
    count = 0
    for value in order:
        if value == backlog:
            remaining -= 1
        elif remaining >= len(run.workers):
            count += 1
    return count


def acknowledged_last(run: Run) -> str:
    """Return the number of the task that was acknowledged last: "1" is the first one published."""
    events = run.ledger.events({Kind.ACKNOWLEDGED})
    return [run.ledger.label(event.task_id) for event in events if event.task_id][-1]


def fate_of_tasks(run: Run) -> str:
    """Return "all get done", "some are stranded" or "some are lost"."""
    if run.counts.lost:
        return "some are lost"
    return "all get done" if run.counts.done == run.counts.published else "some are stranded"


def workers_per_key(run: Run) -> dict[str, int]:
    """Return how many different workers finished tasks of each customer or account."""
    workers: dict[str, set[str]] = defaultdict(set)
    for name in run.workers:
        for task_id in run.ledger.finished_by(name):
            if task := run.ledger.task(task_id):
                workers[task.key].add(name)
    return {key: len(names) for key, names in workers.items()}


# ---------------------------------------------------------------- publish

QUEUE_COUNT = 3
EVENTS_PER_ACCOUNT = 2  # from each producer
ACCOUNTS = (
    *("acme", "birch", "cobalt", "delta", "ember", "fjord", "gusto", "harbor"),
    *("indigo", "juniper", "kestrel", "lumen", "maple", "nimbus", "onyx", "prairie"),
)
Event = dict[str, Any]


@texts.exercise
def publish(answer: Function) -> str:
    with FunctionTrial(answer) as trial:
        queues = [trial.queue(f"events-{number}") for number in range(QUEUE_COUNT)]
        first = _queues_used(trial, queues, first_id=1)
        for account, used in first.items():
            expect(
                len(used) == 1,
                f"The events for account {account} went to {len(used)} different queues, so they can be processed"
                " out of order. Which field should determine the queue?",
            )
        with _as_in_another_process(answer):
            second = _queues_used(trial, queues, first_id=1001)
    moved = [account for account in ACCOUNTS if first[account] != second[account]]
    expect(
        not moved,
        f"One producer keeps each account in one queue, but a second producer process chose another queue for"
        f" {len(moved)} of the {len(ACCOUNTS)} accounts. Does your code compute the same number in every process?",
    )
    idle = len(set(queues).difference(*first.values()))
    expect(
        not idle,
        f"The order is preserved, but {idle} of the {QUEUE_COUNT} queues got no events, which leaves"
        f" {plural(idle, 'worker')} idle. Spread the accounts across all the queues.",
    )
    return (
        f"Two producers published events for {len(ACCOUNTS)} accounts. Each account stayed in one queue, and all"
        f" {QUEUE_COUNT} queues got work."
    )


def _queues_used(trial: FunctionTrial, queues: list[str], first_id: int) -> dict[str, set[str]]:
    """Publish events with the learner's function, and return the queues in which each account's events arrived."""
    accounts = [account for account in ACCOUNTS for _ in range(EVENTS_PER_ACCOUNT)]
    events: list[Event] = [
        {"id": number, "account": account} for number, account in enumerate(accounts, first_id)
    ]
    channel = trial.channel()
    for event in events:
        trial.call(channel, list(queues), dict(event))
    trial.wait_until(lambda: sum(map(trial.ready_count, queues)) >= len(events), ARRIVAL_TIMEOUT)
    used: dict[str, set[str]] = defaultdict(set)
    arrived = []
    for queue in queues:
        for body in trial.fetch(queue):
            event = _event_in(body, events)
            used[event["account"]].add(queue)
            arrived.append(event["id"])
    expect(
        sorted(arrived) == [event["id"] for event in events],
        f"The checker called your function with {len(events)} events, and the queues received"
        f" {plural(len(arrived), 'message')}. Publish each event once, to one of the queues.",
    )
    return used


def _event_in(body: bytes, events: list[Event]) -> Event:
    """Return the event that a message carries. Raises Wrong if it carries something else."""
    problem = f"A message has the body {brief(body)}. Publish the whole event, as json.dumps(event)."
    try:
        event: Event = json.loads(body)
    except ValueError as error:
        raise Wrong(problem) from error
    expect(event in events, problem)
    return event


@contextlib.contextmanager
def _as_in_another_process(answer: Function) -> Iterator[None]:
    """Make ``hash`` in the learner's code return other values for strings, as it does in each new Python process."""

    def salted_hash(value: object) -> int:
        if isinstance(value, numbers.Number):
            return hash(value)
        return zlib.crc32(str(hash(value)).encode())

    namespace = getattr(answer, "__globals__", {})
    if "hash" in namespace:  # the learner's own function or variable
        yield
        return
    namespace["hash"] = salted_hash
    try:
        yield
    finally:
        del namespace["hash"]
