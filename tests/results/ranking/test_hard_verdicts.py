"""Workloads on which the obvious verdict is wrong: hidden differences, misleading groups, and untrustworthy times."""

import csv
from dataclasses import replace

import pytest
from support.results.simulated_runs import fault, in_turns, scripted, simulated, took, workload

from labkit.ledger import Kind
from labkit.results import Comparison

pytestmark = pytest.mark.quick


def winners(comparison):
    return [result.name for result in comparison.winners]


def cells(comparison):
    return {row.heading: row.texts for row in comparison.rows}


def tasks_of(key, count, cost, delay=0.0):
    return [{"key": key, "cost": cost, "delay": delay}] * count


# Differences that the usual measures miss.


def one_stuck_task(count=44, about=None):
    tasks = workload(4.0, *[{"cost": 0.05, "delay": 0.1}] * count)
    stuck = simulated("stuck", tasks, 3, assign=lambda index, task: 0 if index in (0, 3) else 1, about=about)
    return stuck, simulated("free", tasks, 3, about=about)


@pytest.mark.parametrize("count", [44, 200])
def test_the_longest_wait_breaks_a_tie(count):
    comparison = Comparison(one_stuck_task(count))
    assert winners(comparison) == ["free"]
    assert comparison.verdict.deciding.noun == "the longest wait"
    assert cells(comparison)["Longest wait"] == ("3.7 s", "0 s")
    assert comparison.headline == "“free” cut the longest wait from 3.7 s with “stuck” to 0 s"


@pytest.mark.parametrize(
    ("slow_tasks", "noun", "row"),
    [
        (range(0, 99, 2), "the 95th-percentile time from publishing to finishing", "p95 time to finish"),
        ([7], "the longest time from publishing to finishing", "Longest time to finish"),
    ],
)
def test_the_time_from_publishing_to_finishing_breaks_a_tie(slow_tasks, noun, row):
    tasks = workload(*[{"cost": 0.2, "delay": 0.5}] * 100)
    mixed = simulated(
        "mixed", tasks, 2, speeds=[1, 0.25], assign=lambda index, task: int(index in slow_tasks)
    )
    comparison = Comparison(
        (mixed, simulated("fast", tasks, 2, speeds=[1, 0.25], assign=lambda index, task: 0))
    )
    assert winners(comparison) == ["fast"]
    assert comparison.verdict.deciding.noun == noun
    assert cells(comparison)[row] == ("0.80 s", "0.20 s")


def test_the_average_time_to_finish_shows_what_the_percentiles_miss():
    tasks = workload(*[{"cost": 0.2, "delay": 2.0}] * 9, {"cost": 3.0, "delay": 2.0})
    mixed = simulated("mixed", tasks, 2, speeds=[1, 0.25], assign=lambda index, task: int(index < 9))
    comparison = Comparison(
        (mixed, simulated("fast", tasks, 2, speeds=[1, 0.25], assign=lambda index, task: 0))
    )
    assert winners(comparison) == ["fast"]
    assert cells(comparison)["Average time to finish"] == ("1.0 s", "0.48 s")
    assert "Longest time to finish" not in cells(comparison)


def test_a_single_hiccup_does_not_break_a_tie():
    tasks = workload(*[{"cost": 0.1, "delay": 1.0}] * 30)
    attempts = [(number, "Ada", number, number, number + 0.1) for number in range(1, 31)]
    hiccup = [*attempts[:9], (10, "Ada", 10.4, 10.4, 10.5), *attempts[10:]]
    comparison = Comparison((scripted("a", tasks, attempts), scripted("b", tasks, hiccup)))
    assert comparison[1].longest_wait == pytest.approx(0.4)
    assert winners(comparison) == ["a", "b"]


def test_a_tie_breaker_does_not_overrule_the_usual_measures():
    tasks = workload(1.0, 1.0, 1.0, 4.0)
    longest_first = simulated("longest first", tasks, 2, prefer=lambda task: task.cost)
    comparison = Comparison((simulated("in order", tasks, 2), longest_first))
    assert comparison[0].longest_wait < comparison[1].longest_wait
    assert winners(comparison) == ["longest first"]


# Who floods the queue, and who suffers.


