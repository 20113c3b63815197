"""What is written in a chart."""

import itertools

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


def text_problems(chart):
    """Return a description of each text that leaves the picture or lies on another text."""
    chart.draw_without_rendering()
    renderer = chart.canvas.get_renderer()
    boxes = [(text.get_text(), text.get_window_extent(renderer)) for text in written(chart)]
    room = chart.bbox.padded(1)
    problems = [
        f"{text!r} is clipped"
        for text, box in boxes
        if box.x0 < room.x0 or box.y0 < room.y0 or box.x1 > room.x1 or box.y1 > room.y1
    ]
    for (text, box), (other, other_box) in itertools.combinations(boxes, 2):
        width = min(box.x1, other_box.x1) - max(box.x0, other_box.x0)
        height = min(box.y1, other_box.y1) - max(box.y0, other_box.y0)
        # A text's box includes the room for descenders.
        if width > 2 and height > min(0.3 * min(box.height, other_box.height), 0.06 * chart.dpi):
            problems.append(f"{text!r} lies on {other!r}")
    return problems
