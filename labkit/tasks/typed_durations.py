"""Parse durations as people type them, alone ("25ms", "1m30s") or in a list ("2s, 500ms", "10 x 1.5 s")."""

import itertools
import math
import re
from collections.abc import Iterator

from labkit.base import checks
from labkit.base.words import brief, half_width
from labkit.errors import UsageError
from labkit.tasks.units import UNIT_WORDS, UNITS

EXAMPLE = "Type each task's duration, such as 2s, 500ms, or 12x1.5s for twelve tasks of 1.5 seconds."
SINGLE_EXAMPLE = "Use a single duration, such as 25ms, 1.5s or 2min."

# In a column's name, a single "m" could be anything, but after a number it means minutes.
_SPELLINGS = {**UNIT_WORDS, "min": f"{UNIT_WORDS['min']}|m"}
_UNIT = rf"(?:{'|'.join(_SPELLINGS.values())})(?![a-wyzµμ])"
_NUMBER = r"(?:\d+(?:[.,]\d+|\.)?|\.\d+)(?:e[+-]?\d+)?"
_AMOUNT = re.compile(rf"(?P<number>{_NUMBER}) ?(?P<unit>{_UNIT})")
_ITEM = re.compile(
    rf"(?:(?P<before>\d+) ?x ?)?(?P<sign>[+-]?)(?P<duration>(?:{_NUMBER} ?{_UNIT})+|0(?!,\d))"
    r"(?(before)|(?: ?x ?(?P<after>\d+))?)(?=[ ,;]|$)(?! ?x| [a-zµμ])"
)
_SEPARATORS = re.compile(r"[ ,;]*")
_WORD = re.compile(r"[^ ,;]+(?: ?x ?[^ ,;]+| [a-zµμ]+)*")
_BARE_NUMBER = re.compile(r"(?:\d+ ?x ?)?[+-]?[\d.]+")
_THOUSANDS = re.compile(r"[1-9]\d{0,2},\d{3}")


def has_durations(text: str) -> bool:
    """Return True if any number in the text has a unit of time."""
    return bool(re.search(rf"\d\.? ?{_UNIT}", _normalized(text)))


def parse_duration(text: str, name: str = "The duration", *, unit: str = "s") -> float:
    """Return the seconds in a single duration, such as "25ms", "1 min 30 s" or "1,5". A bare number is in ``unit``.

    Raises:
        UsageError: If the text isn't a duration, is negative, or can be read in two ways. Its ``field`` is ``name``.
    """
    try:
        seconds = _in_seconds(float(text), unit)
    except ValueError:
        seconds = _parse_single(text, name, unit)
    if seconds < 0:
        raise checks.refused(name, text, "Use a duration that isn't negative.")
    if not math.isfinite(seconds):
        raise checks.refused(name, text, SINGLE_EXAMPLE)
    return seconds


def _parse_single(text: str, name: str, unit: str) -> float:
    # Like "1.", "1," is a whole number.
    typed = re.sub(r"(?<=\d),(?= ?[a-z]|$)", "", _normalized(text)).rstrip(",; ")
    if re.fullmatch(rf"[+-]?{_NUMBER}", typed):
        typed += unit
    # Unlike in a list, "1 min 30 s" can only be one duration.
    sizes = [_unit_size(spelling) for spelling in re.findall(_UNIT, typed)]
    if sizes == sorted(set(sizes), reverse=True):
        typed = re.sub(r"(?<=[a-z]) (?=\d)", "", typed)
    item = _ITEM.fullmatch(typed)
    if item is None or _count(item) != 1:
        raise checks.refused(name, text, SINGLE_EXAMPLE)
    try:
        seconds = _total_seconds(item)
    except UsageError as error:
        raise checks.refused(name, text, f"The comma is ambiguous. {error.do}") from error
    return -seconds if item["sign"] == "-" else seconds


def split_values(text: str, name: str) -> list[str]:
    """Return the values in a list that may mix bare numbers with durations, such as "0,25ms" or "0,5; 1,5s".

    Between semicolons, a comma is a decimal comma, and is returned as a point.

    Raises:
        UsageError: If the list can be read in two ways. Its ``field`` is ``name``.
    """
    typed = _normalized(text)
    if ";" in text:
        values = text.replace(",", ".").split(";")
        is_ambiguous = any(map(_THOUSANDS.fullmatch, re.findall(_NUMBER, typed)))
    else:
        values = re.split(r",|\s+(?=[\d.])", text)
        is_ambiguous = _has_ambiguous_separator(typed)
    if is_ambiguous:
        advice = "The list is ambiguous. Use decimal points and no thousands separators"
        if has_durations(text):
            advice += ", and give each value a unit, as in 500ms,1.5s,1m30s"
        raise checks.refused(name, text, f"{advice}.")
    return [value.strip() for value in values if value.strip()]


