"""Studies: their curves against queueing theory, their statistics, and their check on the broker."""

import csv
import math
import os
import threading
from dataclasses import dataclass, replace

import numpy as np
import pytest

from labkit import Strategy, tasks
from labkit.bench.curves import STRATEGIES, study_with_simpy
from labkit.compare import Fault, simulate, study
from labkit.compare.studies import checking, running, sampling
from labkit.compare.studies.design import design_study
from labkit.errors import UsageError
from labkit.results.curves.chance import critical_t
from labkit.results.curves.curves import WORK

WAIT = "waiting_mean_seconds"
FINISH = "finish_mean_seconds"
# Next to tasks of 10 s, the broker's own delay vanishes.
LONG = "poisson:mean=10s"
MEAN = 10


def erlang_wait(workers, utilization):
    """Return the average wait in an M/M/c queue, in mean durations."""
    load = workers * utilization
    all_busy = load**workers / math.factorial(workers) / (1 - utilization)
    some_idle = sum(load**busy / math.factorial(busy) for busy in range(workers))
    return all_busy / (some_idle + all_busy) / (workers - load)


def means(result, column):
    return np.array([[point.estimates[column].mean for point in points] for points in result.points])


def marks(result, name):
    return [[getattr(point, name) for point in points] for points in result.points]


# --- theory ----------------------------------------------------------------------------------


def test_the_curves_match_the_formulas_and_the_reference_numbers():
    utilizations = [0.5, 0.8, 0.9]
    result = study(STRATEGIES, f"{LONG},count=30000", 4, vary={"utilization": utilizations})
    finish = means(result, FINISH) / MEAN
    assert finish[:, 0] == pytest.approx([1 / (1 - load) for load in utilizations], rel=0.06)
    assert finish[:, 4] == pytest.approx([1 + erlang_wait(4, load) for load in utilizations], rel=0.04)
    # Round-robin, two choices and shortest queue, from an independent simulation of 500,000 tasks
    assert finish[:2, 1:4] == pytest.approx(np.array([[1.43, 1.32, 1.16], [3.27, 2.30, 1.95]]), rel=0.04)
    assert finish[2, 1:4] == pytest.approx([6.61, 3.63, 3.25], rel=0.1)
    assert marks(result, "wins") == [[False] * 4 + [True]] * 3
    assert np.all(marks(result, "settles"))


def test_more_workers_at_the_same_utilization_follow_the_formula():
    result = study("prefetch", f"{LONG},count=20000,utilization=0.7", vary="workers=1,2,8")
    assert means(result, WAIT)[:, 0] / MEAN == pytest.approx(
        [erlang_wait(n, 0.7) for n in (1, 2, 8)], rel=0.07
    )


def test_constant_durations_halve_the_wait():
    result = study("prefetch", f"{LONG},durations=constant,utilization=0.6", 1, seeds=10)
    assert means(result, WAIT)[0, 0] / MEAN == pytest.approx(erlang_wait(1, 0.6) / 2, rel=0.05)


def test_the_benchmark_runs_the_same_study_in_simpy():
    ours = means(study(STRATEGIES, f"{LONG},count=4000", 4, vary="utilization=0.6", seeds=4), WAIT)[0] / MEAN
    assert list(study_with_simpy([0.6], 4, 4000).values()) == pytest.approx(ours, rel=0.15)


def test_the_warm_up_is_discarded():
    design = design_study("random", f"{LONG},count=300,utilization=0.9", 4, seeds=60)
    setups = [design.setup(0, seed) for seed in range(60)]

    def wait(warm_up):
        runs = [sampling.simulate_setup(setup, 0, warm_up, is_poisson=True) for setup in setups]
        return np.mean([samples[0][WAIT] for samples in runs])

    assert (design.warm_up(0), len(setups[0].tasks)) == (600, 900)
    assert wait(warm_up=600) > 1.15 * wait(warm_up=0)


@pytest.mark.parametrize(
    "strategy", ["round-robin", "priority-queue", "prefetch=3,concurrency=2", "two-choices"]
)
def test_the_fast_measures_equal_those_of_a_comparison(strategy):
    setup = design_study(strategy, "poisson:count=300", speeds=[1, 1, 0.5]).setup(0, 0)
    (fast,), (slow,) = (sampling.simulate_setup(setup, 0, is_poisson=choice) for choice in (True, False))
    assert fast == pytest.approx(slow, nan_ok=True)


