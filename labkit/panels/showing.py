"""Show a panel in a notebook, and its questions wherever there is no kernel."""

import functools
import html
import threading
from collections.abc import Callable
from dataclasses import replace
from typing import Any
from weakref import WeakSet

from labkit.base import notebook
from labkit.base.notebook import runs_for_readers
from labkit.base.notebook_server import missing_widgets
from labkit.errors import LabError, UsageError
from labkit.lab import Lab, open_labs
from labkit.ledger import Ledger
from labkit.live import html_player
from labkit.panels import markup
from labkit.panels.experiment import PanelExperiment
from labkit.panels.hands_on_setup import Edition
from labkit.panels.runner import STOP_TIMEOUT, start_run
lazy from labkit.panels.hands_on_panel import HandsOnPanel
lazy from labkit.panels.panel import Panel

NEEDS_LAB = "To use the controls, start the lab with python3 -m labkit, open this lesson, and run this cell."


_hands_on: dict[str, HandsOnPanel] = {}  # the latest panel of each lesson


def show(lab: Lab, experiment: PanelExperiment) -> None:
    """Show the experiment's panel and return immediately. Raises UsageError if ``lab`` is not a Lab.

    When the notebook is run for a report, run the default settings instead, and show the recording.
    """

    def create_widget() -> Any:
        return Panel(lab, experiment, _cell_running().is_set).widget

    _show(lab, experiment, create_widget)


def show_hands_on(lab: Lab, edition: Edition) -> None:
    """Show the hands-on panel like ``show``. A report gets a recording of a burst."""
    _show(lab, edition.demonstration, lambda: open_hands_on(lab, edition, _cell_running().is_set).widget)


def _show(lab: Lab, experiment: PanelExperiment, create_widget: Callable[[], Any]) -> None:
    if not isinstance(lab, Lab):
        raise UsageError(f"Expected a Lab, got {lab!r}.", do="Pass the lab that the setup cell created.")
    text = "\n".join(
        ["Questions to try:", *(f"- {question}" for question in experiment.questions), NEEDS_LAB]
    )
    static = f"{markup.questions(experiment)}<p><em>{html.escape(NEEDS_LAB)}</em></p>"
    if not notebook.in_notebook():
        print(text)
    elif runs_for_readers():
        notebook.show(text, static + recording(lab, experiment))
    elif missing_widgets():
        notebook.show_note(notebook.widget_advice("this panel"))
    else:
        notebook.show_widget(create_widget(), text, static)


def open_hands_on(lab: Lab, edition: Edition, cell_running: Callable[[], bool] = bool) -> HandsOnPanel:
    """Return a hands-on panel that replaces the lesson's previous one, and turns off when the lesson moves on."""
    if (previous := _hands_on.pop(lab.lesson, None)) is not None:
        previous.close(STOP_TIMEOUT)
    # The panel keeps working after the lesson's last cell has deleted the lesson's virtual host.
    broker = lab.broker.in_vhost(lab.broker.default_vhost)
    panel = HandsOnPanel(f"{lab.lesson}-hands-on", broker, edition, cell_running, shows_questions=True)
    _hands_on[lab.lesson] = panel
    followed = WeakSet[Ledger]()  # one for each of the lesson's experiments

    def turn_off_with_experiment() -> None:
        # The lesson has a new lab if its setup cell has run again.
        for current in open_labs.labs():
            if current.lesson == lab.lesson and current.ledger not in followed:
                followed.add(current.ledger)
                current.at_end(lambda: panel.turn_off(STOP_TIMEOUT))

    panel.on_start = turn_off_with_experiment
    turn_off_with_experiment()
    return panel


def recording(lab: Lab, experiment: PanelExperiment) -> str:
    """Run the default settings, and return HTML with the playable picture, the result and the chart."""
    runner = start_run(lab.lesson, experiment, experiment.defaults)
    runner.wait()
    if runner.result is None:
        raise LabError(str(runner.error))
    result = markup.result(experiment, experiment.defaults, runner.result)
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
