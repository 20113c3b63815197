"""Save the load chart of a watched queue."""

from __future__ import annotations

from pathlib import Path

from labkit.charts.chart import Chart, to_bytes
from labkit.errors import UsageError
from labkit.loads.watching.sample_file import CHART_FILES


def save_chart(chart: Chart, folder: Path) -> list[Path]:
    """Write the chart to the folder as PNG and SVG, and return the paths. Raises UsageError if that fails."""
    paths = [folder / name for name in CHART_FILES]
    for path in paths:
        try:
            path.write_bytes(to_bytes(chart, path.suffix[1:]))
        except OSError as error:
            raise UsageError(
                f"The chart can't be written to {path}: {error.strerror}.", do="Choose another folder."
            ) from error
    return paths
