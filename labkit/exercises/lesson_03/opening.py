"""The run that opens this lesson's page on the website."""

from labkit import tasks
from labkit.exercises.shared.openings import start_workers
from labkit.lab import Lab
from labkit.results.one_run.run import Run

CAPTION = (
    "Ada and Ben run this lesson's <code>worker.py</code>, which acknowledges each task after the work is done. "
    "Nobody has been killed yet."
)


def experiment(lab: Lab) -> Run:
    start_workers(lab, "Ada", "Ben")
    return lab.run(tasks.steady(10, every=0.3, cost=14), "tasks")
