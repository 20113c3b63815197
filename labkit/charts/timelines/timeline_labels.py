"""Write the text in a timeline's rows: tasks' numbers on the bars, and what went wrong beside or below them."""

from collections import defaultdict
from collections.abc import Sequence
from typing import Any

from labkit.base.words import listed, plural
from labkit.charts.drawing.chart import Style
from labkit.charts.drawing.colours import ALARM, GREY, PAPER, ink_on
from labkit.charts.drawing.text_metrics import width_of
from labkit.charts.drawing.trouble_text import early_ack_note, pause_word
from labkit.charts.timelines.timeline_layout import LOWEST_BAR, NOTE
from labkit.charts.timelines.timeline_rows import MARK_WIDTH, TimelineRows
from labkit.ledger import Span
from labkit.results.explanation.intervention_text import by_the_lab
from labkit.results.run_facts.run_history import BlindSpot

GROUND = {"facecolor": PAPER, "edgecolor": "none", "pad": 1}  # behind a text that lies on lines
ALARMING: dict[str, Any] = {"color": ALARM, "weight": "bold"}
MAX_LABELS = 1500  # numbers on bars; more of them are too small to read
MAX_CLOSURE_TEXTS = 50  # a client that fails again and again has thousands of closed channels

# In inches
MIN_NUMBERED_BAR = 0.15
NUMBER_MARGIN = 0.05
NOTE_GAP = 0.1
CRASH_GAP = 0.4
MIN_NOTE_LINE = 0.15


