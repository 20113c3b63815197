"""Helpers that only earlier releases of lesson 08's notebook use."""

from __future__ import annotations

from collections.abc import Sequence

import pandas as pd

from labkit.exercises.lesson_08.staged_failures import METRICS, Watched, _change, metrics_table

OLD_FAILURE_NAMES = {
    "no consumer": "nobody consumes",
    "a killed worker": "a worker killed",
    "a broker outage": "the broker was away",
    "a rejected task": "a task refused",
    "low memory": "memory runs low",
}


def Figures(watched: Sequence[Watched]) -> pd.DataFrame:
    """Return the ``metrics_table``, with the ``rows`` that earlier releases had: the cells by failure and metric."""
    table = metrics_table(watched)
    rows = {}
    for row in watched:
        name = OLD_FAILURE_NAMES.get(row.failure.name, row.failure.name)
        rows[name] = {metric: _change(metric, row) or "0" for metric in METRICS}
    object.__setattr__(table, "rows", rows)  # pandas would mistake a plain assignment for a new column
    return table
