"""The run that opens this lesson's page on the website."""

from labkit.exercises import lesson_13
from labkit.exercises.shared.openings import run_one_at_a_time
from labkit.lab import Lab
from labkit.results.one_run.run import Run

CAPTION = (
    "Orders arrive at random, and four workers are busy about half of the time. Choose a slower speed to follow "
    "a single order."
)


def experiment(lab: Lab) -> Run:
    return run_one_at_a_time(lab, lesson_13.orders(0.5, duration=6), "Ada", "Ben", "Cleo", "Dev")
