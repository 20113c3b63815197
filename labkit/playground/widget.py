"""Connect the page to the browser; ``front/widget.js`` is the other end."""

import json
from collections.abc import Callable, Mapping, Sequence
from typing import Any

import anywidget
import ipywidgets
import traitlets

from labkit.base import package_files
from labkit.base.notebook import heard_at_once
from labkit.playground.chart_gallery import Download
from labkit.playground.markup import FOLDER

Message = Mapping[str, Any]


class PageWidget(anywidget.AnyWidget):
    """Shows HTML, and passes what the user does to ``receive``. The ``frame`` holds it together with the race."""

    _esm = package_files.read_text(FOLDER / "widget.js")
    _css = package_files.read_text(FOLDER / "page.css")
    state = traitlets.Unicode().tag(sync=True)  # JSON: see ``display``
    chart = traitlets.Unicode().tag(sync=True)  # separate, because it is large and rarely changes
    seen = traitlets.Bool(False).tag(sync=True)  # True once the browser has scrolled to it

    def __init__(self, race: Any, receive: Callable[[Message, Sequence[bytes]], object]) -> None:
        super().__init__()
        self._handled: dict[str, int] = {}
        self._stage = ipywidgets.Box([race])
        self._stage.add_class("lkp-race")
        self.frame = ipywidgets.Box([self, self._stage])
        self.frame.add_class("lkp")
        heard_at_once(self)
        self.on_msg(lambda _, message, buffers: receive(message, buffers))

    def set_panel(self, panel: Any) -> None:
        """Show this widget below the tabs, or remove the previous one if ``panel`` is None."""
        self.frame.children = [self, self._stage] if panel is None else [self, self._stage, panel]

    def acknowledge(self, message: Message) -> None:
        """Note that the next ``display`` accounts for this message."""
        self._handled[message.get("view", "")] = message.get("number", 0)

    def display(self, markup: str, chart: str, memento: str) -> None:
        """Send whatever has changed to the browser, which returns the ``memento`` after a reload."""
        with self.hold_sync():
            self.chart = chart
            self.state = json.dumps({"markup": markup, "handled": self._handled, "memento": memento})

    def download(self, file: Download, request: Message) -> None:
        """Make the browser that sent the ``request`` save a file."""
        self.send({"view": request.get("view"), "file": file.name, "type": file.media_type}, [file.content])
