"""Draw and save the load chart of a watched queue."""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from pathlib import Path

from labkit.charts import loads_chart
from labkit.charts.chart import Chart, to_bytes
from labkit.errors import UsageError
from labkit.loads import Loads
from labkit.loads.watching.sample_file import CHART_FILES

BUSIEST = 8  # workers that get a lane if there are too many for all of them
LEAST_BUSY = 4


def watch_chart(loads: Loads) -> Chart:
    """Return the load chart. Of a large pool of workers, it shows those with the highest and the lowest load."""
    if len(loads.final) <= loads_chart.MAX_LANES:
        return loads_chart.loads(loads)
    held: Counter[str] = Counter()
    for sample in loads.samples:
        held.update({load.worker: load.unacknowledged for load in sample.loads})
    ranking = sorted(loads.final, key=lambda name: (held[name], loads.final[name].delivered), reverse=True)
    shown = {*ranking[:BUSIEST], *ranking[-LEAST_BUSY:]}
    selection = replace(
        loads,
        final={name: load for name, load in loads.final.items() if name in shown},
        samples=[
            replace(sample, loads=tuple(load for load in sample.loads if load.worker in shown))
            for sample in loads.samples
        ],
    )
    # The usual title could make a claim about all workers, which it hasn't seen.
    return loads_chart.loads(selection).titled(
        f"The {BUSIEST} busiest and {LEAST_BUSY} least busy of {len(ranking):,} workers"
    )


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
