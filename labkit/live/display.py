"""Show the picture: as a widget in a notebook, as text in a terminal.

live.js shows it in the browser; it loads nothing from the network. At the end a still picture takes the widget's place
in the notebook, and needs no kernel.
"""

from __future__ import annotations

import html
import json
import os
import sys
import time
from collections.abc import Callable, Sequence
from typing import Any

from labkit.errors import UsageError
from labkit.ledger import Ledger
from labkit.live.html_player import player_html, scenes_of
from labkit.live.picture import STYLE, still
from labkit.log import ignoring
from labkit.notebook import heard_at_once, in_notebook, show
from labkit.results.task_history import task_history
from labkit.words import plain

VIEW = "application/vnd.jupyter.widget-view+json"  # the MIME type of a widget
# If this environment variable is set, a picture that has ended, and the runs of a timeline, can be played.
PLAYABLE_VARIABLE = "LABKIT_FILMS"
_widget_class = None

Text = Callable[[], str]


def history(ledger: Ledger, task: int | str) -> str:
    """Return the history of a task as HTML, or why there is none; ``task`` is its number in the ledger or its label."""
    try:
        known = ledger.task_id(task) if isinstance(task, int) else task.strip()
        return task_history(ledger, known)._repr_html_() if known else ""
    except UsageError as error:
        return html.escape(str(error))


def show_players(runs: Sequence[Any]) -> None:
    """Show a folded player for each run, if this notebook is run for readers without a kernel."""
    for run in runs if os.environ.get(PLAYABLE_VARIABLE) else ():
        title = f"Play “{run.name}”" if run.name else "Play this run"
        summary = f'<summary style="cursor:pointer">{html.escape(title)}</summary>'
        show(title, f"<details>{summary}{player_html(scenes_of(run))}</details>")


def make_widget() -> Any:
    """Return a widget for scenes; anywidget is imported at the first call."""
    global _widget_class
    if _widget_class is None:
        import anywidget
        import traitlets

        class LiveView(anywidget.AnyWidget):
            """The widget's front end is live.js. It gets whole scenes, so that a reloaded page is complete at once."""

            _esm = STYLE.with_name("live.js").read_text(encoding="utf-8")
            _css = STYLE.read_text(encoding="utf-8")
            # As strings: ipywidgets and ipykernel would go through every item of any other type, for each frame.
            scene = traitlets.Unicode().tag(sync=True)
            faults = traitlets.Unicode("{}").tag(sync=True)
            task_history = traitlets.Unicode().tag(sync=True)  # HTML

        _widget_class = LiveView
    return _widget_class()


class EmbeddedView:
    """A widget inside another one, which shows it.

    ``press(fault, target)`` is called when a button is pressed. The ``ledger`` has the history of a task that is
    clicked.
    """

    def __init__(self) -> None:
        self.widget = make_widget()
        self.ledger = Ledger()
        self.press: Callable[[str, str], object] = lambda fault, name: None
        heard_at_once(self.widget)
        self.widget.on_msg(lambda _, message, __: self._receive(message))

    def _receive(self, message: dict) -> None:
        if "fault" in message:
            self.press(message["fault"], message["target"])
        else:
            self.widget.task_history = history(self.ledger, message["task"])

    def draw(self, scene: dict, text: Text) -> None:
        """Send the scene to the browser. Works in any thread, and while a cell runs."""
        self.widget.faults = json.dumps(scene["faults"])
        self.widget.scene = json.dumps({**scene, "faults": {}}, ensure_ascii=False)

    def end(self, scene: dict, text: Text) -> None:
        """Show the last picture, which stays."""
        self.draw(scene, text)


class NotebookView(EmbeddedView):
    """A widget in the output of a cell, with the widgets ``below`` it; and a still picture when it has ended."""

    def __init__(self, below: tuple = ()) -> None:
        super().__init__()
        self._below = below
        self._scenes: list[tuple[float, dict]] = []  # with their times, if they are to be played again
        self._place: Any = None

    def draw(self, scene: dict, text: Text) -> None:
        super().draw(scene, text)
        if os.environ.get(PLAYABLE_VARIABLE):
            self._scenes.append((time.monotonic(), scene))
        if self._place is None:
            from IPython.display import display

            shown = self.widget
            if self._below:
                import ipywidgets

                shown = ipywidgets.VBox([self.widget, *self._below])
            # With its first picture, for a notebook that is saved now and read without this kernel.
            view = {"version_major": 2, "version_minor": 0, "model_id": shown.model_id}
            self._place = display({VIEW: view, **self._still(scene, text)}, raw=True, display_id=True)

    def end(self, scene: dict, text: Text) -> None:
        """Replace the widget by a still picture."""
        if self._place is not None:
            shown = self._still(scene, text)
            if len(self._scenes) > 1:
                shown["text/html"] = player_html(self._scenes)
            self._place.update(shown, raw=True)
        self.widget.close()

    def _still(self, scene: dict, text: Text) -> dict[str, str]:
        return {"text/html": still(scene, self.ledger), "text/plain": text()}


class TerminalView:
    """Text that is redrawn in place; a pipe or a file gets only the last picture."""

    ledger = Ledger()
    press: object = None  # there are no buttons

    def __init__(self) -> None:
        self._live = sys.stdout.isatty()
        self._lines = 0

    def draw(self, scene: dict, text: Text) -> None:
        """Redraw the picture."""
        if self._live:
            up = f"\x1b[{self._lines}F" if self._lines else ""
            lines = plain(text()).split("\n")
            with ignoring(OSError, ValueError):  # the terminal was closed
                sys.stdout.write(up + "".join(f"{line}\x1b[K\n" for line in lines) + "\x1b[J")
                sys.stdout.flush()
            self._lines = len(lines)

    def end(self, scene: dict, text: Text) -> None:
        """Draw the last picture."""
        self.draw(scene, text) if self._live else print(plain(text()))


def choose_view(below: Callable[[], tuple] = tuple) -> NotebookView | TerminalView:
    """Return a view for the terminal in which this runs, or for the notebook, with the widgets ``below`` it."""
    if in_notebook():
        with ignoring(ImportError):
            return NotebookView(below())
    return TerminalView()
