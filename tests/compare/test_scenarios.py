"""Each built-in scenario makes its point in about 20 seconds, and lasts long enough for the load chart."""

from collections import Counter
from unittest import mock

import pytest
from support.compare.plans import plan_for
from support.results.simulated_runs import simulated, workload
from support.runner import undecided

from labkit.charts.drawing.chart_input import ChartInput
from labkit.charts.worker_loads.loads_team import series_of
from labkit.compare import SCENARIOS
from labkit.loads.readings import FAST_LAG, SAMPLE_DELAY
from labkit.results.comparisons.comparison import Comparison

MAX_RACE_SECONDS = 21.5
MAX_SCALED_RACE_SECONDS = 25  # a task has to outlast the API's delay and the scaler's timers
MIN_RUN_SECONDS = 10
MIN_WORK_SECONDS = 2.5  # of a worker that has its own queue
MANY_TIMES = 3  # a strategy that is this many times as fast as the slowest one may be too short for the chart
MAX_HATCHED = 0.15

# The strategies that may win. All others must lose.
BEST = {
    "uneven": {"prefetch 1"},
    "slow-worker": {"consumer priorities"},
    "latency": {"prefetch 5", "prefetch 20"},
    "short-behind-long": {"reserved workers"},
    "flood": {"queue per customer"},
    "order": {"queue per worker"},
    "crash": {"round-robin", "prefetch 1"},
    "join": {"prefetch 1"},
    "pool": {"multiplier 1 with acks_late"},
    "herd": {"shortest queue"},
    "autoscale": {"total, prefetch 1"},
    "retries": {"exponential backoff"},
}


@pytest.mark.quick
@pytest.mark.parametrize("name", SCENARIOS)
def test_a_scenario_is_short_enough_to_watch_and_long_enough_to_chart(name):
    plan = plan_for(scenario=name)
    assert plan.races
    assert plan.seconds <= (MAX_SCALED_RACE_SECONDS if name == "autoscale" else MAX_RACE_SECONDS)
    charted = [entry.seconds for entry in plan.entries if entry.seconds * MANY_TIMES > plan.seconds + 0.1]
    assert len(charted) >= 2
    assert min(charted) >= MIN_RUN_SECONDS


@pytest.mark.quick
def test_hashing_gives_every_worker_enough_work_to_show():
    plan = plan_for(["queue-per-worker"], scenario="order")
    seconds = Counter()
    for task in plan.tasks:
        seconds[plan.entries[0].layout.destinations[task.id].queue] += task.cost * plan.pace
    assert len(seconds) == 4
    assert min(seconds.values()) >= MIN_WORK_SECONDS


@pytest.mark.quick
@pytest.mark.parametrize("name", SCENARIOS)
def test_the_description_has_the_number_of_tasks(name):
    scenario = SCENARIOS[name]
    tasks = scenario.tasks()
    if scenario.focus == "class":
        counts = Counter(task.task_class for task in tasks).values()
    elif scenario.focus == "key":
        counts = [max(Counter(task.key for task in tasks).values())]
    else:
        counts = [len(tasks)]
    assert all(f" {count} " in scenario.description for count in counts)


def is_short_lived(result, worker):
    """Return True if a scaler always removed this worker before the API was sure to report its load."""
    if result.facts.scaling is None:
        return False
    connections = result.run.ledger.connection_times()[worker].connected
    return all(end - start < FAST_LAG.gauges + SAMPLE_DELAY for start, end in connections)


def chart_problems(comparison):
    """Return what is wrong with the load chart: too much hatching, or a worker whose load doesn't show."""
    slowest = max(result.makespan for result in comparison)
    problems = []
    hatched_seconds = 0
    seconds = 0
    for result in comparison:
        if result.makespan * MANY_TIMES <= slowest:
            continue
        ledger = result.run.ledger
        series = series_of(ChartInput(result.name, result.run))
        hatched_seconds += series.unknown_share * series.duration
        seconds += series.duration
        for worker in result.run.workers:
            has_load = bool(ledger.delivered_to(worker)) and result.settings.get("ack") != "automatic"
            curve = series.workers[worker]
            # The API may never report on a worker that a scaler soon removes. Its row must be hatched, and not read 0.
            if is_short_lived(result, worker) and not curve.known_seconds:
                continue
            if has_load != (curve.peak > 0):
                problems.append(f"with {result.name}, the peak of {worker} is {curve.peak}")
    if hatched_seconds > MAX_HATCHED * seconds:
        problems.append(f"{hatched_seconds / seconds:.0%} of the chart is hatched")
    return problems


def scaling_problems(comparison):
    """Return the ways to get autoscaling wrong that the scenario didn't show."""
    blind, wasteful, flapping, right = comparison
    claims = {
        "the first worker hides the backlog": blind.peak_workers == 1,
        "four new workers get nothing": sorted(wasteful.tasks_per_worker.values()) == [0, 0, 0, 0, 6],
        "the idle workers cost money": wasteful.worker_seconds > 2 * blind.worker_seconds,
        "busy workers are killed again and again": flapping.interrupted > 1,
        "nothing else is interrupted": not (blind.interrupted or wasteful.interrupted or right.interrupted),
        "a scale-down isn't a fault": not any(result.facts.faults for result in comparison),
    }
    return [f"It isn't true that {claim}." for claim, is_true in claims.items() if not is_true]


def most_work(result):
    """Return the cost of all the tasks that the busiest worker finished."""
    ledger = result.run.ledger
    return max(
        sum(ledger.task(task).cost for task in ledger.finished_by(name)) for name in result.run.workers
    )


def check_race(comparison, best, problems=()):
    """Fail unless only the ``best`` strategies lead. A busy computer excuses ``problems``, but no wrong winner."""
    names = {result.name for result in comparison.winners}
    assert not names or names & best, comparison.text
    if not names or not names <= best:
        problems = [*problems, comparison.text]
    if problems and any(result.facts.was_busy for result in comparison):
        undecided.give_up(" ".join(problems))
    assert not problems


@pytest.mark.parametrize("signs", [{"overrun": 0.03}, {"fetch": 0.02, "about": {"busy": True}}])
def test_a_busy_computer_excuses_a_missing_winner_but_not_a_wrong_one(signs, monkeypatch):
    monkeypatch.setattr(undecided, "give_up", mock.Mock(side_effect=TimeoutError))
    tasks = workload(*[0.1] * 40)
    slowed = simulated("slowed", tasks, 2, speeds=[1, 1], **signs)
    with pytest.raises(TimeoutError):
        check_race(Comparison((slowed, simulated("calm", tasks, 2, speeds=[1, 1]))), {"calm"})
    with pytest.raises(AssertionError):
        check_race(Comparison((slowed, simulated("alone", tasks, 1, speeds=[1]))), {"alone"})


@pytest.mark.realtime
@pytest.mark.parametrize("name", SCENARIOS)
def test_a_race_has_the_expected_verdict_and_shows_every_worker_s_load(name, lab):
    comparison = lab.compare(scenario=name)
    best = BEST[name]
    # After 3 s, all four workers acknowledge at once, and their order decides who gets the last two long tasks.
    if name == "uneven" and most_work(comparison["prefetch 4"]) <= most_work(comparison["prefetch 1"]):
        best = best | {"prefetch 4"}
    problems = scaling_problems(comparison) if name == "autoscale" else []
    check_race(comparison, best, [*problems, *chart_problems(comparison)])
