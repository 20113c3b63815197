"""Spoilers for the section of lesson 05b about routing by load."""

from __future__ import annotations

from statistics import fmean

from labkit import lesson
from labkit.exercises import lesson_05b
from labkit.lab import Lab
from labkit.lesson import Prediction
from labkit.lesson.claims import Timed
from labkit.results.comparison import Comparison
from labkit.words import duration, listed


def reveal_herd(lab: Lab, prediction: Prediction, comparison: Comparison) -> None:
    """Show the outcome for “Why not send each task to the shortest queue?”"""
    averages = [(result.name, fmean(result.facts.times.took.values())) for result in comparison]
    (_, baseline), *others = averages
    outcomes = {(name, "the time is"): lesson_05b.compared(seconds, baseline) for name, seconds in others}
    times = [f"{duration(seconds)} with “{name}”" for name, seconds in averages]
    prediction.reveal(
        outcomes,
        "With an exact count, the shortest queue usually has a free worker. But the management API's numbers"
        " change only about once per second. Until they do, the producer keeps publishing to the queue that used"
        " to be the shortest, and buries its worker while the others run out of work. Random choices ignore the"
        " numbers, so they can't be misled.",
        measured=f"On average, a task took {listed(times)}, from publishing to finishing.",
        restated=None,
    )
    lesson.claims(
        lab,
        {
            "exact loads beat random choices": Timed(averages[1][1] < baseline),
            "the API's loads did worse than random choices": Timed(averages[-1][1] > baseline),
            "every task was done": all(result.done == result.total for result in comparison),
        },
    )
