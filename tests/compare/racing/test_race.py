"""Strategies race on the real broker, and faults hit all of them."""

import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from support.waiting import FOREVER, PATIENCE, until

from labkit import tasks
from labkit.compare import Fault, RaceObserver, Strategy, compare
from labkit.errors import CancelledError, UsageError, WaitTimeoutError
from labkit.ledger import Kind
from labkit.loads import LoadSampler

SECONDS_PER_DOT = 0.02  # in the shared lab
STUCK = SECONDS_PER_DOT / FOREVER  # the speed of a worker that never finishes its first task


class Referee(RaceObserver):
    """Runs a comparison in the background, and lets the test look at it."""

    def __init__(self):
        self.race = None
        self.calls = []
        self._executor = ThreadPoolExecutor(1)

    def race_begins(self, race):
        self.race = race
        self.calls.append("race begins")

    def lane_begins(self, lane):
        self.calls.append(f"{lane.number} begins")

    def lane_ends(self, lane):
        self.calls.append(f"{lane.number} ends")

    def race_ends(self, race):
        self.calls.append("race ends")

    def start(self, lab, strategies, workload, **settings):
        settings = {"loads": False, "on_progress": lambda _: None, **settings}
        self._future = self._executor.submit(lab.compare, strategies, workload, observers=[self], **settings)
        until(lambda: self.race or self._future.done(), "the race to begin")

    def until_stuck(self, lanes=slice(None)):
        """Wait until worker-1 is working in each of these lanes, and all tasks are confirmed."""

        def is_stuck(lane):
            if not lane.running:
                return False
            confirmed = len(list(lane.workspace.ledger.events({Kind.CONFIRMED})))
            return lane.workspace.active[0].current and confirmed == len(self.race.tasks)

        until(lambda: all(map(is_stuck, self.race.lanes[lanes])), "worker-1 to be working")

    def until_delivered(self, lane, worker, count):
        ledger = self.race.lanes[lane].workspace.ledger
        until(lambda: len(ledger.delivered_to(worker)) >= count, f"{worker} to get {count} tasks")

    def results(self):
        return self._future.result(PATIENCE)

    def close(self):
        if self.race is not None and not self._future.done():
            self.race.cancel()
        self._executor.shutdown()


@pytest.fixture
def referee(lab):
    referee = Referee()
    yield referee
    referee.close()


def with_keys(count):
    return tasks.workload(tasks.timed(1, key=f"account-{number}") for number in range(count))


def faults_of(result):
    return [(fault["what"], fault["worker"]) for fault in result.run.about["faults"]]


def workers_with(result, kind):
    return [event.worker for event in result.run.ledger.events({kind})]


def test_strategies_run_at_the_same_time_and_one_crash_hits_all_of_them(lab, referee):
    strategies = ["round-robin,ack=automatic", "round-robin", "single-active-consumer", "queue-per-worker"]
    referee.start(lab, strategies, with_keys(12), speeds=[STUCK, 1])
    referee.until_stuck()  # in turn, the first strategy would never let the second begin
    referee.until_delivered(0, "worker-1", 6)
    referee.until_delivered(1, "worker-1", 6)
    assert len(lab.management.queues()) == 5
    referee.race.inject("crash", "worker-1")
    automatic, manual, single, hashed = results = referee.results()
    for result in results:
        assert [event.worker for event in result.run.ledger.events({Kind.CRASHED})] == ["worker-1"]
        assert result.run.about["faults"] == automatic.run.about["faults"]
        assert result.run.about["in_turn"] == ""
    assert (automatic.done, automatic.lost) == (6, 6)
    assert (manual.done, manual.redelivered) == (12, 6)
    assert len(single.run.ledger.delivered_to("worker-2")) == single.done == 12
    assert hashed.run.counts.waiting == 12 - hashed.done > 0, "nobody else consumes from worker-1's queue"
    assert lab.management.queues() == []


