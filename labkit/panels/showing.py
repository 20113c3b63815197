"""Show a panel in a notebook, and its questions wherever there is no kernel."""

from __future__ import annotations

import html

from labkit import notebook
from labkit.lab import Lab
from labkit.panels.experiment import Experiment


def show(lab: Lab, experiment: Experiment) -> None:
    """Show the experiment's panel, and return immediately."""
    text = "\n".join([*experiment.questions, "The controls need a running lab."])
    if not notebook.in_notebook():
        print(text)
        return
    from labkit.panels.panel import Panel

    notebook.show_widget(Panel(lab, experiment).widget, text, html.escape(text))
