"""Every name that a fault has had means the same fault everywhere."""

import re
from dataclasses import replace
from types import SimpleNamespace

import pytest
from support.project.releases import ROOT
from support.results.simulated_runs import fault, scripted, workload

from labkit.commands.compare.fault_option import parse_faults
from labkit.compare import Fault
from labkit.compare.fault_injection import fault_targets
from labkit.compare.racing.worker_kinds import fault_refusal
from labkit.faults import FAULTS, find_fault
from labkit.live.faults import chosen_faults
from labkit.live.state.dispatch import Dispatch
from labkit.playground import ScheduledFault
from labkit.results.explanation.disturbances import disturbances_of
from labkit.results.run_facts.worker_activity import slower_workers
from labkit.tap.fault_steps import checked_step

OTHER_NAMES = {
    "crash": ["kill", "Kill", "Crash"],
    "stop": ["Stop"],
    "pause": ["freeze", "Pause"],
    "resume": ["thaw", "Resume"],
    "slow down": ["slow-down", "slow_down", "Slow down"],
    "join": ["Add worker", "Add a worker"],
    "cut": ["Cut", "Cut connection"],
    "disconnect": ["Close", "Close connection"],
    "release": ["Release", "Restore network"],
    "swallow_ack": ["swallow-ack", "swallow ack", "Drop the next ack"],
    "kill broker": ["kill-broker", "Kill broker"],
}


@pytest.mark.parametrize("name", FAULTS)
def test_every_name_of_a_fault_works_everywhere(name):
    kind = FAULTS[name]
    worker = "worker-1" if kind.needs_worker else None
    for other in [name, kind.label, *OTHER_NAMES.get(name, [])]:
        assert find_fault(other) is kind
        assert ScheduledFault(other, worker).plain() == Fault(name, worker)
        assert Fault(other, worker).problem() == ""
        assert parse_faults([f"{other}:{worker or ''}@2"]) == [Fault(name, worker, 2)]
        assert chosen_faults([other]) == [name]
        if kind.target == "connection":
            values = [1] if name in ("delay", "limit") else []
            assert checked_step((2, other, worker, *values))[1] == name


def test_the_manual_lists_every_fault_with_its_button():
    manual = (
        (ROOT / "docs" / "comparing" / "strategies.md")
        .read_text(encoding="utf-8")
        .partition("\n## Faults")[2]
    )
    rows = re.findall(r"^\| `(.+?)` \|.*?\| (.+?) \|", manual.partition("\n## ")[0], re.MULTILINE)
    assert rows == [(kind.name, kind.label) for kind in FAULTS.values()]


@pytest.mark.parametrize("wrong", ["dance", "", None, ["crash"]])
def test_an_unknown_fault_is_a_problem(wrong):
    assert find_fault(wrong) is None
    assert "crash" in Fault(wrong, "worker-1").problem()


@pytest.mark.parametrize(("factor", "model"), [(0.1, "slow down"), (10, "speed up")])
def test_a_new_speed_fault_needs_only_its_row(factor, model, monkeypatch):
    monkeypatch.setitem(FAULTS, "new", replace(FAULTS[model], name="new", speed_factor=factor))

    def conclusions(name):
        about = {"faults": [fault(name, "Ada", 0.5)], "workers": [{"name": "Ada", "speed": 2}]}
        run = scripted("run", workload(1, 1), [(1, "Ada", 0, 0, 1), (2, "Ada", 1, 1, 4)], **about).run
        facts = run.facts
        return facts.plan, disturbances_of(facts), slower_workers(facts), Dispatch.of(run)

    assert conclusions("new") == conclusions(model) != conclusions("cut")
    worker = SimpleNamespace(speed=2.0)
    fault_targets._speed_actions()["new"](worker)
    assert worker.speed == 2 * factor


def test_an_ack_is_not_said_to_be_dropped_if_the_worker_sends_none(lab):
    fault = Fault("swallow_ack", "worker-1", after=0.2)
    manual, automatic = comparison = lab.compare(
        ["prefetch", "ack=automatic"], [2] * 16, 2, seconds_per_dot=0.1, faults=[fault], loads=False
    )
    assert (manual.redelivered, len(manual.facts.faults)) == (1, 1)
    assert (automatic.redelivered, len(automatic.facts.faults)) == (0, 0)
    assert comparison.verdict.doubt.reason == "faults"


@pytest.mark.parametrize("factor", [0.5, 1, 2])
def test_a_bandwidth_limit_is_suggested_only_in_place_of_a_slowdown(factor):
    kind = replace(FAULTS["slow down"], name="new", speed_factor=factor)
    process = fault_targets.FaultTarget("Ada", program=object())
    for error in (fault_refusal(kind, "processes"), process.refusal(kind)):
        assert ("limit" in error.do.lower()) == (factor < 1)
