"""The run that opens this lesson's page on the website."""

from labkit.exercises.shared.openings import run_producer, start_workers
from labkit.lab import Lab
from labkit.results.one_run.run import Run

CAPTION = (
    "Each numbered box is an email on its way from the producer, through the queue, to a worker named Ada. You'll "
    "see both programs in this lesson."
)


def experiment(lab: Lab) -> Run:
    start_workers(lab, "Ada")
    return run_producer(lab, "published email 12")
