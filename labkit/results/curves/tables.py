"""Lay out a study's numbers as a table for the terminal, as ``curves.csv``, and as a DataFrame."""

import csv
import io
import math
import textwrap
from statistics import median
from typing import Any

import numpy as np
lazy from pandas import DataFrame

from labkit.base.frames import data_frame, frame_of_rows
from labkit.base.words import csv_text
from labkit.results.comparisons.comparison_records import DTYPES
from labkit.results.curves.curves import Curves, Point, Quantity
from labkit.results.phrases import one_line
from labkit.results.table_text import text_table

NAME_WIDTH = 18  # characters of a strategy's name in a line
UNITS = {"hours": 3600.0, "minutes": 60.0, "seconds": 1.0, "milliseconds": 0.001}
MIN_UNITS = 5  # a unit is used once a value is this many of it
SUFFIXES = ("", "_low", "_high")  # of the columns for an ``Estimate``
FLAGS = {"winner": "bool", "settles": "boolean", "seeds": "int64", "simulated": "bool"}
# These follow the flags, so that a program that reads ``curves.csv`` by position keeps working.
LAST_MEASURES = (
    "worker_seconds",
    "peak_workers",
    "interrupted",
    "dead_lettered",
    "failed_attempts",
    "looping",
)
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
        tables = [text_table(zip(map(one_line, curves.labels), cells[0], strict=True))]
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
    records = _records(curves)
    file = io.StringIO()
    writer = csv.writer(file)
    writer.writerow(records[0])
    for record in records:
        writer.writerow(
            value if name == curves.axis.name else _csv_cell(value) for name, value in record.items()
        )
    return file.getvalue()


def point_frame(curves: Curves) -> DataFrame:
    """Return the rows of ``curves.csv``."""
    records = _records(curves)
    return frame_of_rows(records, dict.fromkeys(records[0], "float64") | _key_dtypes(curves) | FLAGS)


def seed_frame(curves: Curves) -> DataFrame:
    """Return a row for each value, strategy and seed."""
    positions, strategies, seeds = np.indices(curves.samples[curves.quantity.column].shape).reshape(3, -1)
    measures = {column: curves.samples[column].ravel() for column in _measures(curves)}
    keys = {
        curves.axis.name: np.array(curves.axis.values)[positions],
        "strategy": np.array(curves.labels, dtype=object)[strategies],
        "seed": seeds + 1,
    }
    counts = {**DTYPES, "missing": "int64"}
    dtypes = {column: counts.get(column, "float64") for column in measures}
    return data_frame(keys | measures, _key_dtypes(curves) | {"seed": "int64"} | dtypes)


def _key_dtypes(curves: Curves) -> dict[str, str]:
    axis = curves.axis
    is_whole = all(isinstance(value, int) for value in axis.values)
    setting = {axis.name: "int64" if is_whole else "float64"} if axis.name else {}
    return {**setting, "strategy": "str"}


def _measures(curves: Curves) -> list[str]:
    # A varied number of workers would otherwise appear twice.
    return [column for column in curves.columns if column != curves.axis.name]


def _records(curves: Curves) -> list[dict[str, Any]]:
    measures = _measures(curves)
    return [
        {
            **({curves.axis.name: point.value} if curves.axis.name else {}),
            "strategy": point.strategy,
            **_estimates(point, [column for column in measures if column not in LAST_MEASURES]),
            "winner": point.wins,
            # Tasks that were never done leave no trace in the waits.
            "settles": point.settles if point.complete else None,
            "seeds": curves.seeds,
            "simulated": curves.simulated,
            **_estimates(point, [column for column in measures if column in LAST_MEASURES]),
        }
        for points in curves.points
        for point in points
    ]


def _estimates(point: Point, measures: list[str]) -> dict[str, float]:
    return {
        column + suffix: number
        for column in measures
        for suffix, number in zip(SUFFIXES, point.estimates[column], strict=True)
    }


def _csv_cell(value: float | str | None) -> str:
    if isinstance(value, str):
        return csv_text(value)
    return "" if value is None or math.isnan(value) else f"{round(value, 6):.12g}"
