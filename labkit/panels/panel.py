"""The widget: settings and questions on the left; the picture, the result and a chart on the right."""

from __future__ import annotations

import html
from pathlib import Path

import ipywidgets

from labkit import charts
from labkit.lab import Lab
from labkit.live import display
from labkit.panels.experiment import Experiment, Setting, Values
from labkit.panels.runner import Runner

STYLE = Path(__file__).with_name("panel.css")


class Panel:
    """The controls for one experiment; ``widget`` is what a notebook displays."""

    def __init__(self, lab: Lab, experiment: Experiment) -> None:
        self._lab = lab
        self._experiment = experiment
        self.runner: Runner | None = None
        self.controls = {setting.name: _control(setting) for setting in experiment.settings}
        self.run = ipywidgets.Button(description="▶ Run", button_style="success")
        self.run.on_click(lambda _: self._start())
        self.status = ipywidgets.HTML()
        self.chart = ipywidgets.HTML()
        self._view = display.EmbeddedView()
        questions = ipywidgets.HTML("".join(f"<p>{html.escape(text)}</p>" for text in experiment.questions))
        left = ipywidgets.VBox([*self.controls.values(), self.run, questions], layout={"width": "35%"})
        right = ipywidgets.VBox([self._view.widget, self.status, self.chart], layout={"width": "65%"})
        self.widget = ipywidgets.HBox([left, right])

    @property
    def values(self) -> Values:
        return {
            setting.name: list(setting.options)[self.controls[setting.name].index]
            for setting in self._experiment.settings
        }

    def _start(self) -> None:
        if not self.run.disabled:
            self.run.disabled = True
            self.runner = Runner(self._lab, self._experiment, self.values, self._view, self._ended)
            self.runner.start()

    def _ended(self, runner: Runner) -> None:
        self.run.disabled = False
        result = runner.result
        self.status.value = html.escape(result.sentence if result else runner.problem)
        if result and result.run:
            self.chart.value = charts.timeline(result.run)._repr_mimebundle_()["text/html"]


def _control(setting: Setting) -> ipywidgets.Widget:
    kind = ipywidgets.SelectionSlider if setting.slider else ipywidgets.Dropdown
    return kind(
        options=list(setting.options.values()),
        value=setting.options[setting.default],
        description=setting.label,
    )
