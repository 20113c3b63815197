"""Name the files of a saved comparison, and load its results from them."""

import re
from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path

from labkit.base.file_owners import FileKind
from labkit.base.log import ignoring
from labkit.base.user_files import folder_to_read
from labkit.errors import SavedRunError
from labkit.results.comparisons import comparison_upgrade
from labkit.results.one_run.run import Run
from labkit.results.ranking.strategy_result import Result
from labkit.results.saved_files import saved_table

TABLE_FILE = "comparison.csv"
MAX_NAME_LENGTH = 80  # characters of a strategy's name in a file name
KIND = "comparison"
SNAPSHOT = ".labkit-comparison"
SAVED_TABLE = FileKind("table", rb"\Astrategy,done,published,workers,makespan_seconds,ratio_to_greedy,")
# The playground adds these files.
SETTINGS_FILE = "settings.json"
PROGRAM_FILE = "program.py"


def run_file(position: int, label: str) -> str:
    """Return the name of the file with a strategy's run. Positions count from 1."""
    stem = re.sub(r"[^a-z0-9]+", "-", label.lower())[:MAX_NAME_LENGTH].strip("-")
    return f"{position}-{stem or 'run'}.jsonl"


def load_results(folder: Path) -> tuple[Result, ...]:
    """Return the results that the table lists. The folder may also hold runs from an earlier comparison."""
    folder = folder_to_read(folder, SNAPSHOT)
    rows = saved_table.read_rows(folder / TABLE_FILE, KIND)
    paths = [_run_path(folder, position, row["strategy"]) for position, row in enumerate(rows, 1)]
    return tuple(_result(path, row) for path, row in zip(paths, rows, strict=True))


def listed_runs(folder: Path) -> list[Path]:
    """Return the files of the runs that the table lists, or none if the folder has no complete comparison."""
    with ignoring(SavedRunError):
        rows = saved_table.read_rows(folder / TABLE_FILE, KIND)
        return [_run_path(folder, position, row["strategy"]) for position, row in enumerate(rows, 1)]
    return []


def _run_path(folder: Path, position: int, label: str) -> Path:
    expected = folder / run_file(position, label)
    for path in (expected, *comparison_upgrade.former_paths(expected, len(label) > MAX_NAME_LENGTH)):
        if path.exists():
            return path
    raise SavedRunError(
        f"{expected} is missing, although {TABLE_FILE} lists its strategy.",
        do="Restore the file, or open the remaining runs with Run.load().",
    )


def _result(path: Path, row: Mapping[str, str]) -> Result:
    result = replace(Result.from_run(Run.load(path)), name=row["strategy"])
    try:
        return comparison_upgrade.with_ideal_times(result, row)
    except ValueError as error:
        raise saved_table.damaged(path.with_name(TABLE_FILE), KIND, str(error)) from error
