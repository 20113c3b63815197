"""Parse a list of costs as people type or paste it: "5, 1, 5, 1", "12x10 60x0.2", "2s, 500ms", or a column.

A list can have up to 100,000 tasks of 0 to 86,400 dots each, separated by commas, spaces, semicolons or line breaks.
"""

import re
from collections.abc import Iterator

from labkit.base import checks
from labkit.base.words import brief, duration
from labkit.errors import UsageError
from labkit.tasks.task import MAX_COST
from labkit.tasks.typed_durations import has_durations, parse_duration, parse_durations

MAX_TYPED_TASKS = 100_000
SECONDS_PER_DOT = 0.1  # the default of ``Lab``
EXAMPLE = "Type durations such as 2s, 500ms, or costs in dots such as 5, 0.5. 12x2s stands for twelve tasks."

_ITEM = re.compile(r"(?:(?P<count>\d+)x)?(?P<cost>[+-]?(?:\d+(?:\.\d*)?|\.\d+)(?:e[+-]?\d+)?)")
_DECIMAL_COMMA = re.compile(r"(?:\d+x)?[+-]?\d+,\d+")
_THOUSANDS = re.compile(r"(?:\d+x)?[1-9]\d{0,2}(?:,\d{3}(?:\.\d+)?|\.\d{3},\d+)")  # 1,234 or 1.234,5
_HAS_LEADING_ZERO = re.compile(r",0\d")  # 1,05 and 1,000 can't be two costs


def looks_like_costs(text: str) -> bool:
    """Return True if the text begins like a number, and so isn't the name of a workload."""
    return bool(re.match(r"[\s\ufeff\[(]*[+\-−]?[.,]?\d", text))


def parse_costs(text: str, seconds_per_dot: float = SECONDS_PER_DOT) -> list[float]:
    """Return the costs in the text, in dots. Raise UsageError for the first one that is invalid or ambiguous."""
    if not isinstance(text, str):
        raise checks.refused("costs", text, 'Use a string such as "5, 1, 5, 1".')
    costs: list[float] = []
    for item, count, cost in _durations(text, seconds_per_dot) if has_durations(text) else _dots(text):
        if count == 0:
            raise _refused(f"{brief(item, 40)} asks for 0 tasks.", "Use a count of at least 1.")
        if len(costs) + count > MAX_TYPED_TASKS:
            raise _refused(
                f"The list has more than {MAX_TYPED_TASKS:,} tasks.",
                "Shorten it, or read the tasks from a file.",
            )
        costs += [cost] * int(count)
    if not costs:
        raise _refused("The list of costs is empty.", EXAMPLE)
    return costs


def parse_option(name: str, text: str, seconds_per_dot: float, *, in_seconds: bool) -> float:
    """Return a duration that was typed for a workload's option, either ``in_seconds`` or in dots.

    Raises:
        UsageError: If the text isn't a single duration.
    """
    seconds = parse_duration(text, name)
    if in_seconds:
        return seconds
    value = _in_dots(text, seconds, seconds_per_dot, name)
    return int(value) if value.is_integer() else value


def _durations(text: str, seconds_per_dot: float) -> Iterator[tuple[str, float, float]]:
    """Yield each item of a list of durations, how many tasks it stands for, and the cost of each in dots."""
    for item, count, seconds in parse_durations(text):
        yield item, count, _in_dots(item, seconds, seconds_per_dot, "costs")


def _in_dots(typed: str, seconds: float, seconds_per_dot: float, field: str) -> float:
    if not checks.number("seconds_per_dot", seconds_per_dot):
        raise UsageError(
            "Durations can't be converted to dots when a dot takes 0 seconds.",
            do="Set the seconds per dot to more than 0.",
            field="seconds_per_dot",
        )
    # Without rounding, 0.3 s would be 2.9999999999999996 dots.
    cost = float(f"{seconds / seconds_per_dot:.12g}")
    if cost > MAX_COST:
        raise UsageError(
            f"The duration {brief(typed, 40)} is too long: the limit is {MAX_COST:,} dots, which take"
            f" {duration(MAX_COST * seconds_per_dot)}.",
            do="Shorten it, or increase the seconds per dot.",
            field=field,
        )
    return cost


def _dots(text: str) -> Iterator[tuple[str, float, float]]:
    for item in _split(text):
        yield item, *_parse_item(item)


def _split(text: str) -> list[str]:
    """Return the items of the list, with decimal points in place of decimal commas."""
    text = " ".join(text.lower().replace("\ufeff", "").replace("−", "-").split()).strip("[]()")
    text = re.sub(r"(?<=\d) ?[x×*] ?", "x", text)
    words = text.replace(";", " ").split()
    if _has_decimal_commas(words):
        return [word.replace(",", ".") for word in words]
    return " ".join(words).replace(",", " ").split()


def _has_decimal_commas(words: list[str]) -> bool:
    """Return True if the commas are decimal commas, and False if they separate costs.

    They are decimal commas only if spaces, semicolons or line breaks already separate the costs. Raise UsageError if
    both readings are plausible.
    """
    with_comma = [word.strip(",") for word in words if "," in word.strip(",")]
    if not with_comma:
        return False
    could_be_decimal = all(_DECIMAL_COMMA.fullmatch(word) for word in with_comma)
    if len(words) == 1:
        # "5,1" is two tasks, but "0,5" and "12x1,5" may well be fractions.
        if could_be_decimal and re.match(r"0,|\d+x", words[0]):
            raise _ambiguous(with_comma[0])
    elif could_be_decimal:
        if any("." in word or word != word.strip(",") for word in words):
            raise _ambiguous(with_comma[0])
        if all(_THOUSANDS.fullmatch(word) for word in with_comma):
            raise _ambiguous(with_comma[0])
        return True
    for word in with_comma:
        if _HAS_LEADING_ZERO.search(word) or (len(words) > 1 and _THOUSANDS.fullmatch(word)):
            raise _ambiguous(word)
    return False


def _parse_item(item: str) -> tuple[float, float]:
    """Return how many tasks an item such as "5" or "12x10" stands for, and the cost of each."""
    match = _ITEM.fullmatch(item)
    if match is None:
        raise _refused(f"{brief(item, 40)} is not a valid cost.", EXAMPLE)
    # float() accepts any number of digits, while int() fails on thousands of them.
    count = float(match["count"] or 1)
    cost = float(match["cost"])
    if not 0 <= cost <= MAX_COST:
        raise _refused(
            f"The cost {brief(item, 40)} is out of range.", f"Use a cost from 0 to {MAX_COST:,} dots."
        )
    return count, cost


def _ambiguous(word: str) -> UsageError:
    return _refused(
        f"The comma in {brief(word, 40)} is ambiguous: it could separate two costs or be part of a number.",
        "Use decimal points and no thousands separators, and put a space between costs: 1.5 1000 5.",
    )


def _refused(what: str, do: str) -> UsageError:
    return UsageError(what, do=do, field="costs")
