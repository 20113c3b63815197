"""The plan answers which prefetch and how many workers, in a table, a chart and files."""

import csv
import json
import subprocess
import sys
from dataclasses import replace
from pathlib import Path
from unittest.mock import Mock

import numpy as np
import pytest

from labkit import charts, tasks
from labkit.commands import cli
from labkit.compare import Comparison, Result
from labkit.errors import UsageError
from labkit.experiments.experiment import Experiment
from labkit.plan import Target, check, plan
from labkit.results.one_run.run import Run
from labkit.setup import bootstrap
from labkit.tasks import schedule
from labkit.tools.plan.worker_counts import bursts


@pytest.fixture(scope="module")
def hourly(tmp_path_factory):
    """Four bursts of 60 uneven tasks, an hour apart."""
    random = np.random.default_rng(5)
    path = tmp_path_factory.mktemp("workload") / "hourly.csv"
    rows = [f"{3600 * hour},{took:.2f}" for hour in range(4) for took in random.uniform(0.2, 9, 60)]
    path.write_text("\n".join(["arrived,took", *rows]))
    return path


def test_the_fewest_workers_that_meet_a_target_are_found(hourly):
    workload = tasks.read(hourly)
    made = plan(workload, wait="95% < 30s")
    best = made.best
    assert best.on_time and best.waited_95 < 30
    assert made.title == (
        f"Simulated: With {best.workers} workers and prefetch 1, 95% of the tasks wait less than 30 s"
    )
    fewer = plan(workload, best.workers - 1, wait="95% < 30s")
    assert not any(one.on_time for one in fewer.settings)
    assert "can't start 95% of the tasks within 30 s" in fewer.title


def test_the_title_says_how_much_longer_bursts_take_without_a_prefetch_limit(hourly):
    made = plan(tasks.read(hourly), speeds=[1, 1, 1, 0.5])
    by_prefetch = {one.prefetch: one for one in made.settings}
    assert made.best.prefetch == 1
    times = by_prefetch[None].burst_median / by_prefetch[1].burst_median
    assert times > 1.2
    assert f"{times:.1f} times as long with no prefetch limit" in made.title


def test_plan_and_compare_find_the_same_bursts():
    uneven = np.concatenate(
        [start + np.arange(count) * 2.0 for start, count in ((0, 5), (900, 3), (1500, 40))]
    )
    workload = tasks.read([{"arrived": at, "took": 1} for at in uneven])
    assert bursts(workload.arrivals) == [0, 5, 8, 48]
    assert schedule.bursts(list(workload)) == [range(5), range(5, 8), range(8, 48)]
    assert bursts(np.repeat([0.0, 3600, 7200], 50)) == [0, 50, 100, 150]
    steady = np.cumsum(np.random.default_rng(1).exponential(1.0, 10_000))
    assert bursts(steady) == [0, 10_000]


def test_short_tasks_that_are_minutes_apart_are_no_burst():
    morning = [300 * number for number in range(20)]
    pairs = [86_400 * day + second for day in range(1, 8) for second in (0, 1)]
    made = plan(tasks.read([{"arrived": at, "took": 4} for at in [*morning, *pairs]]), [1, 2])
    assert not made.by_burst
    assert made.best.burst_longest is None
    assert "burst" not in str(made)
    assert range(20) in schedule.bursts(list(made.workload))
    assert range(20) not in schedule.bursts(list(made.workload), seconds_per_dot=0.1)


def test_single_tasks_between_bursts_do_not_count_as_bursts():
    rows = [{"arrived": 3600 * hour, "took": 6} for hour in range(3) for _ in range(20)]
    rows += [{"arrived": 3600 * hour + at, "took": 6} for hour in range(3) for at in (1200, 2400)]
    made = plan(tasks.read(rows), 2, prefetch=[1])
    assert "Half of the 3 bursts are done within 60 s" in made.text


def test_a_worker_does_not_hold_more_work_than_there_is():
    made = plan(tasks.read([{"arrived": at, "took_s": took} for at, took in enumerate([5, 700, 5])]), 1)
    assert made.setting(1, 10).held == 710
    assert "may hold" not in str(made)


def test_a_log_of_steady_arrivals_in_whole_seconds_has_no_bursts():
    times = np.datetime64("2026-11-02T09:00:00") + np.repeat(np.arange(60), 5).astype("timedelta64[s]")
    workload = tasks.read([{"received": str(time), "runtime": 0.1} for time in times])
    assert bursts(workload.arrivals) == [0, 300]
    assert workload.arrivals[:6].tolist() == pytest.approx([0, 0.2, 0.4, 0.6, 0.8, 1])


def steady(count, every, took):
    return tasks.read([{"arrived": every * at, "took": took} for at in range(count)])


