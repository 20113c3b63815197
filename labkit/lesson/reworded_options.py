"""Find the option that stands for an outcome after a teacher has reworded one of the lab's predictions."""

import re
from collections.abc import Mapping, Sequence

NUMBER_WORDS = {"none": 0, "nothing": 0, "never": 0, "once": 1, "one": 1, "twice": 2, "two": 2, "three": 3}
NUMBER_OR_WORD = re.compile(rf"\d+|\b(?:{'|'.join(NUMBER_WORDS)})\b")
NUMBERS = re.compile(r"\d+(?:[ ,.]\d+)*")


def option_for(outcome: str, options: Sequence[str], originals: Sequence[str]) -> str:
    """Return the teacher's option for an outcome in the lab's words, or the outcome itself if that isn't clear.

    Options that the teacher has left alone may move. The others stand for the remaining ``originals``, in the same
    order, unless their numbers or words say otherwise. An outcome with new numbers belongs to the original that
    differs only in its numbers, as long as the teacher's option has those new numbers.
    """
    replaced = [original for original in originals if original not in options]
    reworded = [option for option in options if option not in originals]
    if outcome in options or len(replaced) != len(reworded):
        return outcome
    pairs = dict(zip(replaced, reworded, strict=True))
    if _look_reordered(pairs) or _look_swapped(pairs):
        return outcome
    if outcome in pairs:
        return pairs[outcome] if _fits(outcome, pairs) else outcome
    fitting = [
        option
        for original, option in pairs.items()
        if NUMBERS.sub("#", original) == NUMBERS.sub("#", outcome)
        and _figures(option) == _figures(outcome)
        and not _contradict(option, outcome)
    ]
    return fitting[0] if len(fitting) == 1 else outcome


def _figures(text: str) -> list[int]:
    """Return the numbers that a text writes in digits. Zero doesn't count, because the lessons write "none"."""
    return [number for number in map(int, re.findall(r"\d+", text)) if number]


def _look_reordered(pairs: Mapping[str, str]) -> bool:
    """Return True if the teacher's options have the originals' numbers, but in another order."""
    before = list(map(_figures, pairs))
    after = list(map(_figures, pairs.values()))
    return before != after and sorted(before) == sorted(after)


def _look_swapped(pairs: Mapping[str, str]) -> bool:
    """Return True if two options that differ only in where their numbers stand have each other's layout."""
    moves = {(_layout(original), _layout(option)) for original, option in pairs.items() if _figures(original)}
    return any(before != after and (after, before) in moves for before, after in moves)


def _layout(text: str) -> tuple[bool, ...]:
    """Return for each word of a text whether it's a number."""
    return tuple(word.isdecimal() for word in re.findall(r"[\w'’]+", text))


def _fits(original: str, pairs: Mapping[str, str]) -> bool:
    """Return False if the option in an original's place has other numbers, or looks as if it had been moved there."""
    figures = _figures(original)
    if figures and _figures(pairs[original]) != figures:
        for other, option in pairs.items():
            if _figures(option) == figures != _figures(other):
                return False
    others = [other for other in pairs if other != original]
    if any(_word_moved(original, other, pairs) or _word_moved(other, original, pairs) for other in others):
        return False
    return not _contradict(pairs[original], original)


def _word_moved(source: str, target: str, pairs: Mapping[str, str]) -> bool:
    """Return True if a word that only the original ``source`` has now appears only in the place of ``target``."""
    for word in _words(source):
        before = [original for original in pairs if word in _words(original)]
        after = [original for original, option in pairs.items() if word in _words(option)]
        if before == [source] and after == [target]:
            return True
    return False


def _words(text: str) -> list[str]:
    """Return the words of a text. Shorter ones than these are the same in many languages by chance."""
    return re.findall(r"[^\W\d]{3,}", text.casefold())


def _contradict(first: str, second: str) -> bool:
    """Return True if two texts have different numbers. Either may spell some out in another language, or add some."""
    fewer, more = sorted([_numbers(first), _numbers(second)], key=len)
    remaining = iter(more)
    return not all(number in remaining for number in fewer)


def _numbers(text: str) -> list[int]:
    return [int(NUMBER_WORDS.get(word, word)) for word in NUMBER_OR_WORD.findall(text)]
