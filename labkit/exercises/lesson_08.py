"""Lesson 08, observability: three systems to look at, an alert to repair, and how long tasks waited."""

from __future__ import annotations

import functools
import itertools

from labkit import tasks
from labkit.alerts import Snapshot, Watcher
from labkit.exercises.call_answer import call_function
from labkit.exercises.exercise import Function, Wrong, expect
from labkit.exercises.failures import BROKEN, Figures, always_fail, failures, metrics_table, watch
from labkit.exercises.failures import Failure as Failure
from labkit.exercises.failures import Watched as Watched
from labkit.exercises.incident import Incident
from labkit.exercises.real_prometheus import prometheus
from labkit.exercises.texts import Texts
from labkit.lab import Lab
from labkit.ledger import Kind
from labkit.results.run import Run
from labkit.tasks.handlers import HANDLERS

__all__ = ["Figures", "failures", "metrics_table", "prometheus", "watch"]  # the notebook finds them here

SNAPSHOT_TIMEOUT = 20.0  # seconds until the broker's metrics must show a situation
incident = Incident()

texts = Texts("lesson_08")
before, pager = texts.questions("before", "pager")

# ---------------------------------------------------------------- three systems to look at


def three(lab: Lab) -> tuple[str, str, str]:
    """Start three broken systems: a forgotten acknowledgement, a poison message, no consumer.

    Return the names of their queues, in this order. They run until the experiment ends.
    """
    lab.begin()
    mails, parcels, reports = lab.queue("mails"), lab.queue("parcels"), lab.queue("reports")
    lab.workers(1, mails, names=["Ada"], ack="forgotten", loads=False)
    handlers = {**HANDLERS, "dance": always_fail}
    lab.workers(1, parcels, names=["Ben"], on_error="requeue", handlers=handlers, loads=False)
    lab.publish(parcels, [BROKEN])
    for queue in (mails, reports):
        lab.publish(queue, tasks.equal(5))
    return mails, parcels, reports


# ---------------------------------------------------------------- an alert that never fires


def _acknowledged(before: Snapshot, now: Snapshot) -> int:
    return now.acknowledged - before.acknowledged


# By name: how the worker acknowledges, how many tasks it gets, and what two snapshots have to show: if it holds tasks,
# and if it acknowledges some.
_SITUATIONS = {
    "idle": ("manual", 0, (False, False)),
    "works": ("manual", 100, (True, True)),
    "forgets": ("forgotten", 5, (True, False)),
}


@functools.cache
def _measured() -> dict[str, tuple[Snapshot, Snapshot]]:
    """Return two snapshots of each situation, a quarter of a second apart, from the real broker."""
    found = {}
    with Lab("08-check", progress=False, say=lambda *_: None) as lab:
        for name, (ack, count, shows) in _SITUATIONS.items():
            queue = lab.queue("alarm")
            with lab.channel() as channel:
                # An earlier acknowledgement, so that the queue's counter isn't 0. RabbitMQ 3 only keeps it while the
                # channel is open.
                channel.basic_publish("", queue, b"")
                method, _, _ = channel.basic_get(queue)
                assert method is not None and method.delivery_tag is not None
                channel.basic_ack(method.delivery_tag)
                lab.workers(1, queue, ack=ack, loads=False)
                if count:
                    lab.publish(queue, tasks.equal(count), wait=False)
                found[name] = _two_snapshots(lab, queue, shows)
    return found


def _two_snapshots(lab: Lab, queue: str, shows: tuple[bool, bool]) -> tuple[Snapshot, Snapshot]:
    """Return the first two successive snapshots of the queue that show this."""

    def fitting() -> list[tuple[Snapshot, Snapshot]]:
        return [
            (before, now)
            for before, now in itertools.pairwise(snapshot.only(queue) for snapshot in watcher.snapshots)
            if before.acknowledged > 0
            and (before.unacknowledged > 0, _acknowledged(before, now) > 0) == shows
            and (before.unacknowledged > 0) == (now.unacknowledged > 0)
        ]

    with Watcher(lab.broker, queue, interval=0.25) as watcher:
        lab.wait(fitting, "the queue's metrics", SNAPSHOT_TIMEOUT)
    return fitting()[0]


@texts.exercise
def alarm(answer: Function) -> str:
    raised = {}
    for name, (earlier, now) in _measured().items():
        result = call_function(answer, earlier, now)
        if result is None:
            raise Wrong("It returns None. Return True if the alert is to be raised.")
        raised[name] = bool(result)
    works, forgets = _measured()["works"], _measured()["forgets"]
    if not raised["forgets"]:
        raise Wrong(
            f"Your alert should have been raised, and it was silent: a worker held {forgets[1].unacknowledged} tasks,"
            f" and acknowledged none. The queue's counter of acknowledgements was {forgets[0].acknowledged:,} before"
            f" and is {forgets[1].acknowledged:,} now; ready was {forgets[1].ready}."
        )
    if raised["works"]:
        raise Wrong(
            f"It wakes people for a worker that is well: it acknowledged {_acknowledged(*works)} tasks between the two"
            " snapshots."
        )
    expect(
        not raised["idle"],
        "It wakes people when there is nothing to do: no worker has a message, so none can acknowledge one.",
    )
    return (
        "Your alert is raised when a worker forgets to acknowledge. It is silent when one works, and when there is"
        " no task."
    )


# ---------------------------------------------------------------- how long did they wait?


def waits(run: Run, worker: str) -> list[float]:
    """Return how many seconds each task of this worker waited from publishing to its first start, in order."""
    began: dict[str, float] = {}
    published: dict[str, float] = {}
    for event in run.ledger.events([Kind.PUBLISHED, Kind.STARTED]):
        if event.task_id and event.kind is Kind.PUBLISHED:
            published[event.task_id] = event.time
        elif event.task_id and event.worker == worker:
            began.setdefault(event.task_id, event.time)
    return [time - published[task] for task, time in began.items()]
