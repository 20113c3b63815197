"""The experiments about which worker gets which task: round-robin (lesson 01) and prefetch (lesson 05)."""

from itertools import cycle, islice

from labkit.lab import Lab
from labkit.panels.experiment import (
    NAMES,
    QUEUE,
    Control,
    Measurement,
    PanelExperiment,
    count_setting,
    emails,
)
from labkit.results.one_run.run import Run

COSTS = {"equal": (9,), "alternating": (15, 3)}  # in dots; both average 9, so their times can be compared
ROUND_ROBIN_TASKS = 12
FAIR_DISPATCH_TASKS = 20  # keeps every run long enough for the management API's numbers
PUBLISH_RATE = 12  # tasks per second: slow enough to see whose turn it is
SLOW_SPEED = 0.5

MIX = Control("mix", "Tasks", {"equal": "equal", "alternating": "long and short"}, "alternating", "{} tasks")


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
    return _shares(lab.run(emails(_costs(mix, FAIR_DISPATCH_TASKS)), QUEUE))


def _shares(run: Run) -> Measurement:
    """Return the result, summarized as the total time and the number of tasks that each worker processed."""
    facts = run.facts
    counts = facts.tasks_per_worker
    # Like the picture's clock and the timeline, this counts from the first task, even if the workers start later.
    time = facts.time_text(facts.makespan)
    if len(counts) == 1:
        return Measurement.of(run, time)
    split = "/".join(map(str, counts.values()))
    return Measurement.of(run, f"{time}, split {split}")


ROUND_ROBIN = PanelExperiment(
    settings=(
        count_setting("workers", range(1, 5), default=2),
        MIX,
        Control(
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

FAIR_DISPATCH = PanelExperiment(
    settings=(
        Control(
            "prefetch",
            "Prefetch",
            {0: "0 (no limit)", 1: "1", 2: "2", 3: "3", 4: "4", 6: "6", 10: "10"},
            1,
            "prefetch {}",
            slider=True,
            unit=("message", "messages"),
        ),
        count_setting("workers", range(2, 4), default=2),
        MIX,
        Control("slow_worker", "Ben works at", {False: "full speed", True: "half speed"}, False, "Ben at {}"),
    ),
    questions=(
        "How high can the prefetch count go before it's no better than having no limit?",
        "With equal tasks, does the prefetch count matter? What if Ben is slow?",
    ),
    perform=fair_dispatch,
    shows_load=True,
)