@pytest.mark.parametrize(
    ("specs", "busiest"),
    [
        # Another customer has the most work, but only one task.
        (
            [*tasks_of("reports", 1, 4.5), *tasks_of("flood", 80, 0.05), *tasks_of("small", 12, 0.1, 0.1)],
            {"flood"},
        ),
        # The victim has the most tasks, but they trickle in.
        ([*tasks_of("flood", 9, 2.0), *tasks_of("small", 40, 0.02, 0.1)], {"flood"}),
        (
            [*tasks_of("flood", 40, 0.2), *tasks_of("rival", 30, 0.2), *tasks_of("small", 9, 0.1, 0.2)],
            {"flood", "rival"},
        ),
    ],
)
def test_the_busiest_customers_are_those_that_build_up_a_backlog(specs, busiest):
    tasks = workload(*specs)
    fair = simulated("fair", tasks, 3, prefer=lambda task: task.key not in busiest)
    comparison = Comparison((simulated("shared", tasks, 3), fair))
    assert comparison.focus == "key"
    assert comparison.verdict.groups[1].labels == busiest
    assert winners(comparison) == ["fair"]
    assert all(f"“{key}”" in comparison.text for key in busiest)


@pytest.mark.parametrize(("small_tasks", "names"), [(18, ["fair"]), (19, [])])
def test_unlucky_tasks_decide_only_if_the_group_is_large_enough_for_a_percentile(small_tasks, names):
    tasks = workload(
        *tasks_of("reports", 1, 4.5),
        *tasks_of("flood", 80, 0.05),
        *tasks_of("small", small_tasks, 0.01, 0.05),
    )
    fair = simulated(
        "fair",
        tasks,
        3,
        assign=lambda index, task: 0 if index in (0, 81, 82) else 1 + index % 2,
        prefer=lambda task: task.key != "flood",
    )
    comparison = Comparison((simulated("shared", tasks, 3), fair))
    assert winners(comparison) == names
    cost = "the longest wait for the other customers was 4.5 s instead of 2.0 s."
    assert (cost if names else "95th-percentile wait of 4.") in comparison.text


# The goal and the baseline.


def test_the_verdict_says_which_goal_it_assumed():
    tasks = workload(
        *({"cost": [0.6, 0.05, 0.1][number % 3], "key": f"u{number % 4}"} for number in range(24))
    )

    def verdict(about):
        return Comparison((simulated("a", tasks, 4, about=about), simulated("b", tasks, 1, about=about))).text

    guess = "Assumed goal: keep tasks with the same key in order."
    assert verdict({}).endswith(guess)
    assert "goal" not in verdict({"focus": "time"})
    assert verdict({"focus": "class"}).endswith(f"The focus “class” doesn't apply to these tasks. {guess}")


@pytest.mark.parametrize(
    ("baseline", "headline"),
    [
        (None, "“c” finished first, in 1.0 s; “a” took 3.0 s"),
        (1, "“c” finished first, in 1.0 s; “b” took 4.0 s"),
        (2, "“c” finished first, in 1.0 s; “a” took 3.0 s"),
    ],
)
def test_the_winner_is_compared_with_the_baseline(baseline, headline):
    results = list(took(3.0, 4.0, 1.0))
    if baseline is not None:
        results[baseline].run.about["baseline"] = True
    comparison = Comparison(tuple(result.from_run(result.run) for result in results))
    assert comparison.baseline is comparison[baseline or 0]
    assert comparison.headline == headline


# When the lab can't tell.


def quiet_day(speed_up):
    """Return a comparison in which a quarter of the tasks wait 35 s with round-robin, and none with prefetch 1."""
    burst = [(60, 7150), (20, 1), (20, 24), (20, 25)]
    tasks = workload(*({"cost": cost / speed_up, "delay": delay / speed_up} for cost, delay in burst * 5))
    options = {"speeds": [1, 1], "fetch": 0.002, "about": {"speed_up": speed_up}}
    return Comparison(
        (simulated("turns", tasks, 2, assign=in_turns(2), **options), simulated("fair", tasks, 2, **options))
    )


def test_a_difference_below_the_resolution_of_a_speed_up_is_no_tie():
    comparison = quiet_day(1000)
    assert winners(comparison) == []
    assert comparison.text.startswith(
        "It's too close to tell at this speed-up. The time per burst was 84 s with “turns” and 72 s with “fair”,"
        " but these times may be off by up to 50 s. Try a lower speed-up."
    )


def test_a_sped_up_comparison_is_reported_in_the_workloads_own_units(tmp_path):
    comparison = quiet_day(100)
    assert winners(comparison) == ["fair"]
    assert comparison.speed_up == 100
    assert "cut the time per burst from 80.4 s with “turns” to 70.2 s" in comparison.headline
    assert "The workload ran at 100× speed" in comparison.text
    table = cells(comparison)
    assert table["Longest wait"] == ("35.4 s", "0.20 s")
    assert table["Time per burst"] == ("80.4 s", "70.2 s")
    assert table["Total time"] == ("8.0 h", "8.0 h")
    assert table["Throughput"] == ("2.5/h", "2.5/h")
    # Released attributes and columns stay in seconds on the clock.
    assert comparison[0].waiting_95 == pytest.approx(0.354)
    with comparison.to_csv(tmp_path / "table.csv").open(newline="", encoding="utf-8") as file:
        row = next(csv.DictReader(file))
    assert (row["waiting_95_percent_seconds"], row["waiting_longest_seconds"]) == ("0.354", "0.354")
    assert row["speed_up"] == "100"


