"""The model of RabbitMQ's dispatch agrees with theory, with other simulators, and with examples done by hand."""

import heapq
import random

import numpy as np
import pytest
from support.compare.naive_dispatch import naive_dispatch
from support.counting import steps

from labkit import Strategy
from labkit.compare import simulate
from labkit.compare.model.dispatch import dispatch
from labkit.compare.model.topology import Consumers, ModelQueue, ModelTopology, ModelWorker
from labkit.tasks import timed

pytestmark = pytest.mark.quick


def one_queue(arrivals, seconds, speeds, prefetch, **others):
    topology = ModelTopology.one_queue(speeds, prefetch)
    return dispatch(topology, np.array(arrivals, float), np.array(seconds, float), latency=0.0, **others)


def waits(arrivals, seconds, speeds, prefetch):
    return (one_queue(arrivals, seconds, speeds, prefetch).started - np.array(arrivals)).tolist()


def starts(strategy, workload, workers):
    """Return when each task starts, to a hundredth of a second."""
    (result,) = simulate([strategy], workload, workers, seconds_per_dot=1)
    return [round(result.facts.times.started[task.id], 2) for task in result.facts.tasks]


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
    assert one_queue(np.zeros(2), np.full(2, 2.0), [1, 0.5], 1).finished.tolist() == [2, 4]


def test_a_redelivered_task_is_done_again_before_the_tasks_behind_it():
    arrivals, seconds = np.zeros(200), np.ones(200)
    once, again = (one_queue(arrivals, seconds, [1, 1], 1, redelivered=share) for share in (0.0, 0.2))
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


@pytest.mark.parametrize(("workers", "slots"), [(1, 4), (2, 2)])
def test_slots_count_as_servers_in_the_erlang_c_formula(workers, slots):
    generator = np.random.default_rng(7)
    arrivals = np.cumsum(generator.exponential(1 / 3, 100_000))
    consumers = Consumers([(worker, slots) for worker in range(workers)])
    topology = ModelTopology([ModelQueue([consumers])], [ModelWorker(slots=slots)] * workers)
    started = dispatch(topology, arrivals, generator.exponential(1.0, len(arrivals))).started
    assert np.mean(started - arrivals) == pytest.approx(erlang_c(4, 3.0), rel=0.05)


def random_topology(generator, count):
    queues = [ModelQueue(is_quorum=generator.random() < 0.3) for _ in range(generator.randint(1, 3))]
    workers = []
    for number in range(generator.randint(1, 4)):
        # The first worker takes every queue, so that no task is stranded.
        own = [queue for queue in range(len(queues)) if not number or generator.random() < 0.7]
        worker = ModelWorker(
            generator.choice([0.5, 1, 2]), generator.choice([1, 1, 3]), generator.random() < 0.3
        )
        if generator.random() < 0.3:
            worker = worker._replace(polled_queues=tuple(own), poll_interval=generator.choice([0.31, 0.7]))
            own = []
        for queue in own:
            limit = generator.choice([0, 1, 1, 2, 5])
            queues[queue].consumers.append(Consumers([(number, limit)], generator.choice([0, 0, 5])))
        workers.append(worker)
    routes = [generator.randrange(len(queues)) for _ in range(count)]
    return ModelTopology(queues, workers, routes, [generator.choice([0, 0, 3, 9]) for _ in range(count)])


def test_the_shortcuts_change_nothing_compared_with_simulating_every_event():
    for seed in range(300):
        generator = random.Random(seed)
        topology = random_topology(generator, 60)
        arrivals = np.cumsum([generator.expovariate(generator.choice([0.2, 5])) for _ in range(60)])
        seconds = np.array([generator.lognormvariate(0, 1) for _ in range(60)])
        # The model asks all of a worker's queues at one moment, so with latency it is exact only for a single queue.
        latency = 0.05 if all(len(worker.polled_queues) < 2 for worker in topology.workers) else 0.0
        replayed = dispatch(topology, arrivals, seconds, latency=latency)
        workers, started = naive_dispatch(topology, arrivals.tolist(), seconds.tolist(), latency)
        assert replayed.workers.tolist() == workers, seed
        assert replayed.started.tolist() == pytest.approx(started, abs=1e-4), seed


def test_strict_turns_are_computed_like_a_limit_that_is_never_reached():
    generator = np.random.default_rng(2)
    arrivals = np.cumsum(generator.exponential(0.4, 500))
    seconds = generator.lognormal(0, 1, 500)
    fast, slow = (one_queue(arrivals, seconds, [1, 0.5, 2], prefetch) for prefetch in (None, 1000))
    assert fast.workers.tolist() == slow.workers.tolist()
    assert fast.finished == pytest.approx(slow.finished)


def test_an_idle_month_of_polling_costs_nothing():
    topology = ModelTopology([ModelQueue()], [ModelWorker(polled_queues=(0,), poll_interval=0.5)] * 3)
    short, long = (
        steps(lambda pause=pause: dispatch(topology, np.array([0.0, pause]), np.ones(2)))
        for pause in (10, 2.6e6)
    )
    assert long <= 1.1 * short


class TwoSpeeds(Strategy):
    """The first worker is greedy for bulk tasks, and preferred for them."""

    def queue_for(self, task, workers):
        return task.task_class

    def settings_for(self, worker, speeds):
        return {} if worker else {"queue_settings": {"bulk": {"prefetch": 3, "priority": 5}}}


@pytest.mark.parametrize(
    ("strategy", "expected"),
    [
        ("prefetch", [0, 0, 1, 2, 3]),
        ("prefetch=1,ack=automatic", [0, 0, 9, 1, 10]),
        # An early acknowledgement makes room for one more task, which then waits behind the long one.
        ("prefetch=1,ack_when=before", [0, 0, 9, 1, 2]),
        ("prefetch=2,concurrency=2", [0, 0, 0, 0, 1]),
        ("prefetch=1,concurrency=2", [0, 0, 1, 2, 3]),
        ("single-active-consumer", [0, 9, 10, 11, 12]),
        ("priority-queue", [0, 0, 2, 3, 1]),
        ("reserved-workers,reserved_for=urgent", [0, 9, 10, 11, 0]),
        ("polling,interval=2", [2, 2, 3, 4, 5]),
        (TwoSpeeds(prefetch=1), [0, 9, 10, 0, 11]),
    ],
)
def test_a_strategy_s_layout_decides_when_tasks_start(strategy, expected):
    workload = [timed(cost, task_class="bulk") for cost in (9, 1, 1, 1)]
    workload.append(timed(1, task_class="urgent", priority=5))
    assert starts(strategy, workload, 2) == pytest.approx(expected, abs=0.011)


def test_a_quorum_queue_without_a_prefetch_limit_delivers_at_most_2000_tasks():
    workload = [timed(1) for _ in range(2100)]
    classic, quorum = simulate(
        ["round-robin", "round-robin,queue_type=quorum"], workload, 1, seconds_per_dot=1
    )
    delivered = [sum(span.delivered < 0.5 for span in result.facts.attempts) for result in (classic, quorum)]
    assert delivered == [2100, 2000]
