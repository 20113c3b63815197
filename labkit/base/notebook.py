"""Show output as HTML in a notebook and as text elsewhere. Imports nothing heavy."""

import html
import os
import sys
from collections.abc import Callable
from typing import Any

from labkit.base.notebook_server import missing_widgets
from labkit.base.symbols import printable
lazy from labkit.base.lost_interrupts import keep_interrupts

STOPPED = "Stopped. You can run this cell again, or move on."
FOR_READERS_VARIABLE = "LABKIT_FILMS"

_interventions: list[str] = []


def in_notebook() -> bool:
    """Return True if this process is a notebook's kernel, without importing IPython."""
    ipython = sys.modules.get("IPython")
    shell = ipython.get_ipython() if ipython else None
    return getattr(shell, "kernel", None) is not None


def kernel_is_shutting_down() -> bool:
    """Return True if this process is a kernel that has been asked to exit. This works in any thread, and at exit."""
    return in_notebook() and bool(sys.modules["IPython"].get_ipython().exit_now)


def runs_for_readers() -> bool:
    """Return True if this notebook's outputs go into a report or a website, whose readers have no kernel."""
    return bool(os.environ.get(FOR_READERS_VARIABLE))


def show(text: str, markup: str, metadata: dict[str, Any] | None = None) -> None:
    """Show the HTML ``markup`` in a notebook, which saves ``metadata`` with it. Print the ``text`` anywhere else."""
    if in_notebook():
        from IPython.display import display

        display({"text/html": markup, "text/plain": text}, raw=True, metadata=metadata)
    else:
        print(printable(text))


def show_note(note: str, *commands: str) -> None:
    """Show a remark about the user's setup, followed by any commands to type."""
    markup = f"<p><em>{html.escape(note)}</em></p>"
    if commands:
        lines = "\n".join(commands)
        markup += f"<pre>{html.escape(lines)}</pre>"
    show("\n".join([note, *commands]), markup)


def widget_advice(what: str) -> str:
    """Return why the browser can't show ``what``, such as "the controls", and how to fix that."""
    packages = " and ".join(missing_widgets())
    return (
        f"To get {what}, install {packages} in the environment that runs Jupyter. Then reload this page and restart"
        " the kernel."
    )


def show_widget(
    widget: Any,
    text: str,
    markup: str,
    *,
    uses_anywidget: bool = True,
    metadata: dict[str, Any] | None = None,
) -> None:
    """Show a widget. Its ``markup`` and ``text`` are for a saved notebook, and for a Jupyter that can't show it."""
    from IPython.display import display

    if "ipywidgets" in missing_widgets() or (uses_anywidget and missing_widgets()):
        show(text, markup, metadata)
        show_note(widget_advice("the controls"))
        return
    display(
        {**widget._repr_mimebundle_(), "text/html": markup, "text/plain": text}, raw=True, metadata=metadata
    )


def heard_at_once(widget: Any) -> None:
    """Make this widget react to the browser also while a cell runs.

    By default, ipykernel delays its events until the cell that created the widget has ended.
    """
    if widget.comm is not None:
        widget.comm._reply_subshell_for = None


def note_intervention(action: str) -> None:
    """Record that the user interfered with a running experiment, as a phrase such as "pressed Kill for Ada"."""
    _interventions.append(action)


def take_interventions() -> list[str]:
    """Return the interventions since the last call."""
    actions = list(_interventions)
    del _interventions[: len(actions)]
    return actions


def when_interrupted(callback: Callable[[], None]) -> Callable[[], None]:
    """Call ``callback`` after every cell that is interrupted, which then shows one line instead of a traceback.

    Outside of a notebook nothing is called.
    """
    if in_notebook():
        from IPython import get_ipython

        def after(result: Any) -> None:
            if interrupted(result.error_in_exec):
                callback()

        keep_interrupts()
        edit_tracebacks(lambda error, lines: [STOPPED] if interrupted(error) else lines)
        get_ipython().events.register("post_run_cell", after)
    return callback


def explain_errors(advice_for: Callable[[BaseException], str]) -> None:
    """Show the advice for a cell's error, if there is any, below its traceback. This only affects notebooks."""

    def with_advice(error: BaseException, lines: list[str]) -> list[str]:
        advice = advice_for(error)
        return [*lines, f"→ {advice}"] if advice else lines

    if in_notebook():
        edit_tracebacks(with_advice)


def edit_tracebacks(edit: Callable[[BaseException, list[str]], list[str]]) -> None:
    """Pass each error and the lines of its traceback through ``edit`` before the notebook shows them.

    This takes a private method of IPython. If that is missing, tracebacks are shown as usual.
    """
    from IPython import get_ipython

    shell = get_ipython()
    show_traceback = getattr(shell, "_showtraceback", None)  # each kind of shell has its own
    if show_traceback is None:
        return

    def show_error(kind: type, error: BaseException, lines: list[str]) -> None:
        show_traceback(kind, error, edit(error, lines))

    shell._showtraceback = show_error


def interrupted(error: BaseException | None) -> bool:
    """Return True for a KeyboardInterrupt, and for an error that followed from one, as when it cut a connection."""
    seen = set[int]()
    while error is not None and id(error) not in seen:
        if isinstance(error, KeyboardInterrupt):
            return True
        seen.add(id(error))
        error = error.__cause__ or error.__context__
    return False
