"""A plan of strategies finds each one's fewest workers, recommends one, and says only what is true of the replay."""

import csv
import heapq
import json
import math
import random
import re
from dataclasses import replace

import numpy as np
import pytest

from labkit import Strategy, charts
from labkit.base.words import duration
from labkit.commands import cli
from labkit.compare import STRATEGIES
from labkit.compare.model import refusals
from labkit.errors import UsageError
from labkit.plan import plan
from labkit.tasks.reading.recorded import RecordedWorkload
from labkit.tools.plan.recommendation import choose


def history(rows):
    """Return a workload from tuples of arrival, duration, customer and class."""
    arrivals, seconds, keys, classes = zip(*sorted(rows), strict=True)
    return RecordedWorkload(
        np.array(arrivals, float) - min(arrivals),
        np.array(seconds, float),
        keys=np.array(keys, object) if any(keys) else None,
        classes=np.array(classes, object) if any(classes) else None,
    )


def random_history(seed):
    generator = random.Random(seed)
    customers = generator.choice([[""], ["a", "b"], list("aaaaabcdefg")])
    classes = generator.choice([[""], ["x", "y"], list("uvwxyz")])
    period = generator.choice([0, 60, 3600])
    spread = generator.choice([0, 0.5, 2])
    return history(
        (
            round(generator.uniform(0, period)),
            generator.lognormvariate(2, spread),
            generator.choice(customers),
            generator.choice(classes),
        )
        for _ in range(generator.choice([1, 2, 12, 40]))
    )


@pytest.fixture(scope="module")
def flood():
    """One customer publishes 100 tasks at once, and two others one every 20 s each."""
    small = [(second, 10, name, "") for second in range(1, 200, 20) for name in ("Bakery", "<Florist>")]
    return history([(0, 10, "=Megastore", "")] * 100 + small)


def first_free_worker_waits(workload, workers):
    free = [0.0] * workers
    waits = []
    for arrival, seconds in zip(workload.arrivals, workload.seconds, strict=True):
        start = max(arrival, free[0])
        heapq.heapreplace(free, start + seconds)
        waits.append(start - arrival)
    return np.array(waits)


def notes_on_the_verdict(result):
    return [note for note in result.notes if "verdict" in note]


def test_the_fewest_workers_match_a_separate_calculation(flood):
    result = plan(flood, strategies=["round-robin", "prefetch"], wait="95% < 45s")
    enough = next(
        count for count in range(1, 99) if np.mean(first_free_worker_waits(flood, count) < 45) >= 0.95
    )
    assert result.options[1].fewest_workers == result.team.workers == enough == 20
    waits = first_free_worker_waits(flood, enough)
    bakery = result.options[1].result.waits_by_key["Bakery"]
    assert bakery.longest == pytest.approx(waits[flood.keys == "Bakery"].max(), abs=0.01)


def test_a_focus_on_customers_changes_the_recommendation(flood):
    usual, fair = (
        plan(flood, 4, strategies="all", wait="95% < 300s", focus=focus) for focus in (None, "key")
    )
    assert usual.recommended.strategy == Strategy(prefetch=1)
    assert fair.recommended.strategy == STRATEGIES["queue-per-customer"]
    assert "for customer in customers" in fair.pika_code
    assert "“queue per customer”" in usual.drawback
    # The tasks are all alike, so two strategies have nothing to tell apart.
    assert len(usual.options) == len(STRATEGIES) - 2 and len(usual.left_out) == 2


def test_a_focus_on_order_recommends_a_strategy_that_keeps_it():
    generator = random.Random(1)
    workload = history((second, generator.uniform(0.1, 5), f"k{second % 3}", "") for second in range(200))
    result = plan(workload, strategies="all", wait="95% < 60s", focus="order")
    assert result.recommended.result.out_of_order == 0
    assert result.comparison["prefetch 1"].out_of_order > 0


def test_a_priority_queue_is_recommended_only_with_its_assumption():
    rows = [(0, 100, "", "")] * 9 + [(second, 1, "", "") for second in range(1, 400, 2)]
    result = plan(history(rows), strategies="all", wait="90% < 120s")
    assert result.recommended.strategy.needs
    assert result.recommended.fewest_workers < result.options[1].fewest_workers
    assert "assuming the producer knows which tasks are short" in result.title


