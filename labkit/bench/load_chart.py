"""Display lesson 05's load chart as a notebook does, with the lab's code and with plain matplotlib."""

import io
from collections.abc import Mapping

from matplotlib.figure import Figure

from labkit import charts
from labkit.charts.drawing.chart import DPI, MAX_HEIGHT, WIDTH
from labkit.loads import Load, Loads, Sample, total
from labkit.loads.samples import Depth, QueueSample
from labkit.management.api_objects import FRESH_AGE

TASKS = 16
WORKERS = ("Ada", "Ben")


def two_runs() -> dict[str, Loads]:
    """Return made-up samples of a backlog at the workers, and of one in the queue."""
    steps = range(TASKS + 1)
    unlimited = [_sample(step, 0, (TASKS - step) // 2, max(TASKS // 2 - 2 * step, 0)) for step in steps]
    limited = [_sample(step, max(TASKS - 2 - step, 0), 1, 1) for step in steps]
    return {
        "no limit": Loads(samples=unlimited, statistics_age=FRESH_AGE),
        "prefetch 1": Loads(samples=limited, statistics_age=FRESH_AGE),
    }


def _sample(step: int, ready: int, *held: int) -> Sample:
    loads = tuple(Load(name, unacknowledged=count) for name, count in zip(WORKERS, held, strict=True))
    depth = Depth(ready, total(loads).unacknowledged)
    return Sample(step / 2, loads, *depth, api_depth=depth, queues=(QueueSample("tasks", depth, WORKERS),))


def display_chart(runs: Mapping[str, Loads]) -> None:
    """Create the lab's chart, and render it for both themes."""
    charts.loads(runs)._repr_mimebundle_()


def display_plain(runs: Mapping[str, Loads]) -> None:
    """Create stacked areas of the same size, and render them once."""
    figure = Figure(figsize=(WIDTH, MAX_HEIGHT), dpi=DPI, layout="constrained")
    figure.suptitle("Load per worker")
    for axes, (name, loads) in zip(figure.subplots(1, len(runs), sharey=True), runs.items(), strict=True):
        times = [sample.time for sample in loads.samples]
        counts = [[*(load.unacknowledged for load in sample.loads), sample.ready] for sample in loads.samples]
        axes.stackplot(times, *zip(*counts, strict=True), labels=[*WORKERS, "queue"], step="pre")
        axes.set(title=name, xlabel="seconds")
    figure.axes[0].set_ylabel("messages")
    figure.axes[0].legend(loc="upper right")
    figure.savefig(io.BytesIO(), format="png")