@pytest.mark.parametrize(
    ("workload", "settings", "said"),
    [
        ((6000, 10, 2.0), {"prefetch": [5000]}, "hold a task for 2.8 h. If a task isn't acknowledged"),
        ((6000, 10, 2.0), {"prefetch": [5000]}, "Use a prefetch of at most 720."),
        ((6000, 10, 2.0), {"prefetch": [5000], "speeds": [0.5]}, "Use a prefetch of at most 360."),
        ((50, 100, 2900.0), {"prefetch": [1]}, "Set RabbitMQ's consumer_timeout to more than 48.3 min."),
        ((50, 10, 2.0), {"prefetch": [1]}, "Adding workers wouldn't help, because no task has to wait."),
        ((50, 0, 2.0), {"prefetch": [100]}, "more workers during a backlog wouldn't help"),
    ],
)
def test_the_notes_name_the_time_limit_of_rabbitmq_and_workers_that_would_not_help(workload, settings, said):
    made = plan(steady(*workload), None if "speeds" in settings else 2, **settings)
    assert said in " ".join(made.notes)
    assert said in str(made)


def test_the_best_prefetch_is_one_with_which_rabbitmq_takes_no_task_back():
    made = plan(steady(50, 0, 300.0), 2, prefetch=[10, 4])
    assert made.best.prefetch == 4
    assert "at most 4." in " ".join(made.notes)


def test_a_burst_does_not_end_before_its_longest_task():
    rows = [{"arrived": 3600 * hour, "took": took} for hour in range(3) for took in (1, 1, 1, 50)]
    assert "a burst takes as long as its longest task" in " ".join(plan(tasks.read(rows), 4).notes)


def test_for_tasks_that_arrive_all_day_the_title_speaks_of_waiting_and_not_of_bursts():
    """The nights are pauses, but the day's tasks are done at its end with any number of workers."""
    random = np.random.default_rng(3)
    rows = [
        {"arrived": 86_400 * day + at, "took": took}
        for day in range(5)
        for at, took in zip(random.uniform(28_800, 64_800, 200), random.exponential(300, 200), strict=True)
    ]
    made = plan(tasks.read(rows), 3)
    assert len(made.bursts) == 6 and "burst" not in made.text
    assert made.title.startswith("Simulated: With 3 workers and prefetch 1, 95% of the tasks wait up to ")
    assert "times as long with" in made.title


def test_tasks_that_never_wait_are_not_said_to_wait_up_to_zero_seconds():
    made = plan(tasks.read([{"arrived": 10 * at, "took": 1} for at in range(9)]), 2)
    assert made.text == (
        "Simulated: With 2 workers and prefetch 1, 95% of the tasks start immediately; the prefetch makes no"
        " difference. No task has to wait, and the workers are busy 5.6% of the time."
    )


@pytest.mark.parametrize(
    ("text", "target"),
    [
        ("95% < 30s", Target(0.95, 30)),
        ("99.9 % < 2 min", Target(0.999, 120)),
        ("50<=500ms", Target(0.5, 0.5)),
    ],
)
def test_a_target_can_be_written_in_several_ways(text, target):
    found = Target.parse(text)
    assert (found.share, found.seconds) == (pytest.approx(target.share), target.seconds)


@pytest.mark.parametrize("text", ["soon", "95%", "0% < 3s", "200% < 3s", "95% < 3 parsecs"])
def test_an_invalid_target_is_refused(text):
    with pytest.raises(UsageError, match="not a valid target"):
        Target.parse(text)


def test_the_chart_shows_the_week_where_the_file_has_dates():
    random = np.random.default_rng(2)
    times = np.datetime64("2026-11-02") + np.sort(random.integers(0, 14 * 86_400, 3_000)).astype(
        "timedelta64[s]"
    )
    workload = tasks.read([{"received": str(time), "runtime": 90.0} for time in times])
    made = plan(workload, [2, 3])
    assert set(made.by_hour(made.best)) <= set(range(168))
    chart = charts.plan(made)
    assert chart.title == made.title
    assert {"Mon", "Sun"} <= {label.get_text() for axes in chart.axes for label in axes.get_xticklabels()}


def test_the_distances_in_the_chart_are_those_between_the_numbers_of_workers():
    workload = tasks.read([{"arrived": at, "took": 2.5} for at in range(90)])
    (line,) = charts.plan(plan(workload, [4, 5, 8], prefetch=[1])).axes[0].get_lines()
    assert list(line.get_xdata()) == [4, 5, 8]


def test_the_details_of_a_comparison_say_which_number_of_workers_they_describe():
    assert "With 3 workers, no task has to wait" in plan(steady(9, 1, 2.5), [1, 3]).text


def test_the_chart_has_hours_only_if_tasks_wait_in_some():
    rare, often = (
        plan(tasks.read([{"arrived": gap * at, "took": 2.5} for at in range(9_000)]), [1, 2])
        for gap in (600, 1)
    )
    assert not any(rare.by_hour(rare.best).values())
    assert len(charts.plan(rare).axes) == len(charts.plan(often).axes) - 1


def test_only_reading_a_table_imports_pandas():
    """It takes half a second, or more."""
    modules = "labkit.lab, labkit.plan, labkit.compare, labkit.judge, labkit.playground, labkit.tasks.reading.saved_run"
    code = f"import sys, {modules}; sys.exit('pandas' in sys.modules)"
    assert subprocess.run([sys.executable, "-c", code], timeout=120).returncode == 0


