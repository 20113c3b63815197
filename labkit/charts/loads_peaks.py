"""Word the workers' peak loads, without claiming that the API saw a peak that it may have missed."""

from __future__ import annotations

from collections.abc import Sequence

from labkit.base.words import plural
from labkit.loads.curve import Peak, highest

NOTHING_HELD = "RabbitMQ never reported a worker holding a task"


def label(peak: Peak) -> str:
    """Return a peak as a number, with "≥" if the real one may be higher, or "?" if nothing is known about it."""
    if peak.is_exact:
        return f"{peak.at_least:,}"
    return f"≥{peak.at_least:,}" if peak.at_least else "?"


def amount(peak: Peak, noun: str) -> str:
    """Return a peak in words, such as "3 tasks" or "at least 3 tasks"."""
    count = plural(peak.at_least, noun)
    return count if peak.is_exact else f"at least {count}"


def in_range(peak: Peak) -> str:
    """Return both ends of a peak that isn't known exactly, such as "4 or 5 tasks", if they are close."""
    if peak.at_most is None or peak.at_most > 2 * peak.at_least:
        return amount(peak, "task")
    if peak.at_most == peak.at_least + 1:
        return f"{peak.at_least:,} or {peak.at_most:,} tasks"
    return f"between {peak.at_least:,} and {peak.at_most:,} tasks"


def of_workers(peak: Peak, is_whole: bool, where: str = "") -> str:
    """Return a title about the highest load of any worker, or only its unacknowledged part unless it ``is_whole``."""
    if not peak.at_least:
        return NOTHING_HELD
    if peak.is_exact:
        tasks = plural(peak.at_least, "task" if is_whole else "unacknowledged task")
        return f"No worker held more than {tasks} at a time{where}"
    return f"The highest load on one worker{where} was {in_range(peak) if is_whole else amount(peak, 'task')}"


def of_runs(peaks: Sequence[tuple[str, Peak]], is_whole: bool) -> str:
    """Return a title that compares the highest load of a worker in several runs, whose names are in quotation marks.

    A run in which no worker is known to have held anything has no say.
    """
    known = [(name, peak) for name, peak in peaks if peak.at_least]
    overall = highest(peak for _, peak in peaks)
    if len({peak.at_least for _, peak in known}) < 2:
        is_all = len(known) == len(peaks) and overall.is_exact
        where = (" in either run" if len(peaks) == 2 else " in any run") if is_all else ""
        return of_workers(overall if is_all else Peak(overall.at_least), is_whole, where)
    high = max(known, key=lambda pair: pair[1].at_least)
    low = min(known, key=lambda pair: (pair[1].at_least, not pair[1].is_exact))
    first, second = (f"{label(peak)} with {name}" for name, peak in sorted([high, low], key=known.index))
    return f"Peak {'load' if is_whole else 'unacknowledged'}: {first} and {second}"
