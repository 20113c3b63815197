"""Consumers that the lab does not monitor: it waits for them, and only reports what it can know about their tasks."""

import threading
import time
from types import SimpleNamespace

import pika
import pytest
from pika.channel import Channel
from support.waiting import until

from labkit import tasks
from labkit.errors import WaitTimeoutError
from labkit.experiments import completion, missing_tasks
from labkit.experiments.missing_tasks import MissingTasks
from labkit.ledger import Kind, Ledger, Outcome
from labkit.ledger.fate import Clues
from labkit.management.api_objects import FRESH_AGE

TIMEOUT = 60


class PikaConsumer(threading.Thread):
    """Consume with bare pika, as a learner's own program does. With ``dies_in=n``, die in the n-th task."""

    def __init__(self, lab, queue, *, seconds=0.0, auto_ack=False, dies_in=None, prefetch=1, name="consumer"):
        super().__init__(daemon=True)
        self.did = []
        self._lab, self._queue, self._seconds, self._auto_ack = lab, queue, seconds, auto_ack
        self._dies_in, self._prefetch, self._name = dies_in, prefetch, name
        self.consuming, self._ended = threading.Event(), threading.Event()

    def run(self):
        connection = pika.BlockingConnection(self._lab.parameters(self._name))
        channel = connection.channel()
        if not self._auto_ack:
            channel.basic_qos(prefetch_count=self._prefetch)
        for method, properties, _ in channel.consume(
            self._queue, auto_ack=self._auto_ack, inactivity_timeout=0.05
        ):
            self.consuming.set()
            if self._ended.is_set():
                break
            if method is None:
                continue
            if self._dies_in is not None and len(self.did) + 1 == self._dies_in:
                connection._impl._transport._sock.close()
                return
            self._ended.wait(self._seconds)  # the work
            self.did.append(properties.message_id)
            if not self._auto_ack:
                channel.basic_ack(method.delivery_tag)
        connection.close()

    def __enter__(self):
        self.start()
        self._lab.wait(self.consuming.is_set, "the consumer to start")
        return self

    def __exit__(self, *_):
        self._ended.set()
        self.join(20)


def settings_of(how):
    return {"loads": how == "with the broker's loads"}


WAYS = ["with the broker's loads", "without loads", "without any worker"]


@pytest.fixture(params=WAYS)
def lab_and_queue(request, lab):
    """The lab and a queue; the lab has a worker on another queue, or none at all."""
    queue = lab.queue("shared")
    if request.param != "without any worker":
        lab.workers(1, lab.queue("its-own"), **settings_of(request.param))
    return lab, queue


@pytest.mark.realtime
def test_finish_waits_for_unmonitored_consumers_and_counts_their_tasks_as_done_elsewhere(lab_and_queue):
    lab, classic = lab_and_queue
    quorum = lab.queue("shared-quorum", type="quorum")
    with (
        PikaConsumer(lab, classic, seconds=1.2, name="classic") as one,
        PikaConsumer(lab, quorum, seconds=1.2, name="quorum") as other,
    ):
        for queue in (classic, quorum):
            lab.publish(queue, tasks.equal(2))
        run = lab.finish(timeout=TIMEOUT)
        assert (len(one.did), len(other.did)) == (2, 2), "the run ended before the consumers had finished"
    counts = run.counts
    assert (counts.done_elsewhere, counts.lost, counts.done, counts.handed_over) == (4, 0, 0, 0)
    assert counts.adds_up, run
    assert (run.ledger.depths.ready[classic], run.ledger.depths.ready[quorum]) == (0, 0)
    assert "4 acknowledged elsewhere" in repr(run)


@pytest.mark.parametrize("quorum", [False, True])
def test_finish_waits_five_seconds_for_the_metrics_of_a_quorum_queue(monkeypatch, quorum):
    """Only these metrics show that the workers of a dead node still hold their tasks."""
    session = SimpleNamespace(overview=SimpleNamespace(statistics_age=FRESH_AGE))
    missing = MissingTasks(session, Ledger(), [], [])
    clock = iter([100, 105, 110])  # seconds
    monkeypatch.setattr(missing_tasks, "time", SimpleNamespace(monotonic=lambda: next(clock)))
    monkeypatch.setattr(missing, "clues", lambda: Clues(counted_late=quorum))
    assert [missing.settled(1) for _ in range(3)] == [False, not quorum, True]


def test_tasks_sent_to_an_unmonitored_consumer_with_automatic_acks_are_handed_over(lab_and_queue):
    lab, queue = lab_and_queue
    with PikaConsumer(lab, queue, auto_ack=True) as consumer:
        lab.publish(queue, tasks.equal(4))
        run = lab.finish(timeout=TIMEOUT)
        lab.wait(lambda: len(consumer.did) == 4, "the consumer to have them")
    counts = run.counts
    assert (counts.handed_over, counts.lost, counts.done_elsewhere, counts.waiting) == (4, 0, 0, 0)