# --- chance ----------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("freedom", "risk", "size"), [(1, 0.05, 12.706), (2, 0.05, 4.303), (9, 0.05, 2.262), (30, 0.01, 2.750)]
)
def test_critical_values_match_the_printed_tables(freedom, risk, size):
    assert critical_t(freedom, risk) == pytest.approx(size, abs=0.001)


class Mirrored(Strategy):
    """As good as "random", but with other choices."""

    def choose_queue(self, task, loads, random):
        return int(random.random() * 1000) % len(loads)


UTILIZATIONS = [0.4, 0.7]


def study_of_equals(repeat):
    workload = f"{LONG},count=300,seed={10 * repeat}"
    return study(["random", Mirrored(prefetch=1)], workload, 2, vary={"utilization": UTILIZATIONS})


def hits_and_winners(results):
    """Return the share of the bands that hold the M/M/1 time to finish, and how many studies name a winner."""
    hits = [
        point.estimates[FINISH].low <= MEAN / (1 - point.value) <= point.estimates[FINISH].high
        for result in results
        for point, _ in result.points
    ]
    return np.mean(hits), sum(np.any(marks(result, "wins")) for result in results)


def randomly_routed(shape, warm_up, count):
    """Return the average waits and durations of two workers' tasks, by study, utilization, strategy and seed.

    This is Lindley's recursion on all runs at once. As in a study, the strategies get the same tasks for a seed.
    """
    random = np.random.default_rng(0)
    per_seed = (shape[0], 1, 1, shape[3])
    mean_gaps = MEAN / (2 * np.reshape(UTILIZATIONS, (-1, 1, 1)))
    backlogs = np.zeros((2, *shape))
    waits = np.zeros(shape)
    work = np.zeros(shape)
    for task in range(warm_up + count):
        backlogs = np.maximum(backlogs - mean_gaps * random.exponential(1, per_seed), 0)
        durations = random.exponential(MEAN, per_seed)
        is_first = random.random(shape) < 0.5
        chosen = np.array([is_first, ~is_first])
        if task >= warm_up:
            waits += (backlogs * chosen).sum(axis=0)
            work += durations
        backlogs += durations * chosen
    return waits / count, work / count


def test_across_1000_studies_the_bands_hold_the_truth_and_equals_rarely_win():
    template = study_of_equals(0)
    warm_up = design_study("random", f"{LONG},count=300,utilization=0.7", 2).warm_up(0)
    waits, durations = randomly_routed((1000, *template.samples[WAIT].shape), warm_up, 300)
    results = [
        replace(template, samples={**template.samples, WAIT: wait, WORK: work, FINISH: wait + work})
        for wait, work in zip(waits, durations, strict=True)
    ]
    hit_share, winners = hits_and_winners(results)
    assert template.quantity.column == WAIT
    assert 0.92 <= hit_share <= 0.98
    assert winners <= 0.06 * 1000


def test_whole_studies_of_equals_are_independent_and_hold_the_truth():
    results = [study_of_equals(repeat) for repeat in range(12)]
    waits = np.array([result.samples[WAIT] for result in results])
    hit_share, winners = hits_and_winners(results)
    assert len(np.unique(waits)) == waits.size
    assert hit_share >= 0.75 and winners <= 2  # twelve studies can only show a gross error


def test_a_difference_that_depends_on_the_seed_has_no_winner():
    strategies = ["prefetch=2", "prefetch=3"]
    races = [simulate(strategies, tasks.random(24, seed, 1, 30), 4) for seed in (0, 4)]
    assert {first.makespan < second.makespan for first, second in races} == {True, False}
    assert marks(study(strategies, tasks.random(24, 0, 1, 30), 4, seeds=10), "wins") == [[False, False]]


def test_one_seed_of_a_random_workload_never_has_a_winner():
    result = study(["random", "prefetch"], LONG, 4, seeds=1)
    assert result.leaders == [[1]]
    assert result.may_be_chance and marks(result, "wins") == [[False, False]]


# --- what is varied --------------------------------------------------------------------------


