"""The playground's workers as processes or as a command, and the faults that can be injected into them."""

import json
import shlex
import sys
from dataclasses import replace
from pathlib import Path

import pytest
from films import Replay
from waiting import until

from labkit import tasks
from labkit.compare import Strategy, compare
from labkit.errors import UsageError
from labkit.lab import Lab
from labkit.ledger import Kind
from labkit.playground import Playground, Settings, WorkerPool, happen
from labkit.playground.panel import Panel
from labkit.playground.presets import CARDS

TIMEOUT = 90  # seconds, generous for a busy machine
WORKER = shlex.join([sys.executable, str(Path(__file__).with_name("worker.py"))])
SETTINGS = Settings(
    workload="equal",
    options={"count": 30, "cost": 4},
    speeds=(1.0, 1.0),
    strategies=(Strategy(prefetch=1),),
    seconds_per_dot=0.05,
    crew="processes",
)


@pytest.fixture
def playground(broker):
    made = Playground(SETTINGS, screen=Replay(), broker=broker)
    yield made
    made.stop()


def done(playground):
    lab = playground._lab
    return lab is not None and lab.ledger.counts().done >= 2


def events(result, kind):
    return [event.worker for event in result.run.ledger.events({kind})]


def test_processes_can_be_killed_frozen_and_cut_off(playground):
    playground.start()
    until(lambda: done(playground), "tasks are done")
    playground.act("pause", "worker-2")
    assert playground.paused("worker-2")
    assert playground._lab.programs["worker-2"].state == "frozen"
    playground.act("resume", "worker-2")
    assert not playground.paused("worker-2")
    with pytest.raises(UsageError, match="is a process"):
        playground.act("slow down", "worker-2")
    playground.screen.press("cut", "worker-2")
    # A run ends when no worker has been connected for a while.
    ledger = playground._lab.ledger
    until(lambda: len(list(ledger.events({Kind.CONNECTED}))) == 3, "worker-2 to reconnect")
    playground.act("crash", "worker-1")
    assert playground._lab.programs["worker-1"].state == "killed"
    playground._thread.join(TIMEOUT)
    (result,) = playground.results
    assert "worker-1" in events(result, Kind.CRASHED)
    assert "worker-2" in events(result, Kind.DISCONNECTED)
    assert result.done == 30 and result.makespan > 1.0
    code = playground.code()
    assert 'WorkerPool(lab, "processes")' in code and "lab.tap()" in code
    assert 'happen(lab, "cut", "worker-2"' in code and 'happen(lab, "crash", "worker-1"' in code
    compile(code, "program.py", "exec")


def test_a_learners_own_command_runs_and_is_shown(playground):
    settings = replace(SETTINGS, crew="command", command=WORKER)
    (result,) = playground.run(settings)
    assert result.done == 30
    assert set(events(result, Kind.ACKNOWLEDGED)) == {"worker-1", "worker-2"}
    assert Settings.from_dict(json.loads(json.dumps(settings.to_dict()))) == settings


def test_a_fault_is_injected_on_schedule(broker):
    with (
        Lab("crew", broker=broker, seconds_per_dot=0.05, progress=False, say=lambda _: None) as lab,
        lab.tap(),
        happen(lab, "swallow_ack", "worker-1", after=0.3) as happened,
    ):
        strategy, workload = Strategy(prefetch=1), tasks.equal(20, cost=4)
        (result,) = compare(WorkerPool(lab, "processes"), [strategy], workload, 2, timeout=TIMEOUT)
    assert happened.problem is None
    assert result.redelivered == 1, "the finished task is redelivered"
    assert "worker-1" in events(result, Kind.DISCONNECTED)


def test_the_three_presets_select_valid_settings():
    panel = Panel(Playground(SETTINGS))
    assert len(CARDS) == 3
    for card in CARDS:
        panel._select(card)
        assert panel.controls.settings == card.settings
        assert card.look_for in panel.message.value
        card.settings.validate()


def test_fault_buttons_are_disabled_before_there_are_workers(broker):
    playground = Playground(SETTINGS, broker=broker)
    panel = Panel(playground)
    crash, seen = panel.acts["crash"], []
    assert crash.disabled
    crash.observe(lambda change: seen.append((change["new"], playground.at_work)), "disabled")
    panel._run()
    try:
        until(lambda: not crash.disabled, "the workers are there")
        assert (False, True) in seen and (False, False) not in seen
        crash.click()
        until(lambda: playground.happened, "the crash happened")
        assert playground.happened[0].what == "crash"
    finally:
        playground.stop()
    until(lambda: crash.disabled, "the workers have ended")
