"""What is written in a chart."""

from matplotlib.text import Text


def written(chart):
    """Return every text that is drawn; matplotlib keeps labels of ticks beyond an axis, and does not draw them."""
    beyond = set()
    for axes in chart.axes:
        for axis in (axes.xaxis, axes.yaxis):
            low, high = sorted(axis.get_view_interval())
            for tick in axis.get_major_ticks():
                if not low <= tick.get_loc() <= high:
                    beyond |= {tick.label1, tick.label2}
    shown = [text for text in chart.findobj(Text) if text.get_text() and text.get_visible()]
    return [text for text in shown if text not in beyond]


def words(chart):
    """Return all strings that are written in the chart."""
    return [text.get_text() for text in written(chart)]
