"""Generate comparisons from a seed."""

import os
import random
from functools import cache

from labkit.ledger import Kind
from labkit.results import Comparison
from support.results.simulated_runs import fault, in_turns, scripted, simulated, workload

# Enough for every kind of outcome. Set the variable to search further, or to speed up a mutation run.
USUAL_SEEDS = 150
SEEDS = range(int(os.environ.get("LABKIT_TEST_SEEDS", USUAL_SEEDS)))
WORKERS = ["Ada", "Ben", "Cy", "Di"]
DONE = [Kind.FINISHED, Kind.ACKNOWLEDGED]
FAILED = [Kind.FAILED, Kind.REQUEUED]


def dispatch(dice, workers):
    """Return the options for first come first served, round-robin, hashing, or one of two kinds of priority."""
    return dice.choice(
        [
            {},
            {"assign": in_turns(workers)},
            {"assign": lambda index, task: sum(task.key.encode()) % workers},
            {"prefer": lambda task: -task.cost},
            {"prefer": lambda task: sum(task.key.encode())},
        ]
    )


@cache
def comparison_for(seed):
    dice = random.Random(seed)
    delays = dice.choice([[0], [0], [0.3], [0, 0.1, 1.0], [0, 0, 0, 0, 20.0]])
    keys = dice.choice([[""], "ab", "aaaaabc", ["a", "a", ""]])
    classes = dice.choice([[""], [""], "xy", "xyz"])
    costs = dice.choice([[1.0], [0.2, 1.0], [0.02, 0.3, 0.3, 5.0]])
    tasks = workload(
        *(
            {
                "cost": dice.choice(costs),
                "key": dice.choice(keys),
                "task_class": dice.choice(classes),
                "delay": dice.choice(delays),
            }
            for _ in range(dice.choice([1, 2, 5, 12, 12, 45]))
        )
    )
    about = {
        "focus": dice.choice(["", "", "time", "finish", "class", "key", "order", "safety"]),
        "speed_up": dice.choice([1, 1, 1, 1, 4, 5000]),
        "busy": dice.random() < 0.15,
    }
    team = [dice.choice([1, 1, 1, 0.25]) for _ in WORKERS[: dice.randint(1, 4)]]
    baseline = dice.choice("aab")
    results = []
    for name in "abcde"[: dice.choice([1, 2, 2, 3, 5])]:
        speeds = team if dice.random() < 0.9 else team[:1]
        options = dispatch(dice, len(speeds))
        options |= dice.choices([{}, {"lost": 1}, {"stranded": 1}, {"head_start": 0.7}], [20, 1, 1, 1])[0]
        results.append(
            simulated(
                name,
                tasks,
                WORKERS[: len(speeds)],
                speeds=speeds,
                fetch=dice.choice([0, 0.001, 0.001, 0.08]),
                about={**about, "baseline": name == baseline},
                **options,
            )
        )
    return Comparison(tuple(results))


def eventful_run(name, tasks, dice):
    """Return a run in which workers join late, pause and crash, and tasks fail or are processed twice."""
    attempts = []
    free = dict.fromkeys(WORKERS, 0.0)
    arrival = 0.0
    for number, task in enumerate(tasks, 1):
        arrival += task.delay
        ready = arrival
        for ending in dice.choices([[DONE], [FAILED, DONE], [DONE, DONE]], [8, 1, 1])[0]:
            worker = dice.choice(WORKERS)
            start = max(free[worker], ready) + dice.choice([0, 0, 0.5])
            ready = start + task.cost
            free[worker] = ready
            attempts.append((number, worker, start, start, ready, ending))
    late = {"Di": min((attempt[2] for attempt in attempts if attempt[1] == "Di"), default=0.5)}
    pause = [(0.3, Kind.PAUSED, None, "Ada"), (2.0, Kind.RESUMED, None, "Ada")]
    faults = [fault("join", "Di", 0.1), fault("pause", "Ada", 0.3)]
    modes = {"Ada": "manual", "Ben": "manual"}
    return scripted(
        name, tasks, attempts, pause, late=late, modes=modes, faults=faults, speeds={"Ada": 1, "Ben": 0.5}
    )
