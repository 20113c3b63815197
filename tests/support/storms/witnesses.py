"""Check a run against what its handlers logged and what plain pika finds in the queues, never against its ledger."""

import re
from collections import Counter, defaultdict
from dataclasses import dataclass, field
from pathlib import Path

import pika
from pika.exceptions import ChannelClosedByBroker

from labkit import Run
from labkit.ledger import Outcome

# A file has whole microseconds, which can tip the last digit.
DURATION = re.compile(r"[\d.]+ [mµ]?s\b")


@dataclass
class LoggedWorker:
    """A thread or a program, with the settings that it was given and the log that its handler writes."""

    kind: str
    queue: str
    prefetch: int | None
    ack: str
    log: Path
    ack_when: str = "after"
    handle: object = None
    ended: bool = False
    disconnects: int = 0  # at most

    def processed(self):
        return self.log.read_text(encoding="utf-8").splitlines()

    def process(self, task, fields):
        with self.log.open("a", encoding="utf-8") as file:
            file.write(f"{task.id}\n")

    def is_running(self):
        return not self.ended and (self.kind == "thread" or self.handle.exit_code is None)


@dataclass
class Testimony:
    """What the test did in one experiment. ``earlier`` counts the messages that may be left from the others."""

    earlier: Counter = field(default_factory=Counter)
    published: Counter = field(default_factory=Counter)
    workers: list[LoggedWorker] = field(default_factory=list)
    queues: set[str] = field(default_factory=set)
    purged: bool = False
    measured: bool = False

    def processed(self):
        return Counter(task for worker in self.workers for task in worker.processed())

    def cut_short(self):
        """Return the tasks whose handler may have been killed after its log entry, but before it returned."""
        return {task for worker in self.workers if worker.ended for task in worker.processed()[-1:]}

    def by_name(self):
        namesakes = defaultdict(list)
        for worker in self.workers:
            namesakes[worker.handle.name].append(worker)
        return dict(namesakes)


def messages_in(url, queue):
    """Return the ID of each message in a queue, and whether it had been delivered before. They stay there."""
    messages = []
    with pika.BlockingConnection(pika.URLParameters(url)) as connection:
        channel = connection.channel()
        try:
            while (message := channel.basic_get(queue))[0]:
                method, properties, _ = message
                was_delivered = method.redelivered or bool((properties.headers or {}).get("x-delivery-count"))
                messages.append((properties.message_id, was_delivered))
        except ChannelClosedByBroker as error:
            assert error.reply_code == 404
    return messages


def wrong_outcomes(run, testimony, queued):
    """Yield what is false in the run's outcomes. ``queued`` has the IDs of the messages that are left."""
    processed = testimony.processed()
    cut_short = testimony.cut_short()
    outcomes = run.ledger.outcomes()
    gone = {Outcome.LOST, Outcome.UNROUTABLE} | ({Outcome.UNKNOWN} if testimony.purged else set())
    knows_which = "can't tell which" not in run.summary()
    for task in {*outcomes, *testimony.published, *processed}:
        possible = {Outcome.WAITING} if task in queued else gone
        # Nothing tells the lab that a message from an earlier run has the same ID as another one.
        if not knows_which or (task in queued and testimony.earlier[task]):
            possible = gone | {Outcome.WAITING}
        if processed[task]:
            possible = {Outcome.DONE} | (possible if task in cut_short else possible - gone)
        if outcomes.get(task) not in possible:
            yield f"outcome: {task} is {outcomes.get(task)}; processed {processed[task]}x, queued: {task in queued}"
    unprocessed = {task for task in outcomes if not processed[task]}
    if not testimony.earlier and max(testimony.published.values(), default=0) == 1:
        waiting = [task for task in unprocessed if outcomes[task] is Outcome.WAITING]
        if len(waiting) != len(unprocessed & queued):
            yield f"survivors: {len(waiting)} instead of {len(unprocessed & queued)}"
    repeated = {task for task, times in processed.items() if times > 1}
    if repeated.symmetric_difference(run.ledger.done_twice()) - cut_short:
        yield f"done twice: {run.ledger.done_twice()} instead of {repeated}"
    if not run.counts.adds_up:
        yield f"adds up: {run.counts.problems}"


def wrong_workers(run, testimony):
    """Yield what is false in each worker's share of the work, and in its recorded settings."""
    for name, workers in testimony.by_name().items():
        logged = sum(len(worker.processed()) for worker in workers)
        credited = run.facts.tasks_per_worker.get(name, 0)
        if not logged - sum(worker.ended for worker in workers) <= credited <= logged:
            yield f"credit: {name} has {credited} tasks instead of {logged}"
    # Earlier releases have no such record, and should fail for what they get wrong.
    if not hasattr(run, "team"):
        return
    given = [(w.handle.name, w.kind, (w.queue,), w.prefetch or 0, w.ack) for w in testimony.workers]
    recorded = [(s.name, s.kind, s.subscription.queues, s.subscription.prefetch, s.ack) for s in run.team]
    given += [worker.ack_when for worker in testimony.workers if worker.kind == "thread"]
    recorded += [setup.ack_when for setup in run.team if setup.kind == "thread"]
    if recorded != given or len({setup.id for setup in run.team}) != len(run.team):
        yield f"settings: {recorded} instead of {given}"


def wrong_totals(run, testimony):
    """Yield what is false in the totals that the run presents as the management API's."""
    namesakes = testimony.by_name()
    messages = testimony.earlier.total() + testimony.published.total()
    if strangers := run.loads.final.keys() - namesakes.keys():
        yield f"API total: {strangers} took no part in this run"
    for name, workers in namesakes.items():
        logged = sum(len(worker.processed()) for worker in workers)
        load = run.loads.final.get(name)
        if load is None:
            if logged and testimony.measured:
                yield f"API total: {name} has none"
            continue
        # A handler never sees the deliveries that were still buffered when a connection ended.
        unseen = sum(worker.disconnects * _most_held(worker, messages) for worker in workers)
        disconnects = sum(worker.disconnects for worker in workers)
        acks = sum(len(worker.processed()) for worker in workers if worker.ack == "manual")
        is_lower_bound = getattr(load, "at_least", False)
        if is_lower_bound and not disconnects:
            yield f"API total: {name} stayed connected, but has only a lower bound"
        if not (0 if is_lower_bound else logged) <= load.delivered <= logged + unseen:
            yield f"API total: {name} has {load.delivered} deliveries instead of {logged} to {logged + unseen}"
        if not (0 if is_lower_bound else acks - unseen) <= load.acknowledged <= acks + disconnects:
            yield f"API total: {name} has {load.acknowledged} acks instead of about {acks}"


def _most_held(worker, messages):
    return worker.prefetch + 1 if worker.prefetch and worker.ack == "manual" else messages


def changes_by_saving(run, path):
    """Yield what is different after the run has been saved and loaded."""
    loaded = Run.load(run.save(path))
    views = {
        "counts": lambda run: (run.counts, run.facts.counts),
        "outcomes": lambda run: run.ledger.outcomes(),
        "shares": lambda run: run.facts.tasks_per_worker,
        "conditions": lambda run: run.facts.conditions,
        "about": lambda run: run.about,
        "loads": lambda run: run.loads.final,
        "explanation": lambda run: DURATION.sub("", run.explain()),
    }
    for name, view in views.items():
        if view(loaded) != view(run):
            yield f"saving: {name} changed from {view(run)} to {view(loaded)}"
