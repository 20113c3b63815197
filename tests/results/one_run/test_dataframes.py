"""The DataFrames of runs and comparisons hold the same facts as the verdicts."""

import math
import pickle
import re
import subprocess
import sys
from dataclasses import replace

import numpy as np
import pandas as pd
import pytest
from support.commands.terminal import ROOT
from support.project.manual import page
from support.results import simulated_runs, tapped_runs
from support.results.simulated_experiments import Experiment

from labkit import Run, Strategy, tasks
from labkit.compare import Comparison, Fault, Result, simulate
from labkit.errors import UsageError
from labkit.ledger import Kind, Ledger

SAVED_RUNS = sorted((ROOT / "tests" / "stored").rglob("*.jsonl"))
NAN = math.nan


def check_against_facts(run):
    facts = run.facts
    frame = run.to_dataframe().set_index("task")
    deliveries = run.to_dataframe("delivery")
    outcomes = {outcome.value: count for outcome, count in facts.counts.by_outcome() if count}
    assert frame.outcome.value_counts().to_dict() == outcomes
    assert (frame.times_done > 1).sum() == facts.counts.done_twice
    assert frame.deliveries.sum() == len(deliveries) == sum(facts.deliveries_per_worker.values())
    assert deliveries.redelivered.sum() == facts.redelivered
    assert set(frame.index[frame.out_of_order]) == facts.out_of_order
    assert (frame.worker.isna() == (frame.deliveries == 0)).all()
    assert not (frame.started < frame.delivered - 1e-9).any() and not (deliveries.duration < 0).any()
    assert frame.wait.dropna().to_dict().items() <= facts.times.waited.items()
    assert frame.time_to_finish.dropna().to_dict().items() <= facts.times.took.items()
    assert frame.finished.count() == len(facts.times.finished)
    if not any(record.work_hidden for record in facts.records.values()) and frame.published.notna().all():
        assert frame.wait.count() == len(facts.times.waited)
        assert frame.time_to_finish.dropna().to_dict() == facts.times.took
        done = deliveries.query("outcome == 'done'")
        assert done.worker.value_counts().to_dict() == {
            name: n for name, n in facts.tasks_per_worker.items() if n
        }
        first = done.sort_values("ended").drop_duplicates("task").set_index("task")
        assert first.worker.to_dict() == frame.worker[frame.finished.notna()].to_dict()
        assert first.ended.to_dict() == pytest.approx(frame.finished.dropna().to_dict())


def test_any_experiment_s_rows_agree_with_its_facts():
    for seed in range(60):
        check_against_facts(Experiment(seed).run())


@pytest.mark.parametrize("path", SAVED_RUNS, ids=lambda path: f"{path.parent.name}/{path.name}")
def test_every_saved_format_has_the_same_columns_and_types(path):
    run = Run.load(path)
    empty = Run("", Ledger())
    check_against_facts(run)
    assert run.to_dataframe().dtypes.equals(empty.to_dataframe().dtypes)
    loads = run.loads.to_dataframe()
    assert loads.dtypes.equals(empty.loads.to_dataframe().dtypes)
    assert sorted({*loads.seconds}) == [sample.time - run.facts.first_task for sample in run.loads.samples]


def test_a_crash_shows_in_the_tasks_and_in_their_deliveries():
    events = [
        *((9, Kind.CONNECTED, None, worker, "manual") for worker in ("Ada", "Ben")),
        *((10, Kind.PUBLISHED, task, None, None) for task in "abc"),
        *((11, Kind.DELIVERED, task, "Ada", None) for task in "ab"),
        (12, Kind.STARTED, "a", "Ada", None),
        (13, Kind.CRASHED, None, "Ada", None),
        (14, Kind.REDELIVERED, "a", "Ben", None),
        (15, Kind.STARTED, "a", "Ben", None),
        (18, Kind.FINISHED, "a", "Ben", None),
        (18, Kind.ACKNOWLEDGED, "a", "Ben", None),
    ]
    run = Run("", Ledger.from_events(events))
    frame = run.to_dataframe()
    np.testing.assert_equal(
        frame.loc[:, "published":"time_to_finish"].to_numpy(),
        [[0, 1, 2, 8, 2, 3, 8], [0, 1, *[NAN] * 5], [0, *[NAN] * 6]],
    )
    assert frame.worker.fillna("").tolist() == ["Ben", "Ada", ""]
    assert frame[["key", "task_class", "priority", "cost"]].isna().all(axis=None)
    deliveries = run.to_dataframe("delivery")
    assert deliveries.outcome.tolist() == ["requeued", "requeued", "done"]
    np.testing.assert_equal(deliveries[["delivery", "duration"]].to_numpy(), [[1, 1], [1, NAN], [2, 3]])


@pytest.mark.parametrize("make", tapped_runs.ALL)
def test_the_rows_of_a_tapped_run_agree_with_its_facts(make):
    check_against_facts(Run("", make()))


@pytest.mark.parametrize("make", [tapped_runs.several, tapped_runs.handed_over])
def test_a_start_that_the_tap_can_t_see_is_missing(make):
    run = Run("", make())
    for per in ("task", "delivery"):
        frame = run.to_dataframe(per)
        assert frame.delivered.notna().any() and frame[["started", "duration"]].isna().all(axis=None)


