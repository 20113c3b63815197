"""A saved run keeps its routing and its tasks' keys, classes and priorities."""

import json
import random

import pytest

from labkit import tasks
from labkit.errors import SavedRunError
from labkit.ledger import Kind, Ledger, WorkerSetup, ledger_file
from labkit.ledger.routing import Routing, Subscription

pytestmark = pytest.mark.quick

NAMES = ["", "plain", "lane/short", 'a "b"\n', "é$<b>", "ledger", "events", "\\ud800"]
JUNK = [None, True, -1, 1.5, 10**30, "", "text", [], [1], [["a"]], {}, {"a": 1}, float("nan"), "\ud800"]
TASK_FIELDS = ["key", "class", "priority", "queue", "transient", "message_priority"]
SUBSCRIPTION_FIELDS = ["queues", "prefetch", "priority", "polls"]


def random_ledger(rng):
    ledger = Ledger()
    for _ in range(rng.randint(1, 6)):
        priority = rng.choice([0, 1, 255])
        task = tasks.timed(
            rng.random(), key=rng.choice(NAMES), task_class=rng.choice(NAMES), priority=priority
        )
        ledger.add([task])
        ledger.routing.add_task(
            task.id, rng.choice(NAMES[1:]), rng.random() < 0.5, rng.choice([None, 0, 255])
        )
        if rng.random() < 0.8:
            ledger.record(Kind.PUBLISHED, task.id)
    for worker in ["ada", *rng.sample(NAMES[1:], 2)]:
        queues = tuple(rng.sample(NAMES[1:], rng.randint(1, 3)))
        ledger.routing.roster.amend(
            worker,
            subscription=Subscription(
                queues[0], rng.choice([0, 65_535]), queues, rng.choice([None, 0, -5]), rng.random() < 0.5
            ),
        )
    return ledger


def load_with(place, field, value):
    """Return a saved ledger in which one field of the "header", a "subscription" or a "task" was replaced."""
    header, task, *rest = map(json.loads, ledger_file.to_lines(random_ledger(random.Random(1))))
    worker = header["workers"][0]
    places = {"header": header, "worker": worker, "subscription": worker["subscription"], "task": task}
    places[place][field] = value
    return ledger_file.from_lines(map(json.dumps, [header, task, *rest]))


@pytest.mark.parametrize("seed", range(20))
def test_they_are_the_same_after_loading(seed):
    ledger = random_ledger(random.Random(seed))
    loaded = ledger_file.from_lines(ledger_file.to_lines(ledger))
    assert loaded.routing == ledger.routing
    for task_id in ledger.routing.queue_of:
        for field in ("key", "task_class", "priority"):
            assert getattr(loaded.task(task_id), field) == getattr(ledger.task(task_id), field)


@pytest.mark.parametrize(
    ("place", "field", "value"),
    [
        ("header", "workers", ["ada"]),
        ("worker", "name", None),
        ("worker", "kind", "robot"),
        ("worker", "speed", "fast"),
        ("worker", "crash_in", 1.5),
        ("worker", "changes", [[1.0, "speed", -1]]),
        ("subscription", "queues", "jobs"),
        ("subscription", "queues", [7]),
        ("subscription", "prefetch", -1),
        ("subscription", "prefetch", 10**9),
        ("subscription", "priority", "high"),
        ("subscription", "polls", 1),
        ("task", "key", 7),
        ("task", "class", ["short"]),
        ("task", "priority", 256),
        ("task", "priority", True),
        ("task", "queue", {}),
        ("task", "transient", "yes"),
        ("task", "message_priority", 1.5),
    ],
)
def test_a_damaged_field_is_refused_with_its_line(place, field, value):
    with pytest.raises(SavedRunError, match=f"damaged at line {2 if place == 'task' else 1}"):
        load_with(place, field, value)


def test_any_value_is_either_refused_or_can_be_saved_again():
    fields = [("task", field) for field in TASK_FIELDS]
    fields += [("subscription", field) for field in SUBSCRIPTION_FIELDS]
    fields += [("worker", field) for field in vars(WorkerSetup(""))]
    for place, field in [*fields, ("header", "workers")]:
        for value in JUNK:
            try:
                ledger = load_with(place, field, value)
            except SavedRunError:
                continue
            assert ledger_file.from_lines(ledger_file.to_lines(ledger)).routing == ledger.routing


def test_every_queue_of_a_worker_is_in_use():
    routing = Routing()
    routing.roster.amend("ada", subscription=Subscription("a", 1, ("a", "b")))
    routing.roster.amend("ben", subscription=Subscription("c", 1))
    assert [routing.uses(queue) for queue in "abcd"] == [True, True, True, False]
