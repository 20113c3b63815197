"""Read the bars of a chart of each worker's totals."""

from matplotlib.collections import PolyCollection


def bar_rows(chart):
    """Return each strategy's collection of bars, from top to bottom."""
    return [bars for bars in chart.axes[0].collections if isinstance(bars, PolyCollection)]


def bar_heights(chart):
    """Return the heights of each strategy's bars, from left to right."""
    rows = []
    for bars in bar_rows(chart):
        boxes = sorted((path.get_extents() for path in bars.get_paths()), key=lambda box: box.x0)
        rows.append([round(box.height, 6) for box in boxes])
    return rows
