"""The model of RabbitMQ's dispatch agrees with theory, with another simulator, and with examples done by hand."""

import heapq

import numpy as np
import pytest

from labkit.plan.dispatch import dispatch

pytestmark = pytest.mark.quick


def waits(arrivals, seconds, speeds, prefetch, **others):
    arrivals, seconds = np.array(arrivals, float), np.array(seconds, float)
    return (dispatch(arrivals, seconds, speeds, prefetch, **others).started - arrivals).tolist()


@pytest.mark.parametrize(
    ("prefetch", "waited"),
    [
        (1, [0, 0, 1, 2, 3]),  # the second worker does all light tasks while the first has the heavy one
        (2, [0, 0, 9, 1, 2]),  # the third task is stuck behind the heavy one, which its worker holds as well
        (None, [0, 0, 9, 1, 10]),  # every second task is stuck there
    ],
)
def test_a_heavy_task_delays_the_tasks_that_its_worker_has_prefetched(prefetch, waited):
    assert waits([0] * 5, [9, 1, 1, 1, 1], [1, 1], prefetch) == waited


def test_a_slow_worker_takes_longer_but_still_gets_its_turn():
    assert waits([0, 0, 10, 10], [2, 2, 2, 2], [1, 0.5], 1) == [0, 0, 0, 0]
    assert dispatch(np.zeros(2), np.full(2, 2.0), [1, 0.5], 1).finished.tolist() == [2, 4]


def test_a_redelivered_task_is_done_again_before_the_tasks_behind_it():
    arrivals, seconds = np.zeros(200), np.ones(200)
    once, again = (dispatch(arrivals, seconds, [1, 1], 1, redelivered=share) for share in (0.0, 0.2))
    repeats = 2 * again.finished.max() - 200
    assert once.finished.max() == 100
    assert repeats == pytest.approx(0.2 / 0.8 * 200, rel=0.4)


def erlang_c(workers, load):
    """The mean waiting time of M/M/c, in service times, with ``load`` workers busy on average."""
    blocked = 1.0
    for count in range(1, workers + 1):
        blocked = load * blocked / (count + load * blocked)
    waiting = blocked / (1 - load / workers * (1 - blocked))
    return waiting / (workers - load)


@pytest.mark.parametrize(("workers", "load"), [(1, 0.5), (4, 3.0), (20, 16.0)])
def test_random_tasks_wait_as_long_as_the_erlang_c_formula_says(workers, load):
    random = np.random.default_rng(7)
    count = 200_000
    arrivals = np.cumsum(random.exponential(1 / load, count))
    found = np.mean(waits(arrivals, random.exponential(1.0, count), [1] * workers, 1))
    assert found == pytest.approx(erlang_c(workers, load), rel=0.05)


@pytest.mark.parametrize("prefetch", [1, 3])
def test_the_model_agrees_with_simpy(prefetch):
    """SimPy simulates the same broker and workers as processes, which takes many times as long."""
    simpy = pytest.importorskip("simpy")
    random = np.random.default_rng(3)
    arrivals, seconds = np.cumsum(random.exponential(0.3, 2_000)), random.lognormal(0, 1, 2_000)
    speeds, started = [1.0, 1.0, 0.5, 2.0, 1.0, 1.0], {}
    world = simpy.Environment()
    waiting, ready, held = [], list(range(len(speeds))), [0] * len(speeds)
    boxes = [simpy.Store(world) for _ in speeds]

    def deliver():
        while waiting:
            free = next((worker for worker in ready if held[worker] < prefetch), None)
            if free is None:
                return
            for full in ready[: ready.index(free)]:  # asked in turn, and left out until they acknowledge
                ready.remove(full)
            ready.remove(free)
            ready.append(free)
            held[free] += 1
            boxes[free].put(heapq.heappop(waiting))

    def publisher():
        for task, at in enumerate(arrivals):
            yield world.timeout(at - world.now)
            heapq.heappush(waiting, task)
            deliver()

    def work(worker):
        while True:
            task = yield boxes[worker].get()
            started[task] = world.now
            yield world.timeout(seconds[task] / speeds[worker])
            held[worker] -= 1
            if worker not in ready:
                ready.append(worker)
            deliver()

    world.process(publisher())
    for worker in range(len(speeds)):
        world.process(work(worker))
    world.run(until=arrivals[-1] + 10_000)
    theirs = np.array([started[task] for task in range(len(arrivals))]) - arrivals
    ours = np.array(waits(arrivals, seconds, speeds, prefetch))
    assert np.quantile(ours, [0.5, 0.95]) == pytest.approx(
        np.quantile(theirs, [0.5, 0.95]), rel=0.02, abs=0.01
    )
