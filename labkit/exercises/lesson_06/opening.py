"""The run that opens this lesson's page on the website."""

from labkit.exercises import lesson_06
from labkit.exercises.shared.openings import start_workers
from labkit.lab import Lab
from labkit.results.one_run.run import Run

CAPTION = (
    "Ada runs the <code>worker.py</code> that you'll have by the end of this lesson. Two emails have no "
    "recipient, and they end up in a dead-letter queue."
)


def experiment(lab: Lab) -> Run:
    lab.name("failed")
    start_workers(lab, "Ada", queue="emails")
    recipients = ["ann", "bob", "nobody", "dan", "eve", "nobody", "fay", "gus"]
    return lab.run(lesson_06.emails_to(recipients, cost=9), "emails")
