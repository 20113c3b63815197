"""Show the picture: as a widget in a notebook, as text in a terminal.

When a live view in a notebook ends, a player that needs no kernel takes the widget's place, so that the run can still
be replayed in a saved notebook.
"""

import functools
import html
import json
from collections.abc import Callable, Sequence
from typing import Any

lazy import anywidget
lazy import traitlets

from labkit.base.live_screen import LiveScreen
from labkit.base.log import ignoring
from labkit.base.notebook import heard_at_once, in_notebook, runs_for_readers, show, widget_advice
from labkit.base.notebook_server import missing_widgets
from labkit.base.words import plain
from labkit.ledger import Ledger
from labkit.live import front_end
from labkit.live.html_player import player_html, reel_html, scenes_of
from labkit.live.scenes.film import Film, SceneStore
from labkit.live.scenes.histories import history
from labkit.live.scenes.picture import Picture
from labkit.live.scenes.scene import Scene
from labkit.live.state.run_state import RunState

VIEW = "application/vnd.jupyter.widget-view+json"  # the MIME type of a widget
UNFINISHED = "This animation was saved before it had finished. Run the cell again to see the result."

Text = Callable[[], str]


def show_players(runs: Sequence[Any]) -> None:
    """Show a folded player for each run, if this notebook is run for readers without a kernel."""
    for run in runs if runs_for_readers() else ():
        title = f"Play “{run.name}”" if run.name else "Play this run"
        summary = f'<summary style="cursor:pointer">{html.escape(title)}</summary>'
        show(title, f"<details>{summary}{player_html(scenes_of(run))}</details>")


@functools.cache
def _widget_class() -> Any:
    """Return the widget's class. It is defined on first use, because importing anywidget is slow."""

    class LiveView(anywidget.AnyWidget):
        """The browser collects the scenes as they change, and asks for those that it has missed."""

        _esm = front_end.script("widget.js")
        _css = front_end.style()
        # As JSON strings: ipywidgets and ipykernel would go through every item of any other type, for each frame.
        scene = traitlets.Unicode().tag(sync=True)
        faults = traitlets.Unicode("{}").tag(sync=True)
        options = traitlets.Unicode("{}").tag(sync=True)  # see ``configure`` in picture.js

    return LiveView


class EmbeddedView:
    """The picture as a ``widget`` to put inside another one; it shows ``caption`` until something is drawn.

    ``press(fault, target)`` is called when a fault button is pressed. The ``ledger`` has the history of a task that is
    clicked; in a race, ``lane_ledgers`` has one for each lane. The ``reel`` keeps the scenes for late browsers.
    """

    def __init__(self, caption: str = "", reel: SceneStore | None = None) -> None:
        self.widget = _widget_class()()
        self.ledger = Ledger()
        self.lane_ledgers: Sequence[Ledger] = ()
        self.press: Callable[[str, str], object] = lambda fault, name: None
        self._reel = reel or SceneStore()
        self._cue: dict[str, Any] | None = None
        empty = Picture(RunState(self.ledger), now=0.0).scene()
        self.widget.scene = self._reel.add(Film().stamp({**empty, "caption": caption or empty["caption"]}))
        heard_at_once(self.widget)
        self.widget.on_msg(lambda _, message, __: self._receive(message))

    def _receive(self, message: dict[str, Any]) -> None:
        if "fault" in message:
            self.press(message["fault"], message["target"])
        elif "task" in message:
            self.widget.send({"history": self._history(message["task"], message.get("lane", -1))})
        else:
            self.widget.send({"scenes": self._reel.to_json(), "cue": self._cue})

    def _history(self, task: int | str, lane: int) -> str:
        ledger = self.lane_ledgers[lane] if lane in range(len(self.lane_ledgers)) else self.ledger
        return history(ledger, task)

    def draw(self, scene: Scene, text: Text) -> None:
        """Send the next scene to the browser. Works in any thread, and while a cell runs."""
        self._cue = None
        self.widget.faults = json.dumps(scene["faults"])
        self.widget.scene = self._reel.add({**scene, "faults": {}})

    def end(self, scene: Scene, text: Text) -> None:
        """Keep showing the last scene."""

    def load(self, scenes: Sequence[Scene], text: Text) -> None:
        """Send a whole film to the browser."""
        for scene in scenes[:-1]:
            self._reel.add(scene)
        self.draw(scenes[-1], text)
        self.widget.send({"scenes": self._reel.to_json()})

    def cue(self, position: float, *, playing: bool, speed: float) -> None:
        """Make the browser go to ``position``, in seconds of the ledger, and play or pause there."""
        self._cue = {"at": position, "playing": playing, "speed": speed}
        self.widget.send({"cue": self._cue})


class NotebookView(EmbeddedView):
    """A widget in the output of a cell, and a player without a kernel once it has ended."""

    def __init__(self) -> None:
        super().__init__()
        self._place: Any = None

    def draw(self, scene: Scene, text: Text) -> None:
        super().draw(scene, text)
        if self._place is None:
            from IPython.display import display

            # Jupyter saves the note in place of the widget. A scene would be out of date by then, and updating this
            # output would rebuild the widget.
            view = {"version_major": 2, "version_minor": 0, "model_id": self.widget.model_id}
            saved = f"{scene['title']}: {UNFINISHED}" if scene["title"] else UNFINISHED
            shown = {VIEW: view, "text/html": f"<p>{html.escape(saved)}</p>", "text/plain": saved}
            if missing_widgets():
                note = f"The replay will appear here when the run ends. {widget_advice('the live picture')}"
                shown = {"text/html": f"<p><em>{html.escape(note)}</em></p>", "text/plain": note}
            self._place = display(shown, raw=True, display_id=True)

    def end(self, scene: Scene, text: Text) -> None:
        """Replace the widget with the player."""
        if self._place is not None:
            self._place.update({"text/html": reel_html(self._reel, scene), "text/plain": text()}, raw=True)
        self.widget.close()


class TerminalView:
    """Text that is redrawn in place; a pipe or a file gets only the last picture."""

    ledger = Ledger()
    lane_ledgers: Sequence[Ledger] = ()
    press: object = None  # there are no buttons

    def __init__(self) -> None:
        self._screen = LiveScreen()

    def draw(self, scene: Scene, text: Text) -> None:
        """Redraw the picture."""
        if self._screen.is_interactive:
            self._screen.draw(text().split("\n"))

    def end(self, scene: Scene, text: Text) -> None:
        """Print the last picture in full."""
        self._screen.erase()
        with ignoring(OSError, ValueError):  # the terminal was closed
            print(plain(text()), flush=True)


def choose_view() -> NotebookView | TerminalView:
    """Return a view for the notebook or the terminal that this runs in."""
    if in_notebook():
        with ignoring(ImportError):
            return NotebookView()
    return TerminalView()
