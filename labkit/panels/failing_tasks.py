"""The experiments with a task that fails: how a worker answers (lesson 03b) and delivery limits (lesson 06)."""

import threading
import time
from typing import Any

from pika.channel import Channel

from labkit.base.words import plural
from labkit.clients.worker import Worker
from labkit.lab import Lab
from labkit.ledger import Kind, Outcome
from labkit.ledger.lab_actions import Action
from labkit.panels.experiment import (
    NAMES,
    QUEUE,
    Control,
    Measurement,
    PanelExperiment,
    count_setting,
    emails,
)
from labkit.results.explanation.ending import Place
from labkit.tasks import Task

DEAD_LETTER_QUEUE = f"{QUEUE}.failed"
WORKLOAD = emails([8, 5, 8, 8, 8, 8])
BAD_TASK = WORKLOAD[1].id
MAX_ATTEMPTS = 10  # the panel ends a requeue loop here, before RabbitMQ 4's default delivery limit of 20
TEMPORARY_FAILURES = 2
RESTART_DOTS = 3  # how long a crashed worker stays down: long enough to see the crash
ENDLESS_LOOP = "endless requeue loop"
RUN_TIMEOUT = 60.0  # seconds


class NackingWorker(Worker):
    """A worker that sends basic.nack wherever an ordinary worker sends basic.reject."""

    def _on_channel(self, channel: Channel) -> None:
        channel.basic_reject = channel.basic_nack  # type: ignore[method-assign, assignment]
        super()._on_channel(channel)


class FailingHandler:
    """Processes tasks for all workers of a run, and fails on the bad task.

    ``failure`` is "always" or "twice" for an exception, or "crash". After ``MAX_ATTEMPTS`` it stops all workers.
    """

    def __init__(self, lab: Lab, failure: str) -> None:
        self.attempts = 0
        self._lab = lab
        self._failure = failure

    @property
    def cut_off(self) -> bool:
        return self.attempts >= MAX_ATTEMPTS

    def __call__(self, task: Task, fields: dict[str, Any]) -> None:
        if task.id != BAD_TASK:
            return
        self.attempts += 1
        if self._failure == "twice" and self.attempts > TEMPORARY_FAILURES:
            return
        if self.cut_off:
            self._lab.ledger.record_action(Action.END_LOOP)
            for worker in self._lab.active:
                worker.stop(timeout=None)
        current = threading.current_thread()
        if self._failure == "crash" and isinstance(current, Worker):
            current.crash()
        raise ValueError("this email can't be sent")


def rejections(lab: Lab, *, answer: str, requeue: bool, workers: int) -> Measurement:
    lab.queue(QUEUE)
    handler = FailingHandler(lab, "always")
    on_error = "requeue" if requeue else "reject"
    if answer == "ack":
        on_error = "acknowledge"
    worker_class = NackingWorker if answer == "nack" else Worker
    for name in NAMES[:workers]:
        _start_worker(lab, name, worker_class, handlers={"dots": handler}, on_error=on_error)
    run = lab.run(WORKLOAD, QUEUE, timeout=RUN_TIMEOUT)
    if handler.cut_off:
        return Measurement.of(run, ENDLESS_LOOP)
    return Measurement.of(run, "deleted" if answer == "ack" else "discarded")


