"""A timeline's ink is proportional to time, measured in the rendered pixels."""

import io

import numpy as np
import pytest
from matplotlib.colors import to_rgb
from PIL import Image
from support.charts.chart_text import words

from labkit import charts, tasks
from labkit.charts.drawing.colours import DONE, REDELIVERED, SERIES
from labkit.charts.timelines.timeline_ink import POOLED_NOTE
from labkit.compare import simulate

UNGROUPED = (DONE, REDELIVERED)
WORKERS = 2


def simulated(seconds, delays):
    """Return a comparison of one strategy. The first task is short, so that short tasks get the first color."""
    workload = [
        tasks.timed(took, task_class="short" if took < 2 else "long", delay=delay)
        for took, delay in zip(seconds, delays, strict=True)
    ]
    return simulate(["prefetch"], workload, WORKERS, seconds_per_dot=1.0)


def ink(chart, palette=SERIES[:2]):
    """Return the area that each of two colors covers, in seconds times the panel's vertical unit."""
    (panel,) = chart.axes
    # The lines between tasks lie on top of the ink, and don't look like gaps in it.
    for divider in panel.lines:
        divider.set_visible(False)
    picture = np.asarray(Image.open(io.BytesIO(chart.png())).convert("RGB")) / 255
    left, bottom, right, top = np.rint(panel.bbox.extents).astype(int)
    pixels = picture[::-1][bottom:top, left:right].reshape(-1, 3)
    colors = np.array([to_rgb(color) for color in palette])
    # Backgrounds, outlines and text are gray, so they add nothing to the differences between the channels.
    amounts = np.linalg.solve(np.diff(colors).T, np.diff(pixels).sum(axis=0))
    return amounts * abs(panel.viewLim.width * panel.viewLim.height) / len(pixels)


def short_task_ink(comparison):
    """Return the ink of a workload of short tasks, in the run's timeline and in the comparison's."""
    timelines = [charts.timeline(comparison.runs[0]), charts.timeline(comparison)]
    return [ink(timeline, UNGROUPED)[0] for timeline in timelines]


@pytest.fixture(scope="module")
def full_height():
    """The ink per second of work, in a run's timeline and in a comparison's."""
    busy = simulated([1.0] * WORKERS, [0.0] * WORKERS)
    return [area / WORKERS for area in short_task_ink(busy)]


@pytest.mark.parametrize(
    ("count", "utilization"), [(100, 0.66), (300, 3), (800, 0.66), (3000, 0.66), (3000, 3), (10_000, 0.3)]
)
def test_workers_look_as_busy_as_they_were_with_each_class(full_height, count, utilization):
    generator = np.random.default_rng(count)
    seconds = np.append(0.5, generator.lognormal(-0.2, 1.2, count - 1))
    delays = np.append(0, generator.exponential(seconds.mean() / WORKERS / utilization, count - 1))
    comparison = simulated(seconds.tolist(), delays.tolist())
    capacity = WORKERS * comparison[0].makespan
    busy = np.array([seconds[seconds < 2].sum(), seconds[seconds >= 2].sum()]) / capacity
    alone = charts.timeline(comparison.runs[0])
    compared = charts.timeline(comparison)
    assert ink(alone, UNGROUPED)[0] / full_height[0] / capacity == pytest.approx(busy.sum(), abs=0.05)
    assert ink(compared) / full_height[1] / capacity == pytest.approx(busy, abs=0.04)
    assert (POOLED_NOTE in words(alone)) == (POOLED_NOTE in words(compared)) == (count > 100)


@pytest.mark.parametrize("count", [10, 1000])
def test_instant_tasks_stay_visible_without_looking_like_work(full_height, count):
    comparison = simulated([0.001] * count, [10.0] * count)
    for area, height in zip(short_task_ink(comparison), full_height, strict=True):
        assert 0.002 < area / height / (WORKERS * comparison[0].makespan) < 0.04
