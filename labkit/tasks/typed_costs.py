"""Parse a list of costs as people type or paste it: "5, 1, 5, 1", "12x10 60x0.2", or a column of a spreadsheet."""

from __future__ import annotations

import re

from labkit import checks
from labkit.errors import UsageError
from labkit.tasks.task import MAX_COST
from labkit.words import brief

MAX_TYPED_TASKS = 100_000
EXAMPLE = "Type each task's cost in dots, such as 5, 1, 0.5, or 12x10 for twelve tasks of 10 dots."

_ITEM = re.compile(r"(?:(?P<count>\d+)x)?(?P<cost>[+-]?(?:\d+(?:\.\d*)?|\.\d+)(?:e[+-]?\d+)?)")
_DECIMAL_COMMA = re.compile(r"(?:\d+x)?[+-]?\d+,\d+")
_THOUSANDS = re.compile(r"(?:\d+x)?[1-9]\d{0,2}(?:,\d{3}(?:\.\d+)?|\.\d{3},\d+)")  # 1,234 or 1.234,5
_HAS_LEADING_ZERO = re.compile(r",0\d")  # 1,05 and 1,000 can't be two costs


def looks_like_costs(text: str) -> bool:
    """Return True if the text begins like a number, and so isn't the name of a workload."""
    return bool(re.match(r"[\s\ufeff\[(]*[+\-−]?[.,]?\d", text))


def parse_costs(text: str) -> list[float]:
    """Return the costs in the text, in dots. Raise UsageError for the first one that is invalid or ambiguous."""
    if not isinstance(text, str):
        raise checks.refused("costs", text, 'Use a string such as "5, 1, 5, 1".')
    costs: list[float] = []
    for item in _split(text):
        count, cost = _parse_item(item)
        if len(costs) + count > MAX_TYPED_TASKS:
            raise _refused(
                f"The list has more than {MAX_TYPED_TASKS:,} tasks.",
                "Shorten it, or read the tasks from a file.",
            )
        costs += [cost] * int(count)
    if not costs:
        raise _refused("The list of costs is empty.", EXAMPLE)
    return costs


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
    if count == 0:
        raise _refused(f"{brief(item, 40)} asks for 0 tasks.", "Put a count of at least 1 before the x.")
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
