"""The run that opens this lesson's page on the website."""

from labkit.exercises.shared.openings import run_producer, start_workers
from labkit.lab import Lab
from labkit.results.one_run.run import Run

CAPTION = (
    "This lesson's <code>producer.py</code> waits for RabbitMQ to confirm each email before it publishes the "
    "next. The picture doesn't show the confirms."
)


def experiment(lab: Lab) -> Run:
    lab.name("failed")
    start_workers(lab, "Ada", queue="emails")
    return run_producer(lab, "confirmed email 12")
