"""Who wins a comparison, and how its verdict says so."""

from dataclasses import replace

import pytest
from support.results import simulated_runs
from support.results.made_up_runs import done, ledger_of
from support.results.simulated_runs import simulated, took, workload

from labkit.ledger import Kind, Ledger
from labkit.results.comparisons.comparison import Comparison, Result
from labkit.results.one_run.run import Run
from labkit.results.run_facts.task_measures import Waits

pytestmark = pytest.mark.quick


def winners(comparison):
    return [result.name for result in comparison.winners]


def with_about(comparison, *abouts):
    """Return the comparison after adding to each run's ``about``; a single one is added to all."""
    for result, about in zip(
        comparison, abouts * len(comparison) if len(abouts) == 1 else abouts, strict=True
    ):
        result.run.about.update(about)
    return Comparison(tuple(Result.from_run(result.run) for result in comparison))


def crash(after=0.5, worker="worker-1"):
    return {"faults": [{"what": "crash", "worker": worker, "after": after}]}


# What is measured.


def test_waits_are_measured_per_class_and_per_key():
    tasks = workload(
        {"cost": 2.0, "task_class": "long", "key": "a"},
        {"cost": 1.0, "task_class": "short", "key": "a"},
        {"cost": 1.0, "task_class": "short", "key": "b", "delay": 0.5},
        {"cost": 1.0},
    )
    result = simulated("one", tasks, 1)
    assert result.waits_by_class == {"long": Waits(0, 0, 1), "short": Waits(2.25, 2.5, 2)}
    assert result.waits_by_key == {"a": Waits(1, 2, 2), "b": Waits(2.5, 2.5, 1)}


def test_the_95th_percentile_is_a_wait_that_some_task_had():
    assert Waits.from_seconds(range(1, 101)) == Waits(50.5, 95, 100)
    assert Waits.from_seconds([]) == Waits(0, 0, 0)


@pytest.mark.parametrize(
    ("keys", "finish_order", "expected"),
    [
        ("aaa", [1, 2, 3], 0),
        ("aaa", [2, 3, 1], 1),
        ("aaa", [3, 1, 2], 2),
        ("abc", [3, 2, 1], 0),
        ("aab", [3, 2, 1], 1),
        ("aaa", [2, 3], 0),  # a task that never finished isn't out of order
        ("aa", [1, 2, 1], 0),  # a duplicate is counted as a duplicate
        (["", ""], [2, 1], 0),
    ],
)
def test_a_task_is_out_of_order_if_a_later_one_with_its_key_finished_first(keys, finish_order, expected):
    tasks = workload(*({"key": key} for key in keys))
    events = [event for number in finish_order for event in done("Ada", number, Kind.ACKNOWLEDGED)]
    ledger = ledger_of(tasks, (Kind.CONNECTED, None, "Ada"), *events)
    exact = Ledger.from_events(
        (float(step), event.kind, event.task_id, event.worker, event.note)
        for step, event in enumerate(ledger.events())
    )
    exact.add(tasks)
    assert Result.from_run(Run("run", exact)).out_of_order == expected


def test_tasks_per_worker_includes_idle_workers():
    result = simulated("one", workload(1, 1, 1), 2, assign=lambda index, task: 0)
    assert result.tasks_per_worker == {"worker-1": 3, "worker-2": 0}


def test_a_saved_run_gives_the_same_verdict(tmp_path):
    comparison = simulated_runs.short_behind_long()
    runs = [Run.load(result.run.save(tmp_path / "run.jsonl")) for result in comparison]
    assert Comparison(tuple(map(Result.from_run, runs))).text == comparison.text


# The focus.


@pytest.mark.parametrize(
    ("make", "focus"),
    [
        (simulated_runs.uneven, "time"),
        (simulated_runs.short_behind_long, "class"),
        (simulated_runs.flood, "key"),
        (simulated_runs.order, "order"),
        (simulated_runs.crash, "safety"),
    ],
)
def test_the_focus_is_chosen_from_the_tasks_and_faults(make, focus):
    assert make().focus == focus


