"""Save a comparison: its runs, its table and its chart."""

from __future__ import annotations

import re
from collections.abc import Iterable
from pathlib import Path

from labkit.results.comparison import Comparison


def save(comparison: Comparison, directory: str | Path) -> list[Path]:
    """Write the runs, the table (CSV) and the chart into the directory, and return the files' paths."""
    from labkit import charts  # imports matplotlib, which most callers do not need

    directory = Path(directory)
    directory.mkdir(parents=True, exist_ok=True)
    files = [directory / name for name in file_names(one.name for one in comparison)]
    *runs, table, picture = files
    for one, path in zip(comparison, runs, strict=True):
        one.run.save(path)
    comparison.to_csv(table)
    charts.comparison(comparison).savefig(picture)
    return files


def file_names(labels: Iterable[str]) -> list[str]:
    """Return the names of the files that ``save`` writes for strategies with these labels."""
    runs = [re.sub(r"[^a-z0-9]+", "-", label.lower()).strip("-") or "run" for label in labels]
    numbered = [f"{number}-{name}.jsonl" for number, name in enumerate(runs, start=1)]
    return [*numbered, "comparison.csv", "comparison.png"]
