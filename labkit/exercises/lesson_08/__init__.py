"""Lesson 08, observability: systems to look at, an alert to fix, and how long tasks waited."""

from collections.abc import Mapping
from typing import Any

from labkit import tasks
from labkit.exercises.lesson_08.alert_rule import check_rule
from labkit.exercises.lesson_08.incidents import Incident
from labkit.exercises.lesson_08.real_prometheus import prometheus
from labkit.exercises.lesson_08.staged_failures import BROKEN, always_fail, failures, watch
from labkit.exercises.lesson_08.staged_failures import Failure as Failure
from labkit.exercises.lesson_08.staged_failures import Watched as Watched
from labkit.exercises.shared.exercise import Function
from labkit.exercises.shared.texts import Texts
from labkit.lab import Lab
from labkit.ledger import Kind
from labkit.results.one_run.run import Run
from labkit.tasks.handlers import HANDLERS

__all__ = ["failures", "prometheus", "watch"]  # the notebook finds them here

NAMES = ("Ada", "Ben", "Cleo", "Dev", "Eve", "Finn")
IDLE = "idle"  # the queue that gets no tasks
TASK_INTERVAL = 0.5  # seconds
TASK_COST = 3  # dots
TASK_COUNT = 1200  # enough for ten minutes
incident = Incident()

texts = Texts("lesson_08")
before, pager = texts.questions("before", "pager")


@texts.exercise
def alarm(answer: Function) -> str:
    return check_rule(answer)


# ---------------------------------------------------------------- systems to look at


def start(lab: Lab, systems: Mapping[str, Mapping[str, Any]]) -> None:
    """Start a queue for each name, with a worker that has these settings and two tasks per second.

    The queue "idle" gets no tasks. The systems run until the experiment ends.
    """
    lab.begin()
    for number, (queue, settings) in enumerate(systems.items()):
        lab.workers(1, lab.queue(queue), names=[NAMES[number % len(NAMES)]], loads=False, **settings)

    def statistics_are_current() -> bool:
        return all(lab.management.queue(queue).consumers == lab.depth(queue)[1] for queue in systems)

    lab.wait(statistics_are_current, "the management API to show the workers")
    for queue in systems:
        if queue != IDLE:
            lab.publish(queue, tasks.steady(TASK_COUNT, TASK_INTERVAL, TASK_COST), wait=False)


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
