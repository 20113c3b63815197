"""Write a comparison to a folder: its runs, its table as CSV, and every chart as PNG and SVG."""

from collections.abc import Collection, Iterable, Mapping
from pathlib import Path

from labkit.base.file_owners import FileKind, has_signature, saved_with
from labkit.base.user_files import Content, check_destination, save_files
from labkit.results.comparisons.comparison import Comparison, table_text
from labkit.results.comparisons.comparison_folder import (
    KIND,
    PROGRAM_FILE,
    SAVED_TABLE,
    SETTINGS_FILE,
    SNAPSHOT,
    TABLE_FILE,
    listed_runs,
    run_file,
)
from labkit.results.one_run.run import file_lines

# The file name of each chart, by its title in ``charts.comparison_charts``
CHART_FILES = {
    "Verdict": "comparison",
    "Timeline": "timeline",
    "Worker load": "worker-load",
    "Tasks per worker": "tasks-per-worker",
    "Waits": "waits",
}
BROKER_CHART = "Worker load"  # shows what RabbitMQ counted, so a simulation doesn't have it
TOTALS_CHART = "Tasks per worker"  # is only saved, because a playground has these numbers in its table
CHART_FORMATS = ("png", "svg")


def _earlier_files(table: Path, names: Collection[str]) -> list[str]:
    """Return the other files of the comparison that this table describes."""
    runs = [path.name for path in listed_runs(table.parent)]
    if not runs:
        return []
    others = [*runs, *file_names(())]
    if has_signature(table.with_name(SETTINGS_FILE), rb'(?s)"speeds": .*"strategies": .*"happened": '):
        others += [SETTINGS_FILE, PROGRAM_FILE]
    return saved_with(table, others)


SAVED_COMPARISON = FileKind(KIND, SAVED_TABLE.signature, _earlier_files, has_folder=True, snapshot=SNAPSHOT)


def save(comparison: Comparison, directory: str | Path) -> list[Path]:
    """Write a comparison's runs, table and charts to a folder, and return the paths of the files.

    This replaces all files of an earlier comparison in the folder, and leaves your own files alone. If it's
    interrupted, the folder loads as either the old comparison or the new one.

    Raises:
        SavedRunError: If a file that you wrote or changed is in the way, or if the files can't be written.
    """
    return save_with(comparison, Path(directory), {})


def save_with(comparison: Comparison, folder: Path, extras: Mapping[str, Content]) -> list[Path]:
    """Save a comparison together with more files, and return the paths of the comparison's own."""
    from labkit import charts  # imports matplotlib, which most callers don't need

    names = file_names([result.name for result in comparison], simulated=comparison.simulated)
    contents = dict(extras)
    for result, name in zip(comparison, names, strict=False):
        contents[name] = file_lines(result.run)
    for title, draw in charts.comparison_charts(comparison).items():
        chart = draw()
        for extension in CHART_FORMATS:
            contents[f"{CHART_FILES[title]}.{extension}"] = charts.to_bytes(chart, extension)
    save_files(folder / TABLE_FILE, SAVED_COMPARISON, table_text(comparison), contents)
    return [folder / name for name in names]


def check_folder(folder: Path, labels: Iterable[str], *, simulated: bool = False) -> None:
    """Raise SaveError if a comparison of the strategies with these labels can't be saved in the folder."""
    check_destination(folder / TABLE_FILE, SAVED_COMPARISON, file_names(labels, simulated=simulated))


def file_names(labels: Iterable[str], *, simulated: bool = False) -> list[str]:
    """Return the names of the files that ``save`` writes for strategies with these labels."""
    runs = [run_file(position, label) for position, label in enumerate(labels, start=1)]
    charts = [stem for title, stem in CHART_FILES.items() if not (simulated and title == BROKER_CHART)]
    pictures = [f"{stem}.{extension}" for stem in charts for extension in CHART_FORMATS]
    return [*runs, TABLE_FILE, *pictures]
