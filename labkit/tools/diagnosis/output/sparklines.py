"""Add each worker's load over time to a report's tables, as a line of characters for a terminal.

The numbers are the load chart's, so they cover all of a worker's queues. The tables share one time axis, but each has
its own scale. A character shows the highest load in its period, rounded up, so neither a short peak nor a single
message disappears.
"""

import functools
import math
import sys
from collections.abc import Iterable, Sequence
from dataclasses import replace

from labkit.loads.curve import Step, periods
from labkit.loads.load import Load
from labkit.loads.loads import Loads
from labkit.loads.ownership import UNLISTED
from labkit.loads.rows import worker_row
from labkit.loads.series import LoadSeries
from labkit.tools.diagnosis.measuring.evidence import whole_seconds
from labkit.tools.diagnosis.measuring.readings import MAX_LAG
from labkit.tools.diagnosis.output import rendering
from labkit.tools.diagnosis.output.joint_loads import joint_loads, unique_names
from labkit.tools.diagnosis.output.summary import Block, Table
from labkit.tools.diagnosis.queue_watch import QueueWatch, clients_of

BARS = "▁▂▃▄▅▆▇"  # a full block would merge with the row above
ASCII_BARS = "-=+*#"
MIN_LENGTH = 8  # characters
MAX_LENGTH = 20
# These rank below every load. If a period has several, the highest is shown.
ABSENT, ZERO, BRIEF, UNKNOWN, AUTOMATIC = range(-4, 1)
MARKS = {
    ZERO: (".", "zero"),
    BRIEF: ("~", "brief tasks between reports"),
    AUTOMATIC: ("a", "auto-ack"),
    UNKNOWN: ("?", "no data"),
    ABSENT: (" ", "not connected"),
}


def with_sparklines(
    blocks: Sequence[Block], watches: Iterable[QueueWatch], width: int, seconds: float = math.inf
) -> list[Block]:
    """Return the blocks with the last ``seconds`` of load in each worker table, unless ``width`` is too narrow."""
    tables = {block.watch: block for block in blocks if isinstance(block, Table) and block.watch}
    addresses = {watch: {address for address, _ in clients_of(watch).values()} for watch in watches}
    everyone = set().union(*addresses.values())
    merge = functools.cache(lambda group: joint_loads(group, seconds + 2 * MAX_LAG))
    series = {}
    names = {}
    for watch, table in tables.items():
        group = tuple(other for other in addresses if not addresses[other].isdisjoint(addresses[watch]))
        renamed = unique_names(group)[watch]
        names[watch] = [renamed.get(name, name) for name in table.workers]
        series[watch] = _series(
            merge(group), names[watch], seconds, has_neighbors=everyone > addresses[watch]
        )
    span = max((run.duration for run in series.values()), default=0.0)
    if not span:
        return list(blocks)
    tops = {watch: max(run.load_of(name).peak for name in names[watch]) for watch, run in series.items()}
    room = min(rendering.spare_width(table, width) for table in tables.values())
    length = max(MIN_LENGTH, len(_head(max(tops.values()))), min(MAX_LENGTH, room))
    # Legacy code pages lack some of the bars, or draw them two columns wide.
    bars = BARS if (getattr(sys.stdout, "encoding", None) or "").lower().startswith("utf") else ASCII_BARS
    report: list[Block] = []
    for block in blocks:
        report.append(block)
        if isinstance(block, Table) and block.watch:
            run = series[block.watch]
            top = tops[block.watch]
            head = _head(top)
            present = block.watch.readings[-1].workers if block.watch.readings else {}
            lines = []
            for name, unique_name in zip(block.workers, names[block.watch], strict=True):
                steps = _steps(run, unique_name, is_automatic=name in present and present[name].automatic)
                lines.append(sparkline(steps, span, length, top, bars))
            rows = [[*row, line] for row, line in zip(block.rows, lines, strict=True)]
            wider = Table([*block.heads, head], rows)
            if rendering.table_lines(wider, width)[0].endswith(head):
                report[-1:] = [wider, _legend("".join(lines), span, top, bars, _content(run))]
    return report


def sparkline(steps: Iterable[Step], span: float, length: int, top: int, bars: str) -> str:
    """Return ``length`` characters for the time from ``-span`` to 0. The last of the ``bars`` stands for ``top``."""
    cells: list[list[int]] = [[] for _ in range(length)]
    for start, end, value in steps:
        last = max(0, math.ceil(length + end * length / span) - 1)
        first = min(last, math.floor(length + start * length / span))
        for cell in cells[max(0, first) : last + 1]:
            cell.append(value)
    peaks = [max(cell, default=UNKNOWN) for cell in cells]
    return "".join(MARKS[peak][0] if peak in MARKS else bars[(peak * len(bars) - 1) // top] for peak in peaks)


def _head(top: int) -> str:
    return f"Load 0-{top:,}" if top else "Load"


def _series(loads: Loads, workers: Sequence[str], seconds: float, *, has_neighbors: bool) -> LoadSeries:
    """Return what the still chart draws, or for a quick redraw, only the last ``seconds`` of these workers."""
    is_live = math.isfinite(seconds)
    final = {name: loads.final[name] for name in workers} if is_live else loads.final
    samples = []
    for sample in loads.samples:
        kept = [load for load in sample.loads if load.worker in final]
        # Only a worker with company has its own queue, so one stand-in remains for all who are left out.
        if has_neighbors or any(not load.stale and load.worker not in final for load in sample.loads):
            kept.append(Load(UNLISTED))
        samples.append(replace(sample, loads=tuple(kept)))
    origin = max(samples[0].time, samples[-1].time - seconds) if is_live else None
    return LoadSeries(replace(loads, final=final, samples=samples), origin, scrolls=is_live)


def _steps(run: LoadSeries, name: str, *, is_automatic: bool) -> Iterable[Step]:
    """Yield the worker's load in each sample, or else one of the ``MARKS``. The watch ends at time 0."""
    row = worker_row(run, name)
    samples = run.loads.samples[-len(run.times) :]
    for index, (start, end) in enumerate(periods(run.times)):
        if not samples[index].queues:
            mark = UNKNOWN
        elif not any(load.worker == name and not load.stale for load in samples[index].loads):
            mark = ABSENT
        elif is_automatic or row.hides_load:
            mark = AUTOMATIC
        else:
            mark = UNKNOWN if row.complete.values[index] is None else ZERO
        yield Step(start - run.duration, end - run.duration, row.total.values[index] or mark)
    for start, end in row.brief:
        yield Step(start - run.duration, end - run.duration, BRIEF)


def _content(run: LoadSeries) -> str:
    if len(run.queues) > 1:
        return "each worker's load across all its queues"
    return "unacknowledged messages plus the worker's own queue" if run.own else "unacknowledged messages"


def _legend(drawn: str, span: float, top: int, bars: str, what: str) -> str:
    keys = [f"{bars} up to {top:,}"] if top else []
    keys += [
        f"'{mark}' {meaning}".replace("' '", "blank if") for mark, meaning in MARKS.values() if mark in drawn
    ]
    return f"Load shows the peaks of {what} over the last {whole_seconds(span)}: {', '.join(keys)}."