def test_tasks_stay_handed_over_when_an_unmonitored_consumer_with_automatic_acks_dies(lab):
    queue = lab.queue("shared")
    with PikaConsumer(lab, queue, auto_ack=True, dies_in=2) as consumer:
        lab.publish(queue, tasks.equal(4))
        consumer.join(TIMEOUT)
        assert len(consumer.did) == 1, "it died in its second task"
        run = lab.finish(timeout=TIMEOUT)
    counts = run.counts
    assert counts.handed_over + counts.waiting == 4
    assert counts.handed_over >= 2
    assert (counts.lost, counts.done_elsewhere) == (0, 0)


def test_an_unmonitored_consumer_that_dies_loses_no_unacknowledged_task(lab):
    queue = lab.queue("only-counters-show-the-consumer")  # so no earlier test may have used this name
    with PikaConsumer(lab, queue, dies_in=2) as consumer:
        lab.publish(queue, tasks.equal(4))
        consumer.join(TIMEOUT)
        run = lab.finish(timeout=TIMEOUT)
    assert (run.counts.done_elsewhere, run.counts.waiting, run.counts.lost) == (1, 3, 0)


def test_tasks_are_handed_over_if_only_some_unmonitored_consumers_acknowledge(lab):
    queue = lab.queue("shared")
    with (
        PikaConsumer(lab, queue, name="manual"),
        PikaConsumer(lab, queue, auto_ack=True, name="automatic"),
    ):
        lab.publish(queue, tasks.equal(6))
        run = lab.finish(timeout=TIMEOUT)
    assert (run.counts.handed_over, run.counts.done_elsewhere, run.counts.lost) == (6, 0, 0)


@pytest.mark.parametrize("loads", [True, False])
def test_tasks_of_a_worker_and_of_an_unmonitored_consumer_are_counted_separately(lab, loads):
    queue = lab.queue("shared")
    lab.workers(1, queue, loads=loads)
    with PikaConsumer(lab, queue) as consumer:
        run = lab.run(tasks.equal(6), queue, timeout=TIMEOUT)
    its = len(consumer.did)  # about half: it takes one at a time
    assert its
    assert (run.counts.done, run.counts.done_elsewhere, run.counts.lost) == (6 - its, its, 0)
    assert {
        task for task, outcome in run.ledger.outcomes().items() if outcome is Outcome.DONE_ELSEWHERE
    } == set(consumer.did)


def test_a_crash_with_automatic_acks_loses_only_the_tasks_of_the_crashed_worker(lab):
    queue = lab.queue("shared")
    (worker,) = lab.workers(1, queue, ack="automatic", crash_in=2)
    with PikaConsumer(lab, queue, auto_ack=True) as consumer:
        workload = tasks.equal(8, 3)
        run = lab.run(workload, queue, timeout=TIMEOUT)
        had = set(run.ledger.delivered_to(worker.name))
        assert set(run.ledger.lost()) == had - set(run.ledger.finished_by(worker.name))
    assert had, "the worker was sent some"
    assert run.counts.handed_over == 8 - len(had)
    assert not set(consumer.did) & set(run.ledger.lost())


def test_finish_times_out_while_an_unmonitored_consumer_is_working(lab):
    queue = lab.queue("shared")
    with PikaConsumer(lab, queue, seconds=3600) as consumer:
        lab.publish(queue, tasks.equal(1))
        until(lambda: lab.management.queue(queue).unacknowledged, "the broker to count the delivery")
        with pytest.raises(WaitTimeoutError, match="1 task still queued and 0 with a worker"):
            lab.finish(timeout=3)
        assert not consumer.did, "it is still working"


def queue_with(lab, settings, *, by_policy):
    """Declare a queue with these settings, as arguments or by a policy."""
    arguments = {} if by_policy else {f"x-{name}": value for name, value in settings.items()}
    queue = lab.queue("short", arguments=arguments)
    if by_policy:
        lab.policy("short", queue, settings)
    return queue


@pytest.mark.parametrize("by_policy", [False, True])
def test_tasks_dropped_by_a_full_queue_are_lost(lab, by_policy):
    queue = queue_with(lab, {"max-length": 2}, by_policy=by_policy)
    lab.publish(queue, tasks.equal(5))
    run = lab.finish(timeout=TIMEOUT)
    assert (run.counts.lost, run.counts.waiting, run.counts.handed_over) == (3, 2, 0)


