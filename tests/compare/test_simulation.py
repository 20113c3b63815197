"""A simulated comparison is measured like a race, says that it is simulated, and refuses what it would get wrong."""

import csv

import numpy as np
import pytest
from support.compare.plans import plan_for

from labkit import Strategy, charts, tasks
from labkit.compare import SCENARIOS, STRATEGIES, Comparison, Fault, Result, simulate
from labkit.errors import UsageError
from labkit.results.one_run.run import Run
from labkit.tasks.reading.recorded import RecordedWorkload


def test_a_verdict_and_its_chart_do_not_write_the_record():
    """For a large workload, that would take ten times as long as the replay."""
    comparison = simulate(list(STRATEGIES), scenario="short-behind-long")
    assert str(comparison) and charts.comparison(comparison)
    assert not any("ledger" in vars(result.facts) for result in comparison)


def test_everything_that_shows_a_simulated_result_says_so(tmp_path):
    comparison = simulate(scenario="uneven")
    assert [round(result.makespan) for result in comparison] == [18, 15, 13]
    saved = [Run.load(run.save(tmp_path / "run.jsonl")) for run in comparison.runs]
    loaded = Comparison(tuple(map(Result.from_run, saved)))
    assert loaded.text == comparison.text
    texts = [comparison.headline, str(loaded).splitlines()[0], saved[0].summary(), saved[0].explain()]
    texts += [draw().sentence for draw in charts.comparison_charts(comparison).values()]
    texts.append(charts.timeline(saved[0]).sentence)
    assert len(texts) == 9
    assert all("simulated" in text.lower() for text in texts)
    with comparison.to_csv(tmp_path / "table.csv").open(encoding="utf-8") as file:
        assert [row["simulated"] for row in csv.DictReader(file)] == ["1"] * 3


def with_arguments(arguments):
    return type("Mine", (Strategy,), {"queue_arguments": lambda self, queue: arguments})()


def with_settings(settings):
    return type("Mine", (Strategy,), {"settings_for": lambda self, worker, speeds: settings})()


@pytest.mark.parametrize(
    ("strategy", "named"),
    [
        (with_arguments({"x-message-ttl": 1000}), "x-message-ttl"),
        (with_arguments({"x-max-length": 5, "x-made-up": 1}), "x-made-up"),
        (with_arguments({"x-queue-type": "stream"}), "stream"),
        (with_settings({"crash_in": 2}), "crash_in"),
        (with_settings({"handlers": {"dots": print}}), "handlers"),
        ("ack=forgotten", "ack=forgotten"),
        ("publish_first=yes", "publish_first"),
        ("priority-queue,queue_type=quorum", "priorities on a quorum queue"),
        ("queue-per-worker,hashing=exchange", "consistent-hash exchange"),
    ],
)
def test_what_the_model_would_ignore_is_refused_by_name(strategy, named):
    assert plan_for([strategy], scenario="uneven").seconds > 0
    with pytest.raises(UsageError, match=named):
        simulate([strategy], scenario="uneven")


def test_faults_and_cpu_bound_tasks_are_refused_by_name():
    with pytest.raises(UsageError, match="'crash'"):
        simulate(scenario="uneven", faults=[Fault("crash", "worker-1", after=1)])
    with pytest.raises(UsageError, match="'sum'"):
        simulate(workload=[tasks.arithmetic("sum", 1, 10)])


def test_the_model_takes_more_queues_than_a_race():
    workload = [tasks.timed(1, key=f"customer {number}") for number in range(100)]
    with pytest.raises(UsageError, match="100 queues"):
        plan_for(["queue-per-customer"], workload)
    assert simulate(["queue-per-customer"], workload)[0].done == 100


@pytest.mark.parametrize(
    ("workers", "strategy", "is_short"),
    [(2, "prefetch", True), (8, "prefetch", False), (2, "prefetch=4,concurrency=4", False)],
)
def test_a_shortage_names_the_workers_that_keep_up(workers, strategy, is_short):
    workload = [tasks.timed(10, delay=1) for _ in range(501)]
    shortage = plan_for([strategy], workload, workers, seconds_per_dot=1).shortage
    assert ("about 11 workers" in shortage) == bool(shortage) == is_short


def test_no_built_in_scenario_has_too_few_workers():
    assert not any(plan_for(scenario=name).shortage for name in SCENARIOS)


def test_a_recorded_task_can_last_for_days():
    workload = RecordedWorkload(np.array([0.0, 1.0]), np.array([200_000.0, 5.0]))
    (result,) = simulate(["prefetch"], workload, 1)
    assert result.makespan == pytest.approx(200_005)