@pytest.mark.parametrize("scenario", ["short-behind-long", "order", "pool"])
@pytest.mark.parametrize("per", ["task", "delivery"])
def test_a_simulated_run_has_the_rows_of_its_ledger(scenario, per):
    for run in simulate(scenario=scenario).runs:
        pd.testing.assert_frame_equal(
            run.to_dataframe(per), Run("", run.ledger, about=run.about).to_dataframe(per)
        )


def test_changing_a_frame_leaves_the_result_alone():
    (run,) = simulate(["prefetch"], [10, 10], 1, overhead=0).runs
    frame = run.to_dataframe()
    frame.loc[:, "started"] = 99.0
    assert frame.delivered.tolist() == run.to_dataframe().started.tolist() == [0, 1]


@pytest.mark.parametrize("seed", range(4))
def test_every_statistic_of_a_comparison_follows_from_its_tasks(seed):
    comparison = simulate(["round-robin", "priority-queue"], tasks.poisson(100 + 77 * seed, seed=seed), 2)
    summary = comparison.to_dataframe().set_index("strategy")
    for strategy, frame in comparison.to_dataframe("task").groupby("strategy"):
        for prefix, group in [
            ("", frame),
            *((f"class_{name}_", own) for name, own in frame.groupby("task_class")),
        ]:
            for time, seconds in {"waiting": group.wait, "finish": group.time_to_finish}.items():
                tail = np.percentile(seconds, [95, 99, 100], method="inverted_cdf")
                names = ("mean", "median", "95_percent", "99_percent", "longest")
                actual = [summary.loc[strategy, f"{prefix}{time}_{name}_seconds"] for name in names]
                assert actual == pytest.approx([seconds.mean(), seconds.median(), *tail])


def test_a_comparison_s_frame_is_its_csv_file(tmp_path):
    comparison = simulated_runs.crash()
    frame = comparison.to_dataframe()
    saved = pd.read_csv(comparison.to_csv(tmp_path / "table.csv"))
    pd.testing.assert_frame_equal(frame, saved.astype(frame.dtypes), atol=1e-6)
    assert frame.strategy[frame.winner].tolist() == [result.name for result in comparison.winners]
    assert (frame.missing == 0).tolist() == [result.complete for result in comparison]


def test_losing_tasks_doesn_t_improve_the_ratio_to_the_ideal():
    results = tuple(replace(result, greedy=1.0) for result in simulated_runs.crash())
    frame = Comparison(results).to_dataframe()
    assert frame.lost.any() and frame.ratio_to_greedy.isna().equals(frame.done < frame.published)


def test_unknown_waits_are_missing_from_a_comparison():
    comparison = Comparison((Result.from_run(Run("mine", tapped_runs.several())),))
    assert comparison.to_dataframe().filter(like="waiting").isna().all(axis=None)


def test_strategies_with_the_same_name_stay_apart():
    comparison = simulate([Strategy(name="mine"), Strategy(name="mine", prefetch=1)], [1, 2, 3])
    assert comparison.to_dataframe("task").groupby("strategy").size().tolist() == [3, 3]
    with pytest.raises(UsageError, match="'tasks'"):
        comparison.to_dataframe("tasks")


def test_the_manual_names_every_column():
    comparison = simulate(["prefetch"], [1])
    frames = [
        *map(comparison.to_dataframe, ["strategy", "task", "delivery"]),
        comparison.runs[0].loads.to_dataframe(),
    ]
    columns = {re.sub(r"^(?:waiting|finish)_(.+)_seconds", r"\1", name) for frame in frames for name in frame}
    section = page("results.md").split("\n## Columns of DataFrames and CSV files\n")[1].partition("\n## ")[0]
    assert columns <= {*re.findall(r"`(\w+)`", section)}


def test_pandas_is_imported_only_for_a_frame():
    code = """import sys
from labkit.compare import simulate, study
comparison = simulate(scenario="uneven")
print(comparison, study(workload="poisson:count=50", seeds=2))
assert "pandas" not in sys.modules
assert len(comparison.to_dataframe()) == 3"""
    subprocess.run([sys.executable, "-X", "utf8", "-c", code], cwd=ROOT, check=True, capture_output=True)


@pytest.mark.realtime
def test_the_tasks_and_loads_of_a_real_race_share_a_clock(lab):
    race = lab.compare(
        ["round-robin"], [8] * 8, 2, seconds_per_dot=0.1, faults=[Fault("crash", "worker-1", after=1)]
    )
    (run,) = race.runs
    check_against_facts(run)
    frame = run.to_dataframe()
    assert frame.deliveries.max() == 2 and frame.published.min() == 0
    assert frame.finished.max() == pytest.approx(run.makespan)
    loads = run.loads.to_dataframe()
    assert loads.seconds.max() == run.loads.samples[-1].time - run.facts.first_task
    assert loads.unacknowledged.max() > 0
    for per in ("strategy", "task"):
        assert pickle.loads(pickle.dumps(race)).to_dataframe(per).equals(race.to_dataframe(per))
