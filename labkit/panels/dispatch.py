"""The experiments about which worker gets which task: round-robin (lesson 01) and prefetch (lesson 05)."""

from __future__ import annotations

from itertools import cycle, islice

from labkit.lab import Lab
from labkit.panels.experiment import NAMES, QUEUE, Experiment, Measurement, Setting, count_setting, emails
from labkit.results import worker_activity
from labkit.results.run import Run
from labkit.words import listed

COSTS = {"equal": (9,), "alternating": (15, 3)}  # in dots; both average 9, so their times can be compared
ROUND_ROBIN_TASKS = 12
TASKS_PER_WORKER = 8  # keeps every run long enough for the management API's numbers
PUBLISH_RATE = 12  # tasks per second: slow enough to see whose turn it is
SLOW_SPEED = 0.5
NOTABLE_IDLE_SHARE = 0.35

MIX = Setting("mix", "Tasks", {"equal": "equal", "alternating": "long and short"}, "alternating", "{} tasks")


def _costs(mix: str, count: int) -> list[int]:
    return list(islice(cycle(COSTS[mix]), count))


def round_robin(lab: Lab, *, workers: int, mix: str, start_first: bool) -> Measurement:
    lab.queue(QUEUE)
    workload = emails(_costs(mix, ROUND_ROBIN_TASKS))
    if start_first:
        lab.workers(workers, QUEUE, names=NAMES[:workers], loads=False)
    lab.publish(QUEUE, workload, rate=PUBLISH_RATE)
    if not start_first:
        lab.workers(workers, QUEUE, names=NAMES[:workers], loads=False)
    return _shares(lab.finish())


def fair_dispatch(lab: Lab, *, prefetch: int, workers: int, mix: str, slow_worker: bool) -> Measurement:
    lab.queue(QUEUE)
    speeds = [1.0] * workers
    if slow_worker:
        speeds[1] = SLOW_SPEED
    lab.workers(workers, QUEUE, names=NAMES[:workers], speed=speeds, prefetch=prefetch or None)
    return _shares(lab.run(emails(_costs(mix, TASKS_PER_WORKER * workers)), QUEUE))


def _shares(run: Run) -> Measurement:
    """Return how long the run took, how many tasks each worker processed, and who was idle for much of it."""
    facts = run.facts
    counts = facts.tasks_per_worker
    # Like the picture's clock and the timeline, this counts from the first task, even if the workers start later.
    time = facts.time_text(facts.makespan)
    sentence = f"{facts.counts.done} tasks took {time}"
    if len(counts) == 1:
        return Measurement(f"{sentence} with one worker.", time, run)
    if len(set(counts.values())) == 1:
        sentence += f". Each worker processed {max(counts.values())}"
    else:
        first, *others = counts
        shares = [f"{first} processed {counts[first] or 'none'}"]
        shares += [f"{name} {counts[name] or 'none'}" for name in others]
        sentence += f". {listed(shares)}"
    idlest = min(counts, key=facts.busy_seconds.__getitem__)
    idle_share = worker_activity.idle_share(facts, [idlest])
    if counts[idlest] and idle_share >= NOTABLE_IDLE_SHARE:
        sentence += f", and {idlest} was idle {idle_share:.0%} of the time"
    split = "/".join(map(str, counts.values()))
    return Measurement(f"{sentence}.", f"{time}, split {split}", run)


ROUND_ROBIN = Experiment(
    settings=(
        count_setting("workers", range(1, 5), default=2),
        MIX,
        Setting(
            "start_first",
            "Workers start",
            {True: "before publishing", False: "after publishing"},
            True,
            "start {}",
        ),
    ),
    questions=(
        "With equal tasks, are two workers twice as fast as one? What about long and short tasks?",
        "With long and short tasks, which is faster: three workers or four?",
        "Who gets the tasks if the workers start after the tasks have been published?",
    ),
    perform=round_robin,
)

FAIR_DISPATCH = Experiment(
    settings=(
        Setting(
            "prefetch",
            "Prefetch",
            {0: "0 (no limit)", 1: "1", 2: "2", 3: "3", 4: "4", 6: "6", 10: "10"},
            1,
            "prefetch {}",
            slider=True,
        ),
        count_setting("workers", range(2, 4), default=2),
        MIX,
        Setting("slow_worker", "Ben works at", {False: "full speed", True: "half speed"}, False, "Ben at {}"),
    ),
    questions=(
        "How high can the prefetch count go before it's no better than having no limit?",
        "With equal tasks, does the prefetch count matter? What if Ben is slow?",
    ),
    perform=fair_dispatch,
    shows_load=True,
)
