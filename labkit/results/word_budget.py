"""Choose the sentences of a verdict that fit its limit, whole and by priority."""

from __future__ import annotations

from collections.abc import Sequence
from enum import IntEnum
from typing import NamedTuple

MAX_WORDS = 80
MAX_CHARACTERS = 600  # about eight lines of a terminal, which long names would otherwise exceed


class Priority(IntEnum):
    """How much a verdict needs a sentence. The most important kind comes first."""

    REQUIRED = 0  # the answer, and any warning that it can't be trusted
    NOTE = 1  # what the runner reported about a setting or a fault
    EVIDENCE = 2  # the numbers behind a headline that has none
    PRICE = 3
    CAUSE = 4
    CONTEXT = 5


class Sentence(NamedTuple):
    """A sentence of a verdict, or two that belong together. ``text`` has no final period, and may be empty."""

    text: str
    priority: Priority = Priority.REQUIRED


def ended(text: str) -> str:
    """Return the text with a final period, unless it already ends a sentence."""
    return text if text.endswith((".", "!", "?")) else f"{text}."


def within_budget(sentences: Sequence[Sentence]) -> list[str]:
    """Return the required sentences and as many others as fit, each once and in their original order."""
    chosen: list[str] = []
    for sentence in sorted(sentences, key=lambda sentence: sentence.priority):
        text = ended(sentence.text)
        if not sentence.text or text in chosen:
            continue
        if sentence.priority is Priority.REQUIRED or _fits(" ".join([*chosen, text])):
            chosen.append(text)
    in_order = dict.fromkeys(ended(sentence.text) for sentence in sentences)
    return [text for text in in_order if text in chosen]


def _fits(text: str) -> bool:
    return len(text.split()) <= MAX_WORDS and len(text) <= MAX_CHARACTERS
