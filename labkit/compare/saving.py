"""Write a comparison to a folder: its runs, its table as CSV, and every chart as PNG and SVG."""

from __future__ import annotations

from collections.abc import Iterable
from pathlib import Path

from labkit.results.comparisons.comparison import Comparison
from labkit.results.comparisons.comparison_folder import KIND, TABLE_FILE, run_file
from labkit.results.saved_files import saved_folder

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


def save(comparison: Comparison, directory: str | Path) -> list[Path]:
    """Write a comparison's runs, table and charts to a folder, and return the paths of the files.

    If this is interrupted while it replaces an earlier comparison, the folder loads as either the old comparison or the
    new one. Your own files in the folder are left alone.
    """
    from labkit import charts  # imports matplotlib, which most callers don't need

    directory = Path(directory)
    labels = [result.name for result in comparison]
    names = file_names(labels, simulated=comparison.simulated)
    with saved_folder.replacing(directory, KIND) as draft:
        for result, name in zip(comparison, names, strict=False):
            result.run.save(draft / name)
        comparison.to_csv(draft / TABLE_FILE)
        for title, draw in charts.comparison_charts(comparison).items():
            chart = draw()
            for extension in CHART_FORMATS:
                (draft / f"{CHART_FILES[title]}.{extension}").write_bytes(charts.to_bytes(chart, extension))
    return [directory / name for name in names]


def file_names(labels: Iterable[str], *, simulated: bool = False) -> list[str]:
    """Return the names of the files that ``save`` writes for strategies with these labels."""
    runs = [run_file(position, label) for position, label in enumerate(labels, start=1)]
    charts = [stem for title, stem in CHART_FILES.items() if not (simulated and title == BROKER_CHART)]
    pictures = [f"{stem}.{extension}" for stem in charts for extension in CHART_FORMATS]
    return [*runs, TABLE_FILE, *pictures]