@pytest.mark.parametrize(("by_policy", "declared_earlier"), [(False, False), (True, False), (False, True)])
@pytest.mark.realtime
def test_tasks_dead_lettered_by_a_full_queue_are_counted_as_dead_lettered(lab, by_policy, declared_earlier):
    letters = lab.queue("letters")
    settings = {"max-length": 2, "dead-letter-exchange": "", "dead-letter-routing-key": letters}
    queue = queue_with(lab, settings, by_policy=by_policy)
    if declared_earlier:
        lab.begin()
    lab.publish(queue, tasks.equal(5))
    run = lab.finish(timeout=TIMEOUT)
    assert (run.counts.dead_lettered, run.counts.waiting, run.counts.lost) == (3, 2, 0)
    assert run.counts.adds_up


@pytest.mark.parametrize("through_a_tap", [False, True])
def test_tasks_published_straight_to_a_dead_letter_queue_are_waiting(lab, through_a_tap):
    letters = lab.queue("letters")
    lab.queue("work", arguments={"x-dead-letter-exchange": "", "x-dead-letter-routing-key": letters})
    if through_a_tap:
        with pika.Connection(lab.tap().parameters) as connection:
            channel = connection.channel()
            for number in range(3):
                channel.basic_publish("", letters, f"email {number}")
    else:
        lab.publish(letters, tasks.equal(3))
    run = lab.finish(timeout=TIMEOUT)
    assert (run.counts.dead_lettered, run.counts.waiting) == (0, 3)


def test_tasks_lost_in_a_crash_are_not_counted_as_dead_lettered(lab):
    """With automatic acknowledgements, the broker forgets a task when it sends it, and so cannot dead-letter it."""
    letters = lab.queue("letters")
    queue = lab.queue("work", arguments={"x-dead-letter-exchange": "", "x-dead-letter-routing-key": letters})
    lab.workers(1, queue, ack="automatic", crash_in=2)
    run = lab.run(tasks.equal(5, 3), queue, timeout=TIMEOUT)
    assert (run.counts.dead_lettered, run.counts.waiting) == (0, 0) and run.counts.lost


@pytest.mark.parametrize(
    ("clues", "others", "dropped", "kind"),
    [
        (Clues(), False, True, Kind.LOST),
        (Clues(0, 0, 3), False, True, Kind.LOST),  # sent to the worker that crashed
        (Clues(0, 0, 3), True, True, Kind.HANDED_OVER),  # or to the other consumer: unknown
        (Clues(), True, True, Kind.HANDED_OVER),  # its last second may never be counted
        (Clues(), False, False, Kind.VANISHED),  # no worker crashed
        (Clues(can_be_lost=True), False, False, Kind.LOST),
        (Clues(moved=3), False, False, Kind.DEAD_LETTERED),
        (Clues(moved=2), False, False, Kind.VANISHED),  # unknown which
        (Clues(0, 0, 3), False, False, Kind.HANDED_OVER),
        (Clues(0, 3, 0), True, True, Kind.DONE_ELSEWHERE),  # every one was acknowledged
        (Clues(0, 3, 0), False, False, Kind.DONE_ELSEWHERE),
        (Clues(0, 9, 0), True, False, Kind.DONE_ELSEWHERE),
        (Clues(0, 9, 0), True, True, Kind.HANDED_OVER),  # it acknowledged other messages, too
        (Clues(0, 2, 0), True, True, Kind.HANDED_OVER),
        (Clues(0, 2, 1), True, False, Kind.HANDED_OVER),
        (None, False, True, Kind.LOST),
        (None, True, True, Kind.HANDED_OVER),
        (None, False, False, Kind.VANISHED),
    ],
)
def test_the_clues_decide_what_happened_to_three_missing_tasks(clues, others, dropped, kind):
    ledger = Ledger()
    ledger.record(Kind.CONNECTED, None, "Ada", "automatic")
    if dropped:
        ledger.record(Kind.CRASHED, None, "Ada")
    missing = MissingTasks(None, ledger, [], [])
    missing.counters = SimpleNamespace(baselines={})
    missing.others = others
    assert missing.fate(3, clues) is kind


@pytest.mark.parametrize("type", ["classic", "quorum"])
def test_a_reconnected_worker_is_not_an_unmonitored_consumer(lab, type):
    for attempt in range(6):  # the broker may show its old consumer beside the new one for a moment
        queue = lab.queue(f"back-{attempt}", type=type)
        (worker,) = lab.workers(1, queue, ack="automatic", loads=False)
        worker.speed = 1e-6  # so that it is still in its first task when it is cut off
        lab.publish(queue, tasks.equal(30, cost=1), wait=False, rate=100)
        lab.wait(lambda worker=worker: worker.state == "working", "it to work")
        assert worker.cut()
        worker.speed = 20
        run = lab.finish()
        assert worker.connections == 2, "it was cut off, and is back"
        assert not run.counts.handed_over, run
        assert run.counts.adds_up, run
        assert run.counts.total == 30


