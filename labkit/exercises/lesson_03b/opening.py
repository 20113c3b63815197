"""The run that opens this lesson's page on the website."""

from labkit.exercises import lesson_03b
from labkit.exercises.shared.openings import start_workers
from labkit.lab import Lab
from labkit.results.one_run.run import Run

CAPTION = "Ada runs this lesson's <code>worker.py</code> on six valid emails. Later, she'll get one that can't be sent."


def experiment(lab: Lab) -> Run:
    start_workers(lab, "Ada")
    return lab.run(lesson_03b.emails_to(["ann", "bob", "cat", "dan", "eve", "fay"], cost=10), "tasks")
