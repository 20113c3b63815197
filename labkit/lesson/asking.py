"""Show a question: with widgets for its answer in a notebook, and as text elsewhere."""

import functools
import html
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

lazy import anywidget
lazy import ipywidgets

from labkit.base.notebook import heard_at_once, in_notebook, show_widget
from labkit.base.notebook_server import missing_widgets
from labkit.base.package_files import read_text

_STYLE = (
    "<style>.labkit-choice {width:auto !important; margin:.2em 0 .2em 1em}"
    ".labkit-choice .widget-radio-box {width:auto}"
    ".labkit-choice label {font-size:1.15em; height:auto; line-height:1.5; padding:.1em .3em; white-space:normal}"
    # A button follows its text in the markup, so it would float beside the last line of an option that wraps.
    ".labkit-choice .widget-radio-box label {display:flex; flex-direction:row-reverse; justify-content:flex-end}"
    ".labkit-choice label:has(:checked) {font-weight:700}"  # so that it stands out when the buttons are disabled
    ".labkit-choice input {flex:none; transform:scale(1.25); margin:0 .6em 0 .2em}"
    # A field's description is its name for screen readers. Everyone else sees the question and the table's headings.
    ".labkit-question label.widget-label[for] {position:absolute; clip-path:inset(50%); pointer-events:none}</style>"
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
    box = question_box([ipywidgets.HTML(_STYLE + title), *widgets()])
    show_widget(box, plain, title + static, uses_anywidget=False, metadata=metadata)


def question_box(widgets: Sequence[Any]) -> Any:
    """Return a box in which these widgets work with a keyboard and a screen reader. The first one names the group."""
    children = list(widgets)
    if not missing_widgets():
        children.append(_answer_controls()())
    box = ipywidgets.VBox(children, layout={"overflow": "visible"})
    box.add_class("labkit-question")
    return box


def feedback_area(markup: str = "") -> Any:
    """Return an HTML widget for a question's box. Screen readers announce each change of its ``value``."""
    area = ipywidgets.HTML(markup)
    area.add_class("labkit-feedback")
    return area


@functools.cache
def _answer_controls() -> Any:
    """Return the class of an invisible widget that adds keys and ARIA roles to the widgets beside it."""

    class AnswerControls(anywidget.AnyWidget):
        _esm = read_text(Path(__file__).with_name("answer_controls.js"))

    return AnswerControls


def radio_buttons(options: Sequence[str], chosen: Callable[[str], object], selected: str | None) -> Any:
    """Return a widget that offers the options and calls ``chosen`` with the selected one.

    ``selected`` was chosen before, if it is one of the options.
    """
    value = selected if selected in options else None
    buttons = ipywidgets.RadioButtons(options=list(options), value=value, layout={"width": "max-content"})
    buttons.add_class("labkit-choice")
    heard_at_once(buttons)
    buttons.observe(lambda change: chosen(change["new"]), "value")
    return buttons


def as_html(options: Sequence[str]) -> str:
    """Return the options as an HTML list."""
    return f"<ul>{''.join(f'<li>{html.escape(option)}</li>' for option in options)}</ul>"


def as_text(question: str, options: Sequence[str]) -> str:
    """Return a question with its options for a terminal."""
    return "\n".join([question, *(f"  - {option}" for option in options)])
