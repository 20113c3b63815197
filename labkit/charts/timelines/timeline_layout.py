"""Place the rows of a timeline: a row for each worker, with a lane for each task that it can process in parallel."""

from collections.abc import Sequence
from typing import NamedTuple

from labkit.charts.drawing.trouble_text import early_ack_note
from labkit.charts.timelines.timeline_styles import waited
from labkit.results.run_facts.run_history import RunHistory

# In inches, if there is room
ROW = 0.62
LANE = 0.3
MARGIN = 0.075
LANE_GAP = 0.02  # above and below a bar in a lane
WAITING = 0.14  # below the bars, for tasks that wait at the worker
WAITING_GAP = 0.03
NOTE = 0.26  # a line of text below the bars

# The least inches for text
LOWEST_ROW = 0.24
LOWEST_BAR = 0.2

MAX_LANES = 5  # the last one shows everything that would lie in further lanes
MAX_TALL_SLOTS = 8  # a larger pool shares the height of this many lanes
MAX_EMPTY_SLOTS = 16  # of a larger pool, only the slots that were used are drawn
MAX_GAP_SHARE = 0.1  # of a thin lane's height

Edges = tuple[float, float]  # a top and a bottom


class WorkerRow(NamedTuple):
    """The place of one worker, in the units of a y-axis that points down."""

    middle: float
    height: float  # without any extra room for lanes and notes
    lanes: list[Edges]
    is_crowded: bool  # it has more lanes than are drawn
    waiting: Edges | None = None
    early_ack_line: float | None = None  # the middle of a line of text
    closure_line: float | None = None

    @property
    def edges(self) -> Edges:
        """The top of the first lane and the bottom of the last."""
        return self.lanes[0][0], self.lanes[-1][1]

    def hides(self, lane: int) -> bool:
        """Return True if the tasks in this lane are drawn together with others."""
        return self.is_crowded and lane >= MAX_LANES - 1


def lane_counts(history: RunHistory) -> dict[str, int]:
    """Return how many lanes each row needs. The unused slots of a small pool get empty ones."""
    counts = {}
    for name in history.rows:
        slots = history.facts.conditions.slots_of(name)
        counts[name] = slots if slots <= MAX_EMPTY_SLOTS else 1
    for span in history.spans:
        counts[span.worker] = max(counts[span.worker], (span.lane or 0) + 1)
    return counts


def worker_rows(history: RunHistory, squeezed: bool) -> tuple[dict[str, WorkerRow], float]:
    """Return each worker's row and the height of all, in inches. Lanes and notes add no height if ``squeezed``."""
    with_waits = {span.worker for span in history.spans if waited(span)}
    with_closures = {closure.name for closure in history.closures} & set(history.active_workers)
    rows = {}
    top = 0.0
    for name, needed in lane_counts(history).items():
        count = _drawn_lanes(history, name, needed)
        height = ROW - 2 * MARGIN
        if squeezed and name in with_waits:
            height -= WAITING
        elif count > 1 and not squeezed:
            height = min(count, MAX_TALL_SLOTS) * LANE
        bottom = top + MARGIN + height
        row = WorkerRow(0.0, ROW, _lanes(top + MARGIN, height, count, LANE_GAP), needed > count)
        if name in with_waits:
            row = row._replace(waiting=(bottom + WAITING_GAP, bottom + WAITING))
            bottom += WAITING
        if name in with_closures and not squeezed:
            row = row._replace(closure_line=bottom + NOTE / 2 + WAITING_GAP)
            bottom += NOTE
        if early_ack_note(history, name) and not squeezed:
            row = row._replace(early_ack_line=bottom + NOTE / 2)
            bottom += NOTE
        rows[name] = row._replace(middle=sum(row.edges) / 2)
        top = bottom + MARGIN
    return rows, top or ROW


def even_rows(
    history: RunHistory, names: Sequence[str], top: float, height: float, gap: float
) -> dict[str, WorkerRow]:
    """Return rows of this ``height`` from ``top`` down. Each leaves a ``gap`` below its bars."""
    needed = lane_counts(history)
    rows = {}
    for position, name in enumerate(names):
        count = _drawn_lanes(history, name, needed[name])
        row_top = top + position * height
        lanes = _lanes(row_top, height - gap, count, 0.0)
        rows[name] = WorkerRow(row_top + (height - gap) / 2, height, lanes, needed[name] > count)
    return rows


def _drawn_lanes(history: RunHistory, worker: str, needed: int) -> int:
    # Every task of a pool gets a bar, however thin.
    return needed if history.facts.conditions.any_pool([worker]) else min(needed, MAX_LANES)


def _lanes(top: float, height: float, count: int, max_gap: float) -> list[Edges]:
    step = height / count
    gap = min(max_gap, MAX_GAP_SHARE * step) if count > 1 else 0.0
    return [(top + step * lane + gap, top + step * (lane + 1) - gap) for lane in range(count)]
