"""Show a panel in a notebook, and its questions wherever there is no kernel."""

from __future__ import annotations

import functools
import html
import os
import threading
from dataclasses import replace

from labkit import notebook
from labkit.errors import LabError, UsageError
from labkit.lab import Lab
from labkit.live import display, html_player
from labkit.panels import markup
from labkit.panels.experiment import Experiment
from labkit.panels.runner import Runner

NEEDS_LAB = "To use the controls, start the lab with python3 -m labkit, open this lesson, and run this cell."


def show(lab: Lab, experiment: Experiment) -> None:
    """Show the experiment's panel and return immediately. Raises UsageError if ``lab`` is not a Lab.

    When the website is being built, run the default settings instead, and show the recording.
    """
    if not isinstance(lab, Lab):
        raise UsageError(f"Expected a Lab, got {lab!r}.", do="Pass the lab that the setup cell created.")
    text = "\n".join(
        ["Questions to try:", *(f"- {question}" for question in experiment.questions), NEEDS_LAB]
    )
    static = f"{markup.questions(experiment)}<p><em>{html.escape(NEEDS_LAB)}</em></p>"
    if not notebook.in_notebook():
        print(text)
    elif os.environ.get(display.PLAYABLE_VARIABLE):
        notebook.show(text, static + recording(lab, experiment))
    else:
        from labkit.panels.panel import Panel

        notebook.show_widget(Panel(lab, experiment, _cell_running().is_set).widget, text, static)


def recording(lab: Lab, experiment: Experiment) -> str:
    """Run the default settings, and return HTML with the playable picture, the result and the chart."""
    runner = Runner(lab, experiment, experiment.defaults)
    runner.start()
    runner.join()
    if runner.result is None:
        raise LabError(runner.problem)
    result = markup.result(experiment, runner.values, runner.result)
    run = runner.result.run
    if run is None:
        return result
    picture = html_player.player_html(html_player.scenes_of(replace(run, name="")))  # the name is internal
    chart = markup.chart(markup.chart_names(experiment)[0], run, compact=False)
    return f"<p>Here is a recording of one run:</p>{picture}{result}{chart}"


@functools.cache
def _cell_running() -> threading.Event:
    """Return an event that is set while the kernel runs a cell, starting with the next one."""
    from IPython import get_ipython

    running = threading.Event()
    events = get_ipython().events
    events.register("pre_run_cell", lambda _: running.set())
    events.register("post_run_cell", lambda _: running.clear())
    return running
