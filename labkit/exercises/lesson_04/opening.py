"""The run that opens this lesson's page on the website."""

from labkit.exercises.shared.openings import run_producer
from labkit.lab import Lab
from labkit.results.one_run.run import Run

CAPTION = "No worker is running, so the emails pile up in the queue. RabbitMQ hasn't been restarted yet."


def experiment(lab: Lab) -> Run:
    lab.tap()
    lab.queue("tasks")
    return run_producer(lab, "published email 12")
