"""Add each worker's load over time to a report's tables, as a line of characters for a terminal.

The numbers are the load chart's. All tables share one scale and one time axis. A character shows the highest load in
its period, rounded up, so neither a short peak nor a single message disappears.
"""

from __future__ import annotations

import math
import sys
from collections.abc import Iterable, Sequence
from dataclasses import replace

from labkit.loads.curve import Step, periods
from labkit.loads.load import Load
from labkit.loads.ownership import UNLISTED
from labkit.loads.rows import worker_row
from labkit.loads.series import LoadSeries
from labkit.watch import rendering
from labkit.watch.evidence import whole_seconds
from labkit.watch.queue_watch import QueueWatch, clients_of
from labkit.watch.readings import MAX_LAG
from labkit.watch.summary import Block, Table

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
    addresses = {address for watch in watches for address, _ in clients_of(watch).values()}
    series = {watch: _series(watch, table.workers, addresses, seconds) for watch, table in tables.items()}
    span = max((run.duration for run in series.values()), default=0.0)
    if not span:
        return list(blocks)
    top = max(series[watch].load_of(name).peak for watch in tables for name in tables[watch].workers)
    head = f"Load 0-{top:,}" if top else "Load"
    room = min(rendering.spare_width(table, width) for table in tables.values())
    length = max(MIN_LENGTH, len(head), min(MAX_LENGTH, room))
    # Legacy code pages lack some of the bars, or draw them two columns wide.
    bars = BARS if (getattr(sys.stdout, "encoding", None) or "").lower().startswith("utf") else ASCII_BARS
    report: list[Block] = []
    for block in blocks:
        report.append(block)
        if isinstance(block, Table) and block.watch:
            run = series[block.watch]
            lines = [
                sparkline(_steps(block.watch, run, name), span, length, top, bars) for name in block.workers
            ]
            rows = [[*row, line] for row, line in zip(block.rows, lines, strict=True)]
            wider = Table([*block.heads, head], rows)
            if rendering.table_lines(wider, width)[0].endswith(head):
                report[-1:] = [wider, _legend("".join(lines), span, top, bars, has_own=bool(run.own))]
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


def _series(watch: QueueWatch, workers: Sequence[str], addresses: set[str], seconds: float) -> LoadSeries:
    """Return what the still chart draws, or for a quick redraw, only the last ``seconds`` of these workers."""
    is_live = math.isfinite(seconds)
    loads = watch.latest_loads(seconds + 2 * MAX_LAG) if is_live else watch.loads
    final = {name: loads.final[name] for name in workers} if is_live else loads.final
    has_neighbors = bool(addresses - {address for address, _ in clients_of(watch).values()})
    samples = []
    for sample in loads.samples:
        kept = [load for load in sample.loads if load.worker in final]
        # Only a worker with company has its own queue, so one stand-in remains for all who are left out.
        if has_neighbors or any(not load.stale and load.worker not in final for load in sample.loads):
            kept.append(Load(UNLISTED))
        samples.append(replace(sample, loads=tuple(kept)))
    origin = max(samples[0].time, watch.seconds - seconds) if is_live else None
    return LoadSeries(replace(loads, final=final, samples=samples), origin, scrolls=is_live)


def _steps(watch: QueueWatch, run: LoadSeries, name: str) -> Iterable[Step]:
    """Yield the worker's load in each sample, or else one of the ``MARKS``. The watch ends at time 0."""
    row = worker_row(run, name)
    worker = watch.readings[-1].workers.get(name) if watch.readings else None
    is_automatic = row.hides_load or (worker is not None and worker.automatic)
    samples = run.loads.samples[-len(run.times) :]
    for index, (start, end) in enumerate(periods(run.times)):
        if not samples[index].queues:
            mark = UNKNOWN
        elif not any(load.worker == name and not load.stale for load in samples[index].loads):
            mark = ABSENT
        elif is_automatic:
            mark = AUTOMATIC
        else:
            mark = UNKNOWN if row.complete.values[index] is None else ZERO
        yield Step(start - run.duration, end - run.duration, row.total.values[index] or mark)
    for start, end in row.brief:
        yield Step(start - run.duration, end - run.duration, BRIEF)


def _legend(drawn: str, span: float, top: int, bars: str, *, has_own: bool) -> str:
    what = "unacknowledged messages plus the worker's own queue" if has_own else "unacknowledged messages"
    keys = [f"{bars} up to {top:,}"] if top else []
    keys += [
        f"'{mark}' {meaning}".replace("' '", "blank if") for mark, meaning in MARKS.values() if mark in drawn
    ]
    return f"Load shows the peaks of {what} over the last {whole_seconds(span)}: {', '.join(keys)}."
