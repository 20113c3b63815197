"""The playground's workers as processes or as a command, and the faults that can be injected into them."""

import json
import shlex
import sys
from dataclasses import replace
from pathlib import Path

import pytest
from support.charts.live_frames import Replay
from support.results.simulated_runs import uneven
from support.waiting import until

from labkit import tasks
from labkit.compare import Fault, Strategy
from labkit.errors import UsageError
from labkit.lab import Lab
from labkit.ledger import Kind
from labkit.playground import Playground, Settings
from labkit.playground.page import Page

TIMEOUT = 90  # seconds, generous for a busy machine
WORKER = shlex.join([sys.executable, str(Path(__file__).with_name("worker.py"))])
SETTINGS = Settings(
    workload="equal",
    options={"count": 30, "cost": 4},
    speeds=(1.0, 1.0),
    strategies=(Strategy(prefetch=1),),
    seconds_per_dot=0.05,
    worker_kind="processes",
)


@pytest.fixture
def playground(broker):
    made = Playground(SETTINGS, screen=Replay(), broker=broker)
    yield made
    made.stop()


def done(playground):
    return playground.is_processing and playground.race.lanes[0].ledger.counts().done >= 2


def events(result, kind):
    return [event.worker for event in result.run.ledger.events({kind})]


@pytest.mark.realtime
def test_processes_can_be_killed_frozen_and_cut_off(playground):
    playground.start()
    until(lambda: done(playground), "tasks are done")
    playground.act("pause", "worker-1")  # the task that it holds keeps the run from ending
    playground.act("pause", "worker-2")
    assert playground.paused("worker-2")
    assert playground._session.lab.programs["worker-2"].state == "frozen"
    playground.act("resume", "worker-2")
    assert not playground.paused("worker-2")
    with pytest.raises(UsageError, match="is a process"):
        playground.act("slow down", "worker-2")
    playground.screen.press("cut", "worker-2")
    # A run ends when no worker has been connected for a while.
    ledger = playground.race.lanes[0].ledger
    until(lambda: len(list(ledger.events({Kind.CONNECTED}))) == 3, "worker-2 to reconnect")
    playground.act("crash", "worker-1")
    assert playground._session.lab.programs["worker-1"].state == "killed"
    playground._job.wait(TIMEOUT)
    (result,) = playground.results
    assert "worker-1" in events(result, Kind.CRASHED)
    assert "worker-2" in events(result, Kind.DISCONNECTED)
    assert result.done == 30 and result.makespan > 1.0
    injected = [fault["what"] for fault in result.run.about["faults"]]
    assert injected == ["pause", "pause", "resume", "cut", "crash"]
    code = playground.code()
    assert 'worker_kind="processes"' in code
    assert 'ScheduledFault("cut", "worker-2"' in code and 'Fault("crash", "worker-1"' in code
    compile(code, "program.py", "exec")


def test_a_learners_own_command_runs_and_is_shown(playground):
    settings = replace(SETTINGS, worker_kind="command", command=WORKER)
    (result,) = playground.run(settings)
    assert result.done == 30
    assert result.run.about["queues"] == ["compare"], "a command may rely on this name"
    assert set(events(result, Kind.ACKNOWLEDGED)) == {"worker-1", "worker-2"}
    assert Settings.from_dict(json.loads(json.dumps(settings.to_dict()))) == settings


@pytest.mark.realtime
def test_a_fault_is_injected_on_schedule(broker):
    with (
        Lab("pool", broker=broker, seconds_per_dot=0.05, progress=False, on_progress=lambda _: None) as lab,
        lab.tap(),
    ):
        strategy, workload = Strategy(prefetch=1), tasks.equal(20, cost=4)
        (result,) = lab.compare(
            [strategy],
            workload,
            2,
            worker_kind="processes",
            faults=[Fault("swallow_ack", "worker-1", after=0.3)],
            timeout=TIMEOUT,
        )
        (tap,) = lab.taps
        assert [fault.fault for fault in tap.struck] == ["swallow_ack"], "the processes use the open tap"
        assert tap.ledger is lab.ledger and not lab.ledger.task_ids()
    assert result.redelivered == 1, "the finished task is redelivered"
    assert "worker-1" in events(result, Kind.DISCONNECTED)


def test_a_process_can_be_replaced_without_doing_a_task_twice(lab):
    faults = [Fault("stop", "worker-1", after=0.2), Fault("join", after=0.2)]
    workload = tasks.bursts(8, size=4, pause=2.0, cost=2)
    settings = {"seconds_per_dot": 0.05, "loads": False, "timeout": TIMEOUT}
    (result,) = lab.compare(["round-robin"], workload, 1, worker_kind="processes", faults=faults, **settings)
    assert (result.done, result.done_twice) == (8, 0)
    assert events(result, Kind.CRASHED) == [] and events(result, Kind.STOPPED)[0] == "worker-1"
    assert events(result, Kind.ACKNOWLEDGED)[-1] == "worker-2"
    assert sorted(fault["worker"] for fault in result.run.about["faults"]) == ["worker-1", "worker-2"]


def test_the_page_shows_processes_in_turn_and_says_why(broker):
    strategies = (Strategy.named("reserved-workers"), Strategy.named("priority-queue"))
    settings = replace(SETTINGS, workload="costs", costs="4, 1, 1", options={}, strategies=strategies)
    page = Page(Playground(settings, broker=broker))
    results = page.playground.run()
    assert [result.done for result in results] == [3, 3]
    assert results[0].tasks_per_worker == {"worker-1": 2, "worker-2": 1}
    assert page.race.problem is None
    assert "only the lab&#39;s own worker threads can race" in page.widget.state
    # Drawing changes the warning filters, which would disturb the next test.
    page._background.shutdown(cancel_futures=True)


def test_results_that_arrive_after_the_page_has_shut_down_are_not_drawn():
    page = Page(Playground(SETTINGS))
    page._background.shutdown()
    page.playground.results = uneven()
    page.update()
    assert page.gallery.results is page.playground.results
    assert page.gallery.drawn == {}


@pytest.mark.parametrize(
    ("settings", "named"),
    [
        ({"strategies": ["prefetch", "polling"]}, "polling"),
        ({"latency": 0.01}, "latency"),
        ({"faults": [Fault("slow down", "worker-1")]}, "slow down"),
    ],
)
def test_what_processes_cannot_do_is_refused_before_anything_runs(lab, monkeypatch, settings, named):
    monkeypatch.setattr(lab.workspace, "lane", lambda **_: pytest.fail("A strategy began."))
    with pytest.raises(UsageError, match=named):
        lab.compare(workload=tasks.equal(2), worker_kind="processes", **settings)
