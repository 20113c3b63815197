"""The record is right whatever people call, and in whatever order. Hypothesis drives one lab through many experiments.

A failure prints the calls that led to it, and ``--storm-seed N`` makes the same calls again.
"""

import itertools
import time
from collections import Counter

import hypothesis
import pika
import pytest
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, rule, run_state_machine_as_test
from support.storms import logging_worker, witnesses
from support.waiting import until

from labkit import Lab, tasks

STORMS = 4
LABS = 3  # per seed; Hypothesis always begins with the simplest sequence
STEPS = 40  # per lab
# Seconds. No experiment has more than a few seconds of work, and a stuck ``finish`` waits for a minute.
PROMPTLY = 28
QUEUE_KINDS = {
    "classic": {},
    "non-durable": {"durable": False},
    "quorum": {"type": "quorum", "arguments": {"x-delivery-limit": 1000}},
    "short": {"arguments": {"x-max-length": 4}},
    "expiring": {"arguments": {"x-message-ttl": 0}},
}

queues = st.sampled_from(["a", "a", "a", "b"])
queue_kinds = st.sampled_from(["classic", "non-durable", "short", *QUEUE_KINDS])
names = st.sampled_from(["Ada", "Ada", "Ben", "Cy"])
prefetches = st.sampled_from([1, 1, 2, None])
acks = st.sampled_from(["manual", "manual", "manual", "automatic"])
usually = st.sampled_from([True, True, False])
positions = st.sampled_from(range(1, 5))


def calls(method, *arguments):
    return st.tuples(st.just(method), *arguments)


# Each with its weight. As separate rules, they would be equally likely, and most experiments would be empty.
CALLS = [
    (1, calls("abandon", st.sampled_from(["begin", "abandon"]))),
    (2, calls("declare", queues, queue_kinds)),
    (1, calls("purge", queues)),
    (1, calls("delete", queues)),
    (
        7,
        calls("start_thread", queues, names, prefetches, acks, st.sampled_from(["after", "before"]), usually),
    ),
    (2, calls("start_program", queues, names, prefetches, acks)),
    (7, calls("publish", queues, st.sampled_from([1, 6, 12]), st.sampled_from([0, 1, 4]), usually)),
    (3, calls("publish_again", queues, usually)),
    (6, calls("disturb", positions, st.sampled_from(["kill", "kill", "stop", "cut"]))),
    (2, calls("let_work")),
    (1, calls("restart")),
    (4, calls("finish")),
]
any_call = st.sampled_from([call for weight, call in CALLS for _ in range(weight)]).flatmap(lambda call: call)


class FirstFailure(BaseException):
    """Gets a failure past Hypothesis, which would replay it and report a different timing as its own error."""


