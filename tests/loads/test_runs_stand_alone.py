"""A run's totals include nothing from an earlier run, and are marked if they may be too low."""

import json
import threading
from dataclasses import replace

import pytest
from support.waiting import FOREVER, PATIENCE, until

from labkit import tasks
from labkit.experiments import lab_session
from labkit.ledger import Kind, Ledger, WorkerSetup
from labkit.loads import Load, Loads, carryover
from labkit.loads.attribution import Attribution
from labkit.management import Management

SECONDS_PER_DOT = 0.01


def totals(loads):
    return {name: (load.delivered, load.acknowledged, load.at_least) for name, load in loads.items()}


@pytest.fixture
def inherit(monkeypatch):
    """Return a function that adds messages to a queue's counters, which the broker only does with unlucky timing."""
    read_queue = Management.queue
    monkeypatch.setattr(carryover, "LAG_MARGIN", FOREVER)

    def add(count):
        def queue(api, name):
            real = read_queue(api, name)
            return replace(real, delivered=real.delivered + count, acknowledged=real.acknowledged + count)

        monkeypatch.setattr(Management, "queue", queue)

    return add


def run_without_loads(lab, queue, count):
    lab.workers(1, lab.queue(queue), names=["Cleo"], loads=False)
    lab.publish(queue, tasks.equal(count, 0))
    until(lambda: lab.management.queue(queue).acknowledged == count, "the broker to count the earlier run")
    lab.finish()


@pytest.mark.parametrize("queue", ["reused", "redeclared"])
def test_a_dead_worker_is_not_credited_with_an_earlier_runs_messages(lab, inherit, queue):
    run_without_loads(lab, queue, 40)
    if queue == "redeclared":
        lab.queue(queue)
    ada, _ = lab.workers(2, queue, names=["Ada", "Ben"])
    inherit(40)
    lab.publish(queue, tasks.equal(8, 0))
    until(lambda: [load.acknowledged for load in lab.samples[-1].loads] == [4, 4], "both workers' reports")
    ada.kill()
    until(lambda: lab.samples[-1].loads[0].stale, "Ada's channel to close")
    loads = lab.finish().loads
    assert totals(loads.final) == {"Ada": (4, 4, False), "Ben": (4, 4, False)}
    assert loads.total is None


def test_an_earlier_runs_acks_do_not_account_for_expired_tasks(lab, inherit):
    run_without_loads(lab, "expiring", 3)
    lab.queue("expiring", arguments={"x-message-ttl": 0})
    inherit(3)
    lab.publish("expiring", tasks.equal(3))
    assert lab.finish().counts.lost == 3