def test_overhead_that_a_speed_up_has_inflated_does_not_pick_a_winner():
    tasks = workload(*[{"cost": 0.0001, "delay": 0.0002}] * 300)

    def compared(about):
        options = {"speeds": [1], "about": about}
        return Comparison(
            (simulated("a", tasks, 1, fetch=0.002, **options), simulated("b", tasks, 1, **options))
        )

    assert winners(compared({})) == ["b"]
    assert compared({"speed_up": 50_000}).verdict.doubt.reason == "speed-up"


@pytest.mark.parametrize(("delays", "about"), [({"fetch": 0.02}, {"busy": True}), ({"overrun": 0.03}, {})])
def test_a_busy_computer_does_not_pick_a_winner(delays, about):
    tasks = workload(*[0.1] * 40)
    calm = simulated("calm", tasks, 2, speeds=[1, 1])
    slowed = simulated("slowed", tasks, 2, speeds=[1, 1], about=about, **delays)
    comparison = Comparison((calm, slowed, simulated("alone", tasks, 1, speeds=[1])))
    assert winners(comparison) == []
    assert comparison.headline == (
        "Between “calm” and “slowed”, the lab can't tell which strategy is better, because this computer was busy"
    )
    assert "Try again when the load is lower." in comparison.text
    assert "may be longer than usual" not in comparison.text


def test_a_difference_that_the_load_cannot_explain_counts_on_a_busy_computer():
    tasks = workload(*[1.0, 0.2] * 10)
    options = {"speeds": [1, 1], "fetch": 0.05, "about": {"busy": True}}
    comparison = Comparison(
        (simulated("turns", tasks, 2, assign=in_turns(2), **options), simulated("fair", tasks, 2, **options))
    )
    assert winners(comparison) == ["fair"]
    assert "This computer was busy, so the times may be longer than usual." in comparison.text


def test_latency_and_polling_are_not_mistaken_for_load():
    tasks = workload(*[0.1] * 40)
    about = {"busy": True, "latency": 0.025}
    waiting = simulated("waiting", tasks, 1, speeds=[1], fetch=0.05, about=about)
    polling = simulated(
        "polling", tasks, 1, speeds=[1], fetch=0.2, about={**about, "poll_intervals": {"worker-1": 0.15}}
    )
    comparison = Comparison((waiting, polling, simulated("buffered", tasks, 1, speeds=[1], about=about)))
    assert [result.facts.times_without_overhead.total for result in comparison] == pytest.approx([6, 12, 4])
    assert winners(comparison) == ["buffered"]
    assert "busy" not in comparison.text


def test_a_strategy_that_beats_itself_shows_that_the_result_is_chance():
    first, second, third = took(2.0, 3.0, 4.0)
    twins = [replace(result, settings={"prefetch": 1, "name": result.name}) for result in (first, second)]
    comparison = Comparison(tuple(twins))
    assert winners(comparison) == []
    assert comparison.text.startswith(
        "The lab can't tell which strategy is better, because the same settings gave different results. The total time"
        " was 2.0 s with “a” and 3.0 s with “b”. Try more tasks, or several rounds with repeat."
    )
    assert winners(Comparison((twins[0], replace(second, settings={"prefetch": 2})))) == ["a"]
    assert winners(Comparison((first, twins[1], replace(third, settings=twins[1].settings)))) == ["a"]


@pytest.mark.parametrize("order", [1, -1])
def test_a_run_whose_tasks_had_already_arrived_is_not_comparable(order):
    tasks = workload(*[{"cost": 0.2, "delay": 0.25}] * 16)
    early = simulated("early", tasks, 2, head_start=4.0)
    comparison = Comparison((simulated("usual", tasks, 2), early)[::order])
    assert winners(comparison) == []
    assert comparison.verdict.unfair
    assert comparison.text.startswith(
        "The lab can't tell which strategy is better, because their total times and waits aren't comparable. With"
        " “early”, the clock started only after tasks had been arriving for 3.8 s. Use publish_first for all of the"
        " strategies or for none."
    )


