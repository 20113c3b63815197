"""Read the CSV file of a saved comparison or study, even after a spreadsheet has saved it again."""

import csv
import io
import math
from pathlib import Path

from labkit.base.decoding import encoding_of
from labkit.base.words import csv_text
from labkit.errors import SavedRunError


def read_rows(path: Path, kind: str) -> list[dict[str, str]]:
    """Return the rows of a "comparison" or a "study". Raise SavedRunError if the file is missing or damaged."""
    if not path.is_file():
        problem = f"has no {path.name}" if path.parent.is_dir() else "isn't a folder"
        raise SavedRunError(f"{path.parent} {problem}.", do=f"Pass the folder in which a {kind} was saved.")
    try:
        content = path.read_bytes()
        text = content.decode(encoding_of(content), "replace")
        separator = max(",;\t", key=text.partition("\n")[0].count)
        heads, *rows = [*filter(any, csv.reader(io.StringIO(text, newline=""), delimiter=separator))] or [[]]
    except (OSError, csv.Error) as error:
        raise damaged(path, kind, str(error)) from error
    if "strategy" not in heads or not rows:
        raise damaged(path, kind, "it doesn't list any strategies")
    records = []
    for position, row in enumerate(rows, 2):
        if len(row) != len(heads):
            raise damaged(path, kind, f"row {position} doesn't have {len(heads)} columns")
        record = dict(zip(heads, row, strict=True))
        if csv_text(record["strategy"][1:]) == record["strategy"]:
            record["strategy"] = record["strategy"][1:]
        records.append(record)
    return records


def number(cell: str) -> float:
    """Return a cell's number, or NaN if the cell is empty. Raise ValueError for any other text."""
    return float(cell.replace(",", ".")) if cell else math.nan


def damaged(path: Path, kind: str, problem: str) -> SavedRunError:
    """Return the error for a damaged file of a saved "comparison" or "study"."""
    return SavedRunError(f"{path} is damaged: {problem}.", do=f"Restore the file, or save the {kind} again.")
