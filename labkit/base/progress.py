"""Say what happens, and what takes long: one quiet line, "RabbitMQ is starting… 6 s". Standard library only.

On a terminal that is the last line, and it is gone in the end. A notebook shows it below the cell. Where the output is
neither, it is printed as an ordinary line every 10 seconds.
"""

import contextlib
import contextvars
import html
import shutil
import sys
import threading
import time
from collections.abc import Callable, Iterator

from labkit.base.log import ignoring
from labkit.base.notebook import in_notebook
from labkit.base.symbols import printable
from labkit.base.typed_commands import as_typed
from labkit.base.words import plain

SHORT_WAIT = 0.5  # seconds that something may take without being shown
REFRESH_INTERVAL = 0.2  # seconds
PLAIN_INTERVAL = 10  # seconds between two lines if the output is no terminal
EMPTY = {"text/html": "", "text/plain": ""}

_terminal_lock = threading.RLock()
_on_last_line: list[Wait] = []


class Wait:
    """What is being done, since when, and how far it is. Call it to say that ``done`` of ``total`` are ready."""

    def __init__(self, doing: str) -> None:
        self.doing, self.step = doing, ""
        self._began, self._share = time.monotonic(), ""

    def __call__(self, done: int, total: float, more: str = "") -> None:
        """Say how many are ready, and ``more``, which may be empty."""
        self._share = f' value="{done}" max="{total}"'
        self.step = f"{done} of {total}{', ' * bool(more)}{more}"

    def __str__(self) -> str:
        return f"{self.doing}… {time.monotonic() - self._began:.0f} s{', ' * bool(self.step)}{self.step}"

    def markup(self) -> str:
        """Return the same as HTML, with a bar."""
        text = html.escape(str(self))
        return f'<progress{self._share} aria-label="{text}"></progress> {text}'


def say(text: str) -> None:
    """Print a line without delay, also into a pipe, and above the last line of a terminal."""
    with _terminal_lock:
        if _on_last_line:
            _write_last_line("")
        print(printable(plain(as_typed(text))), flush=True)
        if _on_last_line:
            _write_last_line(" · ".join(map(str, _on_last_line)))


def say_if_possible(text: str) -> None:
    """``say``, but ignore an error because the terminal was closed: the clean-up must go on."""
    with ignoring(OSError, ValueError):
        say(text)


@contextlib.contextmanager
def waiting(doing: str, *, shown: bool = True) -> Iterator[Wait]:
    """Show during this block what is being done and for how long, if it is not short."""
    wait, over = Wait(doing), threading.Event()
    # ipykernel 7 keeps the running cell in a context variable, which a new thread doesn't inherit.
    context = contextvars.copy_context()
    thread = threading.Thread(target=context.run, args=(_show, wait, over), name="progress", daemon=True)
    if shown:
        thread.start()
    try:
        yield wait
    finally:
        over.set()
        if shown:
            thread.join()


@contextlib.contextmanager
def latest_only(report: Callable[[str], object]) -> Iterator[Callable[[str], object]]:
    """Yield ``report``, unless it would print in a notebook. There, only the last message is printed."""
    if report is not say or not in_notebook():
        yield report
        return
    messages: list[str] = []
    yield messages.append
    if messages:
        say(messages[-1])


def _show(wait: Wait, over: threading.Event) -> None:
    if over.wait(SHORT_WAIT):
        return
    with ignoring(OSError, ValueError):  # the terminal was closed
        if in_notebook():
            _show_in_notebook(wait, over)
        elif sys.stderr.isatty():
            _show_on_last_line(wait, over)
        else:
            while not over.wait(PLAIN_INTERVAL):
                print(plain(str(wait)), file=sys.stderr, flush=True)


def _show_in_notebook(wait: Wait, over: threading.Event) -> None:
    """Show HTML that is empty in the end. A saved widget would need a kernel to be displayed."""
    from IPython.display import display

    place, shown = display(EMPTY, raw=True, display_id=True), ""
    while not over.wait(REFRESH_INTERVAL):
        if str(wait) != shown:
            shown = str(wait)
            place.update({"text/html": wait.markup(), "text/plain": shown}, raw=True)
    place.update(EMPTY, raw=True)


def _show_on_last_line(wait: Wait, over: threading.Event) -> None:
    _on_last_line.append(wait)
    try:
        while not over.is_set():
            with _terminal_lock:
                _write_last_line(" · ".join(map(str, _on_last_line)))
            over.wait(REFRESH_INTERVAL)
    finally:
        with _terminal_lock:
            _on_last_line.remove(wait)
            _write_last_line("")


def _write_last_line(text: str) -> None:
    """Replace the line, and go back to its beginning: what others print then overwrites it."""
    width = shutil.get_terminal_size().columns - 1
    print(f"\r{plain(text)[:width]:<{width}}\r", end="", file=sys.stderr, flush=True)
