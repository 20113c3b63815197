"""Place and draw the rows of a timeline: a worker's bars, parallel ones in lanes, and what went wrong beside them."""

from __future__ import annotations

import math
from bisect import bisect_right
from collections.abc import Iterator, Sequence
from itertools import groupby
from operator import attrgetter
from typing import Any, NamedTuple

import numpy as np
from matplotlib.collections import LineCollection

from labkit.base.words import listed, plural
from labkit.charts.chart import BROKER_DOWN, Panel, Style
from labkit.charts.colours import ALARM, GREY, PALE, PAPER, ink_on
from labkit.charts.team_marks import draw_stints
from labkit.charts.text_metrics import width_of
from labkit.charts.timeline_ink import Bars, draw_bars, pool_thin_bars, widened
from labkit.charts.timeline_styles import CROSS, PAUSED, STYLES, style_of, waited
from labkit.charts.trouble_text import early_ack_note, pause_word
from labkit.ledger import Span
from labkit.results.intervention_text import by_the_lab
from labkit.results.run_history import BlindSpot, RunHistory
from labkit.results.task_popups import Spot

# In inches, if there is room:
ROW, LANE, MARGIN = 0.62, 0.3, 0.075
WAITING, NOTE = 0.14, 0.26  # below the bars: tasks that wait at the worker, and a note
LOWEST_ROW, LOWEST_BAR = 0.24, 0.2  # with text
CROSS_WIDTH = 0.28  # of the mark of a crash
MARK_WIDTH = 0.05  # of a task that was handed over
HATCHED_SHARE = 0.3  # of a bar's height
LOWEST_FOOTED_BAR = (
    0.28  # a lower bar is hatched all over, because a foot would be too thin to show the pattern
)
THINNEST_GAP = 0.006  # between two bars that are not drawn as one
MIN_BAR_WIDTH = 0.01
MOST_LANES = 5  # the last one shows everything that would lie in further lanes
MAX_TALL_SLOTS = 8  # a larger pool shares the height of this many lanes
MAX_EMPTY_SLOTS = 16  # of a larger pool, only the slots that were used are drawn
LANE_GAP = 0.02  # inches above and below a bar in a lane
MAX_GAP_SHARE = 0.1  # of a thin lane's height
MIN_OUTLINED_LANE = 0.05  # inches; an outline would cover a lower bar
MOST_LABELS = 1500  # numbers on bars; more of them are too small to read
MOST_CLICKABLE = 1000  # bars
MOST_CLOSURE_TEXTS = 50  # a client that fails again and again has thousands of closed channels
GROUND = {"facecolor": PAPER, "edgecolor": "none", "pad": 1}  # behind a text that lies on lines


class WorkerRow(NamedTuple):
    """The place of one worker, in inches from the top of a panel that is high enough."""

    middle: float
    lanes: list[tuple[float, float]]  # top and bottom
    waiting: tuple[float, float]
    note: float  # the middle of its line
    crowded: bool  # it has more lanes than are drawn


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
    """Return the place of each worker, and the height of all; parallel tasks make no row higher if ``squeezed``."""
    waits = {span.worker for span in history.spans if waited(span)}
    rows, top = {}, 0.0
    for name, count in lane_counts(history).items():
        # Every task of a pool gets a bar, however thin.
        lanes = count if history.facts.conditions.any_pool([name]) else min(count, MOST_LANES)
        low = top + MARGIN
        wait, note = WAITING * (name in waits), NOTE * bool(early_ack_note(history, name) and not squeezed)
        bars = (
            min(lanes, MAX_TALL_SLOTS) * LANE
            if lanes > 1 and not squeezed
            else ROW - 2 * MARGIN - wait * squeezed
        )
        gap = min(LANE_GAP, MAX_GAP_SHARE * bars / lanes) if lanes > 1 else 0.0
        edges = [(low + bars * at / lanes + gap, low + bars * (at + 1) / lanes - gap) for at in range(lanes)]
        below = low + bars + wait
        bottom = below + note + MARGIN
        rows[name] = WorkerRow(
            (top + bottom) / 2, edges, (below - wait + 0.03, below), below + note / 2, count > lanes
        )
        top = bottom
    return rows, top or ROW


