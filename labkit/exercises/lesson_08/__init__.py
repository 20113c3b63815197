"""Lesson 08, observability: three systems to look at, an alert to fix, and how long tasks waited."""

from __future__ import annotations

import functools
import itertools

from labkit import tasks
from labkit.alerts import Snapshot, Watcher
from labkit.base.words import plural
from labkit.clients.worker_settings import Ack
from labkit.exercises.lesson_08.incidents import Incident
from labkit.exercises.lesson_08.real_prometheus import prometheus
from labkit.exercises.lesson_08.staged_failures import BROKEN, always_fail, failures, metrics_table, watch
from labkit.exercises.lesson_08.staged_failures import Failure as Failure
from labkit.exercises.lesson_08.staged_failures import Watched as Watched
from labkit.exercises.shared.call_answer import call_function
from labkit.exercises.shared.exercise import Function, Wrong, expect
from labkit.exercises.shared.texts import Texts
from labkit.lab import Lab
from labkit.ledger import Kind
from labkit.results.run import Run
from labkit.tasks.handlers import HANDLERS

__all__ = ["failures", "metrics_table", "prometheus", "watch"]  # the notebook finds them here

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
    emails = lab.queue("emails")
    parcels = lab.queue("parcels")
    reports = lab.queue("reports")
    lab.workers(1, emails, names=["Ada"], ack="forgotten", loads=False)
    handlers = {**HANDLERS, "dance": always_fail}
    lab.workers(1, parcels, names=["Ben"], on_error="requeue", handlers=handlers, loads=False)
    lab.publish(parcels, [BROKEN])
    for queue in (emails, reports):
        lab.publish(queue, tasks.equal(5))
    return emails, parcels, reports


# ---------------------------------------------------------------- an alert that never fires


def _acknowledged(before: Snapshot, now: Snapshot) -> int:
    return now.acknowledged - before.acknowledged


# By name: how the worker acknowledges, how many tasks it gets, and what two snapshots have to show: if it holds tasks,
# and if it acknowledges some.
_SITUATIONS: dict[str, tuple[Ack, int, tuple[bool, bool]]] = {
    "idle": ("manual", 0, (False, False)),
    "works": ("manual", 100, (True, True)),
    "forgets": ("forgotten", 5, (True, False)),
}


@functools.cache
def _measured() -> dict[str, tuple[Snapshot, Snapshot]]:
    """Return two snapshots of each situation, a quarter of a second apart, from the real broker."""
    found = {}
    with Lab("08-check", progress=False, on_progress=lambda *_: None) as lab:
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
            raise Wrong("Your function returned None. Return True to raise the alert, and False otherwise.")
        raised[name] = bool(result)
    works, forgets = _measured()["works"], _measured()["forgets"]
    if not raised["forgets"]:
        raise Wrong(
            f"Your alert stayed silent while a worker was holding {plural(forgets[1].unacknowledged, 'task')} without"
            f" acknowledging any. In that situation, before.acknowledged was {forgets[0].acknowledged:,},"
            f" now.acknowledged was {forgets[1].acknowledged:,}, and now.ready was {forgets[1].ready}."
        )
    if raised["works"]:
        raise Wrong(
            "Your alert fires for a healthy worker, which acknowledged"
            f" {plural(_acknowledged(*works), 'task')} between the two snapshots."
        )
    expect(
        not raised["idle"],
        "Your alert fires when the queue is idle. A worker that isn't holding any messages has nothing to acknowledge.",
    )
    return (
        "Your alert fires when a worker forgets to acknowledge, and stays silent when the worker is healthy or the"
        " queue is idle."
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
