"""The widgets that a *Try it* panel is made of, which ``live/front/panel_parts.js`` draws.

They take the place of ipywidgets' own controls, which tell a screen reader neither their names nor their values.
"""

from collections.abc import Callable, Sequence

import anywidget
import traitlets

from labkit.live import front_end


class _Part(anywidget.AnyWidget):
    _esm = front_end.script("panel_parts.js")
    kind = traitlets.Unicode().tag(sync=True)  # the function of the script that draws it
    label = traitlets.Unicode().tag(sync=True)
    value = traitlets.Unicode().tag(sync=True)
    disabled = traitlets.Bool(False).tag(sync=True)


class _Setting(_Part):
    """A part that the user sets. ``latest`` is what the browser shows, even before ``value`` has caught up."""

    def __init__(self, **traits: object) -> None:
        super().__init__(**traits)
        self.latest: str = self.value
        self.observe(lambda change: self._take(change["new"]), "value")
        self.on_msg(lambda _, message, __: self._take(message["value"]))

    def _take(self, value: str) -> None:
        self.latest = value


class Choice(_Setting):
    """A group of radio buttons. Its ``value`` is one of the ``options``."""

    options = traitlets.List(traitlets.Unicode()).tag(sync=True)

    def __init__(self, label: str, options: Sequence[str], value: str) -> None:
        super().__init__(kind="choice", label=label, options=list(options), value=value)


class Slider(_Setting):
    """A slider whose ``value`` is one of the ``options``. ``spoken`` has each option as a screen reader says it."""

    options = traitlets.List(traitlets.Unicode()).tag(sync=True)
    spoken = traitlets.List(traitlets.Unicode()).tag(sync=True)

    def __init__(self, label: str, options: Sequence[str], value: str, spoken: Sequence[str]) -> None:
        super().__init__(kind="slider", label=label, options=list(options), value=value, spoken=list(spoken))


class Button(_Part):
    """A button that calls ``click``, even while it looks ``disabled``."""

    symbol = traitlets.Unicode().tag(sync=True)

    def __init__(self, symbol: str, label: str, click: Callable[[], None]) -> None:
        super().__init__(kind="button", symbol=symbol, label=label)
        self.click = click
        self.on_msg(lambda *_: click())


class Status(_Part):
    """The HTML in ``value``, which a screen reader announces whenever it changes."""

    def __init__(self) -> None:
        super().__init__(kind="status")


class Scroller(_Part):
    """The HTML in ``value``, in a box that can be scrolled with the keyboard."""

    def __init__(self, label: str) -> None:
        super().__init__(kind="scroller", label=label)
