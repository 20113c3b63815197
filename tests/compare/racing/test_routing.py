"""On a real broker, the producer chooses each task's queue from the loads, whatever happens to the workers."""

from collections import Counter

import pytest
from support.compare.plans import plan_for

from labkit import Strategy, tasks
from labkit.compare import Fault, Result, simulate
from labkit.errors import LabError, UsageError
from labkit.results.one_run.run import Run


def race(lab, *arguments, **settings):
    return lab.compare(*arguments, seconds_per_dot=0.1, loads=False, **settings)


def stream(count, cost, delay):
    return tasks.workload([tasks.timed(cost, delay=delay)] * count)


def workers_of(result):
    return [result.facts.first_attempts[task.id].worker for task in result.facts.tasks]


def first_queue(seen, **settings):
    """Return a strategy that always picks the first queue, and appends the loads that it saw to ``seen``."""

    class First(Strategy):
        def choose_queue(self, task, loads, random):
            seen.append(list(loads))
            return 0

    return First(prefetch=1, **settings)


def test_a_race_makes_the_same_random_choices_as_the_model_and_can_be_saved(lab, tmp_path):
    workload = stream(30, 0.2, 0.005)
    comparison = race(lab, ["random", "shortest-queue,refresh=60"], workload, 3)
    predicted = simulate(["random", "shortest-queue,refresh=60"], workload, 3)
    assert list(map(workers_of, comparison)) == list(map(workers_of, predicted))
    queue_of = comparison[0].run.ledger.routing.queue_of
    assert [queue_of[task.id][-1] for task in workload] == [name[-1] for name in workers_of(comparison[0])]
    comparison[1].run.save(tmp_path / "run.jsonl")
    loaded = Result.from_run(Run.load(tmp_path / "run.jsonl"))
    assert Strategy.from_settings(loaded.settings) == Strategy.parse("shortest-queue,refresh=60")
    assert loaded.facts.conditions.chooses_queues


def test_exact_loads_rise_with_each_task_and_fall_when_it_finishes(lab):
    seen = []
    workload = tasks.workload(
        [tasks.timed(2), tasks.timed(0.1), tasks.timed(0.1), tasks.timed(0.1, delay=1.5)]
    )
    race(lab, [first_queue(seen)], workload, 2)
    assert seen[-4:] == [[0, 0], [1, 0], [2, 0], [0, 0]]


def test_api_loads_show_a_backlog_only_after_a_delay(lab):
    seen = []
    workload = tasks.workload([tasks.timed(45), tasks.timed(0.1), tasks.timed(0.1, delay=4)])
    race(lab, [first_queue(seen, loads="api")], workload, 2)
    assert seen[-3:] == [[0, 0], [0, 0], [2, 0]]


def test_a_new_worker_gets_a_queue_and_tasks(lab):
    faults = [Fault("join", after=0.2)]
    (result,) = race(lab, ["shortest-queue"], stream(40, 1, 0.04), 1, faults=faults)
    assert result.done == 40
    assert Counter(workers_of(result))["worker-2"] >= 5


def test_the_shortest_queue_avoids_a_crashed_worker_but_random_does_not(lab):
    faults = [Fault("crash", "worker-1", after=0.1)]
    random, shortest = race(lab, ["random", "shortest-queue"], stream(40, 0.16, 0.04), 2, faults=faults)
    assert 0 < 2 * shortest.stranded < random.stranded


def test_routing_by_api_loads_survives_a_broker_restart(lab):
    if not lab.broker.can_restart:
        pytest.skip("This broker can't be restarted.")
    faults = [Fault("restart broker", after=0.5)]
    comparison = race(
        lab, ["shortest-queue,loads=api", "two-choices"], stream(40, 0.5, 0.05), 2, faults=faults
    )
    assert all(result.run.ledger.downtime() > 0 for result in comparison)
    assert [result.done for result in comparison] == [40, 40]


def test_a_choice_that_fails_only_during_the_race_is_reported(lab):
    choices = iter([0, 0, 0, 0, "tasks.1"])

    class Moody(Strategy):
        def choose_queue(self, task, loads, random):
            return next(choices, 0)

    with pytest.raises(LabError, match="choose_queue"):
        race(lab, [Moody()], [0.1] * 3, 2)


@pytest.mark.quick
def test_a_speed_up_is_refused_if_the_loads_cannot_follow_it():
    for strategy in ("shortest-queue,loads=api", "shortest-queue,refresh=0.02"):
        with pytest.raises(UsageError, match="speed-up"):
            plan_for([strategy], [10, 10], speed_up=10)
    assert plan_for(["shortest-queue,refresh=1"], [10, 10], speed_up=10).max_speed_up == 200
