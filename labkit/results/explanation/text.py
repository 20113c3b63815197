"""An explanation as a string that a notebook shows as formatted text."""

import html
import re
from collections.abc import Sequence
from typing import Any

_CODE = re.compile(r"`([^`\n]+)`")


def with_code(text: str) -> str:
    """Escape plain text, and return it as HTML in which the parts between backticks are code."""
    return _CODE.sub(r"<code>\1</code>", html.escape(text))


class Explanation(str):
    """The sentences of an explanation, joined by spaces. A notebook shows the first one, and a list of the others."""

    sentences: Sequence[str] = ()

    @classmethod
    def of(cls, sentences: Sequence[str]) -> Explanation:
        """Join these sentences."""
        explanation = cls(" ".join(sentences))
        explanation.sentences = sentences
        return explanation

    def _repr_pretty_(self, printer: Any, cycle: bool) -> None:
        printer.text(str(self))

    def _repr_html_(self) -> str:
        first, *others = map(with_code, self.sentences or [self])
        items = "".join(f"<li>{sentence}</li>" for sentence in others)
        return f'<div style="max-width:52em">{first}<ul style="margin:.3em 0">{items}</ul></div>'
