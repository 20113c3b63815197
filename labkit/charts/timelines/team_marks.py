"""Show when the workers of a scaled run were starting and running, in the same way in every chart."""

from collections.abc import Iterable, Sequence
from dataclasses import replace

import numpy as np

from labkit.charts.drawing.chart import Panel, Style
from labkit.charts.drawing.colours import FAINT, MIDDLE, PALE, PAPER
from labkit.charts.timelines.timeline_ink import POINTS_PER_INCH, draw_bars
from labkit.results.run_facts.run_history import RunHistory

RUNNING = Style("running", PALE)
STARTING = Style("starting", PAPER, edge=MIDDLE)
KILL_LABEL = "killed by the scaler"
OUTLINE = 0.8  # points
MIN_OUTLINE = 0.4  # points
MAX_OUTLINE_SHARE = 0.15  # of a row's height


def has_scaler(histories: Iterable[RunHistory]) -> bool:
    """Return True if any run had a scaler. A chart then shows the teams of all its runs, so they can be compared."""
    return any(history.facts.scaling is not None for history in histories)


def team_styles(histories: Sequence[RunHistory]) -> list[Style]:
    """Return the entries that the key of a timeline needs for ``draw_stints``."""
    # A worker whose work the lab can't see may be busy without a bar.
    is_idle = not any(history.any_foreign for history in histories)
    styles = [replace(RUNNING, label="idle") if is_idle else RUNNING]
    if any(stint.requested < stint.connected for history in histories for stint in history.stints):
        styles.append(STARTING)
    return styles


def draw_stints(
    panel: Panel, history: RunHistory, edges: dict[str, tuple[float, float]], scale: float
) -> None:
    """Draw the ground behind a timeline's bars. ``edges`` has the rows' tops and bottoms, in ``scale`` inches."""
    bars: dict[Style, list[tuple[float, ...]]] = {RUNNING: [], STARTING: []}
    for worker, *times in history.stints:
        requested, connected, left = (min(time, history.end) for time in times)
        for style, start, stop in ((STARTING, requested, connected), (RUNNING, connected, left)):
            if worker in edges and start < stop:
                bars[style].append((start, stop, *edges[worker]))
    for style, boxes in bars.items():
        if boxes:
            *_, top, bottom = boxes[0]
            outline = min(OUTLINE, MAX_OUTLINE_SHARE * (bottom - top) * scale * POINTS_PER_INCH)
            look = {**style.patch_style(), "linewidth": outline if style.edge else 0.0}
            # The outlines of thin rows would merge into the gray of idle workers.
            if style.edge and outline < MIN_OUTLINE:
                look.update(facecolor=FAINT, linewidth=0.0)
            draw_bars(panel, np.array(boxes), zorder=0.5, label=style.label, **look)