@pytest.mark.parametrize("name", ["plan.csv", "plan.ipynb"])
def test_the_command_overwrites_its_own_files_and_no_others(hourly, tmp_path, capsys, name):
    command = ["plan", str(hourly), "--workers", "2", "--no-check", "--save", str(tmp_path)]
    assert cli.main(command) == cli.main(command) == 0
    (tmp_path / name).write_text("changed")
    assert cli.main(command) == 1
    assert "would be overwritten" in capsys.readouterr().err
    assert (tmp_path / name).read_text() == "changed"


def test_the_command_saves_the_table_the_chart_and_a_notebook(hourly, tmp_path, monkeypatch, capsys):
    saved = tmp_path / "plan"
    arguments = ["plan", str(hourly), "--speeds", "1,1,1,0.5", "--redelivered", "10%", "--no-check"]
    assert cli.main([*arguments, "--save", str(saved)]) == 0
    assert "240 tasks spanning 3.0 h. The arrival time is `arrived`. The duration is `took`" in " ".join(
        capsys.readouterr().out.split()
    )
    with (saved / "plan.csv").open() as file:
        rows = list(csv.DictReader(file))
    assert list(rows[0]) == ["workers", "prefetch", "waited_median", "waited_95", "waited_longest", "busy"]
    assert [row["prefetch"] for row in rows] == ["1", "10", "none"]
    notebook = json.loads((saved / "plan.ipynb").read_text())
    space = {}
    exec("".join(notebook["cells"][1]["source"]).removesuffix("result"), space)  # as a cell would
    assert [one.waited_95 for one in space["result"].settings] == pytest.approx(
        [float(row["waited_95"]) for row in rows], abs=0.001
    )
    assert (saved / "plan.png").read_bytes().startswith(b"\x89PNG")
    monkeypatch.setattr(bootstrap, "ensure_environment", lambda _: bootstrap.say("Installing 50 packages"))
    cli.main([*arguments, "--json"])
    printed = json.loads(capsys.readouterr().out)
    assert [list(row) for row in printed] == [list(rows[0])] * 3


@pytest.mark.parametrize("prefetch", [1, None])
def test_the_model_agrees_with_a_recorded_run_on_a_real_broker(hourly, prefetch, monkeypatch):
    """The runs were saved from ``check(made, lab, seconds=3)``. A new run would depend on the machine's load."""
    run = Run.load(Path(__file__).with_name(f"checked-prefetch-{prefetch or 'none'}.jsonl"))
    compare = Mock(return_value=Comparison((Result.from_run(run),)))
    monkeypatch.setattr("labkit.compare.model_check.trial_race.run_comparison", compare)
    made = plan(tasks.read(hourly), speeds=[1, 1, 1, 0.5], prefetch=[prefetch])
    checked = check(made, Mock(), seconds=3)
    assert [strategy.prefetch for strategy in compare.call_args.args[1].strategies] == [prefetch]
    assert checked.tasks == run.counts.done >= 55
    assert checked.speed_up > 15
    assert (checked.broker_median, checked.broker_95) == pytest.approx(
        (checked.model_median, checked.model_95), rel=0.05
    )


def test_a_check_on_a_busy_computer_says_how_much_longer_the_tasks_took(lab, hourly, monkeypatch):
    """The workers here are slower than planned, as on a computer that is busy with something else."""
    made = plan(tasks.read(hourly), speeds=[1, 1, 1, 0.5], prefetch=[1])
    add_workers = Experiment.add_workers

    def add_slow_workers(experiment, queue, team, **arguments):
        slow = [replace(settings, seconds_per_dot=1.7 * settings.seconds_per_dot) for settings in team]
        return add_workers(experiment, queue, slow, **arguments)

    monkeypatch.setattr(Experiment, "add_workers", add_slow_workers)
    checked = check(made, lab, seconds=3)
    assert checked.model_95 > 1.5 * checked.planned_95
    assert checked.broker_95 > 1.5 * checked.planned_95
    assert not checked.shown and str(checked).startswith("The check is inconclusive: ")
    assert "longer than planned" in str(replace(checked, longer=0.3))
    assert "the busiest part (60 of 240 tasks)" in str(replace(checked, longer=0.0, tasks=60))
    assert "Across the whole workload, the 95th percentile is" in str(replace(checked, longer=0.0, tasks=60))


def test_a_plan_for_durations_alone_compares_the_total_time(tmp_path):
    workload = tasks.read([5, 1, 5, 1])
    assert plan(workload).numbers == [1, 2, 4]
    assert "all tasks are done in 12 s with 1 worker, 6.0 s with 2 and 5.0 s with 4" in plan(workload).title
    two = plan(workload, 2, prefetch=[1, None])
    assert two.title.endswith("all tasks are done in 6.0 s, or 1.7 times as long with no prefetch limit")
    assert "Total time" in str(two)
    table = two.to_csv(tmp_path / "plan.csv").read_text().splitlines()
    assert [line.rpartition(",")[2] for line in table] == ["total_time", "6.0", "10.0"]