@pytest.mark.parametrize("in_turn", [False, True])
def test_a_scheduled_crash_hits_every_strategy(lab, in_turn):
    results = lab.compare(
        ["round-robin", "prefetch"],
        tasks.equal(4),
        speeds=[STUCK, 1],
        names=["Ada", "Ben"],
        faults=[Fault("crash", "worker-1", after=0.2)],
        in_turn=in_turn,
        loads=False,
        on_progress=lambda _: None,
    )
    for result in results:
        assert result.done == 4
        assert [event.worker for event in result.run.ledger.events({Kind.CRASHED})] == ["Ada"]
        assert [fault["text"] for fault in result.run.about["faults"]] == ["Ada is killed after 0.2 s"]


def test_a_fault_that_is_due_after_the_end_is_reported_as_too_late(lab):
    faults = [Fault("crash", "worker-1", after=FOREVER)]
    results = lab.compare(["round-robin", "prefetch"], tasks.equal(2), faults=faults, loads=False)
    assert [result.run.about["faults"] for result in results] == [[], []]
    assert "had already finished before this fault was due" in results.text
    assert all(run.about["scheduled_faults"] for run in results.runs)


def test_a_run_waits_for_the_worker_that_replaces_a_crashed_one(lab):
    faults = [Fault("crash", "worker-1", after=0), Fault("join", after=1.5)]
    (result,) = lab.compare(
        ["prefetch"], tasks.equal(3), speeds=[STUCK], faults=faults, loads=False, on_progress=lambda _: None
    )
    assert [event.worker for event in result.run.ledger.events({Kind.CRASHED})] == ["worker-1"]
    assert len(result.run.ledger.delivered_to("worker-2")) == result.done == 3
    assert faults_of(result) == [("crash", "worker-1"), ("join", "worker-2")]


def test_a_worker_that_joins_only_gets_tasks_that_are_still_in_the_queue(lab, referee):
    referee.start(lab, ["round-robin", "prefetch", "queue-per-worker"], with_keys(6), speeds=[STUCK])
    referee.until_stuck()
    referee.until_delivered(0, "worker-1", 6)
    referee.race.inject("join")
    referee.until_delivered(1, "worker-2", 5)
    until(lambda: all(lane.faults for lane in referee.race.lanes), "the worker to join everywhere")
    assert referee.race.lanes[0].workspace.ledger.delivered_to("worker-2") == []
    referee.race.inject("crash", "worker-1")
    unlimited, limited, hashed = referee.results()
    assert (unlimited.done, limited.done, hashed.done) == (6, 6, 0)
    assert "the new worker had no queue" in " ".join(hashed.run.about["notes"])


def test_a_worker_that_stops_finishes_its_task_and_returns_the_others(lab, referee):
    referee.start(lab, ["round-robin", "prefetch=2"], tasks.equal(6), speeds=[STUCK, 1])
    referee.until_stuck()
    referee.until_delivered(0, "worker-1", 3)
    referee.until_delivered(1, "worker-1", 2)
    referee.race.inject("stop", "worker-1")
    for lane in referee.race.lanes:
        lane.workspace.active[0].speed = 1.0
    for result, returned in zip(referee.results(), (2, 1), strict=True):
        assert len(result.run.ledger.finished_by("worker-1")) == 1
        assert (result.done, result.done_twice) == (6, 0) and result.redelivered >= returned
        assert workers_with(result, Kind.CRASHED) == []
        assert faults_of(result) == [("stop", "worker-1")]


@pytest.mark.parametrize("what", ["cut", "swallow-ack", "close channel"])
def test_a_connection_fault_can_be_scheduled_for_a_worker_thread(lab, referee, what):
    fault = Fault(what, "worker-1", after=FOREVER)
    referee.start(
        lab, ["prefetch", "prefetch=2"], tasks.equal(8), speeds=[STUCK], names=["Ada"], faults=[fault]
    )
    referee.until_stuck()
    referee.race.inject(what, "worker-1")
    for lane in referee.race.lanes:
        lane.workspace.active[0].speed = 1.0
    for result in referee.results():
        assert workers_with(result, Kind.DISCONNECTED) == ["Ada"]
        assert result.done == 8 and result.redelivered >= 1
        assert faults_of(result) == [(fault.what, "Ada")]


