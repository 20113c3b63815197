"""A ledger that is trimmed stays small, and its picture shows what that of a complete ledger shows."""

import random

import pytest

from labkit.ledger import Kind, Outcome, recent_ledger
from labkit.ledger.recent_ledger import KEPT_TASKS, TRIM_INTERVAL, RecentLedger
from labkit.live.endless_picture import Detail, EndlessPicture
from labkit.live.state.run_state import RunState
from labkit.tasks import Task

NAMES = ("Ada", "Ben", "Cleo")


class Classroom:
    """Random clicks and the events that they cause, recorded in several ledgers alike."""

    def __init__(self, seed, *ledgers):
        self.random = random.Random(seed)
        self.ledgers = ledgers
        self.published = 0
        self.ready = []
        self.modes = {}  # of the connected workers
        self.held = {name: [] for name in NAMES}
        self.tags = 0

    def record(self, *event):
        for ledger in self.ledgers:
            ledger.record(*event)

    def step(self):
        name = self.random.choice(NAMES)
        roll = self.random.random()
        if roll < 0.01:
            self.record(Kind.BROKER_DOWN)
            for task_id in self.ready:
                self.record(Kind.LOST, task_id)
            self.ready = []
            self.record(Kind.BROKER_UP)
        elif name not in self.modes:
            self.modes[name] = self.random.choice(["manual", "manual", "automatic"])
            self.record(Kind.CONNECTED, None, name, self.modes[name])
        elif roll < 0.08:
            self.leave(name)
        elif roll < 0.35 and len(self.ready) < 20:
            self.publish()
        elif roll < 0.65 and self.ready:
            self.tags += 1
            self.held[name].append((self.ready.pop(0), self.tags))
            self.record(Kind.DELIVERED, self.held[name][-1][0], name, None, self.tags)
        elif self.held[name]:
            self.finish(name)

    def publish(self):
        self.published += 1
        task = Task(f"t-{self.published}", b"..", 2.0)
        for ledger in self.ledgers:
            ledger.add([task])
            ledger.routing.add_task(task.id, "tasks", self.published % 2 == 0)
        self.record(Kind.PUBLISHED, task.id)
        self.ready.append(task.id)

    def finish(self, name):
        task_id, tag = self.held[name][0]
        self.record(Kind.STARTED, task_id, name, None, tag)
        self.record(Kind.FINISHED, task_id, name, None, tag)
        if self.modes[name] == "manual" and self.random.random() < 0.05:
            self.leave(name)
            return
        del self.held[name][0]
        if self.modes[name] == "manual":
            self.record(Kind.ACKNOWLEDGED, task_id, name, None, tag)

    def leave(self, name):
        self.record(self.random.choice([Kind.CRASHED, Kind.STOPPED]), None, name)
        if self.modes.pop(name) == "manual":
            self.ready += [task_id for task_id, _ in self.held[name]]
        self.held[name] = []


def summary(ledger):
    state = RunState(ledger)
    state.read()
    scene = EndlessPicture(state, ledger, title="", statuses={}, detail=Detail(True, True)).scene()
    workers = [
        (row["name"], row["status"], row["finished"], row["buffer"], row["tray"][-1:])
        for row in scene["workers"]
    ]
    bins = [(row["kind"], row["count"]) for row in scene["bins"]]
    return scene["caption"], scene["published"], scene["down"], scene["queues"], workers, bins


@pytest.mark.parametrize("seed", range(5))
def test_trimming_changes_nothing_in_the_picture(seed, monkeypatch):
    monkeypatch.setattr(recent_ledger, "TRIM_INTERVAL", 100)
    trimmed, complete = RecentLedger(), RecentLedger()
    clicks = Classroom(seed, trimmed, complete)
    for _ in range(2000):
        clicks.step()
        if trimmed.trim():
            assert summary(trimmed) == summary(complete)
    assert (
        trimmed.forgotten[Outcome.DONE] and trimmed.forgotten[Outcome.LOST] and trimmed.forgotten_done_twice
    )


def test_an_hour_at_three_tasks_per_second_keeps_the_ledger_small():
    ledger = RecentLedger()
    clicks = Classroom(0, ledger)
    largest = 0
    while clicks.published < 3 * 3600:
        clicks.step()
        largest = max(largest, len(ledger))
        ledger.trim()
    assert largest < 3 * TRIM_INTERVAL
    assert len(ledger.routing.transient) < len(ledger.routing.queue_of) < 6 * KEPT_TASKS
    assert ledger.forgotten.total() + len(ledger.task_ids()) == clicks.published


def test_reconnects_and_outages_without_tasks_are_forgotten_too():
    ledger = RecentLedger()
    for _ in range(TRIM_INTERVAL):
        ledger.record(Kind.CONNECTED, None, "Ada", "manual")
        ledger.record(Kind.CRASHED, None, "Ada")
        ledger.record(Kind.BROKER_DOWN)
        ledger.record(Kind.BROKER_UP)
    assert ledger.trim() and len(ledger) == 4
    assert ledger.worker_records()["Ada"].state == "crashed"
