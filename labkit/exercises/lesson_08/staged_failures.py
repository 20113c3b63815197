"""Lesson 08: cause the failures of lessons 01 to 07 on the real broker, and watch each until its alert is raised."""

import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack
from dataclasses import dataclass, field
from typing import Any

from labkit import tasks
from labkit.alerts import Detection, Rule, Snapshot, Watcher, rules_for
from labkit.alerts.metrics_snapshot import COUNTS_DEAD_LETTERS
from labkit.base.progress import waiting
from labkit.brokers.faults import LONGEST, can_alarm, memory_alarm
from labkit.errors import TaskError
from labkit.lab import Lab
from labkit.ledger import Kind
from labkit.tasks import Task
from labkit.tasks.handlers import HANDLERS

JOBS = 5  # published when the system fails
FLOOD_INTERVAL = 0.05  # seconds between two tasks when there are too many
FAILURE_TIMEOUT = 15.0  # seconds until the ledger must show the failure
ALERT_TIMEOUT = 60.0  # seconds until the alert must be raised; it takes up to 7 on a quiet machine
SNAPSHOT_INTERVAL = 0.25  # seconds
ATTEMPT_SECONDS = 0.02  # of an attempt that fails
LESSON_RULES = rules_for(longest_task=3)  # the lesson's tasks are short, so its alerts needn't wait long
BROKEN = tasks.job("dance", {}, job_id="0")  # no worker can do it


def always_fail(task: Task, fields: dict) -> None:
    """Handle the poison task: take a moment, then raise TaskError."""
    time.sleep(ATTEMPT_SECONDS)
    raise TaskError("No worker can process this task.", field="operation")


def _publish(lab: Lab, queue: str) -> None:
    lab.publish(queue, tasks.equal(JOBS))


def _kill_broker(lab: Lab, _: str) -> None:
    lab.kill_broker()


def _publish_broken(lab: Lab, queue: str) -> None:
    lab.publish(queue, [BROKEN])


def _flood(lab: Lab, queue: str) -> None:
    lab.publish(queue, tasks.steady(round(ALERT_TIMEOUT / FLOOD_INTERVAL), FLOOD_INTERVAL), wait=False)


def _raise_alarm(lab: Lab, _: str) -> float:
    alarm = ExitStack()
    lab.at_end(alarm.close)
    in_force = alarm.enter_context(memory_alarm(lab.broker, LONGEST))
    return lab.ledger.now() - (time.time() - in_force)


@dataclass(frozen=True)
class Failure:
    """A failure of a system with this number of ``workers``; ``cause(lab, queue)`` causes it.

    The first ``event`` of this kind says when the system was broken; without one, ``cause`` returns the time. Failures
    ``of_the_broker`` need no queue, and are caused only on a broker of the lab's own.
    """

    name: str
    alert: str
    event: Kind | None
    workers: int
    cause: Callable[[Lab, str], object]
    settings: Mapping[str, Any] = field(default_factory=dict)  # of the workers
    of_the_broker: bool = False

    def begin(self, lab: Lab) -> str:
        """Start the system without a failure, and return the name of its queue ("" if it has none)."""
        lab.begin()
        if self.of_the_broker:
            return ""
        failed = lab.queue("failed")
        dead_letters = {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": failed}
        queue = lab.queue("orders", arguments=dead_letters)
        if self.workers:
            names = ["Ada", "Ben"][: self.workers]
            handlers = {**HANDLERS, "dance": always_fail}
            lab.workers(
                self.workers, queue, names=names, loads=False, dead_letters=True, handlers=handlers,
                **self.settings,
            )  # fmt: skip
        return queue

    def break_it(self, lab: Lab, queue: str) -> float:
        """Cause the failure, and return when it began (ledger time). Raises WaitTimeoutError if it does not begin."""
        began = self.cause(lab, queue)
        if self.event is None:
            assert isinstance(began, float)
            return began
        kinds = [self.event]

        def times() -> list[float]:
            return [event.time for event in lab.ledger.events(kinds)]

        lab.wait(times, f"the failure “{self.name}” to take effect", FAILURE_TIMEOUT)
        return times()[0]


FAILURES = (  # in the order of the lessons
    Failure("no consumer", "NobodyConsumes", Kind.PUBLISHED, 0, _publish),
    Failure("a killed worker", "ConsumersFell", Kind.CRASHED, 2, lambda lab, _: lab.active[0].crash()),
    Failure(
        "a forgotten acknowledgement", "NothingAcknowledged", Kind.FINISHED, 1, _publish, {"ack": "forgotten"}
    ),
    Failure("a broker outage", "BrokerAway", Kind.BROKER_DOWN, 0, _kill_broker, of_the_broker=True),
    Failure("too few workers", "BacklogGrows", Kind.PUBLISHED, 1, _flood, {"prefetch": 1}),
    Failure("a poison message", "RedeliveryLoop", Kind.REQUEUED, 1, _publish_broken, {"on_error": "requeue"}),
    Failure("a rejected task", "DeadLettered", Kind.DEAD_LETTERED, 1, _publish_broken),
    Failure(
        "a wrong queue name", "Unroutable", Kind.PUBLISHED, 1, lambda lab, queue: _publish(lab, f"{queue}s")
    ),
    Failure("low memory", "ResourceAlarm", None, 0, _raise_alarm, of_the_broker=True),
)


def failures(lab: Lab) -> list[Failure]:
    """Return those of ``FAILURES`` that can be shown here.

    Only the lab's own broker is killed or alarmed, and RabbitMQ 3.9 does not count dead letters.
    """
    return [
        failure
        for failure in FAILURES
        if (can_alarm(lab.broker) or not failure.of_the_broker)
        and (lab.version >= COUNTS_DEAD_LETTERS or failure.alert != "DeadLettered")
    ]


@dataclass(frozen=True)
class Watched:
    """A failure that was watched: the alerts raised before it, how it was detected, the metrics before and after."""

    failure: Failure
    quiet: list[str]  # alerts raised before the failure
    detection: Detection
    before: Snapshot
    after: Snapshot


def watch(lab: Lab, failure: Failure, rules: Sequence[Rule] = LESSON_RULES) -> Watched:
    """Start a system, cause the failure, and wait for its alert. Raises WaitTimeoutError if it is not raised."""
    queue = failure.begin(lab)
    with Watcher(
        lab.broker,
        *filter(None, [queue]),
        rules=rules,
        clock=lab.ledger.now,
        interval=SNAPSHOT_INTERVAL,
    ) as watcher:
        lab.wait(lambda: len(watcher.snapshots) > 1, "two snapshots of the healthy system")
        quiet = watcher.raised
        with waiting(f"Waiting for an alert to detect “{failure.name}”", shown=lab.progress):
            began = failure.break_it(lab, queue)
            found = Detection.of(failure.name, failure.alert, began, watcher, ALERT_TIMEOUT)
        first, last = watcher.snapshots[0], watcher.snapshots[-1]
        last = next((each for each in watcher.snapshots if each.down), last)
    lab.begin()
    return Watched(failure, quiet, found, first, last)
