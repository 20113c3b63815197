"""Tell whether lines such as "0,5" are one column of fractions, or two columns with an arrival and a duration."""

import csv
import re

from labkit.tasks.reading.column_names import is_duration, unit_of
from labkit.tasks.reading.values import EARLIEST

NUMBER_WITH_COMMA = re.compile(
    r"(?P<whole>[+-]?\d+|\d{1,3}(?:[. \u00a0\u202f]\d{3})+)(?:,(?P<fraction>\d+))?(?: ?[a-zµ]+)?"
)
HEADER_WITH_UNIT = re.compile(r"[^,]+, (?:in )?(?:[mµun]?s|sec|min|h)")  # "Duration, ms" names one column
MAX_LINES = 1000  # that are looked at; fewer than a file's sample has, whose last line may be cut off


def is_one_column(lines: list[str], decimal: str) -> tuple[bool, str]:
    """Return whether the commas in a file's first lines are decimal commas, and a clause for the user if it's a guess.

    ``decimal`` is the user's answer, "point" or "comma", or empty.
    """
    filled = [line.strip() for line in lines[:MAX_LINES] if line.strip()]
    matches = [NUMBER_WITH_COMMA.fullmatch(line) for line in filled]
    places = [place for place, match in enumerate(matches) if match]
    numbers = [match for match in matches if match]
    if not any(number["fraction"] for number in numbers):
        return False, ""
    header = filled[places[0] - 1] if places[0] else ""
    body = filled[places[0] : places[-1] + 1]
    if any("," in line and not NUMBER_WITH_COMMA.fullmatch(line) for line in body):
        return False, ""
    if len(next(csv.reader([header]))) > 1 and not HEADER_WITH_UNIT.fullmatch(header):
        return False, ""
    if decimal:
        return decimal == "comma", ""
    # Neither "3" nor "0,05" can be two columns.
    if any(number["fraction"] is None or re.match(r"0\d", number["fraction"]) for number in numbers):
        return True, ""
    if is_duration(header) or unit_of(header):
        return True, ""
    firsts = [float(re.sub(r"\D", "", number["whole"])) for number in numbers]
    if min(firsts) >= EARLIEST:
        return False, ""
    is_sorted = len(set(firsts)) > 1 and firsts in (sorted(firsts), sorted(firsts, reverse=True))
    if is_sorted and not re.fullmatch(r"\w+", header):
        return (
            False,
            f"{body[0]!r} was read as two values. If that's a decimal comma, add the header `duration`",
        )
    return True, f"{body[0]!r} was read as one number. If it's two values, add the header `arrived,duration`"