def test_runs_with_the_same_head_start_or_with_a_backlog_are_comparable():
    stream = workload(*[{"cost": 0.2, "delay": 0.25}] * 16)
    both = Comparison(
        (simulated("one", stream, 1, head_start=4.0), simulated("two", stream, 2, head_start=4.0))
    )
    assert winners(both) == ["two"]
    assert "The times count from when the first worker connected" in both.text
    backlog = workload(*[0.2] * 16)
    mixed = Comparison((simulated("one", backlog, 1), simulated("two", backlog, 2, head_start=4.0)))
    assert winners(mixed) == ["two"]
    assert "The times count" not in mixed.text


@pytest.mark.parametrize(
    ("costs", "about"), [([1.0] * 5, {}), ([1.0, 0.5] * 3, {}), ([1.0] * 6, {"speed_up": 2})]
)
def test_runs_of_different_workloads_are_not_comparable(costs, about):
    other = simulated("b", workload(*costs), 2, about=about)
    comparison = Comparison((simulated("a", workload(*[1.0] * 6), 1), other))
    assert winners(comparison) == []
    assert comparison.headline.endswith("because the runs didn't have the same workload")


def test_waits_are_not_compared_if_a_worker_hides_when_it_starts_a_task():
    tasks = workload(*[{"cost": 1.0, "delay": 0.1}] * 3)
    ack = [Kind.ACKNOWLEDGED]
    hoarding = [(number, "Ada", number / 10, None, number + 0.1, ack) for number in (1, 2, 3)]
    one_by_one = [(number, "Ada", number - 0.9, None, number + 0.1, ack) for number in (1, 2, 3)]
    comparison = Comparison(
        (
            scripted("hoarding", tasks, hoarding, modes={"Ada": "foreign"}),
            scripted("one by one", tasks, one_by_one, modes={"Ada": "foreign"}),
        )
    )
    assert winners(comparison) == ["hoarding", "one by one"]
    assert cells(comparison)["Longest wait"] == ("–", "1.8 s")
    assert cells(comparison)["p95 time to finish"] == ("2.8 s", "2.8 s")
    assert comparison.headline.startswith("It's a tie: the 95th-percentile time from publishing to finishing")
    assert (
        "Some tasks count as finished only because they were acknowledged. Waits weren't compared, because the lab"
        " couldn't see when some tasks started."
    ) in comparison.text


# Duplicates.


def with_duplicates(name, duplicates, seconds):
    """Return a run of 30 tasks in which the broker is killed, and forgets the first acknowledgements."""
    attempts = [(number, "Ada", 0, (number - 1) / 30, number / 30) for number in range(1, 31)]
    step = (seconds - 2) / max(1, duplicates)
    attempts += [
        (number, "Ada", 2, 2 + (number - 1) * step, 2 + number * step) for number in range(1, duplicates + 1)
    ]
    outage = [(0.99, Kind.BROKER_DOWN, None, None), (1.9, Kind.BROKER_UP, None, None)]
    faults = [fault("kill broker")]
    return scripted(name, workload(*[1.0] * 30), attempts, outage, focus="time", faults=faults)


def test_duplicates_come_first_with_their_cause_whatever_the_focus():
    comparison = Comparison((with_duplicates("few", 2, 4.0), with_duplicates("many", 20, 4.0)))
    assert winners(comparison) == ["few"]
    assert comparison.text.startswith(
        "The broker was killed after 1.0 s. “many” processed 20 tasks twice; “few” processed 2 tasks twice."
    )
    assert "20 acknowledgements" in comparison.text
    assert "“few” did best, with fewer duplicates. The broker was down for 0.91 s." in comparison.text


@pytest.mark.parametrize("fewer", [4, 24])
def test_a_faster_strategy_with_more_duplicates_never_wins(fewer):
    fast = [with_duplicates(name, 28, 4.0) for name in ("a", "b")]
    comparison = Comparison((*fast, with_duplicates("slow", fewer, 8.0)))
    assert winners(comparison) == []
    assert (
        "“slow” had fewer duplicates, but took 8.0 s overall instead of 4.0 s with “a”. That's a trade-off."
    ) in comparison.text


# The limits of a doubt.


@pytest.mark.parametrize(("head_start", "is_comparable"), [(0.1, True), (0.5, False)])
def test_a_head_start_matters_only_if_it_is_more_than_noise(head_start, is_comparable):
    tasks = workload(*[{"cost": 0.2, "delay": 0.25}] * 16)
    verdict = Comparison((simulated("a", tasks, 2), simulated("b", tasks, 2, head_start=head_start))).verdict
    assert verdict.unfair is not is_comparable


def test_a_run_that_was_cut_short_does_not_count_as_another_workload():
    short = simulated("short", workload(1.0, 1.0), 1, lost=1)
    assert winners(Comparison((short, *took(2.0, 3.0)))) == ["a"]


