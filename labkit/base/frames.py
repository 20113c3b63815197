"""Build the DataFrames that results hand over, without importing pandas any sooner."""

from collections.abc import Mapping, Sequence
from typing import Any

lazy import pandas
lazy from pandas import DataFrame

from labkit.errors import UsageError


def data_frame(columns: Mapping[str, Any], dtypes: Mapping[str, str]) -> DataFrame:
    """Return the columns, which are lists or arrays, in the order of ``dtypes``. None becomes a missing value."""
    try:
        import pandas
    except ModuleNotFoundError as error:
        what = "to_dataframe() needs pandas, which isn't installed."
        raise UsageError(what, do="Run `pip install pandas`.") from error

    series = {name: pandas.Series(columns[name], dtype=dtype, copy=True) for name, dtype in dtypes.items()}
    return pandas.DataFrame(series, copy=False)


def frame_of_rows(rows: Sequence[Mapping[str, Any]], dtypes: Mapping[str, str]) -> DataFrame:
    """Return the rows as a DataFrame. Whatever a row leaves out is a missing value."""
    return data_frame({name: [row.get(name) for row in rows] for name in dtypes}, dtypes)


def stacked(frames: Sequence[DataFrame], dtypes: Mapping[str, str]) -> DataFrame:
    """Return the rows of all these frames, with the columns and types of ``dtypes``."""
    if not frames:
        return frame_of_rows([], dtypes)
    whole = pandas.concat(frames, ignore_index=True)
    return data_frame({name: whole[name] for name in dtypes}, dtypes)
