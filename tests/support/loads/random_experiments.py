"""Seeded, random experiments on a real broker, of the kind that learners make by changing a lesson."""

import random
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace

from labkit import tasks

NAMES = ("Ada", "Ben", "Cleo", "Dev")
UNKNOWN_TASK = b'{"task": "juggle"}'  # which a worker rejects


def run_all(lab, seeds, at_once=15):
    """Return the run for each seed. They take several seconds each, so they share the broker."""

    def run_in_lane(seed):
        with lab.lane(f"seed-{seed}") as lane:
            return run_experiment(lane, seed)

    with ThreadPoolExecutor(at_once) as pool:
        return list(pool.map(run_in_lane, seeds))


def run_experiment(lab, seed):
    chance = random.Random(seed)
    names = NAMES[: chance.choice([1, 2, 2, 2, 3, 3, 4])]
    queue = lab.queue("tasks", type=chance.choice(["classic", "classic", "quorum"]))
    ack = chance.choice(["manual"] * 5 + ["automatic"])
    prefetch = chance.choice([None, None, None, 1, 2, 5]) if ack == "manual" else None
    publishes_first = chance.random() < 0.3
    # Without a limit, the first worker takes every task that is waiting.
    workload = _workload(chance, seed, 1 if publishes_first and not prefetch else min(len(names), 2))
    if chance.random() < 0.25:
        workload = [
            replace(task, body=UNKNOWN_TASK, content_type="application/json")
            if chance.random() < 0.3
            else task
            for task in workload
        ]
    if publishes_first:
        lab.publish(queue, workload, wait=False)
        time.sleep(chance.uniform(0.2, 2.5))
    workers = []
    for name in names:
        speed = chance.choice([1, 1, 1, 0.6, 3])
        workers += lab.workers(
            1, queue, names=[name], ack=ack, prefetch=prefetch, speed=speed, seconds_per_dot=0.1
        )
        time.sleep(chance.uniform(0, 1))  # each channel reports on a timer of its own
    if not publishes_first:
        time.sleep(chance.choice([0, 0, 2.5]))
        lab.publish(queue, workload, wait=False)
    if len(workers) > 1 and chance.random() < 0.4:
        time.sleep(chance.uniform(0.3, 4))
        chance.choice([workers[-1].crash, workers[0].crash, workers[-1].stop])()
    return lab.finish(name=f"seed {seed}")


def _workload(chance, seed, workers):
    dots = chance.choice([10, 30, 50, 60]) * workers  # all the work
    cost = chance.choice([1, 3, 10, 25])
    count = max(2, dots // cost)
    heavy = chance.choice([3, 10, 20])
    light = chance.choice([1, 3, 10])
    return chance.choice(
        [
            tasks.equal(count + chance.randrange(2), cost=cost),
            tasks.alternating(max(2, 2 * dots // (heavy + light)), heavy=heavy, light=light),
            tasks.alternating(max(2, 2 * dots // (heavy + light)), heavy=heavy, light=light),
            tasks.random(max(2, dots // 8), seed=seed, low=1, high=15),
            tasks.bursts(min(count, 60), size=max(2, min(count, 60) // 3), pause=2, cost=min(cost, 10)),
            tasks.steady(14, every=0.4, cost=min(cost, 10)),
        ]
    )
