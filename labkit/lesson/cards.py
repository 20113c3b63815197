"""Make coloured cards, the boxes in which a lesson shows questions, results and hints."""

from __future__ import annotations

import html

from labkit.earlier_names import earlier_arguments

_ACCENTS = {
    "right": "#009E73",
    "wrong": "#D55E00",
    "neutral": "#8A8A8A",
    "question": "#0072B2",
    "hint": "#E69F00",
}


@earlier_arguments(look="style")
def card(style: str, title: str, inside: str = "") -> str:
    """Return a box as HTML, with text for a projector; it follows the light or dark theme.

    ``style`` is "right", "wrong", "neutral", "question" or "hint". ``title`` and ``inside`` are HTML.
    """
    accent = _ACCENTS[style]
    css = (
        f"border-left:.45em solid {accent}; background:{accent}22; border-radius:.3em; padding:.6em 1em;"
        " margin:.3em 0; font-size:1.15em; line-height:1.45; max-width:52em"
    )
    return f'<div style="{css}"><div style="font-weight:700">{title}</div>{inside}</div>'


def html_lines(text: str) -> str:
    """Return a text as HTML that keeps its lines."""
    return f'<div style="white-space:pre-line">{html.escape(text)}</div>' if text else ""


@earlier_arguments(look="style")
def folded(style: str, title: str, inside: str) -> str:
    """Return a box that shows only its title, a text, until it is clicked; ``inside`` is HTML."""
    summary = f'<summary style="cursor:pointer; font-weight:700">{html.escape(title)}</summary>'
    return card(style, "", f"<details>{summary}<div style='margin-top:.4em'>{inside}</div></details>")
