"""Write the HTML for a panel's questions, results and charts; the widget and reports share it."""

import html
from collections.abc import Sequence
from dataclasses import replace

from labkit import charts
from labkit.base.log import logger
from labkit.lesson.cards import with_code
from labkit.panels.experiment import Measurement, PanelExperiment, Values
from labkit.results.one_run.run import Run

TIMELINE = "Timeline"
LOAD = "Load chart"
MAX_COMPARED = 6  # runs


def questions(experiment: PanelExperiment) -> str:
    items = "".join(f"<li>{html.escape(question)}</li>" for question in experiment.questions)
    return f"<b>Questions to try</b><ol>{items}</ol>"


def result(
    experiment: PanelExperiment, values: Values, measured: Measurement, *, outdated: bool = False
) -> str:
    """Return the result with the settings that produced it; ``outdated`` means that they have changed since."""
    label = "<mark>Previous settings:</mark>" if outdated else "Settings:"
    settings = f"{label} {html.escape(experiment.describe(values))}" if experiment.settings else ""
    outcome, period, causes = measured.sentence.partition(". ")
    return f"<p><b>{with_code(outcome + period)}</b>{with_code(causes)} <small>{settings}</small></p>"


def comparison(experiment: PanelExperiment, results: Sequence[tuple[Values, Measurement]]) -> str:
    """Return the latest results, newest first, with the settings that differ between them."""
    latest = results[-MAX_COMPARED:]
    varied = [
        setting for setting in experiment.settings if len({values[setting.name] for values, _ in latest}) > 1
    ]
    differences = replace(experiment, settings=varied or experiment.settings)
    items = ""
    for values, measured in reversed(latest):
        settings = differences.describe(values)
        items += f"<li>{html.escape(settings)} → <b>{html.escape(measured.summary)}</b></li>"
    return f"<b>Your runs, newest first</b><ul>{items}</ul>"


def chart_names(experiment: PanelExperiment) -> list[str]:
    return [LOAD, TIMELINE] if experiment.shows_load else [TIMELINE]


def chart(name: str, run: Run, *, compact: bool = True) -> str:
    """Return the chart with this name, or a sentence if it can't be drawn."""
    draw = charts.loads if name == LOAD else charts.timeline
    try:
        return draw(run, compact=compact)._repr_mimebundle_()["text/html"]
    except Exception as error:  # the result is still worth showing
        logger.debug("Could not draw a panel's chart", exc_info=True)
        return f"<p>The chart couldn't be drawn: {html.escape(str(error))}</p>"