class Notebook(RuleBasedStateMachine):
    """Somebody who runs cells in any order."""

    def __init__(self, broker, folder, tally):
        super().__init__()
        self.lab = Lab("sequences", broker=broker, seconds_per_dot=0.02, progress=False, on_progress=str)
        self.folder = folder
        self.tally = tally
        self.log_numbers = itertools.count()
        self.kinds = {}  # of the queues that exist
        self.undelivered = {"a": set(), "b": set()}  # messages that no consumer can have had
        self.contents = {"a": Counter(), "b": Counter()}  # at most
        self.workload = tasks.equal(3, 1)
        self.everyone = []  # including the workers of earlier experiments
        self.testimony = witnesses.Testimony()
        self.may_restart = broker.can_restart
        self.has_failed = False

    @initialize(first=queue_kinds, second=queue_kinds)
    def open_lab(self, first, second):
        print("\nA new lab")
        self.run_cell(("declare", "a", first))
        self.run_cell(("declare", "b", second))

    @rule(call=any_call)
    def run_cell(self, call):
        method, *arguments = call
        print(call)
        try:
            getattr(self, method)(*arguments)
        except Exception as error:
            self.has_failed = True
            raise FirstFailure from error

    def teardown(self):
        with self.lab:
            if self.testimony.published and not self.has_failed:
                self.run_cell(("finish",))

    # --- queues ------------------------------------------------------------------------------

    def declare(self, queue, kind):
        self.lab.queue(queue, **QUEUE_KINDS[kind])
        self.kinds[queue] = kind
        self.contents[queue].clear()
        if queue in self.testimony.queues:
            self.next_experiment()
        self.testimony.queues.add(queue)

    def purge(self, queue):
        if queue in self.kinds:
            with pika.BlockingConnection(pika.URLParameters(self.lab.amqp_url)) as connection:
                connection.channel().queue_purge(queue)
            self.testimony.purged = True

    def delete(self, queue):
        self.lab.delete(queue)
        self.kinds.pop(queue, None)
        for worker in self.consumers_of(queue):
            worker.disconnects += 1

    def restart(self):
        if not (self.may_restart and self.testimony.published):
            return
        self.may_restart = False
        assert self.lab.restart_broker() > 0
        self.tally["restarts"] += 1
        self.kinds = {queue: kind for queue, kind in self.kinds.items() if kind != "non-durable"}
        for worker in self.testimony.workers:
            worker.disconnects += not worker.ended
        # RabbitMQ sets the redelivered flag on whatever it reloads from disk.
        for messages in self.undelivered.values():
            messages.clear()

    def publish(self, queue, count, cost, persistent):
        self.workload = tasks.equal(count, cost)
        self.publish_again(queue, persistent)
        if not self.consumers_of(queue):
            self.undelivered[queue].update(task.id for task in self.workload)

    def publish_again(self, queue, persistent):
        self.lab.publish(queue, self.workload, persistent=persistent)
        self.testimony.queues.add(queue)
        self.testimony.published.update(task.id for task in self.workload)
        self.contents[queue].update(task.id for task in self.workload)

    # --- workers -----------------------------------------------------------------------------

    def start_thread(self, queue, name, prefetch, ack, ack_when, loads):
        worker = self.prepare("thread", queue, prefetch, ack)
        worker.ack_when = ack_when
        taken = self.running_names()
        settings = {"prefetch": prefetch, "ack": ack, "ack_when": ack_when, "loads": loads}
        (worker.handle,) = self.lab.workers(
            1, queue, names=[name], handlers={"dots": worker.process}, **settings
        )
        self.testimony.measured |= loads
        self.welcome(worker, name, taken)

    def start_program(self, queue, name, prefetch, ack):
        worker = self.prepare("program", queue, prefetch, ack)
        taken = self.running_names()
        arguments = [queue, prefetch or 0, ack, worker.log]
        (worker.handle,) = self.lab.program(
            logging_worker.__file__, names=[name], arguments=arguments, consumers=queue
        )
        self.testimony.measured = True
        self.welcome(worker, name, taken)

    def prepare(self, kind, queue, prefetch, ack):
        if queue not in self.kinds:
            self.declare(queue, "classic")
        self.testimony.queues.add(queue)
        self.undelivered[queue].clear()
        log = self.folder / f"{next(self.log_numbers)}.log"
        log.write_bytes(b"")
        return witnesses.LoggedWorker(kind, queue, prefetch, ack, log)

    def welcome(self, worker, name, taken):
        assert worker.handle.name.startswith(name) if name in taken else worker.handle.name == name
        self.testimony.workers.append(worker)
        self.everyone.append(worker)

    def running_names(self):
        return [worker.handle.name for worker in self.testimony.workers if worker.is_running()]

    def consumers_of(self, queue):
        return [worker for worker in self.testimony.workers if worker.queue == queue and not worker.ended]

    def disturb(self, position, action):
        """Stop, kill or cut one of the latest workers, whether or not it's still alive."""
        if not self.everyone:
            return
        worker = self.everyone[-position % len(self.everyone)]
        if action == "cut" and worker.kind == "program":
            if not worker.ended and not worker.disconnects:
                self.lab.taps[-1].cut(worker.handle.name)
                assert worker.handle.wait(PROMPTLY)
        else:
            getattr(worker.handle, action)()
        self.tally["faults of dead workers" if worker.ended else "faults"] += 1
        worker.disconnects += not worker.ended
        worker.ended |= action != "cut"

    def let_work(self):
        """Wait until the workers have taken everything from their queues."""
        for queue in self.served_queues():
            until(lambda queue=queue: self.lab.depth(queue)[0] == 0, f"the workers to empty {queue}")

    def served_queues(self):
        """Return the queues that still have a worker. Only the threads reconnect."""
        workers = [worker for queue in self.kinds for worker in self.consumers_of(queue)]
        return {worker.queue for worker in workers if worker.kind == "thread" or not worker.disconnects}

    # --- the end of an experiment ------------------------------------------------------------

    def abandon(self, how):
        getattr(self.lab, how)()
        self.next_experiment()

    def next_experiment(self):
        for worker in self.testimony.workers:
            worker.ended = True
        self.testimony = witnesses.Testimony(earlier=sum(self.contents.values(), Counter()))

    def finish(self):
        testimony = self.testimony
        running = self.running_names()
        began = time.monotonic()
        run = self.lab.finish(timeout=PROMPTLY)
        seconds = time.monotonic() - began
        print(f"{run.summary()} (finish took {seconds:.1f} s)\n{run.explain()}")
        mistakes = [mistake for queue in testimony.queues for mistake in self.inspect(queue)]
        queued = {task for queue in testimony.queues for task in self.contents[queue]}
        mistakes += witnesses.wrong_outcomes(run, testimony, queued)
        mistakes += witnesses.wrong_workers(run, testimony)
        mistakes += witnesses.wrong_totals(run, testimony)
        mistakes += witnesses.changes_by_saving(run, self.folder / "run.jsonl")
        if len(set(running)) < len(running):
            mistakes.append(f"names: {running} can't be told apart")
        if seconds > PROMPTLY:
            mistakes.append(f"slow: finish took {seconds:.0f} s")
        if mistakes:
            kept = run.save(self.folder / "wrong.jsonl")
            raise AssertionError("\n".join([f"The run in {kept} is wrong:", *mistakes]))
        self.tally["experiments"] += bool(run.counts.total)
        self.next_experiment()

    def inspect(self, queue):
        """Read what ``finish`` has left in a queue, and yield what is wrong with that."""
        messages = witnesses.messages_in(self.lab.amqp_url, queue)
        self.contents[queue] = Counter(task for task, _ in messages)
        if touched := {task for task, was_delivered in messages if was_delivered} & self.undelivered[queue]:
            yield f"looking: {len(touched)} messages in {queue} were marked as redelivered"
        self.undelivered[queue].clear()
        left = set(self.contents[queue])
        # An acknowledgement can get lost with its connection.
        if any(worker.disconnects for worker in self.testimony.workers):
            left -= set(self.testimony.processed())
        if left and queue in self.served_queues():
            yield f"early end: {len(left)} tasks were left in {queue}, which had a worker"
        if messages:
            until(lambda: self.lab.depth(queue)[0] > 0, "RabbitMQ to take the messages back")


@pytest.mark.timeout(600)
def test_the_record_agrees_with_the_handlers_and_the_queues(broker, seed, tmp_path):
    tally = Counter()
    settings = hypothesis.settings(
        max_examples=LABS, stateful_step_count=STEPS, suppress_health_check=list(hypothesis.HealthCheck)
    )
    open_notebook = hypothesis.seed(seed)(lambda: Notebook(broker, tmp_path, tally))
    try:
        run_state_machine_as_test(open_notebook, settings=settings)
    except FirstFailure as failure:
        raise failure.__cause__ from None
    print("Checked:", dict(tally))
    assert tally["experiments"]