def test_a_run_waits_until_a_silent_network_is_back(lab):
    faults = [Fault("silence", "worker-1", after=0), Fault("release", "worker-1", after=1.5)]
    workload = tasks.bursts(2, size=1, pause=0.5, cost=1)
    (result,) = lab.compare(["prefetch"], workload, 1, faults=faults, loads=False)
    assert result.done == 2 and result.run.makespan > 1.4
    assert faults_of(result) == [("silence", "worker-1"), ("release", "worker-1")]


def test_a_worker_whose_network_is_still_silent_at_the_end_has_not_crashed(lab, referee):
    faults = [Fault("silence", "worker-1", after=FOREVER / 2), Fault("release", "worker-1", after=FOREVER)]
    referee.start(lab, ["round-robin"], tasks.equal(1), speeds=[STUCK], faults=faults)
    referee.until_stuck()
    referee.race.inject("silence", "worker-1")
    lab.active[0].speed = 1.0
    (result,) = referee.results()
    assert faults_of(result) == [("silence", "worker-1")]
    assert (result.done, workers_with(result, Kind.CRASHED)) == (1, [])


def test_a_scheduled_fault_whose_worker_is_gone_is_not_recorded(lab):
    faults = [Fault("kill", "worker-1", 0), Fault("slow_down", "worker-1", 0), Fault("join", after=1)]
    (result,) = lab.compare(["prefetch"], tasks.equal(2), speeds=[STUCK], faults=faults, loads=False)
    assert faults_of(result) == [("crash", "worker-1"), ("join", "worker-2")]
    (note,) = result.run.about["notes"]
    assert "worker-1 isn't running" in note


def test_a_comparison_and_an_unfinished_experiment_leave_each_other_alone(lab):
    queue = lab.queue("unfinished")
    (worker,) = lab.workers(1, queue, speed=STUCK, loads=False)
    lab.publish(queue, tasks.equal(6))
    results = lab.compare(["prefetch", "prefetch,name=twin"], tasks.equal(20, cost=0), loads=False)
    assert results.in_turn
    assert [(result.published, result.done) for result in results] == [(20, 20), (20, 20)]
    worker.speed = 1.0
    run = lab.finish()
    assert (run.counts.published, len(run.ledger.finished_by("worker-1"))) == (6, 6)


def test_a_lane_never_inherits_the_counters_of_an_earlier_lanes_queue(lab):
    runs = [run for _ in range(2) for run in lab.compare(["prefetch"] * 2, [1], loads=False).runs]
    queues = [queue for run in runs for queue in run.about["queues"]]
    assert len(set(queues)) == len(queues) == 4


def test_a_lane_can_run_a_comparison(lab):
    with lab.lane("mine") as lane:
        results = compare(lane, ["round-robin", "prefetch"], [1, 1], loads=False)
        assert [result.done for result in results] == [2, 2]


def test_a_lane_whose_tasks_are_done_keeps_its_result_when_the_race_is_stopped(lab, referee, monkeypatch):
    waiting = threading.Event()

    def never_settled(*_, **__):
        waiting.set()
        return False

    monkeypatch.setattr(LoadSampler, "_settled", never_settled)
    monkeypatch.setattr(LoadSampler, "_age", lambda _: FOREVER)
    strategies = [Strategy(), Strategy(speeds=[STUCK])]
    referee.start(lab, strategies, tasks.equal(2), loads=True, in_turn=False)
    until(waiting.is_set, "the first lane to wait for the broker's metrics")
    referee.race.cancel()
    with pytest.raises(CancelledError):
        referee.results()
    finished, stuck = referee.race.lanes
    assert (finished.result.done, stuck.result) == (2, None)
    assert "1 ends" in referee.calls


def test_each_lane_gets_its_own_loads_from_the_management_api(lab):
    results = lab.compare(["round-robin", "single-active-consumer", "polling"], tasks.equal(6), 2)
    for result in results:
        counted = {name: load.acknowledged for name, load in result.run.loads.final.items()}
        for name in result.run.workers:
            assert counted.get(name, 0) == len(result.run.ledger.delivered_to(name))


