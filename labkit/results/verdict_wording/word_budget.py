"""Choose the sentences of a verdict that fit its limit, whole and by priority."""

from collections.abc import Sequence
from enum import IntEnum
from typing import NamedTuple

MAX_WORDS = 100
MAX_CHARACTERS = 700  # about nine lines of a terminal, which long names would otherwise exceed


class Priority(IntEnum):
    """How much a verdict needs a sentence. The most important kind comes first."""

    REQUIRED = 0  # the answer, its price, and any warning that it can't be trusted
    NOTE = 1  # what the runner reported about a setting or a fault
    EVIDENCE = 2  # the numbers behind a headline that has none
    CAUSE = 3
    CONTEXT = 4


class Sentence(NamedTuple):
    """A sentence of a verdict, or two that belong together.

    Attributes:
        text: The sentence, whose final period is optional. An empty one is skipped.
        priority: How much the verdict needs it.
        gist: A shorter sentence that takes the place of a required one that doesn't fit, or "".
    """

    text: str
    priority: Priority = Priority.REQUIRED
    gist: str = ""


def ended(text: str) -> str:
    """Return the text with a final period, unless it already ends a sentence."""
    return text if text.endswith((".", "!", "?")) else f"{text}."


def within_budget(sentences: Sequence[Sentence]) -> list[str]:
    """Return the required sentences and as many others as fit, each once and in their original order."""
    # By position, so that a whole sentence can replace its gist
    chosen = {
        position: ended(sentence.gist or sentence.text)
        for position, sentence in enumerate(sentences)
        if sentence.text and sentence.priority is Priority.REQUIRED
    }
    for position, sentence in sorted(enumerate(sentences), key=lambda pair: pair[1].priority):
        text = ended(sentence.text)
        extended = {**chosen, position: text}
        if sentence.text and text not in chosen.values() and _fits(" ".join(extended.values())):
            chosen = extended
    return [chosen[position] for position in sorted(chosen)]


def _fits(text: str) -> bool:
    return len(text.split()) <= MAX_WORDS and len(text) <= MAX_CHARACTERS
