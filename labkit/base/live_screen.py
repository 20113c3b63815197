"""Redraw lines of text in place on a terminal."""

import sys
from collections.abc import Sequence

lazy from rich.console import Console
lazy from rich.live import Live
lazy from rich.text import Text

from labkit.base.log import ignoring
from labkit.base.words import plain


class LiveScreen:
    """Lines on stdout that replace each other. Nothing is drawn unless stdout ``is_interactive``."""

    def __init__(self) -> None:
        # Otherwise FORCE_COLOR, which many builds set, would send every frame to their logs.
        console = Console(force_terminal=sys.stdout.isatty(), force_jupyter=False)
        self.is_interactive = console.is_interactive
        self._live = Live(
            console=console, auto_refresh=False, transient=True, redirect_stdout=False, redirect_stderr=False
        )

    def draw(self, lines: Sequence[str]) -> None:
        """Replace the previous lines. Whatever doesn't fit the terminal is cut off."""
        # The cursor stays on an empty last line, where `waiting` writes its progress.
        visible = lines[: self._live.console.height - 1]
        text = Text("".join(f"{plain(line)}\n" for line in visible), no_wrap=True, overflow="crop")
        with ignoring(OSError, ValueError):  # the terminal was closed
            if not self._live.is_started:
                self._live.start()
                # Ctrl-Z or a signal would leave the shell without a cursor.
                self._live.console.show_cursor()
            self._live.update(text, refresh=True)

    def erase(self) -> None:
        """Remove the lines, so that whatever is printed next takes their place."""
        with ignoring(OSError, ValueError):  # the terminal was closed
            self._live.update("")
            self._live.stop()
