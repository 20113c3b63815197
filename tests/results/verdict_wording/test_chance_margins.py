"""How large a lead must be before another seed is unlikely to reverse it."""

from dataclasses import replace

import pytest
from support.results.simulated_runs import fault, simulated, workload

from labkit.results.ranking.focus import class_groups
from labkit.results.ranking.measures import (
    DUPLICATES,
    FINISH_MEAN,
    LONGEST_WAIT,
    TOTAL_TIME,
    WAIT_95,
    task_measure,
)
from labkit.results.verdict_wording.chance import clear_lead

pytestmark = pytest.mark.quick

SIXTEEN = workload(*[1.0] * 16)


def random_run(tasks=SIXTEEN, workers=16, **options):
    about = {"random_workload": True, "simulated": True}
    return simulated("a", tasks, workers, speeds=[1] * workers, about=about, **options)


def is_clear(better, worse, measure=TOTAL_TIME):
    return clear_lead(better, worse, [measure]) is measure


@pytest.mark.parametrize(("seconds", "expected"), [(6.0, False), (6.1, True)])
def test_with_16_tasks_the_total_time_must_differ_by_more_than_half(seconds, expected):
    better = random_run(workers=4)
    assert is_clear(better, replace(better, makespan=seconds)) is expected


@pytest.mark.parametrize(("seconds", "expected"), [(6.0, False), (6.1, True)])
def test_the_total_time_must_differ_by_more_than_the_longest_task(seconds, expected):
    better = random_run(workload(3.0, *[0.25] * 15), workers=4)
    assert is_clear(better, replace(better, makespan=seconds)) is expected


@pytest.mark.parametrize(
    ("measure", "delay", "expected"),
    [(FINISH_MEAN, 0.75, False), (FINISH_MEAN, 0.8, True), (WAIT_95, 1.5, False), (WAIT_95, 1.6, True)],
)
def test_a_percentile_needs_twice_the_lead_of_an_average(measure, delay, expected):
    assert is_clear(random_run(), random_run(fetch=delay), measure) is expected


@pytest.mark.parametrize(("delay", "expected"), [(3.0, False), (3.1, True)])
def test_a_small_group_needs_a_larger_lead(delay, expected):
    urgent = {"cost": 1.0, "task_class": "urgent", "priority": 1}
    tasks = workload(*[urgent] * 4, *[1.0] * 12)
    better = random_run(tasks)
    measure = task_measure("median", "wait", class_groups([better])[0])
    assert is_clear(better, random_run(tasks, fetch=delay), measure) is expected


def test_a_lead_on_a_tie_breaker_may_always_be_chance():
    assert not is_clear(random_run(), random_run(fetch=100), LONGEST_WAIT)


def test_a_lead_in_a_count_is_never_chance():
    clean = random_run()
    assert is_clear(clean, replace(clean, done_twice=1), DUPLICATES)
    assert not is_clear(clean, clean, DUPLICATES)


def beats_random_routing(seconds=3.5, head_start=0.0, **about):
    """Return whether these seconds clearly beat random routing on four workers, which need at least 4 seconds."""
    tasks = workload(*[1.0] * 15, {"cost": 1.0, "delay": 1.0})
    better = replace(simulated("a", tasks, 4), makespan=seconds)
    about["chooses_queues"] = True
    routed = simulated("b", tasks, 4, speeds=[1] * 4, head_start=head_start, about=about)
    return is_clear(better, replace(routed, makespan=4.5))


@pytest.mark.parametrize(("seconds", "expected"), [(3.8, True), (3.85, False)])
def test_beating_the_luckiest_routing_by_more_than_noise_is_a_clear_lead(seconds, expected):
    assert beats_random_routing(seconds) is expected


@pytest.mark.parametrize(("head_start", "expected"), [(0.05, True), (0.06, False)])
def test_the_luckiest_routing_is_unknown_if_tasks_arrived_before_the_workers(head_start, expected):
    assert beats_random_routing(head_start=head_start) is expected


def test_the_luckiest_routing_is_unknown_after_a_fault():
    assert not beats_random_routing(faults=[fault("slow down", "worker-1")])


def test_the_luckiest_routing_is_unknown_without_the_workers_speeds():
    assert not beats_random_routing(speeds=None)