class TimelineRows:
    """Draws the rows of one run in a panel that has its place, and whose axes are seconds and inches of ``rows``."""

    def __init__(self, panel: Panel, history: RunHistory, rows: dict[str, WorkerRow]) -> None:
        self.panel, self.history, self.rows = panel, history, rows
        width, height = panel.inches
        self.reach = panel.get_xlim()[1]
        self.second = self.reach / width  # seconds in an inch
        self.scale = height / panel.get_ylim()[0]  # of the rows' inches
        self.low = ROW * self.scale < LOWEST_ROW  # there is no room for text
        self.spans: dict[str, list[Span]] = {name: [] for name in rows}
        for span in history.spans:
            self.spans[span.worker].append(span)

    def draw(self, with_row_notes: bool = True, with_stints: bool = False) -> None:
        """Draw everything. The notes below the rows are optional, because they need a wide panel.

        ``with_stints`` replaces the line that shows a connected worker with a ground that also shows its startup.
        """
        history, by_style = self.history, dict[str, list[Span]]()
        if with_stints:
            edges = {name: (row.lanes[0][0], row.lanes[-1][1]) for name, row in self.rows.items()}
            draw_stints(self.panel, history, edges)
        else:
            self._draw_connections()
        for start, stop in history.downtimes:
            self.panel.axvspan(start, stop, zorder=0, **BROKER_DOWN)
        for blind_spot in history.blind_spots[:MOST_LABELS]:
            self._draw_blind_spot(blind_spot)
        for name, row in self.rows.items():
            hidden: list[Span] = []
            for span in self.spans[name]:
                if span.lane is not None:
                    crowded = row.crowded and span.lane >= MOST_LANES - 1
                    (hidden if crowded else by_style.setdefault(style_of(span), [])).append(span)
            self._draw_waiting(row, [span for span in self.spans[name] if waited(span)])
            self._draw_hidden(row, hidden)
            if note := early_ack_note(history, name) if with_row_notes and not self.low else "":
                # Beside a long name the axis is short: the note then begins below the name.
                x, side = (self.reach, "right") if width_of(note) > self.panel.inches[0] else (0, "left")
                self.panel.write(x, row.note, note, color=ALARM, zorder=4, ha=side)
        bars = []
        boxes = {}
        for style, spans in by_style.items():
            if STYLES[style].thin:
                self._draw_marks(style, spans)
            else:
                boxes[STYLES[style]] = np.array(
                    [(span.started, span.ended, *self._lane(span)) for span in spans]
                )
                bars += spans
        for bar_style, separate in pool_thin_bars(self.panel, boxes, self.reach).items():
            self._draw_bars(bar_style, separate)
        for name, start, stop in history.paused:
            lanes = self.rows[name].lanes
            self._boxes([start], [stop], [lanes[0][0]], [lanes[-1][1]], **PAUSED, zorder=3)
        self._write_numbers(bars)
        self._draw_incidents()
        for where, at, gap, texts, look in () if self.low else self._notes():
            self._write_beside(where, at, gap, texts, look)

    def _draw_connections(self) -> None:
        lines = [
            [(max(start, 0), y), (stop, y)]
            for name, start, stop in self.history.connected
            for y in self._line_heights(name)
        ]
        self.panel.add_collection(LineCollection(lines, colors=PALE, linewidths=1.5, zorder=0.5))

    def _line_heights(self, worker: str) -> list[float]:
        """Return where the lines go that show a connected worker: one for each slot of a small pool, or else one."""
        row = self.rows[worker]
        if self.history.facts.conditions.any_pool([worker]) and len(row.lanes) <= MAX_EMPTY_SLOTS:
            return [(top + bottom) / 2 for top, bottom in row.lanes]
        return [row.middle]

    def spots(self) -> dict[str, list[Spot]]:
        """Return by task where its bars can be clicked on; none if there are too many."""
        found: dict[str, list[Spot]] = {}
        figure, to_pixels = self.panel.figure.bbox, self.panel.transData.transform
        for span in self.history.spans if len(self.history.spans) <= MOST_CLICKABLE else ():
            row = self.rows[span.worker]
            if span.lane is None or (row.crowded and span.lane >= MOST_LANES - 1):
                continue  # it is drawn together with others
            top, bottom = row.lanes[span.lane]
            end = max(span.ended, span.started + MARK_WIDTH * self.second)
            (left, high), (right, low) = to_pixels([(span.started, top), (end, bottom)]) * 100 / figure.width
            place = (left, 100 * figure.height / figure.width - high, right - left, high - low)
            found.setdefault(span.task_id, []).append(place)
        return found

    def _draw_incidents(self) -> None:
        """Mark when workers crashed, and when the broker closed something."""
        size = min(20.0, ROW * self.scale * 45 + 8)  # points
        half = size / 72 / 2 * self.second
        for name, at in self.history.crashes:
            if name not in self.rows:
                continue
            if (
                self._next_start(name, at) < at + 2 * half
            ):  # a full-size mark would hide the next bar's number
                top = self.rows[name].lanes[0][0]
                self.panel.plot(at, top, markersize=size * 0.65, zorder=5, clip_on=False, **CROSS)
            else:
                x = max(at, min(at + half, self.reach - half))  # after the bar that the crash has ended
                self.panel.plot(x, self.rows[name].middle, markersize=size, zorder=5, clip_on=False, **CROSS)
        for name, at in self.history.scaler_kills:
            self.panel.plot(
                at, self.rows[name].middle, markersize=size * 0.75, zorder=5, clip_on=False, **CROSS
            )
        closures, half = self.history.closures, LOWEST_ROW / 2 / self.scale
        middles = np.array([self.rows[one.name].middle for one in closures])
        line: dict[str, Any] = {"colors": ALARM, "linewidth": 3, "zorder": 5, "clip_on": False}
        self.panel.vlines([one.time for one in closures], middles - half, middles + half, **line)

    def _boxes(self, start: Any, stop: Any, top: Any, bottom: Any, **style: Any) -> None:
        """Draw many boxes of one style at once; their edges are arrays."""
        draw_bars(self.panel, np.column_stack([start, stop, top, bottom]), **style)

    def _lane(self, span: Span) -> tuple[float, float]:
        return self.rows[span.worker].lanes[span.lane or 0]

    def _draw_bars(self, look: Style, bars: Bars) -> None:
        # A task can fail instantly, and its bar must not disappear under the next one.
        is_failure = look in (STYLES["failed"], STYLES["rejected"], STYLES["delayed"])
        min_width = 2 * MARK_WIDTH if is_failure else MIN_BAR_WIDTH
        start, stop, top, bottom = widened(bars, min_width * self.second, self.reach).T
        style = look.patch_style()
        if is_failure:
            style["zorder"] = 2.5
        if np.median(bottom - top) * self.scale < MIN_OUTLINED_LANE:
            style["linewidth"] = 0.0
        if not style["hatch"]:
            self._boxes(start, stop, top, bottom, **style)
            return
        self._boxes(start, stop, top, bottom, **{**style, "hatch": "", "edgecolor": look.edge or PAPER})
        foot = {**style, "facecolor": "none", "hatch": style["hatch"] + style["hatch"][0], "linewidth": 0}
        hatch_top = [self._hatch_top(*edges) for edges in zip(top, bottom, strict=True)]
        self._boxes(start, stop, hatch_top, bottom, **foot)

    def _hatch_top(self, top: float, bottom: float) -> float:
        """Return where the hatch begins on a bar with these edges."""
        if (bottom - top) * self.scale < LOWEST_FOOTED_BAR:
            return top
        return bottom - (bottom - top) * HATCHED_SHARE

    def _draw_blind_spot(self, gap: BlindSpot) -> None:
        """Draw an empty, dashed bar, so that the worker doesn't look idle."""
        lanes = self.rows[gap.worker].lanes
        top = lanes[0][0]
        bottom = lanes[-1][1]
        self._boxes(
            [gap.start], [gap.end], [top], [bottom], **STYLES["unknown"].patch_style(), linestyle="--"
        )
        room = (gap.end - gap.start) / self.second - 0.2
        (how,) = self._cause_label(gap.worker, gap.start) or ["disconnected"]
        texts = (f"{how}, may still be working", "may still be working", "unknown", "?")
        text = next((text for text in texts if width_of(text) <= room), None)
        if text and not self.low and not self._has_closure_text(gap):
            self.panel.write((gap.start + gap.end) / 2, (top + bottom) / 2, text, ha="center", zorder=4)

    def _has_closure_text(self, gap: BlindSpot) -> bool:
        """Return True if the broker's reason for closing the connection is written on this bar."""
        return not self.history.downtimes and any(
            gap.covers(closure.name, closure.time) for closure in self.history.closures
        )

    def _draw_marks(self, name: str, spans: Sequence[Span]) -> None:
        """Draw a thin mark for each task that was handed over; marks close together are one, with their number."""
        style = STYLES[name].patch_style() | {"linewidth": 0, "clip_on": False}
        half = MARK_WIDTH / 2 * self.second
        by_worker = attrgetter("worker")
        for worker, of_worker in groupby(sorted(spans, key=by_worker), by_worker):
            top, bottom = self.rows[worker].lanes[0]
            middle, groups = (top + bottom) / 2, list[list[Span]]()
            for span in of_worker:
                near = groups and span.started - groups[-1][-1].started < 4 * half
                groups[-1].append(span) if near else groups.append([span])
            if name == "handed over again":  # a shorter mark, so that colour is not the only difference
                top = middle
            for group in groups[:MOST_LABELS]:
                first, last = group[0].started, group[-1].started
                self._boxes([first - half], [last + half], [top], [bottom], **style)
                label = self.history.ledger.label(group[0].task_id)
                text = label if len(group) == 1 else plural(len(group), "task")
                if not self.low and width_of(text) + 3 * MARK_WIDTH <= self._room_after(worker, last):
                    self.panel.write(last, middle, text, 1.5 * MARK_WIDTH, zorder=4, bbox=GROUND)

    def _draw_waiting(self, row: WorkerRow, spans: Sequence[Span]) -> None:
        """Draw below the bars when tasks waited at a foreign worker."""
        if spans:
            start = np.array([span.delivered for span in spans])
            stop = np.array([span.ended if span.lane is None else span.started for span in spans])
            start, stop = merge_neighbours(start, stop, 0.0)
            bars = np.column_stack([start, stop, np.tile(row.waiting, (len(start), 1))])
            for look, separate in pool_thin_bars(self.panel, {STYLES["waiting"]: bars}, self.reach).items():
                visible = widened(separate, MIN_BAR_WIDTH * self.second, self.reach)
                draw_bars(self.panel, visible, **look.patch_style())

    def _draw_hidden(self, row: WorkerRow, spans: Sequence[Span]) -> None:
        """Draw in the last lane everything for which there is no lane, with the number of tasks."""
        if not spans:
            return
        started, ended = (np.array([getattr(span, at) for span in spans]) for at in ("started", "ended"))
        top, bottom = row.lanes[-1]
        starts, stops = merge_neighbours(started, ended, THINNEST_GAP * self.second)
        for start, stop in zip(starts, stops, strict=True):
            self._boxes([start], [stop], [top], [bottom], **STYLES["held"].patch_style())
            moments = started[(started >= start) & (started <= stop)]
            most = max(int(((started <= at) & (ended > at)).sum()) for at in moments)
            text = f"up to {most:,} more"
            if width_of(text) <= (stop - start) / self.second and (bottom - top) * self.scale >= LOWEST_BAR:
                self.panel.write((start + stop) / 2, (top + bottom) / 2, text, ha="center", zorder=4)

    # --- texts -------------------------------------------------------------------------------

    def _write_numbers(self, spans: Sequence[Span]) -> None:
        """Write the tasks' numbers on those bars that have room for them."""
        history, name_of, followers = self.history, self.history.ledger.label, self._narrow_followers(spans)
        labels = []
        for span in spans:
            width, (top, bottom) = (span.ended - span.started) / self.second, self._lane(span)
            if width < 0.15 or (bottom - top) * self.scale < LOWEST_BAR:
                continue
            ended_badly = span.how in ("crashed", "back", "unanswered")
            room = width - 0.05
            if ended_badly and self.reach - span.ended < CROSS_WIDTH * self.second:
                room -= CROSS_WIDTH  # at the end of the axis, the mark of a crash lies on the bar
            label = name_of(span.task_id)
            marked = f"↻ {label}"
            if span.how in ("back", "unanswered") and span.redelivered and width_of(marked) <= room:
                label = marked
            paused = any(
                name == span.worker and start < span.ended and stop > span.started
                for name, start, stop in history.paused
            )
            longer = [f"{label}, {pause_word(history, span.worker)}"] if paused else []
            if 0 < len(narrow := followers.get(id(span), ())) <= MOST_LABELS:
                longer.insert(0, ", ".join([label, *map(name_of, narrow)]))
            if text := next((text for text in [*longer, label] if width_of(text) <= room), None):
                labels.append((span, text, paused))
        for span, text, paused in labels if len(labels) <= MOST_LABELS else []:
            self._write_number(span, text, paused)

    def _write_number(self, span: Span, text: str, paused: bool) -> None:
        """Write on the plain part of the bar, or on a plain patch if a pattern covers all of it."""
        style = STYLES[style_of(span)]
        top, bottom = self._lane(span)
        covered = paused
        if style.hatch and self._hatch_top(top, bottom) == top:
            covered = True
        elif style.hatch:
            bottom = self._hatch_top(top, bottom)
        ground = {**GROUND, "facecolor": style.colour} if covered else None
        x = (span.started + span.ended) / 2
        y = (top + bottom) / 2
        self.panel.write(x, y, text, ha="center", zorder=4, bbox=ground, color=ink_on(style.colour))

    def _narrow_followers(self, spans: Sequence[Span]) -> dict[int, list[str]]:
        """Return, by the identity of a bar, the tasks right after it whose bars are too narrow to be seen."""
        found: dict[int, list[str]] = {}
        before: dict[tuple[str, int | None], Span] = {}
        narrow = MARK_WIDTH * self.second
        for span in sorted(spans, key=lambda span: span.started):
            last = before.setdefault((span.worker, span.lane), span)
            adjacent = span.started - last.ended < narrow and style_of(span) == style_of(last)
            if last is not span and adjacent and span.ended - span.started < narrow:
                found.setdefault(id(last), []).append(span.task_id)
            else:
                before[span.worker, span.lane] = span
        return found

    def _notes(self) -> Iterator[tuple[str, float, float, list[str], dict[str, Any]]]:
        """Yield what to write beside a worker's bars: the worker, when, the inches from there, texts, and their style.

        The first text that fits is written.
        """
        history, alarm = self.history, {"color": ALARM, "weight": "bold"}
        for name, at in history.crashes:
            lost = [history.ledger.label(task_id) for task_id, last in history.lost.items() if last == name]
            if lost and not history.is_foreign(name):
                named = f"task {lost[0]}" if len(lost) == 1 else f"tasks {listed(lost)}"
                yield name, at, 0.4, [f"{named} lost", f"{plural(len(lost), 'task')} lost"], alarm
        for name, start, stop in history.paused:
            if not any(span.started < stop and span.ended > start for span in self.spans[name]):
                yield name, start, 0.06, [pause_word(history, name)], {"color": GREY}
        for name, at in history.left:
            yield name, at, 0.1, [*self._cause_label(name, at), "stopped"], {"color": GREY}
        closed = {one.name for one in history.closures}
        for name, at, _ in [] if history.downtimes else history.lost_connections:
            if name not in closed and not history.is_blind(name, at):
                yield name, at, 0.1, [*(self._cause_label(name, at) or ["connection lost"]), "cut off"], alarm
        for one in history.closures[:MOST_CLOSURE_TEXTS]:
            if history.downtimes and history.is_blind(one.name, one.time):
                continue  # the outage is the reason, and is named above the bars
            code = f"{one.code} {one.reason.partition(' - ')[0]}"
            if one.code:
                texts = [one.code_and_reason, code, str(one.code)]
            elif one.what == "consumer":
                texts = ["canceled"]
            else:
                texts = [one.reason, one.reason.partition(" (")[0], "closed"]
            yield one.name, one.time, 0.08, texts, {**alarm, "zorder": 5}

    def _cause_label(self, worker: str, at: float) -> list[str]:
        """Return the label for a connection that the lab ended at this time, or nothing if it didn't."""
        cause = self.history.cause(worker, at)
        return [] if cause is None else [by_the_lab(cause)]

    def _write_beside(
        self, worker: str, at: float, gap: float, texts: Sequence[str], style: dict[str, Any]
    ) -> None:
        """Write the first text that fits before the worker's next bar."""
        room, bold = self._room_after(worker, at) - gap - 0.06, "weight" in style
        middle = self.rows[worker].middle
        text = next((text for text in texts if width_of(text, bold=bold) <= room), None)
        style = {"zorder": 4, "bbox": GROUND, **style}
        if text is not None:
            self.panel.write(at, middle, text, gap, **style)
        elif style["zorder"] == 5:  # why something was closed is always said, if need be before it
            before = at / self.second - gap
            text = next((text for text in texts[1:] if width_of(text, bold=bold) <= before), texts[-1])
            self.panel.write(at, middle, text, -gap, ha="right", **style)

    def _room_after(self, worker: str, at: float) -> float:
        """Return the inches between this moment and the worker's next bar."""
        return (min(self._next_start(worker, at), self.reach) - at) / self.second

    def _next_start(self, worker: str, at: float) -> float:
        """Return when the worker's first bar after this moment starts; infinity if there is none."""
        spans = self.spans[worker]
        following = bisect_right(spans, at, key=attrgetter("started"))
        return spans[following].started if following < len(spans) else math.inf


def merge_neighbours(start: Any, stop: Any, gap: float) -> tuple[Any, Any]:
    """Merge bars with at most ``gap`` seconds between them, and return their new starts and ends."""
    order = np.argsort(start)
    start = start[order]
    reach = np.maximum.accumulate(stop[order])
    is_last = np.append(start[1:] > reach[:-1] + gap, True)
    return start[np.roll(is_last, 1)], reach[is_last]