class TimelineLabels:
    """Writes on the rows of one run once they are drawn. A text is left out if it would cover a mark or a text."""

    def __init__(self, timeline: TimelineRows) -> None:
        self.timeline = timeline
        self.panel = timeline.panel
        self.history = timeline.history
        self.second = timeline.second
        # By worker, the periods that marks and notes take up in the middle of the row
        self._taken = defaultdict(list, {name: list(marks) for name, marks in timeline.marks.items()})

    def write_numbers(self) -> None:
        """Write the tasks' numbers on the bars that have room for them."""
        labels = []
        for style, spans in self.timeline.separate_spans.items():
            wide = [span for span in spans if self._can_hold_text(span)]
            followers = self._narrow_followers(spans) if wide else {}
            for span in wide:
                if label := self._number(span, followers.get(id(span), [])):
                    labels.append((span, style, *label))
        if len(labels) <= MAX_LABELS:
            for span, style, x, text in labels:
                self._write_number(span, style, x, text)

    def write_notes(self, with_early_acks: bool) -> None:
        """Say what the marks and gaps in the rows mean. The note on early acks needs a wide panel."""
        history = self.history
        self._write_closures()
        for gap in history.blind_spots[:MAX_LABELS]:
            self._write_blind_spot(gap)
        for worker, last, spans in self.timeline.handovers[:MAX_LABELS]:
            text = history.ledger.label(spans[0].task_id) if len(spans) == 1 else plural(len(spans), "task")
            self._write_beside(worker, last, 1.5 * MARK_WIDTH, [text])
        for worker, start, stop, peak in self.timeline.crowds:
            top, bottom = self.timeline.rows[worker].lanes[-1]
            text = f"up to {peak:,} more"
            fits = width_of(text) <= (stop - start) / self.second
            if fits and (bottom - top) * self.timeline.scale >= LOWEST_BAR:
                self.panel.write((start + stop) / 2, (top + bottom) / 2, text, ha="center", zorder=4)
        self._write_lost_tasks()
        self._write_absences()
        if with_early_acks:
            self._write_early_acks()

    # --- numbers -----------------------------------------------------------------------------

    def _can_hold_text(self, span: Span) -> bool:
        if span.ended - span.started < MIN_NUMBERED_BAR * self.second:
            return False
        top, bottom = self.timeline.lane(span)
        return (bottom - top) * self.timeline.scale >= LOWEST_BAR

    def _number(self, span: Span, followers: Sequence[str]) -> tuple[float, str] | None:
        """Return where to write on a bar and the longest text that fits there, or None if nothing fits."""
        start, stop = self._widest_gap(span.worker, span.started, span.ended)
        room = (stop - start) / self.second - NUMBER_MARGIN
        name_of = self.history.ledger.label
        label = name_of(span.task_id)
        if span.how in ("back", "unanswered") and span.redelivered and width_of(f"↻ {label}") <= room:
            label = f"↻ {label}"
        texts = [label]
        if self._is_paused(span):
            texts.insert(0, f"{label}, {pause_word(self.history, span.worker)}")
        if 0 < len(followers) <= MAX_LABELS:
            texts.insert(0, ", ".join([label, *map(name_of, followers)]))
        text = _first_that_fits(texts, room)
        return ((start + stop) / 2, text) if text else None

    def _write_number(self, span: Span, style: Style, x: float, text: str) -> None:
        """Write on the plain part of the bar, or on a plain patch if a pattern covers all of it."""
        top, bottom = self.timeline.lane(span)
        is_covered = self._is_paused(span)
        if style.hatch and self.timeline.hatch_top(top, bottom) == top:
            is_covered = True
        elif style.hatch:
            bottom = self.timeline.hatch_top(top, bottom)
        ground = {**GROUND, "facecolor": style.colour, "pad": 0} if is_covered else None
        y = (top + bottom) / 2
        self.panel.write(x, y, text, ha="center", zorder=4, bbox=ground, color=ink_on(style.colour))

    def _is_paused(self, span: Span) -> bool:
        return any(
            worker == span.worker and start < span.ended and stop > span.started
            for worker, start, stop in self.history.paused
        )

    def _narrow_followers(self, spans: Sequence[Span]) -> dict[int, list[str]]:
        """Return, by the identity of a bar, the tasks right after it whose bars are too narrow to be seen."""
        followers: dict[int, list[str]] = {}
        visible: dict[tuple[str, int | None], Span] = {}
        narrow = MARK_WIDTH * self.second
        for span in spans:
            last = visible.setdefault((span.worker, span.lane), span)
            if last is not span and span.started - last.ended < narrow and span.ended - span.started < narrow:
                followers.setdefault(id(last), []).append(span.task_id)
            else:
                visible[span.worker, span.lane] = span
        return followers

    # --- notes -------------------------------------------------------------------------------

    def _write_closures(self) -> None:
        """Write why the broker closed something: below the row's bars if it has any, or else beside the mark."""
        history = self.history
        has_lines = NOTE * self.timeline.scale >= MIN_NOTE_LINE
        line_ends: dict[str, float] = {}  # by worker, in inches
        for closure in history.closures[:MAX_CLOSURE_TEXTS]:
            # The outage is the reason, and is named above the bars.
            if history.downtimes and history.is_blind(closure.name, closure.time):
                continue
            if closure.code:
                name = closure.reason.partition(" - ")[0]
                texts = [closure.code_and_reason, f"{closure.code} {name}", str(closure.code)]
            elif closure.what == "consumer":
                texts = ["canceled"]
            else:
                texts = [closure.reason, closure.reason.partition(" (")[0], "closed"]
            row = self.timeline.rows[closure.name]
            if row.closure_line is not None and has_lines:
                y = row.closure_line
            elif not self.timeline.spans[closure.name]:
                y = row.middle
            else:
                self._write_beside(closure.name, closure.time, NOTE_GAP, texts, **ALARMING)
                continue
            used = line_ends.get(closure.name, 0.0)
            line_ends[closure.name] = self._write_on_line(closure.time, y, texts, used)

    def _write_on_line(self, at: float, y: float, texts: Sequence[str], used: float) -> float:
        """Write after a mark or else before it, on a line whose first inches are ``used``. Return how many are now."""
        mark = at / self.second
        if mark < used:
            return used
        later = [closure.time for closure in self.history.closures[:MAX_CLOSURE_TEXTS] if closure.time > at]
        end = min([self.timeline.reach, *later]) / self.second
        for text in texts:
            width = width_of(text, bold=True) + 2 * NOTE_GAP
            if mark + width <= end:
                self.panel.write(at, y, text, NOTE_GAP, zorder=4, bbox=GROUND, **ALARMING)
                return mark + width
            if mark - width >= used:
                self.panel.write(at, y, text, -NOTE_GAP, ha="right", zorder=4, bbox=GROUND, **ALARMING)
                return mark
        # Marks that follow each other closely mustn't leave all of them unexplained.
        text = _first_that_fits(texts, self.timeline.reach / self.second - mark - NOTE_GAP, bold=True)
        if used or not text:
            return max(used, mark)
        self.panel.write(at, y, text, NOTE_GAP, zorder=6, bbox=GROUND, **ALARMING)
        return mark + width_of(text, bold=True) + 2 * NOTE_GAP

    def _write_blind_spot(self, gap: BlindSpot) -> None:
        start, stop = self._widest_gap(gap.worker, gap.start, gap.end)
        (how,) = self._cause_label(gap.worker, gap.start) or ["disconnected"]
        texts = (f"{how}, may still be working", "may still be working", "unknown", "?")
        if text := _first_that_fits(texts, (stop - start) / self.second - 2 * NOTE_GAP):
            middle = self.timeline.rows[gap.worker].middle
            self.panel.write((start + stop) / 2, middle, text, ha="center", zorder=4)
            self._taken[gap.worker].append((start, stop))

    def _write_lost_tasks(self) -> None:
        history = self.history
        for name, at in history.crashes:
            lost = [history.ledger.label(task_id) for task_id, last in history.lost.items() if last == name]
            if lost and not history.is_foreign(name):
                named = f"task {lost[0]}" if len(lost) == 1 else f"tasks {listed(lost)}"
                texts = [f"{named} lost", f"{plural(len(lost), 'task')} lost"]
                self._write_beside(name, at, CRASH_GAP, texts, **ALARMING)

    def _write_absences(self) -> None:
        """Write why a worker had no tasks, if it was paused, had stopped or was disconnected."""
        history = self.history
        for name, start, stop in history.paused:
            if not any(span.started < stop and span.ended > start for span in self.timeline.spans[name]):
                self._write_beside(name, start, NOTE_GAP, [pause_word(history, name)], color=GREY)
        for name, at in history.left:
            self._write_beside(name, at, NOTE_GAP, [*self._cause_label(name, at), "stopped"], color=GREY)
        closed = {closure.name for closure in history.closures}
        for name, at, _ in history.lost_connections:
            if not history.downtimes and name not in closed and not history.is_blind(name, at):
                texts = self._cause_label(name, at) or ["connection lost"]
                self._write_beside(name, at, NOTE_GAP, [*texts, "cut off"], **ALARMING)

    def _write_early_acks(self) -> None:
        for name, row in self.timeline.rows.items():
            if row.early_ack_line is None:
                continue
            note = early_ack_note(self.history, name)
            # Beside a long name the axis is short: the note then begins below the name.
            if width_of(note) > self.panel.inches[0]:
                self.panel.write(self.timeline.reach, row.early_ack_line, note, color=ALARM, ha="right")
            else:
                self.panel.write(0, row.early_ack_line, note, color=ALARM)

    def _cause_label(self, worker: str, at: float) -> list[str]:
        """Return the label for a connection that the lab ended at this time, or nothing if it didn't."""
        cause = self.history.cause(worker, at)
        return [] if cause is None else [by_the_lab(cause)]

    def _write_beside(self, worker: str, at: float, gap: float, texts: Sequence[str], **style: Any) -> None:
        """Write the first text that fits between ``gap`` inches after this moment and the next bar or mark."""
        start = at + gap * self.second
        ends = [self.timeline.reach, self.timeline.next_start(worker, at)]
        ends += [left for left, right in self._taken[worker] if right > start]
        is_bold = "weight" in style
        text = _first_that_fits(texts, (min(ends) - start) / self.second - NUMBER_MARGIN, is_bold)
        if text and not any(
            span.started <= at and span.ended > start for span in self.timeline.spans[worker]
        ):
            self.panel.write(at, self.timeline.rows[worker].middle, text, gap, zorder=4, bbox=GROUND, **style)
            self._taken[worker].append((start, start + width_of(text, bold=is_bold) * self.second))

    def _widest_gap(self, worker: str, start: float, stop: float) -> tuple[float, float]:
        """Return the longest part of a period that is free of marks and notes."""
        gaps = []
        for left, right in sorted(self._taken[worker]):
            if left < stop and right > start:
                gaps.append((start, left))
                start = right
        return max([*gaps, (start, stop)], key=lambda gap: gap[1] - gap[0])


def _first_that_fits(texts: Sequence[str], room: float, bold: bool = False) -> str:
    return next((text for text in texts if width_of(text, bold=bold) <= room), "")
