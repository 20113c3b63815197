"""The run that opens this lesson's page on the website."""

from labkit import tasks
from labkit.exercises.shared.openings import run_one_at_a_time
from labkit.lab import Lab
from labkit.results.one_run.run import Run

CAPTION = (
    "One worker gets through a batch, one task at a time. Its throughput is the number of tasks that it finishes "
    "per second."
)


def experiment(lab: Lab) -> Run:
    return run_one_at_a_time(lab, tasks.equal(36, cost=2), "Ada")