def retries(lab: Lab, *, limit: int | None, dead_letter: bool, failure: str) -> Measurement:
    arguments: dict[str, Any] = {}
    if limit is not None:
        arguments["x-delivery-limit"] = limit
    if dead_letter:
        with lab.channel() as channel:  # not lab.queue, which would count its messages as unfinished tasks
            channel.queue_declare(lab.name(DEAD_LETTER_QUEUE), durable=True)
        arguments["x-dead-letter-exchange"] = ""
        arguments["x-dead-letter-routing-key"] = DEAD_LETTER_QUEUE
    lab.queue(QUEUE, type="quorum", arguments=arguments)
    handler = FailingHandler(lab, failure)

    def start_ada() -> None:
        _start_worker(lab, NAMES[0], Worker, handlers={"dots": handler}, on_error="requeue", prefetch=1)

    def settled() -> bool:
        if handler.cut_off:
            return True
        if not lab.active[-1].is_alive():
            time.sleep(RESTART_DOTS * lab.seconds_per_dot)
            lab.ledger.record_action(Action.RESTART, NAMES[0])
            start_ada()  # as systemd or Docker would
        exhausted = limit is not None and handler.attempts > limit
        if exhausted:
            _record_if_dropped(lab, dead_letter)
        counts = lab.ledger.counts()
        return not counts.in_flight and counts.done >= len(WORKLOAD) - exhausted

    start_ada()
    lab.publish(QUEUE, WORKLOAD)
    lab.wait(settled, "every task to succeed or reach the delivery limit", RUN_TIMEOUT)
    run = lab.finish()
    if handler.cut_off:
        return Measurement.of(run, ENDLESS_LOOP)
    outcome = run.ledger.outcome(BAD_TASK)
    fate = "discarded" if outcome is Outcome.LOST else Place.of(outcome).value
    return Measurement.of(run, f"{fate} after {plural(handler.attempts, 'delivery', 'deliveries')}")


def _start_worker(lab: Lab, name: str, worker_class: type[Worker], **settings: Any) -> None:
    """Add a worker of this class to the lab's experiment, and wait until it has subscribed."""
    worker = worker_class(
        lab.parameters(name),
        QUEUE,
        name=name,
        ledger=lab.ledger,
        seconds_per_dot=lab.seconds_per_dot,
        **settings,
    )
    lab.active.append(worker)
    worker.start()
    lab.wait(lambda: worker.subscribed.is_set() or worker.error, f"{name} to subscribe")
    if worker.error:
        raise worker.error


def _record_if_dropped(lab: Lab, dead_letter: bool) -> None:
    """Record that RabbitMQ has given up on the bad task, as soon as the queues show it.

    ``lab.finish`` would find out too, but only from a quorum queue's statistics, which lag by five seconds.
    """
    ledger = lab.ledger
    if ledger.outcome(BAD_TASK) is not Outcome.WAITING:
        return
    if dead_letter:
        if lab.depth(DEAD_LETTER_QUEUE)[0]:
            ledger.record(Kind.DEAD_LETTERED, BAD_TASK)
        return
    # While the only worker is busy, its prefetch of 1 keeps every waiting task in the queue, where it can be counted.
    before = ledger.counts()
    ready, _ = lab.depth(QUEUE)
    if before.in_flight and ledger.counts() == before and ready == before.waiting - 1:
        ledger.record(Kind.LOST, BAD_TASK)


REJECTIONS = PanelExperiment(
    settings=(
        Control(
            "answer",
            "When task 2 fails, call",
            {"ack": "basic_ack", "nack": "basic_nack", "reject": "basic_reject"},
            "reject",
        ),
        Control("requeue", "Requeue (not for ack)", {False: "False", True: "True"}, False, "requeue={}"),
        count_setting("workers", range(1, 4), default=2),
    ),
    questions=(
        "What decides the fate of task 2: the choice between nack and reject, or the requeue flag?",
        "Can more workers get rid of a task that keeps being requeued?",
        "Does it make any difference to the queue if you acknowledge the failed task instead of rejecting it?",
    ),
    perform=rejections,
)

RETRIES = PanelExperiment(
    settings=(
        Control(
            "limit",
            "Delivery limit",
            {1: "1", 2: "2", 3: "3", 4: "4", 5: "5", None: "not set"},
            3,
            "limit {}",
            slider=True,
            unit=("redelivery", "redeliveries"),
        ),
        Control("dead_letter", "Dead-letter queue", {True: "on", False: "off"}, True, "dead-letter queue {}"),
        Control(
            "failure",
            "Task 2",
            {"always": "always fails", "twice": "fails twice", "crash": "crashes Ada"},
            "always",
        ),
    ),
    questions=(
        "What is the lowest delivery limit that lets a task succeed after failing twice?",
        "Does the delivery limit also stop a task that crashes the worker?",
        "Where does task 2 end up without a dead-letter queue?",
    ),
    perform=retries,
)
