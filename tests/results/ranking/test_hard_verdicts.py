"""Workloads on which the obvious verdict is wrong: misleading groups and untrustworthy times."""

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
    assert "goal" not in verdict({"deadline": 2})


@pytest.mark.parametrize(
    ("baseline", "headline"),
    [
        (None, "“c” won with a total time of 1.0 s, versus 3.0 s with “a”"),
        (1, "“c” won with a total time of 1.0 s, versus 4.0 s with “b”"),
        (2, "“c” won with a total time of 1.0 s, versus 3.0 s with “a”"),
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
    """Return a comparison in which tasks wait up to 35 s with round-robin, and up to 10 s with prefetch 1."""
    burst = [(60, 7150), (20, 1), (40, 24), (20, 25)]
    tasks = workload(*({"cost": cost / speed_up, "delay": delay / speed_up} for cost, delay in burst * 5))
    options = {"speeds": [1, 1], "fetch": 0.002, "about": {"speed_up": speed_up}}
    return Comparison(
        (simulated("turns", tasks, 2, assign=in_turns(2), **options), simulated("fair", tasks, 2, **options))
    )


def test_a_difference_below_the_resolution_of_a_speed_up_is_no_tie():
    comparison = quiet_day(1000)
    assert winners(comparison) == []
    assert comparison.verdict.doubt.reason == "speed-up"
    assert "Try a lower speed-up." in comparison.text


def test_a_sped_up_comparison_is_reported_in_the_workloads_own_units(tmp_path):
    comparison = quiet_day(100)
    assert winners(comparison) == ["fair"]
    assert comparison.speed_up == 100
    assert "60.2 s, versus 75.4 s with “turns”" in comparison.headline
    assert "The workload ran at 100× speed" in comparison.text
    table = cells(comparison)
    assert table["Longest wait"] == ("35.4 s", "10.4 s")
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
        "The lab can't tell which strategy is better, because their times aren't comparable. With"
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
    assert "Some tasks count as finished only because they were acknowledged." in comparison.text
    assert comparison.verdict.price is None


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


def test_duplicates_are_reported_with_their_cause_whatever_the_focus():
    comparison = Comparison((with_duplicates("few", 2, 4.0), with_duplicates("many", 20, 4.0)))
    assert winners(comparison) == ["few", "many"]
    assert "“many” had 20 tasks done twice; “few” had 2 tasks done twice." in comparison.text
    assert "20 acknowledgements" in comparison.text
    assert "the broker was killed after 1.0 s" in comparison.text


# The limits of a doubt.


@pytest.mark.parametrize(("head_start", "is_comparable"), [(0.1, True), (0.5, False)])
def test_a_head_start_matters_only_if_it_is_more_than_noise(head_start, is_comparable):
    tasks = workload(*[{"cost": 0.2, "delay": 0.25}] * 16)
    verdict = Comparison((simulated("a", tasks, 2), simulated("b", tasks, 2, head_start=head_start))).verdict
    assert verdict.unfair is not is_comparable


def test_a_run_that_was_cut_short_does_not_count_as_another_workload():
    short = simulated("short", workload(1.0, 1.0), 1, lost=1)
    assert winners(Comparison((short, *took(2.0, 3.0)))) == ["a"]


def test_overhead_in_the_loser_does_not_cast_doubt_on_the_winner():
    tasks = workload(*tasks_of("flood", 30, 0.2), *tasks_of("small", 5, 0.01, 0.1))
    options = {"speeds": [1, 1], "about": {"busy": True}}
    fair = simulated("fair", tasks, 2, prefer=lambda task: task.key == "small", **options)
    assert winners(Comparison((simulated("shared", tasks, 2, fetch=0.04, **options), fair))) == ["fair"]


@pytest.mark.parametrize(("about", "is_tie"), [({"busy": True}, True), ({"speed_up": 10}, False)])
def test_a_tie_must_hold_in_the_workloads_own_time(about, is_tie):
    results = tuple(
        simulated(name, workload(0.04), 1, speeds=[speed], about=about)
        for name, speed in [("a", 1), ("b", 2)]
    )
    assert winners(Comparison(results)) == (["a", "b"] if is_tie else [])


@pytest.mark.parametrize("focus", ["time", "finish"])
def test_the_verdict_says_that_shortest_first_starves_a_long_task(focus):
    tasks = workload(1.0, 5.0, *[{"cost": 1.0, "delay": 1.0}] * 40)
    in_order = simulated("a", tasks, 1, about={"focus": focus})
    comparison = Comparison((in_order, simulated("b", tasks, 1, prefer=lambda task: -task.cost)))
    assert winners(comparison) == ["b"]
    assert "the longest wait was 41 s, versus 5.0 s" in comparison.text
    assert "Longest wait" in str(comparison)


def test_a_winner_that_is_worse_at_nothing_has_no_cost():
    tasks = workload(*[1.0] * 6)
    assert "however" not in Comparison((simulated("a", tasks, 1), simulated("b", tasks, 2))).text