def test_points_whose_backlog_keeps_growing_are_marked():
    # With round-robin, the slow worker is overloaded from 31% on.
    result = study(["round-robin", "prefetch"], speeds=[1, 1, 1, 0.25], vary="utilization=20%,40%,100%")
    assert marks(result, "settles") == [[True, True], [False, True], [False, False]]
    assert marks(result, "wins") == [[False, True], [False, True], [False, False]]
    slowed = study("prefetch", "poisson:mean=20ms,count=1000", 4, vary="latency=0,20ms")
    assert marks(slowed, "settles") == [[True], [False]]


def test_a_strategy_s_setting_is_varied_only_where_it_is_set():
    result = study(["prefetch", "round-robin"], scenario="latency", vary={"prefetch": np.array([4, 1])})
    assert result.labels == ("prefetch N", "round-robin")
    expected = [
        simulate([name], scenario="latency")[0].makespan for name in ("prefetch", "prefetch=4", "round-robin")
    ]
    assert means(result, "makespan_seconds") == pytest.approx(np.array(expected)[[[0, 2], [1, 2]]])


def test_a_workload_s_option_is_varied():
    result = study("round-robin", tasks.alternating(10), 2, vary="heavy=2,1s")
    assert means(result, "makespan_seconds")[:, 0] == pytest.approx([1, 5], abs=0.01)


def test_recorded_arrivals_are_stretched_to_the_utilization():
    recorded = tasks.read([{"arrived": second, "runtime": 1} for second in range(101)])
    result = study("prefetch", recorded, 2, vary="utilization=0,25;0,5")
    assert means(result, "makespan_seconds")[:, 0] == pytest.approx([201, 101], abs=0.01)


@pytest.mark.parametrize(
    ("scenario", "column", "winner"),
    [
        ("flood", "other_keys_waiting_median_seconds", 1),
        ("short-behind-long", "class_short_waiting_median_seconds", 3),
    ],
)
def test_a_scenario_s_focus_decides(scenario, column, winner):
    result = study(scenario=scenario, vary="workers=4")
    assert (result.quantity.column, result.leaders) == (column, [[winner]])


@pytest.mark.parametrize(
    ("settings", "field"),
    [
        ({"vary": "colour=1,2"}, "vary"),
        ({"vary": "seed=1,2"}, "vary"),
        ({"vary": "utilization="}, "vary"),
        ({"vary": "latency=0,005,0,01"}, "vary"),
        ({"vary": "utilization=0.5,80"}, "utilization"),
        ({"vary": "prefetch=1,2.5,4"}, "prefetch"),
        ({"vary": "workers=0,1"}, "workers"),
        ({"vary": "workers=2,3", "speeds": [1, 2]}, "vary"),
        ({"vary": "utilization=0.5", "scenario": "uneven"}, "vary"),
        ({"vary": {"latency": range(201)}}, "vary"),
        ({"vary": "count=900000,950000", "seeds": 1000}, "vary"),
        ({"seeds": 0}, "seeds"),
        ({"scenario": "autoscale", "vary": "grace=1,2"}, "strategies"),
    ],
)
def test_an_invalid_or_oversized_study_is_refused_before_anything_is_simulated(settings, field, monkeypatch):
    monkeypatch.delattr(running, "simulate_points")
    with pytest.raises(UsageError) as refusal:
        study(**settings)
    assert refusal.value.field == field


def test_the_csv_file_has_every_measure_of_a_comparison_with_its_bounds(tmp_path):
    result = study(
        [Strategy(prefetch=1, name="=mine"), "random"], "poisson:count=300", vary="utilization=0.5,0.7"
    )
    table, png, svg = result.save(tmp_path)
    rows = list(csv.DictReader(table.read_text("utf-8").splitlines()))
    heads = simulate(None, [1, 2]).to_csv(tmp_path / "comparison.csv").read_text("utf-8").splitlines()[0]
    measures = set(heads.split(",")) - {"strategy", "workload", "speed_up", "winner", "simulated"}
    assert {f"{name}{suffix}" for name in measures for suffix in ("", "_low", "_high")} <= set(rows[0])
    assert [(row["utilization"], row["strategy"]) for row in rows] == [
        (value, name) for value in ("0.5", "0.7") for name in ("'=mine", "random")
    ]
    assert [float(rows[3][f"{WAIT}{suffix}"]) for suffix in ("", "_low", "_high")] == pytest.approx(
        result.points[1][1].estimates[WAIT], abs=1e-6
    )
    assert png.read_bytes().startswith(b"\x89PNG") and b"<svg" in svg.read_bytes()


