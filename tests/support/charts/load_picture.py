"""Read a load chart back from its shapes and labels. Heights are in a worker's messages."""

import itertools

from matplotlib.collections import PathCollection, PolyCollection

from labkit.charts.worker_loads.loads_marks import BRIEF, NO_DATA, READY
from labkit.charts.worker_loads.loads_panel import OWN, UNACKED

NOTEBOOK_WIDTH = 848  # pixels that JupyterLab gives a chart at 1280 by 720, with the file browser open


def baselines(panel):
    """Return each row's baseline by its name, from the top."""
    labeled = panel if panel.get_yticklabels(minor=True) else panel.figure.axes[0]
    names = [label.get_text().replace("\n", " ") for label in labeled.get_yticklabels(minor=True)]
    y_axes = labeled.collections[-1].get_segments()
    return {name: bottom[1] for name, (bottom, _) in zip(names, y_axes, strict=True)}


def row_of(panel, y):
    return next(name for name, baseline in baselines(panel).items() if y >= baseline - 1e-6)


def heights(panel, style, second):
    """Return how far this style reaches in each row that has it at this time."""
    found = {}
    for areas in panel.collections:
        if isinstance(areas, PolyCollection) and areas.get_label() == style.label:
            for path in areas.get_paths():
                edges = itertools.pairwise(path.vertices)
                if levels := [y for (x, y), (to, _) in edges if min(x, to) <= second < max(x, to)]:
                    row = row_of(panel, max(levels))
                    found[row] = round(max(levels) - baselines(panel)[row], 6)
    return found


def drawn_at(panel, second):
    """Return the height of each row at this time, from the top; None where it is hatched or blank."""
    lines = panel.collections[1].get_segments()
    drawn = {row_of(panel, y): 0 for (start, y), (end, _) in lines if start <= second < end}
    for style in (UNACKED, OWN, READY):
        drawn |= heights(panel, style, second)
    hatched = heights(panel, NO_DATA, second)
    return [None if name in hatched else drawn.get(name) for name in baselines(panel)]


def labels(panel, row):
    """Return the texts in and beside this row, from left to right."""
    texts = sorted(panel.texts, key=lambda text: text.get_position())
    return [text.get_text() for text in texts if row_of(panel, text.get_position()[1]) == row]


def is_heat_map(panel):
    return panel.yaxis_inverted()


def cells_at(panel, second):
    """Return the legend's label for each worker's cell of a heat map at this time, from the top; None if it's blank."""
    cells = [None] * round(panel.get_ylim()[0])
    for boxes in panel.collections:
        if isinstance(boxes, PathCollection) and boxes.get_label() != BRIEF.label:
            for (start, top), _, (end, _), *_ in boxes.get_paths()[0].vertices.reshape(-1, 5, 2):
                if start <= second < end and top >= 0:
                    cells[int(top)] = boxes.get_label()
    return cells


def strip_at(panel, second):
    """Return the number of ready messages in a heat map's only strip at this time, read off the first panel's axis."""
    first = panel.figure.axes[0]
    ticks = zip(first.get_yticks(), first.get_yticklabels(), strict=True)
    top, peak = next(((y, int(label.get_text().replace(",", ""))) for y, label in ticks if y < 0), (0, 0))
    for path in (
        path for areas in panel.collections if areas.get_label() == "ready" for path in areas.get_paths()
    ):
        edges = itertools.pairwise(path.vertices)
        if levels := [y for (x, y), (to, _) in edges if min(x, to) <= second < max(x, to)]:
            return peak * (max(levels) - min(levels)) / (max(levels) - top)
    return 0


def task_pixels(chart):
    """Return how high one task is in a notebook."""
    return (
        min(panel.bbox.height / panel.get_ylim()[1] for panel in chart.axes)
        * NOTEBOOK_WIDTH
        / chart.bbox.width
    )


def axes_share(chart):
    return sum(panel.get_position().width * panel.get_position().height for panel in chart.axes)
