"""The autoscale strategy: its rule, its refusals, and races whose scaler runs into trouble.

``storms/test_autoscaling.py`` generates settings and faults, and ``test_scenarios.py`` races the scenario.
"""

import math
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from fractions import Fraction
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st
from support.compare.plans import plan_for
from support.runner import undecided
from support.waiting import FOREVER, until

from labkit import Strategy, tasks
from labkit.compare import STRATEGIES, Fault, simulate
from labkit.compare.racing.worker_kinds import check_plan, warning_sentences
from labkit.compare.strategies.scaling import scaler
from labkit.compare.strategies.scaling.rule import ScalingRule
from labkit.compare.strategies.scaling.strategy import Autoscale
from labkit.errors import CancelledError, ManagementError, ProgramError, UsageError
from labkit.management import Management
from labkit.results.run_facts.scaling import NO_API, NO_PROGRESS
from labkit.results.verdict_causes import scaling_causes
from labkit.results.verdict_causes.scaling_findings import NoProgress

PROGRAM = Path(__file__).parents[1] / "programs" / "shift_worker.py"
# It lets go of its only worker as soon as the API shows that the task has been delivered.
HASTY = {"min_workers": 0, "metric": "ready", "interval": 0.1, "startup": 0, "cooldown": 0}


def autoscale(**settings):
    return Strategy.named("autoscale", **settings)


def scaler_threads():
    return [thread for thread in threading.enumerate() if thread.name.startswith("scaler")]


# --- the rule --------------------------------------------------------------------------------

POLLS = st.tuples(st.integers(1, 4), st.none() | st.tuples(st.integers(0, 30), st.integers(0, 30)))


@given(
    st.integers(0, 3),
    st.integers(3, 40),
    st.sampled_from(["0.1", "0.7", "1", "2.5", "1000000000000"]),
    st.sampled_from(["ready", "total"]),
    st.integers(0, 8),
    st.lists(POLLS, max_size=30),
)
def test_the_size_is_the_highest_wish_of_the_cooldown(fewest, most, target, metric, cooldown, polls):
    strategy = autoscale(
        min_workers=fewest, max_workers=most, target=float(target), metric=metric, cooldown=cooldown
    )
    rule = ScalingRule(strategy)
    wishes = []
    now = 0
    size = fewest
    for gap, counts in polls:
        now += gap
        if counts is None:
            rule.hold(now)
            wishes.append((now, size))
        else:
            rule.observe(now, *counts)
            messages = counts[0] if metric == "ready" else sum(counts)
            wishes.append((now, min(max(math.ceil(messages / Fraction(target)), fewest), most)))
        size = max(wish for time, wish in wishes if now - time <= cooldown)
        assert rule.size == size


def test_a_rounding_error_adds_no_worker():
    rule = ScalingRule(autoscale(target=0.7, max_workers=100))
    rule.observe(0, 21, 0)
    assert rule.size == 30


# --- settings --------------------------------------------------------------------------------


def test_every_setting_can_be_typed_and_survives_saving():
    text = (
        "min_workers=0,max_workers=9,target=2.5,metric=ready,interval=200ms,startup=3,cooldown=1min,grace=0"
    )
    strategy = Strategy.parse(f"autoscale,{text},prefetch=2")
    values = (0, 9, 2.5, "ready", 0.2, 3, 60, 0)
    assert tuple(getattr(strategy, part.partition("=")[0]) for part in text.split(",")) == values
    assert Strategy.from_settings(strategy.settings()) == strategy
    assert eval(strategy.code()) == strategy
    compile(strategy.pika_code(), "autoscale", "exec")


@pytest.mark.parametrize(
    ("settings", "name"),
    [
        ("min_workers=7", "max_workers"),
        ("min_workers=3,max_workers=2", "min_workers"),
        ("min_workers=-1", "min_workers"),
        ("min_workers=0,max_workers=0", "max_workers"),
        ("max_workers=100000", "max_workers"),
        ("target=0", "target"),
        ("target=nan", "target"),
        ("metric=unacknowledged", "metric"),
        ("interval=0", "interval"),
        ("startup=-1", "startup"),
        ("cooldown=soon", "cooldown"),
        ("grace=inf", "grace"),
        ("workers=3", "workers"),
        ("speeds=1/2", "speeds"),
        ("loads=api", "loads"),
        ("ack=forgotten", "ack=forgotten"),
    ],
)
def test_an_invalid_or_contradictory_setting_is_refused_by_name(settings, name):
    with pytest.raises(UsageError) as refusal:
        plan_for([f"autoscale,{settings}"], [1, 2])
    assert name in refusal.value.what


class PerCustomer(Autoscale):
    def queue_for(self, task, workers):
        return f"cost {task.cost}"