def test_a_requested_focus_is_used_if_the_tasks_can_show_it():
    assert with_about(simulated_runs.flood(), {"focus": "time"}).focus == "time"
    assert with_about(simulated_runs.flood(), {"focus": "class"}).focus == "class"


def test_many_customers_are_grouped_into_the_busiest_and_the_others():
    comparison = simulated_runs.flood(small=[f"shop-{number}" for number in range(10)])
    others, busiest = comparison.verdict.groups
    assert busiest.labels == {"megacorp"}
    assert others.waits(comparison[0]).count == 20


# Winners and ties.


@pytest.mark.parametrize(
    ("times", "names", "headline"),
    [
        ((2.0,), "a", "“a” finished 6 tasks in 2.0 s"),
        ((3.0, 2.0), "b", "“b” won with a total time of 2.0 s, versus 3.0 s with “a”"),
        ((2.0, 2.09), "ab", "It's a tie, with a total time of 2.0 s to 2.1 s"),
        ((1.06, 1.14), "a", "“a” won with a total time of 1.1 s, 80 ms ahead of “b”"),
        (
            (2.0, 4.0, 2.0),
            "ac",
            "“a” and “c” tied for first with a total time of 2.0 s, versus 4.0 s with “b”",
        ),
        (
            (2.0, 2.0, 2.0, 4.0),
            "abc",
            "3 strategies tied for first with a total time of 2.0 s, versus 4.0 s with “d”",
        ),
    ],
)
def test_total_time_decides_and_noise_is_a_tie(times, names, headline):
    comparison = took(*times)
    assert comparison.headline == headline
    assert winners(comparison) == list(names)


# Missing tasks.


@pytest.mark.parametrize("focus", ["time", "class", "key", "order", "safety"])
@pytest.mark.parametrize(
    ("missing", "shortfall"),
    [
        ({"lost": 4}, "lost 4 of 8 tasks"),
        ({"stranded": 4}, "left 4 of 8 tasks stranded"),
        ({"lost": 1, "stranded": 3}, "lost 1 of 8 tasks and left 3 stranded"),
    ],
)
def test_a_strategy_that_misses_tasks_never_wins_however_fast_it_is(focus, missing, shortfall):
    tasks = workload(*({"cost": 1.0, "key": key, "task_class": key} for key in "abababab"))
    about = {"focus": focus}
    careless = simulated("careless", tasks, 4, about=about, **missing)
    comparison = Comparison((careless, simulated("careful", tasks, 1, about=about)))
    assert winners(comparison) == ["careful"]
    assert comparison.headline == "“careful” won with no tasks left undone, versus 4 with “careless”"
    assert f"“careless” {shortfall}." in comparison.text


def test_there_is_nothing_to_say_without_results():
    assert Comparison(()).text == "There were no tasks to compare."


# Circumstances.


def test_a_fault_that_hit_every_run_is_mentioned_once():
    comparison = with_about(took(2.0, 3.0), crash(0.5), crash(0.52))
    assert winners(comparison) == ["a"]
    assert "No task was lost. No task was done twice." in comparison.text
    assert comparison.text.count("In both runs, worker-1 was killed after 0.50 s.") == 1


@pytest.mark.parametrize("other", [{}, crash(after=1.4), crash(worker="worker-2")])
def test_nobody_wins_if_the_runs_had_different_faults(other):
    comparison = with_about(took(3.0, 2.0), crash(), other)
    assert comparison.winners == []
    assert comparison.verdict.doubt.reason == "faults"
    assert "With “a”, worker-1 was killed after 0.50 s." in comparison.text


def test_the_acks_of_a_command_do_not_prove_that_nothing_was_lost():
    comparison = with_about(took(2.0, 3.0), {**crash(), "command": "run"}, crash())
    assert winners(comparison) == ["a"]
    assert "No task was lost" not in comparison.text


@pytest.mark.parametrize("command", ["", "run"])
def test_a_tie_rules_out_losses_only_if_the_work_was_observed(command):
    comparison = with_about(took(2.0, 2.0), {**crash(), "command": command})
    assert ("No task was lost" in comparison.text) == (not command)


