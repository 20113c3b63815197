"""What a verdict leads with, what it says about scalers, and which runs it refuses to rank."""

from dataclasses import replace

import pytest
from support.results.simulated_runs import scripted, short_behind_long, simulated, took, workload

from labkit import charts
from labkit.charts.comparisons.comparison_columns import columns_of
from labkit.ledger import Kind
from labkit.results import Comparison, Result
from labkit.results.ranking.measures import LONGEST_WAIT, TOTAL_TIME, WAIT_95
from labkit.results.ranking.verdict import Standing
from labkit.results.run_facts.scaling import Scaling
from labkit.results.verdict_wording.answer import answer_of, compromise, fragile_lead, large_gap

pytestmark = pytest.mark.quick

FOUR = workload(*[1.0] * 4)


def named(lead):
    return lead and (lead.measure, lead.better.name, lead.worse.name)


def test_the_measure_that_decided_between_the_leaders_is_named():
    tasks = workload(2.0, 2.0, 0.5, 0.5, 0.5, 0.5)
    short_first = simulated("b", tasks, 2, prefer=lambda task: -task.cost, overrun=0.01)
    comparison = Comparison((simulated("a", tasks, 1), simulated("c", tasks, 2), short_first))
    answer = answer_of(comparison.verdict)
    assert (named(answer.lead), named(answer.decider)) == ((TOTAL_TIME, "b", "a"), (LONGEST_WAIT, "b", "c"))
    assert comparison.headline == "“b” took 3.0 s, and beat “c” on the longest wait; “a” took 6.0 s"
    assert answer_of(took(3.0, 2.0, 4.0).verdict).decider is None


@pytest.mark.parametrize(("wait", "leader", "gain"), [(4.9, "a", TOTAL_TIME), (5.0, "b", WAIT_95)])
def test_a_trade_off_leads_with_an_effect_that_is_ten_times_as_large(wait, leader, gain):
    tasks = workload(1.0, *[{"cost": 1.0, "delay": 3.0}] * 2)
    late = [(1, "Ada", 0, wait, wait + 1), (2, "Ben", 3, 3, 4), (3, "Ben", 6, 6, 7)]
    slow = [(1, "Ada", 0, 0, 1), (2, "Ben", 3, 3, 4), (3, "Ben", 6, 6, 7.5)]
    verdict = Comparison((scripted("a", tasks, late), scripted("b", tasks, slow))).verdict
    assert (verdict.trade_off.leader.name, verdict.trade_off.gain.noun) == (leader, gain.noun)
    assert answer_of(verdict).measure is verdict.trade_off.gain


@pytest.mark.parametrize(("slow", "is_large"), [(2.45, False), (2.5, True)])
def test_a_gap_is_large_from_a_quarter_of_the_shorter_time(slow, is_large):
    assert named(large_gap(took(2.0, slow).verdict)) == ((TOTAL_TIME, "a", "b") if is_large else None)


@pytest.mark.parametrize(("slow", "is_large"), [(2.6, False), (6.0, True)])
def test_a_gap_that_may_be_chance_is_not_large(slow, is_large):
    assert bool(large_gap(took(2.0, slow, about={"random_workload": True}).verdict)) is is_large


def test_a_narrow_lead_over_the_runner_up_may_be_chance():
    tasks = workload(*[2.0] * 2, *[0.5] * 4)
    about = {"random_workload": True}
    short_first = simulated("b", tasks, 2, prefer=lambda task: -task.cost, about=about)
    results = simulated("a", tasks, 1, speeds=[0.5]), simulated("c", tasks, 2), short_first
    assert Comparison(results).headline == (
        "“b” finished first, in 3.0 s, and beat “c” on the longest wait, which may be chance; “a” took 12 s"
    )


def test_a_tie_of_two_gives_both_waits():
    tasks = workload(*[{"cost": 0.1, "delay": 1.0}] * 30)
    results = simulated("a", tasks, 1, fetch=0.5), simulated("b", tasks, 1, fetch=0.53)
    assert Comparison(results).headline.endswith("wait was 0.50 s with “a” and 0.53 s with “b”")


def test_leaders_that_are_too_close_to_rank_are_contrasted_with_the_loser():
    tasks = workload(*[0.1] * 40)
    calm = simulated("calm", tasks, 2, speeds=[1, 1])
    slowed = simulated("slowed", tasks, 2, speeds=[1, 1], about={"busy": True}, fetch=0.02)
    comparison = Comparison((calm, slowed, simulated("alone", tasks, 1, speeds=[1])))
    assert named(answer_of(comparison.verdict).close_call) == (TOTAL_TIME, "slowed", "alone")
    title = "“calm” and “slowed” kept the total time within 2.4 s, versus 4.0 s with “alone”"
    assert title in comparison.text and charts.comparison(comparison).title == title
    assert answer_of(Comparison((calm, slowed)).verdict).close_call is None


