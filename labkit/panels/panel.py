"""The widget: the settings at the top, then the result and the picture, then the questions next to a chart."""

import html
import threading
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any

import ipywidgets

from labkit.base import package_files
from labkit.base.background_job import BackgroundJob
from labkit.base.notebook import heard_at_once
from labkit.lab import Lab
from labkit.live import display
from labkit.panels import markup, parts
from labkit.panels.experiment import Control, Measurement, PanelExperiment, Values
from labkit.panels.runner import STOPPED, start_run

STYLE = Path(__file__).with_name("panel.css")
COMPARISON = "Compare runs"
INVITATION = "Choose your settings and press Run."
# Only screen readers get this, since everyone else sees the picture start to move.
RUNNING = '<span class="lkt-spoken">Running…</span>'
CELL_RUNNING = (
    "A cell is still running, and restarting the broker would break it. Wait for the cell to finish, then"
    " press Run."
)


class Panel:
    """The controls for one experiment; ``widget`` is what a notebook displays.

    ``cell_running`` tells whether the kernel is busy with a cell, since a button also works during one.
    """

    def __init__(
        self, lab: Lab, experiment: PanelExperiment, cell_running: Callable[[], bool] = bool
    ) -> None:
        self.runner: BackgroundJob[Measurement] | None = None  # while a run is in progress
        self.results: list[tuple[Values, Measurement]] = []  # oldest first
        self._lab = lab
        self._experiment = experiment
        self._cell_running = cell_running
        self._shown: tuple[Values, Measurement] | None = None
        self._notice = ""  # what is shown in place of a result
        self._charts: dict[str, str] = {}
        self._lock = threading.RLock()
        self._view = display.EmbeddedView(INVITATION)
        self._create_widgets()
        self._update()

    def _create_widgets(self) -> None:
        self.controls = {setting.name: _control(setting) for setting in self._experiment.settings}
        self.run = parts.Button("▶", "Run", self._start)
        self.run.add_class("lkt-run")
        self.stop = parts.Button("■", "Stop", self._cancel)
        charts = [*markup.chart_names(self._experiment), COMPARISON]
        self.chart_choice = parts.Choice("Chart", charts, charts[0])
        self.status = parts.Status()
        self.status.add_class("lkt-status")
        self.chart = parts.Scroller("Chart")
        self.chart.add_class("lkt-chart")
        for control in (*self.controls.values(), self.chart_choice):
            control.observe(lambda _: self._update(), "value")
        heard_at_once(self.stop)
        controls = _box("lkt-controls", *self.controls.values(), _box("lkt-buttons", self.run, self.stop))
        stage = _box("lkt-stage", self.status, self._view.widget)
        side = _box("lkt-side", _html("lkt-questions", markup.questions(self._experiment)), self.chart_choice)
        bottom = _box("lkt-bottom", side, self.chart)
        style = _html("lkt-style", f"<style>{package_files.read_text(STYLE)}</style>")
        self.widget = _box("lkt", style, controls, stage, bottom)

    @property
    def values(self) -> Values:
        """What the controls are set to."""
        return {
            setting.name: setting.value_of(self.controls[setting.name].latest)
            for setting in self._experiment.settings
        }

    def _start(self) -> None:
        with self._lock:
            if self.runner is not None:
                return
            self._shown = None
            self._charts = {}
            if self._experiment.restarts_broker and self._cell_running():
                self._notice = CELL_RUNNING
            else:
                self._notice = ""
                finish = partial(self._finish, self.values)
                self.runner = start_run(self._lab.lesson, self._experiment, self.values, self._view, finish)
            self._update()

    def _cancel(self) -> None:
        with self._lock:
            if self.runner is not None:
                self.runner.cancel(STOPPED)
                self._notice = "Stopping…"
                self._update()

    def _finish(self, values: Values, runner: BackgroundJob[Measurement]) -> None:
        """Show the result right away, and then the charts, which take a moment to draw."""
        result = runner.result
        with self._lock:
            self.runner = None
            self._notice = str(runner.error or "")
            if result is not None:
                self._shown = (values, result)
                self.results.append(self._shown)
            self._update()
        if result is None or result.run is None:
            return
        for name in markup.chart_names(self._experiment):
            chart = markup.chart(name, result.run)
            with self._lock:
                if self._shown is None or self._shown[1] is not result:
                    return
                self._charts[name] = chart
                self._update()

    def _update(self) -> None:
        """Show the current state. Safe to call from any thread."""
        with self._lock:
            self.status.value = self._status()
            self.chart_choice.layout.visibility = None if self.results else "hidden"
            if self.chart_choice.value == COMPARISON:
                self.chart.value = markup.comparison(self._experiment, self.results)
            else:
                self.chart.value = self._charts.get(self.chart_choice.value, "")
            # Last, because an enabled Run button says that the result is there.
            running = self.runner is not None
            self.stop.disabled = not running
            for control in (*self.controls.values(), self.run):
                control.disabled = running

    def _status(self) -> str:
        if self._shown is not None:
            values, result = self._shown
            return markup.result(self._experiment, values, result, outdated=values != self.values)
        if self._notice:
            return f"<p>{html.escape(self._notice)}</p>"
        return "" if self.runner is None else RUNNING


def _control(setting: Control) -> parts.Choice | parts.Slider:
    options = list(setting.options.values())
    default = setting.options[setting.default]
    if not setting.slider:
        return parts.Choice(setting.label, options, default)
    spoken = [setting.with_unit(value) for value in setting.options]
    return parts.Slider(setting.label, options, default, spoken)


def _html(css_class: str, value: str) -> Any:
    widget = ipywidgets.HTML(value)
    widget.add_class(css_class)
    return widget


def _box(css_class: str, *children: Any) -> Any:
    box = ipywidgets.Box(children)
    box.add_class(css_class)
    return box
