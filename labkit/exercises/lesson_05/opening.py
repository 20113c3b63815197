"""The run that opens this lesson's page on the website."""

from labkit import tasks
from labkit.lab import Lab
from labkit.results.one_run.run import Run

CAPTION = "Ada and Ben take turns, so one of them gets all the long tasks."


def experiment(lab: Lab) -> Run:
    queue = lab.queue("tasks")
    lab.workers(2, queue, names=["Ada", "Ben"], loads=False)
    return lab.run(tasks.alternating(16, heavy=10, light=3), queue)