# Scalers


def scaled(result):
    about = {**result.run.about, "scaling": Scaling(0.0, (), (), "").to_about()}
    return Result.from_run(replace(result.run, about=about))


@pytest.mark.parametrize(("slow", "is_fragile"), [(3.0, True), (3.2, False)])
def test_a_lead_of_up_to_a_second_over_a_scaler_may_not_hold(slow, is_fragile):
    fixed, other = took(2.0, slow)
    comparison = Comparison((fixed, scaled(other)))
    assert named(fragile_lead(comparison.verdict)) == ((TOTAL_TIME, "a", "b") if is_fragile else None)
    assert ("the lead over “b” may not hold in another run" in comparison.text) is is_fragile
    assert (
        b"may not hold in another run" in charts.to_bytes(charts.comparison(comparison), "svg")
    ) is is_fragile
    assert fragile_lead(Comparison((fixed, other)).verdict) is None


def test_the_best_scaler_is_contrasted_with_the_best_fixed_team():
    small, large, quick, slow = took(8.0, 2.0, 4.0, 6.0)
    comparison = Comparison((small, large, scaled(slow), scaled(quick)))
    assert [result.name for result in comparison.verdict.scaler_and_fixed_team] == ["c", "b"]
    assert (
        "had a 95th-percentile wait of 2.0 s, versus 6 worker-seconds and 1.0 s with “b”." in comparison.text
    )
    assert "Worker-seconds" in str(comparison) and "p95 wait" in str(comparison)
    assert Comparison((scaled(slow), scaled(quick))).verdict.scaler_and_fixed_team is None


# Commands that acknowledge early


def command(name, seconds, *, acks_first=False):
    """Return the run of a command that takes these seconds for each of four tasks."""
    acks = [0.002 + seconds * (number - acks_first) for number in range(1, 5)]
    attempts = [(number, "Ada", 0, None, ack, [Kind.ACKNOWLEDGED]) for number, ack in enumerate(acks, 1)]
    return scripted(name, FOUR, attempts, modes={"Ada": "foreign"}, command="work")


def test_a_command_that_acknowledges_early_is_not_ranked():
    results = command("early", 1, acks_first=True), command("slow", 2), command("fast", 1)
    comparison = Comparison(results)
    assert [result.name for result in comparison.winners] == ["fast"]
    assert [result.name for result in Standing.of(results, TOTAL_TIME).leaders] == ["fast"]
    assert "The lab can't rank “early”, because it can't tell when the work ended" in comparison.text
    cells = {row.heading: row.texts for row in comparison.rows}
    assert cells["Done"] == ("4 of 4",) * 3
    assert (cells["Lost"], cells["Total time"]) == (("unknown", "0", "0"), ("unknown", "8.00 s", "4.00 s"))
    assert "\nLost  " in str(comparison)
    assert columns_of(comparison.verdict, [None] * 3)[0].entries[0].label == "unknown"


@pytest.mark.parametrize("others", [0, 1])
def test_nobody_wins_against_a_command_that_acknowledges_early(others):
    comparison = Comparison((command("early", 1, acks_first=True), *[command("late", 1)] * others))
    assert (comparison.winners, comparison.verdict.doubt.reason) == ([], "acks")
    assert comparison.text.count("can't rank “early”") == 1
    assert "can't rank “early”" in charts.comparison(comparison).title


def test_losses_are_unknown_for_tasks_that_were_only_handed_over():
    unseen = scripted("a", FOUR[:1], [], [(0, Kind.HANDED_OVER, 1, None)])
    lost = next(row for row in Comparison((unseen,)).rows if row.heading == "Lost")
    assert (lost.texts, lost.values) == (("unknown",), (None,))


def test_a_trade_off_names_a_strategy_that_has_part_of_the_gain_at_no_cost():
    prefetch, priority, reserved = short_behind_long()
    verdict = Comparison((prefetch, priority, reserved)).verdict
    assert (verdict.trade_off.leader, verdict.trade_off.rival) == (reserved, prefetch)
    assert compromise(verdict, verdict.trade_off) is priority
    verdict = Comparison((prefetch, replace(prefetch, name="again"), reserved)).verdict
    assert compromise(verdict, verdict.trade_off) is None