class SingleActive(Autoscale):
    def queue_arguments(self, queue):
        return {"x-single-active-consumer": True}


class Doomed(Autoscale):
    def settings_for(self, worker, speeds):
        return {"crash_in": 1}


@pytest.mark.parametrize(
    ("function", "strategy", "arguments", "reason"),
    [
        (simulate, "autoscale", {}, "autoscaling"),
        (plan_for, "autoscale", {"speed_up": 2}, "autoscaling"),
        (plan_for, "autoscale", {"faults": [Fault("join")]}, "'join'"),
        (plan_for, "autoscale", {"faults": [Fault("crash", "worker-7")]}, "worker-7"),
        (plan_for, PerCustomer(), {}, "one queue"),
        (plan_for, SingleActive(), {}, "single active consumer"),
        (plan_for, Doomed(), {}, "crash_in=1"),
    ],
)
def test_a_combination_that_cannot_work_is_refused_by_name(function, strategy, arguments, reason):
    with pytest.raises(UsageError) as refusal:
        function([strategy], [1, 2], **arguments)
    assert reason in refusal.value.what


def test_a_program_can_still_simulate_all_strategies():
    assert not any(isinstance(strategy, Autoscale) for strategy in STRATEGIES.values())


@pytest.mark.parametrize(
    ("strategy", "arguments", "name"),
    [
        ("autoscale,min_workers=2,max_workers=2", {}, "min_workers equals max_workers"),
        ("autoscale,ack=automatic,prefetch=none", {}, "unacknowledged"),
        ("autoscale", {"speeds": [1, 0.5]}, "speed"),
        ("autoscale", {"workers": 3}, "workers aren't used"),
    ],
)
def test_the_user_is_told_about_a_setting_without_effect(strategy, arguments, name):
    plan = plan_for([strategy], [1, 2], **arguments)
    assert name in " ".join([*plan.notes, *warning_sentences(plan, check_plan(plan))])
    usual = plan_for(["autoscale"], [1, 2])
    assert not usual.notes and not warning_sentences(usual, check_plan(usual))


def test_the_estimate_counts_only_the_workers_that_are_likely_to_get_tasks():
    strategies = ["autoscale", "autoscale,target=6", "autoscale,prefetch=none"]
    plan = plan_for(strategies, [10] * 12, seconds_per_dot=1)
    assert [round(entry.seconds) for entry in plan.entries] == [20, 60, 120]


def test_the_scenario_describes_its_scalers_only_while_they_are_the_ones_that_race():
    assert "0.5 s" in plan_for(scenario="autoscale").description
    for strategy in ("autoscale", "prefetch"):
        assert "0.5 s" not in plan_for([strategy], scenario="autoscale").description


def test_the_description_claims_no_team_size_that_a_scaler_ignores():
    assert "2 workers" not in plan_for(["autoscale", "prefetch,workers=3"], [1, 2]).description


# --- races -----------------------------------------------------------------------------------


def test_the_wait_for_the_first_worker_counts_and_so_does_its_startup(lab):
    strategy = autoscale(min_workers=0, startup=1, interval=0.1)
    (result,) = lab.compare([strategy], [1], seconds_per_dot=0.1)
    (shift,) = result.facts.scaling.shifts
    assert result.waiting_median > shift.requested + 1 > 1
    assert result.worker_seconds == pytest.approx(result.makespan - shift.requested)
    assert result.run.loads.samples[0].time - result.facts.start < shift.requested


def test_a_scaler_that_never_lets_a_task_finish_ends_the_run(lab):
    comparison = lab.compare([autoscale(**HASTY, grace=0)], [FOREVER], seconds_per_dot=1, loads=False)
    (result,) = comparison
    assert result.facts.scaling.gave_up == NO_PROGRESS
    assert (result.done, result.stranded, result.lost) == (0, 1, 0)
    assert result.interrupted == result.redelivered + 1 == scaler.MAX_FRUITLESS_ROUNDS
    assert not result.facts.faults
    assert scaling_causes.of_giving_up(result.facts).text() in comparison.text


@pytest.fixture
def outage(monkeypatch):
    """An event that keeps the API from answering scalers while it's set. ``refused`` counts their polls."""
    event = threading.Event()
    event.refused = 0
    ask = Management.queue

    def queue(self, name):
        if event.is_set() and threading.current_thread().name == "scaler":
            event.refused += 1
            raise ManagementError("The management API isn't answering.")
        return ask(self, name)

    monkeypatch.setattr(Management, "queue", queue)
    return event


def running_lane(lab):
    return until(lambda: lab.race and lab.race.lanes[0].running and lab.race.lanes[0], "the race to start")


