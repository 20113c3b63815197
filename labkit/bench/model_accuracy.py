"""Compare the model with the real broker, on the built-in scenarios and on seeded random workloads."""

from collections.abc import Iterator
from dataclasses import replace
from random import Random

from labkit import tasks
from labkit.bench.results import Measure, Section
from labkit.compare import SCENARIOS, STRATEGIES, Result, Scenario, Strategy, simulate
from labkit.compare.strategies.scaling.strategy import Autoscale
from labkit.lab import Lab
from labkit.results.ranking.measures import TOTAL_TIME, WAIT_95, task_measure

RANDOM_WORKLOADS = 20
ARRIVAL_TIME = 6.0  # seconds in which a random workload's tasks arrive, on average
TOLERANCE = 0.05  # the share of the measured time, or else the seconds, by which the model may be off
MEASURES = (TOTAL_TIME, task_measure("median", "wait"), WAIT_95)


def measure(lab: Lab, scale: float, rounds: int) -> Section:
    """Return the largest error for each scenario and strategy, as a multiple of the tolerance."""
    scenarios = built_in_scenarios()
    scenarios += map(random_scenario, range(1, RANDOM_WORKLOADS + 1))
    section = Section(
        note="Each number is the largest error in the total time, the median wait and the p95 wait. The tolerance is"
        f" {TOLERANCE:.0%} or {TOLERANCE:g} s, whichever is more."
    )
    for scenario in scenarios[:: round(1 / scale)]:
        section.found += _errors(lab, scenario)
    return section


def built_in_scenarios() -> list[Scenario]:
    """Return the scenarios in which the model can be compared with a single run on the broker."""
    scenarios = []
    for scenario in SCENARIOS.values():
        is_scaled = any(isinstance(strategy, Autoscale) for strategy in scenario.strategies)
        chooses_queues = any(map(_chooses_queues, scenario.strategies))
        if not (scenario.faults or scenario.latency or is_scaled or chooses_queues):
            scenarios.append(scenario)
    return scenarios


def _errors(lab: Lab, scenario: Scenario) -> Iterator[Measure]:
    strategies = [strategy.for_model()[0] for strategy in scenario.strategies]
    measured = lab.compare(strategies, scenario=scenario, loads=False)
    for model, broker in zip(simulate(strategies, scenario=scenario), measured, strict=True):
        error, detail = largest_error(model, broker)
        if broker.redelivered or broker.facts.was_busy:
            detail += "; the run was disturbed"
        name = f"{scenario.name}, {broker.name}"
        yield Measure(name, error, "× the tolerance", 1.0, f"{name} ({detail})")


def largest_error(model: Result, broker: Result) -> tuple[float, str]:
    """Return the model's largest error as a multiple of the tolerance, and the two times behind it."""
    errors = []
    for measure in MEASURES:
        predicted = measure.value(model)
        actual = measure.value(broker)
        error = abs(predicted - actual) / (TOLERANCE * max(1.0, actual))
        errors.append((error, f"{measure.heading}: {predicted:.2f} s vs. {actual:.2f} s"))
    return max(errors)


def _chooses_queues(strategy: Strategy) -> bool:
    return strategy._overrides("choose_queue")


def random_scenario(seed: int) -> Scenario:
    """Return a workload with one strategy. The seeds take the strategies in turn, and every second one has pools."""
    random = Random(seed)
    # A millisecond changes what routing by load chooses next, so single runs of it can't be compared.
    built_in = [strategy for strategy in STRATEGIES.values() if not _chooses_queues(strategy)]
    strategy = Strategy.named("polling") if seed % 10 == 0 else built_in[seed % len(built_in)]
    slots = 1 if seed % 2 else random.randint(2, 4)
    strategy = replace(strategy, concurrency=slots, ack_when=random.choice(["after", "after", "before"]))
    if strategy.prefetch is not None:
        strategy = replace(strategy, prefetch=slots * random.choice([1, 1, 2, 4]))
    speeds = tuple(random.choice([1.0, 1.0, 1.0, 0.5, 2.0]) for _ in range(random.randint(2, 4)))
    capacity = slots * (speeds[0] if strategy.queue_arguments("") else sum(speeds))
    count = random.randint(60, 120)
    average = random.uniform(0.7, 1.4) * capacity * ARRIVAL_TIME / count
    workload = [
        tasks.timed(
            round(average * min(random.lognormvariate(-0.3, 0.8), 5), 3),
            key=f"customer-{min(random.randint(1, 6), random.randint(1, 6))}",
            delay=random.expovariate(count / ARRIVAL_TIME) if number else 0.0,
        )
        for number in range(count)
    ]
    name = f"random {seed}"
    return Scenario(name, name, "", "", workload.copy, (strategy,), speeds=speeds, seconds_per_dot=1.0)
