"""Make colored cards, the boxes in which a lesson shows questions, results and hints."""

import html
from collections.abc import Sequence
from dataclasses import dataclass

from labkit.results.explanation.text import with_code as with_code

# The metadata of an output that the lab's JupyterLab passes to screen readers when its cell has run.
ANNOUNCED = {"labkit_announce": True}

_ACCENTS = {
    "right": "#009E73",
    "wrong": "#D55E00",
    "neutral": "#8A8A8A",
    "question": "#0072B2",
    "hint": "#E69F00",
}


@dataclass(frozen=True)
class Passage:
    """A part of a card, as plain text and as HTML."""

    text: str
    markup: str


def paragraph(text: str, label: str = "") -> Passage:
    """Return plain text as a paragraph that starts with a bold ``label``, and in which backticks mark code."""
    markup = with_code(text)
    if label:
        text = f"{label}: {text}"
        markup = f"<b>{html.escape(label)}:</b> {markup}"
    return Passage(text, f'<div style="white-space:pre-line; margin:.4em 0">{markup}</div>')


def bullets(items: Sequence[str]) -> Passage:
    """Return these plain texts as a bulleted list."""
    markup = "".join(f"<li>{with_code(item)}</li>" for item in items)
    return Passage("\n".join(f"  - {item}" for item in items), f'<ul style="margin:.3em 0">{markup}</ul>')


def card(style: str, title: str, content: str = "") -> str:
    """Return the HTML for a colored box that is readable on a projector, in both the light and the dark theme.

    Args:
        style: Selects the color: "right", "wrong", "neutral", "question" or "hint".
        title: The bold first line, as HTML. It is not escaped.
        content: What appears below the title, as HTML. It is not escaped.
    """
    accent = _ACCENTS[style]
    css = (
        f"border-left:.45em solid {accent}; background:{accent}22; border-radius:.3em; padding:.6em 1em;"
        " margin:.3em 0; font-size:1.15em; line-height:1.45; max-width:52em"
    )
    return f'<div class="lk-card" style="{css}"><div style="font-weight:700">{title}</div>{content}</div>'


def html_lines(text: str) -> str:
    """Escape plain text and return it as HTML that preserves its line breaks.

    Example:
        >>> html_lines("1 < 2")
        '<div style="white-space:pre-line">1 &lt; 2</div>'
    """
    return f'<div style="white-space:pre-line">{html.escape(text)}</div>' if text else ""


def folded(style: str, title: str, content: str) -> str:
    """Return the HTML for a collapsed card, which shows only its title until it is clicked.

    Args:
        style: Selects the color, as in :func:`card`.
        title: The line that is always visible, as plain text.
        content: What a click reveals, as HTML. It is not escaped.
    """
    summary = f'<summary style="cursor:pointer; font-weight:700">{html.escape(title)}</summary>'
    return card(style, "", f"<details>{summary}<div style='margin-top:.4em'>{content}</div></details>")