# --- all cores -------------------------------------------------------------------------------


def test_a_strategy_that_can_t_be_imported_runs_in_other_processes(monkeypatch, tmp_path):
    @dataclass(frozen=True)
    class FromANotebook(Strategy):
        step: int = 1

        def choose_queue(self, task, loads, random):
            if task.id.endswith("-1"):
                (tmp_path / str(os.getpid())).touch()
            return int(task.id.partition("-")[2]) // self.step % len(loads)

    settings = {"strategies": [FromANotebook()], "workload": "poisson:count=200", "vary": "step=1,20"}
    here = study(**settings)
    monkeypatch.setattr(running, "PARALLEL_FROM", 0)
    monkeypatch.setattr(running, "CORES", 2)
    assert np.array_equal(study(**settings).samples[WAIT], here.samples[WAIT])
    assert {path.name for path in tmp_path.iterdir()} - {str(os.getpid())}
    assert means(here, WAIT)[0, 0] < means(here, WAIT)[1, 0]


def test_a_strategy_that_can_t_be_pickled_is_simulated_here(monkeypatch):
    lock = threading.Lock()

    class Locking(Strategy):
        def choose_queue(self, task, loads, random):
            with lock:
                return 0

    monkeypatch.setattr(running, "PARALLEL_FROM", 0)
    assert means(study([Locking()], "poisson:count=100", seeds=2), "spread_jain")[0, 0] == 0.5


# --- the broker ------------------------------------------------------------------------------


@pytest.mark.parametrize(
    "settings",
    [
        {"vary": "utilization=0.1,0.3,0.5,0.7,0.8,0.95"},
        {"workload": "poisson:mean=10min,count=500", "vary": "workers=2,4,200"},
        {"scenario": "latency", "vary": "latency=0,25ms,1s"},
    ],
)
def test_the_races_that_check_the_model_fit_half_a_minute(settings):
    design = design_study(**settings, seeds=2)
    races = checking.short_races(design, running.simulate_points(design, lambda *_: None))
    assert 2 <= len(races) <= 3
    assert 5 < sum(race.seconds for race in races) <= 30


@pytest.mark.parametrize(("chosen", "speed_up"), [({}, 200), ({"speed_up": 1}, 1), ({"speed_up": 50}, 50)])
def test_a_check_is_sped_up_unless_the_user_chose_a_speed(chosen, speed_up):
    design = design_study("prefetch", [200] * 2, 2, **chosen)
    (race,) = checking.short_races(design, running.simulate_points(design, lambda *_: None))
    assert race.trial.plan.speed_up == speed_up


def test_the_broker_checks_the_model_on_the_same_tasks(lab, monkeypatch):
    monkeypatch.setattr(checking, "SECONDS", 8)
    workload = "poisson:count=500,mean=20s"
    result = study(["round-robin", "prefetch"], workload, 2, vary="utilization=0.5,0.7", lab=lab)
    assert [(dot.position, dot.strategy) for dot in result.dots] == [(0, 0), (0, 1), (1, 0), (1, 1)]
    for dot in result.dots:
        # The race is sped up 200 times, and its times are converted back.
        assert dot.measured != dot.predicted > 1
        assert dot.measured > dot.predicted / 10


def test_a_study_with_a_fault_is_raced_and_a_strategy_that_loses_tasks_can_t_win(lab):
    settings = {
        "strategies": ["round-robin,ack=automatic", "prefetch"],
        "workload": tasks.equal(12, cost=3),
        "faults": [Fault("crash", "worker-1", 0.4)],
        "vary": "workers=2,3",
    }
    with pytest.raises(UsageError, match="lab="):
        study(**settings)
    notices = []
    result = study(**settings, lab=lab, on_progress=notices.append)
    assert len(notices) == 1 and not result.simulated
    assert np.all(means(result, "lost")[:, 0] > 0)
    assert marks(result, "complete") == marks(result, "wins") == [[False, True]] * 2
    assert np.all(marks(result, "settles"))