def test_an_api_outage_holds_the_size_and_a_crashed_worker_is_still_replaced(lab, outage):
    strategy = autoscale(min_workers=0, max_workers=3, interval=0.1, startup=0, cooldown=0, grace=0)
    with ThreadPoolExecutor() as pool:
        racing = pool.submit(lab.compare, [strategy], [FOREVER] * 3, seconds_per_dot=1, loads=False)
        lane = running_lane(lab)

        def busy_workers():
            return [worker for worker in lane.workspace.active if worker.current and not worker.has_ended]

        until(lambda: len(busy_workers()) == 3, "three busy workers")
        outage.set()
        lab.race.inject("crash", "worker-2")
        until(lambda: len(lane.workspace.active) == 4 and len(busy_workers()) == 3, "a replacement")
        until(lambda: outage.refused >= 10, "ten failed polls")
        for worker in busy_workers():
            worker.speed = FOREVER * 100
        (result,) = racing.result()
    scaling = result.facts.scaling
    assert scaling.readings[-1][1:] == (None, None, 3)
    assert [shift.worker for shift in scaling.shifts] == ["worker-1", "worker-2", "worker-3", "worker-2"]
    assert not any(shift.was_dismissed for shift in scaling.shifts)
    assert (result.done, result.interrupted, result.peak_workers) == (3, 1, 3)
    assert [fault.kind for fault in result.facts.faults] == ["crash"]


def test_a_run_without_workers_and_without_the_api_ends(lab, outage, monkeypatch):
    monkeypatch.setattr(scaler, "API_PATIENCE", 0.3)
    outage.set()
    comparison = lab.compare([autoscale(**HASTY)], [1, 1], loads=False)
    (result,) = comparison
    assert outage.refused > 1
    assert (result.facts.scaling.gave_up, result.stranded, result.peak_workers) == (NO_API, 2, 0)
    assert "management API" in comparison.text


def test_no_worker_can_be_added_by_hand_and_cancelling_stops_the_scaler(lab):
    strategy = autoscale(startup=FOREVER, interval=0.1)
    with ThreadPoolExecutor() as pool:
        racing = pool.submit(lab.compare, [strategy], [FOREVER] * 3, seconds_per_dot=1, loads=False)
        lane = running_lane(lab)
        until(lambda: len(scaler_threads()) == 4, "the scaler to ask for two more workers")
        lab.race.inject("join")
        until(lambda: lane._injector._errors, "the join to be refused")
        assert len(lane.workspace.active) == 1
        lab.race.cancel()
        with pytest.raises(CancelledError):
            racing.result()
    assert not scaler_threads()


def command(log, seconds, on_sigterm):
    return f'"{sys.executable}" "{PROGRAM}" "{log}" {seconds} {on_sigterm} {{queue}}'


@pytest.mark.parametrize(("on_sigterm", "grace"), [("die", FOREVER), ("finish", 0.2)])
def test_a_command_s_interrupted_tasks_are_those_in_its_own_log(
    lab, tmp_path, monkeypatch, on_sigterm, grace
):
    monkeypatch.setattr(scaler, "MAX_FRUITLESS_ROUNDS", 2)
    log = tmp_path / "log"
    strategy = autoscale(**HASTY, max_workers=1, grace=grace, command=command(log, FOREVER, on_sigterm))
    comparison = lab.compare([strategy], tasks.equal(2, 1), loads=False, on_progress=str)
    (result,) = comparison
    assert scaling_causes.of_giving_up(result.facts) == NoProgress(True, on_sigterm == "die")
    assert scaling_causes.of_giving_up(result.facts).text() in comparison.text
    assert log.read_text("utf-8").split() == ["start"] * result.interrupted == ["start"] * 2
    assert {shift.was_killed for shift in result.facts.scaling.shifts if shift.was_dismissed} >= {
        on_sigterm == "finish"
    }
    assert result.facts.scaling.gave_up == NO_PROGRESS
    assert not result.facts.faults


def test_a_command_that_finishes_its_task_and_returns_the_next_one_is_not_interrupted(lab, tmp_path):
    log = tmp_path / "log"
    strategy = autoscale(**HASTY, grace=FOREVER, command=command(log, 3, "finish"))
    (result,) = lab.compare([strategy], tasks.equal(2, 1), loads=False, on_progress=str)
    assert log.read_text("utf-8").split() == ["start", "end"] * 2
    if not result.redelivered:
        undecided.give_up("The API didn't show the empty queue during the first task.")
    assert (result.done, result.interrupted) == (2, 0)


def test_a_command_that_cannot_start_fails_the_comparison(lab):
    strategy = autoscale(**HASTY, command=f'"{sys.executable}" -c "raise SystemExit(3)"')
    with pytest.raises(ProgramError) as failure:
        lab.compare([strategy], tasks.equal(1, 1), loads=False, on_progress=str)
    assert failure.value.exit_code == 3
