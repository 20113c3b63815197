"""The experiments in which Ada crashes: automatic acks (lesson 02) and the timing of a manual ack (lesson 03)."""

from typing import Any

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

TASK_DOTS = 10
TASKS = 6  # in lesson 03
ORDINALS = {1: "1st", 2: "2nd", 3: "3rd"}


def lost_messages(lab: Lab, *, ack: str, crash_in: int | None, tasks: int, workers: int) -> Measurement:
    return _run(lab, tasks, workers, {"ack": ack}, {"crash_in": crash_in})


def acknowledgements(lab: Lab, *, ack_when: str, crash_when: str, crash_in: int) -> Measurement:
    acks = {"ack": "forgotten"} if ack_when == "never" else {"ack_when": ack_when}
    crash = {} if crash_when == "never" else {"crash_in": crash_in, "crash_when": crash_when}
    return _run(lab, TASKS, 2, acks, crash)


def _run(lab: Lab, tasks: int, workers: int, acks: dict[str, Any], crash: dict[str, Any]) -> Measurement:
    """Run workers that all acknowledge in the same way; ``crash`` has the settings that only Ada gets."""
    lab.queue(QUEUE)
    lab.workers(1, QUEUE, names=NAMES[:1], loads=False, **acks, **crash)
    for name in NAMES[1:workers]:
        lab.workers(1, QUEUE, names=[name], loads=False, **acks)
    run = lab.run(emails([TASK_DOTS] * tasks), QUEUE)
    return Measurement.of(run, _summary(run))


def _summary(run: Run) -> str:
    """Return the counts that the list of runs compares."""
    counts = run.facts.counts
    fates = {
        "lost": counts.lost,
        "redelivered": len(run.facts.times_redelivered),
        "processed twice": counts.done_twice,
        "unacknowledged": counts.in_flight,
        "returned to the queue": counts.waiting,
    }
    return ", ".join(f"{count} {fate}" for fate, count in fates.items() if count) or "all processed once"


LOST_MESSAGES = PanelExperiment(
    settings=(
        Control(
            "ack", "Acknowledgements", {"automatic": "automatic", "manual": "manual"}, "automatic", "{} acks"
        ),
        Control(
            "crash_in",
            "Task that crashes Ada",
            {**ORDINALS, None: "none"},
            2,
            "task that crashes Ada: {}",
        ),
        count_setting("tasks", (4, 6, 8, 10), default=8),
        count_setting("workers", range(1, 4), default=2),
    ),
    questions=(
        "With automatic acks, which loses more tasks: an early crash or a late one?",
        "Do more workers make automatic acks safe?",
        "With manual acks, where do the tasks go if Ada is the only worker?",
    ),
    perform=lost_messages,
)

ACKNOWLEDGEMENTS = PanelExperiment(
    settings=(
        Control(
            "ack_when",
            "Workers acknowledge",
            {"before": "before work", "after": "after work", "never": "never"},
            "after",
            "ack {}",
        ),
        Control(
            "crash_when",
            "Ada crashes",
            {"middle": "mid-task", "after": "right after work", "never": "never"},
            "middle",
            "crash {}",
        ),
        Control("crash_in", "On which of her tasks", ORDINALS, 2, "{} task"),
    ),
    questions=(
        "Which settings cause a task to be lost? Which cause a task to be processed twice?",
        "Can you time the acknowledgement to avoid both loss and duplicates, no matter when Ada crashes?",
        "If the workers never acknowledge, how much work is repeated after a late crash?",
    ),
    perform=acknowledgements,
)