def test_an_earlier_runs_dead_letters_do_not_account_for_purged_tasks(lab):
    letters = lab.queue("letters")
    arguments = {"x-max-length": 2, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": letters}
    lab.publish(lab.queue("short", arguments=arguments), tasks.equal(5))
    until(lambda: lab.depth(letters)[0] == 3, "the dead letters")
    lab.publish(lab.queue("short", arguments=arguments), tasks.equal(2))
    with lab.channel() as channel:
        channel.queue_purge("short")
    counts = lab.finish().counts
    assert (counts.lost, counts.dead_lettered) == (2, 0)


@pytest.mark.parametrize("ghost", ["thread-listed-late", "program-still-listed"])
def test_an_earlier_runs_channels_are_ignored(lab, monkeypatch, ghost):
    def finished_channels():
        return [channel for channel in lab.management.channels() if channel.acknowledged == 3]

    list_channels = Management._list_channels
    ghosts = []
    monkeypatch.setattr(Management, "_list_channels", lambda api: list_channels(api) + ghosts)
    monkeypatch.setattr(carryover, "LAG_MARGIN", FOREVER)
    queue = lab.queue(ghost)
    lab.workers(2, queue, names=["Ada", "Cleo"], loads=False)
    lab.publish(queue, tasks.equal(6, 0))
    until(
        lambda: sum(bool(channel.queues and channel.run_id) for channel in finished_channels()) == 2,
        "both workers' reports",
    )
    earlier = finished_channels()
    if ghost == "program-still-listed":
        earlier = [replace(channel, run_id="") for channel in earlier]
        ghosts[:] = earlier
    lab.workers(1, lab.queue(queue), names=["Ada"])
    ghosts[:] = earlier
    assert totals(lab.run(tasks.equal(2, 0), queue).loads.final) == {"Ada": (2, 2, False)}


def test_sampling_that_begins_in_the_middle_of_a_run_covers_all_of_it(lab):
    queue = lab.queue("sampled-late")
    lab.workers(1, queue, names=["Ada"], loads=False)
    lab.publish(queue, tasks.equal(3, 0))
    until(lambda: lab.management.queue(queue).acknowledged == 3, "the broker to count Ada's tasks")
    lab.workers(1, queue, names=["Ben"])
    loads = lab.finish().loads
    assert totals(loads.final) == {"Ada": (3, 3, False), "Ben": (0, 0, False)}
    assert loads.total == Load("", 3, 3)


def test_the_acks_for_retried_tasks_match_the_record(lab):
    def fail_once(task, fields):
        if not failed.is_set():
            failed.set()
            raise OSError("try again")

    failed = threading.Event()
    queue = lab.queue("retried")
    lab.workers(1, queue, handlers={"dots": fail_once}, retries=lab.retries(queue, delays=(0.05,)))
    run = lab.run(tasks.equal(1, 0), queue, timeout=PATIENCE)
    assert totals(run.loads.final) == {"worker-1": (2, 2, False)}
    assert run.loads.reconcile(run.ledger).agrees


def test_an_idle_lab_opens_no_more_connections(lab, monkeypatch):
    def connect(parameters):
        opened.append(parameters)
        return real_connect(parameters)

    opened = []
    real_connect = lab_session.connect
    lab.workers(1, lab.queue("idle"))
    until(lambda: len(lab.samples) >= 2, "the sampler's thread to take a sample")
    monkeypatch.setattr(lab_session, "connect", connect)
    sampled = len(lab.samples)
    until(lambda: len(lab.samples) >= sampled + 2, "two more samples")
    assert not opened


@pytest.mark.parametrize(
    ("dead", "queues", "inherited", "ada", "queue_total"),
    [
        ({"Ada": 1}, Load("", 8, 8), 0, (4, 4, False), 8),
        ({"Ada": 1}, Load("", 9, 8, 1), 0, (5, 4, False), 9),
        ({"Ada": 1}, Load("", 9, 8, 1), 5, (1, 1, True), None),
        ({"Ada": 1}, Load("", 8, 8), 5, (4, 4, False), 8),
        ({"Ada": 1}, Load("", 11, 11), 0, (1, 1, True), None),
        ({"Ada": 1}, Load("", 7, 7), 0, (3, 3, True), 7),
        ({"Ada": 1, "Ben": 2}, Load("", 8, 8), 0, (1, 1, True), 8),
        ({"Ada": 1, "Ben": 4}, Load("", 8, 8), 0, (4, 4, False), 8),
    ],
    ids=["remainder", "unread", "inherited", "confirmed", "stranger", "behind", "two short", "one short"],
)
def test_a_dead_workers_total_is_exact_only_if_the_counts_prove_it(dead, queues, inherited, ada, queue_total):
    """Ada and Ben each finished 4 tasks, and ``dead`` has what their channels reported before they closed."""
    ledger = Ledger()
    reported = {}
    for name in ("Ada", "Ben"):
        ledger.record(Kind.CONNECTED, None, name, "manual")
        for number in range(4):
            ledger.record(Kind.PUBLISHED, f"{name}-{number}")
            for kind in (Kind.DELIVERED, Kind.FINISHED, Kind.ACKNOWLEDGED):
                ledger.record(kind, f"{name}-{number}", name)
        reported[name] = Load(name, dead.get(name, 4), dead.get(name, 4), stale=name in dead)
    attribution = Attribution(reported, ledger, settled=True, carryover=inherited, already_connected=())
    queues = attribution.queue_totals(queues)
    assert (queues and queues.delivered) == queue_total
    assert totals(attribution.worker_totals(queues))["Ada"] == ada


def test_a_dead_process_is_not_credited_with_the_share_of_one_that_the_api_never_listed():
    ledger = Ledger()
    for name in ("Ada", "Ben"):
        ledger.routing.roster.enroll(WorkerSetup(name, kind="process"), 0.0)
    reported = {"Ada": Load("Ada", 3, 3, stale=True)}
    attribution = Attribution(reported, ledger, settled=True, carryover=0, already_connected=())
    ada = attribution.worker_totals(Load("", 8, 8))["Ada"]
    assert (ada.delivered, ada.at_least) == (3, True)


def test_lower_bounds_are_saved():
    final = {"Ada": Load("Ada", 1, 1, stale=True, at_least=True), "Ben": Load("Ben", 4, 4)}
    loads = Loads(final, total=Load("", 7, 7, at_least=True))
    saved = json.loads(json.dumps(loads.to_dict()))
    assert Loads.from_dict(saved) == loads
