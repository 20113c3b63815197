"""Find the option that stands for an outcome after a teacher has reworded one of the lab's predictions."""

from __future__ import annotations

import re
from collections.abc import Sequence

NUMBER = re.compile(r"\d+")
NUMBERS = re.compile(r"\d+(?:[ ,.]\d+)*")


def option_for(outcome: str, options: Sequence[str], originals: Sequence[str]) -> str:
    """Return the teacher's option for an outcome in the lab's words, or the outcome itself if that isn't clear.

    Options that the teacher has left alone may move. The others stand for the remaining ``originals``, in the same
    order. An outcome with new numbers belongs to the original that differs only in its numbers, as long as the
    teacher's option has those new numbers.
    """
    replaced = [original for original in originals if original not in options]
    reworded = [option for option in options if option not in originals]
    if outcome in options or len(replaced) != len(reworded):
        return outcome
    pairs = dict(zip(replaced, reworded, strict=True))
    if outcome in pairs:
        return outcome if _contradict(pairs[outcome], outcome) else pairs[outcome]
    fitting = [
        option
        for original, option in pairs.items()
        if NUMBERS.sub("#", original) == NUMBERS.sub("#", outcome) and _numbers(option) == _numbers(outcome)
    ]
    return fitting[0] if len(fitting) == 1 else outcome


def _numbers(text: str) -> list[int]:
    """Return the numbers in a text. Zero doesn't count, because the lessons write it as "none"."""
    return [number for number in map(int, NUMBER.findall(text)) if number]


def _contradict(first: str, second: str) -> bool:
    """Return True if two texts have different numbers. Either may spell some of them out, or add some."""
    fewer, more = sorted([_numbers(first), _numbers(second)], key=len)
    remaining = iter(more)
    return not all(number in remaining for number in fewer)