def test_a_stop_is_not_called_graceful_because_a_program_may_die_of_it():
    stop = {"faults": [{"what": "stop", "worker": "worker-1", "after": 0.5}]}
    text = with_about(took(2.0, 3.0), stop, stop).text
    assert "after 0.50 s" in text
    assert "graceful" not in text


def test_an_incomplete_record_does_not_prove_that_nothing_was_lost():
    comparison = took(2.0, 3.0)
    comparison[0].run.ledger.record_gap("a connection wasn't recorded")
    comparison = with_about(comparison, crash())
    assert "No task was lost" not in comparison.text
    assert "“a”: Warning: a connection wasn't recorded." in comparison.text


def test_finishing_before_a_fault_is_fair():
    assert winners(with_about(took(5.0, 2.0), crash(after=3.0), {})) == ["b"]


def with_outage(after):
    """Return two equal results, of which the second has an outage this many seconds after its first task."""
    first, second = took(9.0, 9.0)
    ledger = second.run.ledger
    events = [(e.time, e.kind, e.task_id, e.worker, e.note, e.delivery) for e in ledger.events()]
    down = ledger.first_task_time() + after
    events += [
        (down, Kind.BROKER_DOWN, None, None, None, 0),
        (down + 0.1, Kind.BROKER_UP, None, None, None, 0),
    ]
    run = replace(second.run, ledger=Ledger.from_events(sorted(events, key=lambda event: event[0])))
    run.ledger.add(second.facts.tasks)
    return Comparison((first, Result.from_run(run)))


def test_an_outage_that_nobody_injected_counts_as_a_fault():
    comparison = with_outage(after=1.0)
    assert comparison.winners == []
    assert "With “b”, the broker went down after 1.0 s" in comparison.text


def test_an_outage_after_the_last_task_is_not_mentioned():
    assert "broker" not in with_outage(after=60.0).text


def test_turns_notes_and_doubts_are_mentioned_once_each():
    about = {"in_turn": "They ran in turn.", "notes": ["The producer hashed the keys"], "speed_up": 20}
    comparison = took(2.0, 3.0, about=about, too_short=5)
    assert comparison.in_turn == "They ran in turn."
    for sentence in (
        "They ran in turn.",
        "hashed the keys.",
        "at 20× speed",
        "5 of 6 tasks ran for under",
    ):
        assert " ".join(comparison.table().split()).count(sentence) == 1


@pytest.mark.parametrize("junk", [None, 7, "x", [None, 7, {"after": "soon"}], {"a": []}])
def test_a_damaged_description_of_a_run_is_ignored(junk):
    fields = ("title", "focus", "faults", "in_turn", "notes", "speed_up")
    assert winners(comparison := with_about(took(2.0, 3.0), dict.fromkeys(fields, junk))) == ["a"]
    assert comparison.text in " ".join(str(comparison).split())


@pytest.mark.parametrize(
    ("keys", "requested", "focus"),
    [
        ("aa", "key", "time"),
        ("ab", "order", "time"),
        ("aabb", "", "order"),
        ("aaab", "", "key"),
        ("ab", "key", "key"),
    ],
)
def test_keys_decide_the_focus_only_if_they_can_show_it(keys, requested, focus):
    result = simulated(
        "a", workload(*({"cost": 1.0, "key": key} for key in keys)), about={"focus": requested}
    )
    assert Comparison((result,)).focus == focus


@pytest.mark.parametrize(("rival_tasks", "name"), [(3, "the busiest customer"), (5, "the busiest customers")])
def test_a_second_customer_is_among_the_busiest_with_a_third_of_the_backlog(rival_tasks, name):
    tasks = workload(*({"cost": 1.0, "key": key} for key in "a" * 10 + "b" * rival_tasks + "c"))
    assert Comparison((simulated("a", tasks),)).verdict.groups[1].name == name


def test_a_class_is_named_even_if_its_label_is_empty_or_long():
    tasks = workload({"cost": 1.0}, {"cost": 2.0, "task_class": "x" * 30})
    favored, other = Comparison((simulated("a", tasks),)).verdict.groups
    assert (favored.name, len(other.name)) == ("unlabeled tasks", 26)
