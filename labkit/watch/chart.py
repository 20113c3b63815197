"""Draw the load chart of a watched queue, with its most important finding as the title."""

from __future__ import annotations

from collections import Counter
from dataclasses import replace

from labkit.base.words import called
from labkit.charts import loads_chart
from labkit.charts.chart import Chart
from labkit.loads import Loads
from labkit.watch import summary
from labkit.watch.queue_watch import QueueWatch
from labkit.watch.readings import one_line

BUSIEST = 8  # workers that get a lane if there are too many for all of them
LEAST_BUSY = 4


def watch_chart(watch: QueueWatch) -> Chart:
    """Return the load chart. Of a large pool of workers, it shows those with the highest and the lowest load."""
    verdict = summary.verdict_text(watch)
    # A verdict that isn't a finding goes on to give advice, which is too much for a title.
    headline = ". ".join(verdict.split(". ")[:2]).removesuffix(".")
    title = f"{called(one_line(watch.queue), summary.MAX_NAME_LENGTH)}: {headline}"
    return loads_chart.titled_loads(_selection(watch.loads), title)


def _selection(loads: Loads) -> Loads:
    if len(loads.final) <= loads_chart.MAX_LANES:
        return loads
    held: Counter[str] = Counter()
    for sample in loads.samples:
        held.update({load.worker: load.unacknowledged for load in sample.loads})
    ranking = sorted(loads.final, key=lambda name: (held[name], loads.final[name].delivered), reverse=True)
    shown = {*ranking[:BUSIEST], *ranking[-LEAST_BUSY:]}
    selection = f"These are the {BUSIEST} busiest and {LEAST_BUSY} least busy of {len(ranking):,} workers."
    return replace(
        loads,
        final={name: load for name, load in loads.final.items() if name in shown},
        samples=[
            replace(sample, loads=tuple(load for load in sample.loads if load.worker in shown))
            for sample in loads.samples
        ],
        note=f"{selection} {loads.note}".rstrip(),
    )
