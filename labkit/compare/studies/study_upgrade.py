"""Rebuild a study that has only its table of averages, which is all that release 0.7 saved."""

from collections.abc import Mapping, Sequence
from itertools import product
from typing import Any

import numpy as np

from labkit.compare.studies.varied import IN_SECONDS
from labkit.results.curves.chance import Estimate
from labkit.results.curves.curves import (
    AVERAGE_FINISH,
    AVERAGE_WAIT,
    TOTAL_TIME,
    Axis,
    Curves,
    Point,
    Quantity,
    Summary,
)
from labkit.results.curves.tables import SUFFIXES
from labkit.results.saved_files import saved_table

ONLY_AVERAGES = (
    "This study comes from curves.csv alone, which doesn't record the workload, the individual seeds, or which"
    " measure decided the winners."
)


def curves_from_table(rows: Sequence[Mapping[str, str]]) -> Curves:
    """Return a study without its individual seeds."""
    first_column = next(iter(rows[0]))
    setting = "" if first_column == "strategy" else first_column
    columns = [column for column in rows[0] if f"{column}_low" in rows[0]]
    cells = {
        (point.value, point.strategy): point for point in (_point(row, setting, columns) for row in rows)
    }
    values = tuple(sorted({value for value, _ in cells}))
    labels = tuple(dict.fromkeys(label for _, label in cells))
    if len(cells) < len(rows) or cells.keys() != set(product(values, labels)):
        raise ValueError("it doesn't have one row for every value and strategy")
    points = [[cells[value, label] for label in labels] for value in values]
    means = {
        column: np.array([[[point.estimates[column].mean] for point in row] for row in points])
        for column in columns
    }
    quantities = [
        quantity for quantity in (AVERAGE_WAIT, AVERAGE_FINISH, TOTAL_TIME) if _fits(quantity, points)
    ]
    return Curves(
        Axis(setting, values, float(setting in IN_SECONDS)),
        labels,
        quantities[0] if quantities else AVERAGE_WAIT,
        means,
        notes=(ONLY_AVERAGES,),
        simulated=bool(int(rows[0]["simulated"])),
        summary=Summary(points, int(rows[0]["seeds"])),
    )


def _point(row: Mapping[str, str], setting: str, columns: Sequence[str]) -> Point:
    return Point(
        axis_value(saved_table.number(row[setting])) if setting else 0.0,
        row["strategy"],
        {
            column: Estimate(*(saved_table.number(row[column + suffix]) for suffix in SUFFIXES))
            for column in columns
        },
        wins=bool(int(row["winner"])),
        settles=bool(int(row["settles"] or 1)),
        complete=bool(row["settles"]),
    )


def _fits(quantity: Quantity, points: Sequence[Sequence[Point]]) -> bool:
    """Return True if every winner is the best by this measure."""
    bests = [min(row, key=lambda point: point.estimates[quantity.column].mean) for row in points]
    return sum(point.wins for point in bests) == sum(point.wins for row in points for point in row)


def axis_value(number: Any) -> float:
    """Return a value of the varied setting, as an integer if it is a whole number."""
    return int(number) if number == int(number) else float(number)