@pytest.mark.parametrize(
    ("tags", "seen"),
    [(["Ada", "Ada"], False), (["Ada", "Ada#2"], False), (["Ada", "ctag1.x"], True), (["tapped"], False)],
)
def test_only_a_consumer_with_an_unknown_tag_is_unmonitored(tags, seen):
    api = SimpleNamespace(consumers=lambda queue: [SimpleNamespace(tag=tag) for tag in tags])
    session, ada = (
        SimpleNamespace(management=api, depth=lambda queue: (0, 2)),
        SimpleNamespace(queues=("q", "r"), polls=False, consumer_tags=("Ada", "Ada#2")),
    )
    missing = MissingTasks(session, Ledger(), ["q"], [ada])
    missing.is_tapped = lambda tag: tag == "tapped"
    assert missing.ready_messages() == 0 and missing.others is seen


def test_the_acks_of_a_worker_that_retries_are_not_taken_for_another_consumers(lab):
    def fail(task, fields):
        raise OSError("try again")

    queue = lab.queue("work")
    retries = lab.retries(queue, delays=(600,))
    (worker,) = lab.workers(1, queue, handlers={"dots": fail}, retries=retries, loads=False)
    missing = MissingTasks(lab.workspace.session, lab.ledger, [queue], [worker])
    missing.begin(queue, fresh=True)
    lab.publish(queue, tasks.equal(2, 0))
    until(lambda: lab.management.queue(queue).acknowledged == 2, "the broker to count the acknowledgements")
    assert missing.clues().acknowledged == 0


def test_one_late_answer_from_the_broker_does_not_prove_that_nothing_more_will_happen(lab, monkeypatch):
    clock = SimpleNamespace(now=0.0)
    checks = []

    def ready_messages(missing):
        checks.append(clock.now)
        if len(checks) == 2:
            clock.now += 2 * completion.IDLE_TIME  # the broker stalls
        return 1

    queue = lab.queue("work")
    lab.publish(queue, tasks.equal(1))
    monkeypatch.setattr(completion, "time", SimpleNamespace(monotonic=lambda: clock.now, sleep=time.sleep))
    monkeypatch.setattr(MissingTasks, "ready_messages", ready_messages)
    monkeypatch.setattr(MissingTasks, "record", lambda *_: None)
    lab.finish()
    # After the stall come a new check and the recount that confirms it.
    assert checks == [0.0, 0.0, 2 * completion.IDLE_TIME, 2 * completion.IDLE_TIME]


def test_a_task_that_a_polling_worker_fetches_right_after_the_count_is_waited_for(lab, monkeypatch):
    consumer_expected = completion._consumer_expected
    basic_get = Channel.basic_get
    wait = completion._wait
    counted = threading.Event()
    done_after_waiting = []

    def wait_and_count(session, experiment, *args, **kwargs):
        notes = wait(session, experiment, *args, **kwargs)
        done_after_waiting.append(experiment.ledger.counts().done)
        return notes

    def get_after_the_count(channel, name, *args, **kwargs):
        basic_get(channel, name if counted.is_set() else empty_queue, *args, **kwargs)

    def slow_check(session, experiment):
        counted.set()
        until(lambda: session.depth(queue)[0] == 0, "the worker to fetch the task")
        return consumer_expected(session, experiment)

    monkeypatch.setattr(Channel, "basic_get", get_after_the_count)
    monkeypatch.setattr(completion, "_consumer_expected", slow_check)
    monkeypatch.setattr(completion, "_wait", wait_and_count)
    queue = lab.queue("work")
    empty_queue = lab.queue("empty")
    lab.workers(1, queue, poll_interval=0.02, seconds_per_dot=1, loads=False)
    lab.publish(queue, tasks.equal(1, 1))
    lab.finish(timeout=TIMEOUT)
    assert counted.is_set()
    assert done_after_waiting == [1]


def test_a_task_that_is_published_while_the_lab_checks_for_work_is_waited_for(lab, monkeypatch):
    any_work = completion._any_work
    tasks_left = []

    def slow_check(session, experiment, left):
        tasks_left.append(left)
        if len(tasks_left) == 1:
            lab.publish(queue, tasks.equal(1))
        return any_work(session, experiment, left)

    queue = lab.queue("work")
    monkeypatch.setattr(completion, "_any_work", slow_check)
    lab.finish()
    assert tasks_left[:2] == [0, 1]
