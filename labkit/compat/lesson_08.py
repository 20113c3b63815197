"""Helpers that only earlier releases of lesson 08's notebook use."""

from __future__ import annotations

from collections.abc import Sequence

import pandas as pd

from labkit.exercises.failures import METRICS, Watched, _change, metrics_table


def Figures(watched: Sequence[Watched]) -> pd.DataFrame:
    """Return the ``metrics_table``, with the ``rows`` that earlier releases had: the cells by failure and metric."""
    table = metrics_table(watched)
    rows = {row.failure.name: {metric: _change(metric, row) or "0" for metric in METRICS} for row in watched}
    object.__setattr__(table, "rows", rows)  # pandas would mistake a plain assignment for a new column
    return table