def test_a_note_names_both_strategies_when_the_verdict_prefers_another():
    # Short tasks first finish the batch no sooner, but the average task is done earlier.
    batch = RecordedWorkload(np.arange(16) / 1000, np.array([10.0] * 8 + [1.0] * 8))
    result = plan(batch, 2, strategies=["prefetch", "priority-queue"])
    plain, prioritized = result.options
    assert plain.result.makespan == pytest.approx(prioritized.result.makespan, abs=0.01)
    assert result.recommended is plain
    assert result.comparison.verdict.winners == [prioritized.result]
    (note,) = notes_on_the_verdict(result)
    assert note.index(prioritized.name) < note.index(plain.name)
    assert result.comparison.verdict.deciding.noun in note


def test_the_note_mentions_the_target_when_the_verdict_s_winner_cannot_meet_it(flood):
    # A worker can hold a task from each customer's queue, so some tasks wait however many workers there are.
    strategies = ["prefetch", "queue-per-customer"]
    result = plan(flood, 3, strategies=strategies, wait="100% < 1s", focus="key")
    shared, separate = result.options
    assert separate.fewest is None
    assert separate.result.is_among(result.comparison.verdict.winners)
    assert result.recommended is shared
    (note,) = notes_on_the_verdict(result)
    assert "target" in note


def test_pools_are_compared_by_their_slots(flood):
    result = plan(flood, strategies=["prefetch", "prefetch=5,concurrency=5"], wait="95% < 45s")
    assert [option.fewest_workers for option in result.options] == [20, 4]
    assert [option.compared.slots for option in result.options] == [20, 20]


@pytest.mark.parametrize("seed", range(30))
def test_the_advice_is_true_of_any_workload(seed):
    generator = random.Random(seed)
    workload = random_history(seed)
    workers = generator.choice([None, None, 1, 3, [2, 5]])
    wait = generator.choice([None, "95% < 20s", "100% < 1s", "50% < 0s"])
    result = plan(workload, workers, strategies="all", wait=wait, progress=False)
    best = result.recommended
    assert len(result.options) + len(result.left_out) == len(STRATEGIES)
    assert result.title.startswith("Simulated") and result.drawback and result._repr_html_()
    assert not re.search(r"\b(nan|inf|None|1 workers|1 tasks)\b", str(result).partition("in pika")[0])
    for option in result.options:
        waits = option.result.facts.times.waits()
        compared = option.compared
        assert (compared.waited_median, compared.waited_95, compared.waited_longest) == pytest.approx(
            (waits.median, waits.p95, waits.longest)
        )
    winners = result.comparison.verdict.winners
    assert len(notes_on_the_verdict(result)) == (bool(winners) and not best.result.is_among(winners))
    # Simulating the advice separately must give the numbers that it quotes.
    team = result.team.workers
    again = plan(workload, team, strategies="all", wait=wait, progress=False).comparison[best.strategy.label]
    assert f"the longest wait is {duration(again.longest_wait)}" in result.reason
    if result.target is None:
        assert best.result.makespan <= 1.05 * min(option.result.makespan for option in result.options) + 0.05
        return
    on_time = np.mean([wait < result.target.seconds for wait in again.facts.times.waited.values()])
    assert (on_time >= result.target.share) == (
        f"with {team} worker" in result.title and "so that" in result.title
    )
    fewest = min(option.fewest_slots for option in result.options)
    if workers is None and fewest < math.inf:
        assert fewest <= team < fewest / 0.95
    if any(option.compared.on_time for option in result.options):
        assert best.compared.on_time


def test_no_smaller_team_meets_the_target_even_by_luck():
    generator = random.Random(3)
    workload = history(
        (second, generator.lognormvariate(0, 1), f"k{second % 5 * 11}", "") for second in range(90)
    )
    result = plan(workload, range(1, 31), strategies="queue-per-worker", wait="95% < 6s")
    met = [trial.on_time for trial in result.options[0].trials]
    assert not all(met[met.index(True) :])
    searched = plan(workload, strategies="queue-per-worker", wait="95% < 6s")
    assert searched.recommended.fewest_workers == met.index(True) + 1