def _has_ambiguous_separator(text: str) -> bool:
    """Return True for "1,000ms" and "1min 30s", and for "10,20ms", where the unit may be meant for both numbers."""
    if re.search(r"(?<![\d.])(?:0|[1-9]\d*),0\d", text):
        return True
    for bare, number, unit in re.findall(rf"(?<![\d.])(\d+),(\d+(?:\.\d+)?) ?({_UNIT})", text):
        if 0 < float(bare) < float(number) and _unit_size(unit) != UNITS["s"]:
            return True
    neighbors = itertools.pairwise(_ITEM.finditer(text))
    return any(_may_be_one_duration(first, second, "," in text) for first, second in neighbors)


def parse_durations(text: str) -> Iterator[tuple[str, float, float]]:
    """Yield each item of the list as it was typed, how many tasks it stands for, and the seconds that each takes.

    Raises:
        UsageError: If an item has no unit, isn't a duration, or can be read in two ways.
    """
    text = _normalized(text)
    has_separators = bool(re.search(r"\D[,;]|[,;] ", text.strip(",; ")))
    previous = None
    position = _skip_separators(text, 0)
    while position < len(text):
        item = _ITEM.match(text, position)
        if item is None:
            raise _unreadable(text, position)
        if previous is not None and _may_be_one_duration(previous, item, has_separators):
            first = previous["duration"]
            second = item["duration"]
            raise _refused(
                f"{brief(f'{first} {second}', 40)} is ambiguous: it could be one task or two.",
                "Put a comma between two tasks, and no space within one duration, as in 1m30s.",
            )
        seconds = _total_seconds(item)
        if item["sign"] == "-":
            raise _refused(f"The duration {brief(item[0], 40)} is negative.", EXAMPLE)
        yield item[0], _count(item), seconds
        previous = item
        position = _skip_separators(text, item.end())


def _normalized(text: str) -> str:
    text = half_width(text).lower().replace("\ufeff", "").replace("−", "-").strip().strip("[]()")
    text = re.sub(r"[×*]", "x", re.sub(r"[\r\n\t]", ";", text))
    return " ".join(text.split())


def _skip_separators(text: str, position: int) -> int:
    separators = _SEPARATORS.match(text, position)
    return separators.end() if separators else position


def _count(item: re.Match[str]) -> float:
    # float() accepts any number of digits, while int() fails on thousands of them.
    return float(item["before"] or item["after"] or 1)


def _total_seconds(item: re.Match[str]) -> float:
    return sum(map(_seconds, _AMOUNT.finditer(item["duration"])), 0.0)


def _seconds(amount: re.Match[str]) -> float:
    if _THOUSANDS.fullmatch(amount["number"]):
        raise _refused(
            f"The comma in {brief(amount[0], 40)} is ambiguous: it could be a decimal comma or separate thousands.",
            "Use a decimal point and no thousands separators, as in 1.5s or 1500ms.",
        )
    return _in_seconds(float(amount["number"].replace(",", ".")), amount["unit"])


def _in_seconds(number: float, unit: str) -> float:
    size = _unit_size(unit)
    # Multiplying by 0.001 would turn 9 ms into 0.009000000000000001 s.
    return number * size if size >= 1 else number / round(1 / size)


def _unit_size(spelling: str) -> float:
    return next(UNITS[unit] for unit, words in _SPELLINGS.items() if re.fullmatch(words, spelling))


def _may_be_one_duration(first: re.Match[str], second: re.Match[str], has_separators: bool) -> bool:
    """Return True for neighbors such as "1 min 30 s", which have only a space between them."""
    text = first.string
    if text[first.end() : second.start()] != " " or first["after"] or second["before"]:
        return False
    sizes = [_unit_size(amount["unit"]) for amount in _AMOUNT.finditer(first["duration"])]
    rest = _AMOUNT.match(second["duration"])
    if not sizes or rest is None or _unit_size(rest["unit"]) >= sizes[-1] or _seconds(rest) >= sizes[-1]:
        return False
    # "2s 500ms" is two tasks, unless the list separates its other tasks with more than a space.
    return sizes[-1] > UNITS["s"] or has_separators


def _unreadable(text: str, position: int) -> UsageError:
    match = _WORD.match(text, position)
    word = match[0] if match else text[position:]
    if _BARE_NUMBER.fullmatch(word):
        return _refused(
            f"{brief(word, 40)} has no unit, but other tasks in the list do.",
            "Give every task a unit, as in 2s, 500ms, or leave out all units to count in dots.",
        )
    return _refused(f"{brief(word, 40)} is not a valid duration.", EXAMPLE)


def _refused(what: str, do: str) -> UsageError:
    return UsageError(what, do=do, field="costs")