@pytest.mark.parametrize(("fetch", "names"), [(0.0, ["fair"]), (0.04, [])])
def test_a_winner_is_in_doubt_if_overhead_may_hide_a_trade_off(fetch, names):
    tasks = workload(*tasks_of("flood", 30, 0.2), *tasks_of("small", 5, 0.01, 0.1))
    options = {"speeds": [1, 1], "about": {"speed_up": 1.5}}
    fair = simulated("fair", tasks, 2, prefer=lambda task: task.key == "small", fetch=fetch, **options)
    comparison = Comparison((simulated("shared", tasks, 2, **options), fair))
    assert winners(comparison) == names
    assert comparison.headline.endswith("too close to tell at this speed-up") is not bool(names)


def test_overhead_in_the_loser_does_not_cast_doubt_on_the_winner():
    tasks = workload(*tasks_of("flood", 30, 0.2), *tasks_of("small", 5, 0.01, 0.1))
    options = {"speeds": [1, 1], "about": {"busy": True}}
    fair = simulated("fair", tasks, 2, prefer=lambda task: task.key == "small", **options)
    assert winners(Comparison((simulated("shared", tasks, 2, fetch=0.04, **options), fair))) == ["fair"]


@pytest.mark.parametrize(
    ("about", "fetch", "is_tie"),
    [({"busy": True}, 0.04, True), ({"speed_up": 10}, 0.004, True), ({"speed_up": 10}, 0.04, False)],
)
def test_a_tie_must_hold_in_the_workloads_own_time(about, fetch, is_tie):
    tasks = workload(*[{"cost": 1.0, "delay": 2.0}] * 4)
    results = tuple(simulated(name, tasks, 1, speeds=[1], fetch=fetch, about=about) for name in "ab")
    assert winners(Comparison(results)) == (["a", "b"] if is_tie else [])


def test_a_trade_off_between_two_runs_of_the_same_strategy_is_chance():
    tasks = workload(*[{"cost": 1.0, "delay": 0.5}] * 4)
    results = simulated("a", tasks, 4, speeds=[0.25] * 4, about={"speeds": None}), simulated("b", tasks, 1)
    assert Comparison(results).verdict.trade_off
    twins = tuple(replace(result, settings={"class": "Polling", "label": result.name}) for result in results)
    verdict = Comparison(twins).verdict
    assert (verdict.doubt.reason, verdict.trade_off) == ("chance", None)


def test_a_measure_says_what_a_strategy_did():
    fast, slow = took(2.0, 3.0)
    verdict = Comparison((fast, slow)).verdict
    assert [measure.clause(slow) for measure in verdict.all_measures] == [
        "took 3.0 s",
        "had a longest wait of 1.5 s",
        "had a 95th-percentile time from publishing to finishing of 3.0 s",
        "had an average time from publishing to finishing of 2.2 s",
        "had a longest time from publishing to finishing of 3.0 s",
    ]
    assert not verdict.measures[0].seems_to_beat(slow, fast)


@pytest.mark.parametrize(
    ("outage", "names"), [([], ["a"]), ([(2.1, Kind.BROKER_DOWN), (8, Kind.BROKER_UP)], ["a", "b"])]
)
def test_which_tasks_an_outage_catches_does_not_break_a_tie(outage, names):
    events = [(time, kind, None, None) for time, kind in outage]

    def interrupted(name, second_start):
        starts = enumerate([0, second_start, 9], 1)
        attempts = [(number, "Ada", 0, start, start + 1) for number, start in starts]
        return scripted(name, workload(1.0, 1.0, 1.0), attempts, events, late={"Ben": 7.5})

    assert winners(Comparison((interrupted("a", 1), interrupted("b", 8)))) == names


@pytest.mark.parametrize("focus", ["time", "finish"])
def test_the_verdict_says_that_shortest_first_starves_a_long_task(focus):
    tasks = workload(1.0, 5.0, *[{"cost": 1.0, "delay": 1.0}] * 40)
    in_order = simulated("a", tasks, 1, about={"focus": focus})
    comparison = Comparison((in_order, simulated("b", tasks, 1, prefer=lambda task: -task.cost)))
    assert winners(comparison) == ["b"]
    assert "the longest wait was 41 s instead of 5.0 s" in comparison.text
    assert "Longest wait" in str(comparison)


def test_a_winner_that_is_worse_at_nothing_has_no_cost():
    tasks = workload(*[1.0] * 6)
    assert "however" not in Comparison((simulated("a", tasks, 1), simulated("b", tasks, 2))).text
