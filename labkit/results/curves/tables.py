"""Lay out a study's numbers as a table for the terminal, and as ``curves.csv``."""

from __future__ import annotations

import csv
import io
import math
import textwrap
from statistics import median

from labkit.base.words import csv_text
from labkit.results.curves.curves import Curves, Point, Quantity
from labkit.results.phrases import one_line
from labkit.results.table_text import text_table

NAME_WIDTH = 18  # characters of a strategy's name in a line
UNITS = {"hours": 3600.0, "minutes": 60.0, "seconds": 1.0, "milliseconds": 0.001}
MIN_UNITS = 5  # a unit is used once a value is this many of it
MARKS = {"*": "wins", "+": "backlog still growing", "!": "some tasks weren't done"}


def unit_for(quantity: Quantity, value: float) -> tuple[str, float]:
    """Return the heading of a measure with the unit that suits this value, and that unit's size."""
    if not quantity.is_time:
        return quantity.noun.capitalize(), 1.0
    unit = next((unit for unit, size in UNITS.items() if value >= MIN_UNITS * size), "milliseconds")
    return f"{quantity.noun[0].upper()}{quantity.noun[1:]} in {unit}", UNITS[unit]


def table(curves: Curves, quantity: Quantity, width: int) -> str:
    """Return one measure, with a row for each value. Strategies that don't fit continue in another table."""
    points = [point for row in curves.points for point in row]
    means = [point.estimates[quantity.column].mean for point in points]
    heading, size = unit_for(quantity, median([mean for mean in means if not math.isnan(mean)] or [0.0]))
    decides = quantity == curves.quantity
    cells = [[_cell(point, quantity, size, decides) for point in row] for row in curves.points]
    if curves.seeds > 1:
        heading += ", with 95% confidence intervals"
    used = "".join(cell for row in cells for cell in row)
    legend = "   ".join(f"{mark} {meaning}" for mark, meaning in MARKS.items() if mark in used)
    if curves.axis.name:
        tables = _side_by_side(curves, cells, width)
    else:
        tables = [text_table(zip(map(one_line, curves.labels), cells[0], strict=True), style="plain")]
    return "\n".join(
        filter(None, [textwrap.fill(f"{heading}:", width), "\n\n".join(tables), textwrap.fill(legend, width)])
    )


def _side_by_side(curves: Curves, cells: list[list[str]], width: int) -> list[str]:
    values = [curves.axis.text(value) for value in curves.axis.values]
    names = [textwrap.fill(one_line(label), NAME_WIDTH, break_on_hyphens=False) for label in curves.labels]

    def part(first: int, last: int) -> str:
        rows = [[value, *row[first : last + 1]] for value, row in zip(values, cells, strict=True)]
        return text_table(rows, [curves.axis.heading, *names[first : last + 1]])

    tables = [part(0, 0)]
    first = 0
    for last in range(1, len(names)):
        if max(map(len, part(first, last).splitlines())) > width:
            first = last
            tables.append("")
        tables[-1] = part(first, last)
    return tables


def _cell(point: Point, quantity: Quantity, size: float, decides: bool) -> str:
    mean, low, high = (_number(value / size) for value in point.estimates[quantity.column])
    is_marked = (point.wins and decides, not point.settles, not point.complete)
    marks = "".join(mark for mark, applies in zip(MARKS, is_marked, strict=True) if applies)
    return f"{mean}{marks}" if low == high else f"{mean}{marks} ({low}–{high})"


def _number(value: float) -> str:
    if math.isnan(value):
        return "–"
    if value >= 10 or not value:
        return f"{value:,.0f}" if value >= 100 or not value else f"{value:.1f}"
    return f"{value:#.3g}" if value >= 0.1 else f"{value:.2g}"


def as_csv(curves: Curves) -> str:
    """Return a row for each value and strategy, with the mean and the bounds of every measure."""
    setting = [curves.axis.name] if curves.axis.name else []
    # A varied number of workers would otherwise appear twice.
    columns = [column for column in curves.columns if column not in setting]
    heads = [f"{column}{suffix}" for column in columns for suffix in ("", "_low", "_high")]
    file = io.StringIO()
    writer = csv.writer(file)
    writer.writerow([*setting, "strategy", *heads, "winner", "settles", "seeds", "simulated"])
    for row in curves.points:
        for point in row:
            numbers = [number for column in columns for number in point.estimates[column]]
            writer.writerow(
                [
                    *([point.value] if setting else []),
                    csv_text(point.strategy),
                    *("" if math.isnan(number) else f"{round(number, 6):.12g}" for number in numbers),
                    int(point.wins),
                    # Tasks that were never done leave no trace in the waits.
                    int(point.settles) if point.complete else "",
                    curves.seeds,
                    int(curves.simulated),
                ]
            )
    return file.getvalue()