@pytest.mark.parametrize(
    ("settings", "named"),
    [
        ({"strategies": "priority-queue"}, "all alike"),
        ({"strategies": ["prefetch", "ack=forgotten"]}, "ack=forgotten"),
        ({"strategies": "prefech"}, "Did you mean"),
        ({"strategies": []}, "strategies"),
        ({"strategies": "all", "prefetch": [5]}, "prefetch"),
        ({"strategies": "all", "redelivered": 0.1}, "redelivered"),
        ({"strategies": "prefetch", "focus": "class"}, "several classes"),
        ({"strategies": "prefetch", "focus": "safety"}, "safety"),
        ({"strategies": "all", "workers": range(1, 60)}, "at most 50"),
        ({"focus": "key"}, "focus"),
    ],
)
def test_impossible_questions_are_refused_by_name(flood, settings, named):
    with pytest.raises(UsageError, match=named):
        plan(flood, **settings)


def test_unusable_workloads_are_refused_before_any_task_is_made(flood, monkeypatch):
    monkeypatch.setattr(RecordedWorkload, "tasks", None)
    count = refusals.MAX_TASKS + 1
    with pytest.raises(UsageError, match="1,000,001 tasks"):
        plan(RecordedWorkload(np.arange(count, dtype=float), np.ones(count)), strategies="all")
    with pytest.raises(UsageError, match="not when they arrived"):
        plan(replace(flood, stand_in_share=1.0), strategies="all")


def test_the_chart_and_the_page_show_each_strategy_and_keep_names_as_text(flood):
    result = plan(flood, strategies="all", wait="95% < 45s")
    chart = charts.plan(result)
    assert chart.title == result.title
    assert (
        "20 with “prefetch 1”" in chart.sentence
        and "none found with “single active consumer”" in chart.sentence
    )
    assert "&lt;Florist&gt;" in result._repr_html_() and "<Florist>" not in result._repr_html_()


VIP = """
from labkit import Strategy

class Vip(Strategy):
    def queue_for(self, task, workers):
        return "vip" if task.key == "Bakery" else "rest"

    def queues_for(self, worker, queues):
        return ["vip"] if worker == 0 else ["rest"]
"""


def test_the_command_runs_a_user_s_strategy_and_saves_what_reproduces_it(flood, tmp_path, capsys):
    rows = zip(flood.arrivals, flood.seconds, flood.keys, strict=True)
    (tmp_path / "jobs.csv").write_text(
        "\n".join(["arrived,took,customer", *(f"{a},{b},{c}" for a, b, c in rows)])
    )
    (tmp_path / "mine.py").write_text(VIP)
    command = ["plan", str(tmp_path / "jobs.csv"), "--wait", "95% < 45s", "--json", "--save", str(tmp_path)]
    assert (
        cli.main([*command, "--strategy", "prefetch", "--strategy", f"{tmp_path / 'mine.py'}:Vip,prefetch=1"])
        == 0
    )
    printed = json.loads(capsys.readouterr().out)
    summary = [
        (row["strategy"], row["fewest_workers"], row["recommended"], row["simulated"]) for row in printed
    ]
    assert summary == [("prefetch 1", 20, True, True), ("Vip", 20, False, True)]
    with (tmp_path / "plan.csv").open(encoding="utf-8") as file:
        assert [list(row) for row in csv.DictReader(file)] == [list(row) for row in printed]
    with (tmp_path / "waits.csv").open(encoding="utf-8") as file:
        waits = {(row["strategy"], row["name"]): float(row["waited_longest"]) for row in csv.DictReader(file)}
    assert waits["Vip", "Bakery"] == 0 < waits["prefetch 1", "Bakery"]
    assert ("Vip", "'=Megastore") in waits
    space = {}
    exec(json.loads((tmp_path / "plan.ipynb").read_text())["cells"][1]["source"], space)
    assert [option.fewest_workers for option in space["result"].options] == [20, 20]


@pytest.mark.parametrize(("saved", "stays_simple"), [(4, True), (6, False)])
def test_only_a_saving_of_5_percent_justifies_a_more_complicated_strategy(flood, saved, stays_simple):
    result = plan(flood, strategies=["prefetch", "prefetch=1,priorities=1"], wait="95% < 45s", progress=False)
    simple, special = result.options
    simple = replace(simple, fewest=replace(simple.fewest, slots=100))
    special = replace(special, fewest=replace(special.fewest, slots=100 - saved))
    best = choose([special, simple], result.target, "time", has_team=False).best
    assert (best is simple) == stays_simple
