"""Write a comparison to a folder: its runs, its table as CSV, and every chart as PNG and SVG."""

from __future__ import annotations

from collections.abc import Iterable
from pathlib import Path

from labkit.results.comparison import Comparison
from labkit.results.comparison_folder import TABLE_FILE, run_file

# The file name of each chart, by its title in ``charts.comparison_charts``
CHART_FILES = {
    "Verdict": "comparison",
    "Timeline": "timeline",
    "Worker load": "worker-load",
    "Tasks per worker": "tasks-per-worker",
}
BROKER_CHART = "Worker load"  # shows what RabbitMQ counted, so a simulation doesn't have it
CHART_FORMATS = ("png", "svg")


def save(comparison: Comparison, directory: str | Path) -> list[Path]:
    """Write a comparison's runs, table and charts to a folder, and return the paths of the files."""
    from labkit import charts  # imports matplotlib, which most callers don't need

    directory = Path(directory)
    directory.mkdir(parents=True, exist_ok=True)
    labels = [result.name for result in comparison]
    files = [directory / name for name in file_names(labels, simulated=comparison.simulated)]
    for result, path in zip(comparison, files, strict=False):
        result.run.save(path)
    comparison.to_csv(directory / TABLE_FILE)
    for title, draw in charts.comparison_charts(comparison).items():
        chart = draw()
        for extension in CHART_FORMATS:
            (directory / f"{CHART_FILES[title]}.{extension}").write_bytes(charts.to_bytes(chart, extension))
    return files


def file_names(labels: Iterable[str], *, simulated: bool = False) -> list[str]:
    """Return the names of the files that ``save`` writes for strategies with these labels."""
    runs = [run_file(position, label) for position, label in enumerate(labels, start=1)]
    charts = [stem for title, stem in CHART_FILES.items() if not (simulated and title == BROKER_CHART)]
    pictures = [f"{stem}.{extension}" for stem in charts for extension in CHART_FORMATS]
    return [*runs, TABLE_FILE, *pictures]