def test_in_turn_one_strategy_ends_before_the_next_begins_and_the_verdict_says_why(lab, referee):
    referee.start(lab, ["round-robin", "prefetch"], tasks.equal(4, cost=0))
    results = referee.results()
    assert referee.calls == ["race begins", "1 begins", "1 ends", "2 begins", "2 ends", "race ends"]
    assert "ran one after another because the tasks involve so little work" in results.in_turn


@pytest.mark.parametrize("in_turn", [False, True])
def test_a_cancelled_race_leaves_the_lab_usable(lab, referee, in_turn):
    referee.start(lab, ["round-robin", "prefetch"], tasks.equal(4), speeds=[STUCK], in_turn=in_turn)
    referee.until_stuck(slice(1))
    referee.race.cancel()
    with pytest.raises(CancelledError):
        referee.results()
    assert referee.calls[-1] == "race ends"
    with pytest.raises(UsageError, match="No strategy is running"):
        referee.race.inject("crash", "worker-1")
    assert [result.done for result in lab.compare(["round-robin", "prefetch"], [1, 1], loads=False)] == [2, 2]


def test_the_error_of_one_lane_ends_the_race(lab):
    class Refused(Strategy):
        def queue_arguments(self, queue):
            return {"x-max-length": "many"}

    before = threading.active_count()
    with pytest.raises(Exception, match="x-max-length") as caught:
        lab.compare(["prefetch", Refused()], tasks.equal(4), speeds=[STUCK], on_progress=lambda _: None)
    assert not isinstance(caught.value, CancelledError | WaitTimeoutError)
    assert lab.management.queues() == []
    until(lambda: threading.active_count() <= before, "the workers to stop")


def test_a_fault_for_a_worker_that_is_not_running_is_refused(lab, referee):
    referee.start(lab, ["round-robin", "prefetch"], tasks.equal(2), speeds=[STUCK])
    referee.until_stuck()
    with pytest.raises(UsageError, match="worker-7 isn't running"):
        referee.race.inject("crash", "worker-7")
    with pytest.raises(UsageError, match="explode"):
        referee.race.inject("explode", "worker-1")


def test_a_restart_from_outside_the_race_is_noticed(lab, referee):
    if not lab.broker.can_restart:
        pytest.skip("This broker can't be restarted.")
    referee.start(lab, ["prefetch", "prefetch=2"], [25] * 40)
    until(lambda: all(lane.running for lane in referee.race.lanes), "the lanes to start")
    for lane in range(2):
        referee.until_delivered(lane, "worker-1", 2)
    lab.broker.restart()
    comparison = referee.results()
    assert [[fault.kind for fault in result.facts.faults] for result in comparison] == [["disconnection"]] * 2
    assert (comparison.verdict.doubt.reason, comparison.winners) == ("outage", [])
    assert "every worker lost its connection" in comparison.text


@pytest.mark.night
def test_a_broker_that_stays_down_is_named_before_the_timeout(lab, referee):
    if not lab.broker.can_restart:
        pytest.skip("This broker can't be restarted.")
    referee.start(lab, ["prefetch", "prefetch=2"], [25] * 400, timeout=5)
    referee.until_stuck()
    lab.broker.kill()
    try:
        with pytest.raises(TimeoutError, match=r"^RabbitMQ went down"):
            referee.results()
    finally:
        lab.broker.start()


@pytest.mark.night
def test_a_broker_restart_hits_every_lane_and_loses_nothing(lab):
    if not lab.broker.can_restart:
        pytest.skip("This broker can't be restarted.")
    faults = [Fault("restart broker", after=0.2)]
    for result in lab.compare(["prefetch", "priority-queue"], [25, 50] * 15, faults=faults, loads=False):
        assert result.run.ledger.downtime() > 0
        assert [fault["what"] for fault in result.run.about["faults"]] == ["restart broker"]
        assert (result.done, result.lost) == (30, 0)
