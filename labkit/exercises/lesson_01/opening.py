"""The run that opens this lesson's page on the website."""

from labkit import tasks
from labkit.exercises.shared.openings import run_one_at_a_time
from labkit.lab import Lab
from labkit.results.one_run.run import Run

CAPTION = "Ada takes one task at a time, and tasks arrive faster than she can process them. She needs help."


def experiment(lab: Lab) -> Run:
    return run_one_at_a_time(lab, tasks.steady(12, every=0.3, cost=8), "Ada")
