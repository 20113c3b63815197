"""Load the runs that are stored with the lessons, for questions such as "What happened here?"."""

from collections.abc import Callable
from pathlib import Path

from labkit.results.one_run.run import Run
lazy from labkit import charts

FOLDER = Path(__file__).parents[1]  # has a folder for each lesson


def recorded(name: str) -> Run:
    """Return a saved run: "02-pager" is ``lesson_02/pager.jsonl``. Raises SavedRunError if there is none."""
    lesson, _, stem = name.partition("-")
    return Run.load(FOLDER / f"lesson_{lesson}" / f"{stem}.jsonl")


def picture(name: str, chart: str = "timeline") -> Callable[[], object]:
    """Return a function for ``Question(picture=…)`` that draws the run with this function of ``labkit.charts``.

    The title does not say what happened: that is the question.
    """

    def draw() -> object:
        return getattr(charts, chart)(recorded(name)).titled("What happened here?")

    return draw
