"""Show a question: with widgets for its answer in a notebook, and as text elsewhere."""

from __future__ import annotations

import functools
import html
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

from labkit.base.notebook import heard_at_once, in_notebook, show_widget
from labkit.base.notebook_server import missing_widgets

_STYLE = (
    "<style>.labkit-choice {width:auto !important; margin:.2em 0 .2em 1em}"
    ".labkit-choice .widget-radio-box {width:auto}"
    ".labkit-choice label {font-size:1.15em; height:auto; line-height:1.5; padding:.1em .3em; white-space:normal}"
    ".labkit-choice label:has(:checked) {font-weight:700}"  # so that it stands out when the buttons are disabled
    ".labkit-choice input {transform:scale(1.25); margin:0 .6em 0 .2em}</style>"
)


def ask(
    title: str,
    plain: str,
    widgets: Callable[[], list[Any]],
    static: str = "",
    metadata: dict[str, Any] | None = None,
) -> None:
    """Show the card ``title`` with these widgets in a notebook, and print the text ``plain`` elsewhere.

    Readers of the saved notebook, where no kernel runs, see the title and the HTML ``static``. The output gets
    the ``metadata``.
    """
    if not in_notebook():
        print(plain)
        return
    import ipywidgets

    inside = [ipywidgets.HTML(title), *widgets()]
    if not missing_widgets():
        inside.append(_answer_keys()())
    box = ipywidgets.VBox(inside, layout={"overflow": "visible"})
    show_widget(box, plain, title + static, uses_anywidget=False, metadata=metadata)


@functools.cache
def _answer_keys() -> Any:
    """Return the class of an invisible widget that lets learners use the keyboard in the fields beside it."""
    import anywidget

    class AnswerKeys(anywidget.AnyWidget):
        _esm = Path(__file__).with_name("answer_keys.js").read_text(encoding="utf-8")

    return AnswerKeys


def radio_buttons(options: Sequence[str], chosen: Callable[[str], object], selected: str | None) -> list[Any]:
    """Return widgets that offer the options and call ``chosen`` with the selected one; the last one has the buttons.

    ``selected`` was chosen before, if it is one of the options.
    """
    import ipywidgets

    value = selected if selected in options else None
    buttons = ipywidgets.RadioButtons(options=list(options), value=value, layout={"width": "max-content"})
    buttons.add_class("labkit-choice")
    heard_at_once(buttons)
    buttons.observe(lambda change: chosen(change["new"]), "value")
    return [ipywidgets.HTML(_STYLE, layout={"height": "0", "margin": "0"}), buttons]


def saved_answer(text: str) -> str:
    """Return invisible HTML for a question's widget. The lab's JupyterLab shows ``text`` in the reopened notebook."""
    return f'<span data-labkit-answer="{html.escape(text)}"></span>'


def as_html(options: Sequence[str]) -> str:
    """Return the options as an HTML list."""
    return f"<ul>{''.join(f'<li>{html.escape(option)}</li>' for option in options)}</ul>"


def as_text(question: str, options: Sequence[str]) -> str:
    """Return a question with its options for a terminal."""
    return "\n".join([question, *(f"  - {option}" for option in options)])
