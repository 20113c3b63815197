"""Present a plan: the decision in a title, its reasons in a sentence, and a table of all settings."""

from __future__ import annotations

import csv
import math
from collections.abc import Mapping
from pathlib import Path
from typing import TYPE_CHECKING

from labkit.plan.dispatch import ACK_TIMEOUT, MAX_WORKERS, SAFE_TO_HOLD
from labkit.words import duration, listed, plural, prefetch_limit

if TYPE_CHECKING:
    from labkit.plan.worker_counts import Setting, TriedSettings

COLUMNS = ("workers", "prefetch", "waited_median", "waited_95", "waited_longest", "busy")
SIMILAR = 1.1  # times as long: below this factor two settings count as equally good


def share(part: float) -> str:
    """Return a share as a percentage, with a decimal if it is small."""
    return f"{part * 100:.{0 if part >= 0.1 or not part else 1}f} %"


def title(tried: TriedSettings) -> str:
    """Return the decision: how many workers, which prefetch, and the resulting waiting time."""
    best, target = tried.best, tried.target
    workers, limit = plural(best.workers, "worker"), prefetch_limit(best.prefetch)
    if target is not None:
        wait = f"{target.share * 100:g} % of the tasks wait less than {duration(target.seconds)}"
        return f"{workers} with {limit}: {wait}" if best.on_time else f"{workers} cannot have {wait}"
    if len(tried.numbers) == 1:
        return f"{workers} with {limit}: {_compared(tried, best)}"
    numbers = [*tried.numbers[:2], *tried.numbers[2:][-1:]]
    settings = [tried.setting(number, best.prefetch) for number in numbers]
    if tried.is_batch:
        first, *others = (duration(tried.cost(setting)) for setting in settings)
        text = f"With {limit}, all tasks are done in {first} with {plural(numbers[0], 'worker')}"
    else:
        first, *others = (duration(setting.waited_95) for setting in settings)
        text = f"95 % of the tasks wait up to {first} with {plural(numbers[0], 'worker')}"
    return listed([text, *(f"{wait} with {one:,}" for wait, one in zip(others, numbers[1:], strict=True))])


def _compared(tried: TriedSettings, best: Setting) -> str:
    """Compare the best setting with the worst one that has the same number of workers."""
    least = tried.cost(best)
    if tried.is_batch:
        text = f"all tasks are done in {duration(least)}"
    elif tried.by_burst:
        text = f"a burst takes {duration(least)}"
    else:
        text = _waits("95 % of the tasks", least)
    others = [one for one in tried.settings if one.workers == best.workers]
    worst = max(others, key=tried.cost)
    most, limit = tried.cost(worst), prefetch_limit(worst.prefetch)
    if most <= SIMILAR * least:
        return f"{text}; the prefetch makes no difference" if len(others) > 1 else text
    return f"{text}, " + (
        f"{most / least:.1f} times as long with {limit}" if least else f"up to {duration(most)} with {limit}"
    )


def _waits(tasks: str, seconds: float) -> str:
    return f"{tasks} {f'wait up to {duration(seconds)}' if seconds else 'do not wait'}"


def sentence(tried: TriedSettings) -> str:
    """Return the title and the results behind it."""
    best = tried.best
    parts = [f"{title(tried)}."]
    others: dict[int, list[str]] = {}  # prefetches, by the smallest number of workers that meet the target
    for one in tried.prefetches if tried.target else ():
        numbers = [each.workers for each in tried.settings if each.prefetch == one and each.on_time]
        if numbers and one != best.prefetch:
            others.setdefault(min(numbers), []).append(prefetch_limit(one))
    for number, limits in others.items():
        also = "also " * (number == best.workers)
        parts.append(f"With {listed(limits, 'or')} it {also}takes {plural(number, 'worker')}.")
    waits = "No task waits"
    if best.waited_longest:
        some = [_waits("Half of the tasks", best.waited_median)] * bool(best.waited_95)
        waits = ", ".join([*some, _waits("95 %", best.waited_95), f"one {duration(best.waited_longest)}"])
    if tried.target or not tried.is_batch:
        parts.append(f"{waits}; the workers are busy {share(best.busy)} of the time.")
    if tried.by_burst and not tried.is_batch:
        half, longest = duration(best.burst_median or 0), duration(best.burst_longest or 0)
        parts.append(
            f"Of {len(tried.bursts) - 1} bursts half are done within {half}, the longest takes {longest}."
        )
    return " ".join(parts)


def notes(tried: TriedSettings) -> list[str]:
    """Return what the waiting times do not show: RabbitMQ's time limit, and when more workers would not help."""
    best, cost = tried.best, round(tried.cost(tried.best), 3)
    same = [one for one in tried.settings if one.workers == best.workers]
    found = [_too_long_held(tried, one) for one in same if one.held > SAFE_TO_HOLD]
    more = tried.setting(min(2 * best.workers, MAX_WORKERS), best.prefetch)
    reason = ""
    if not cost:
        reason = "hardly any task waits" if best.waited_longest else "no task waits"
    elif cost <= SIMILAR * tried.cost(more) and tried.is_batch:
        reason = "the longest task decides the total time"
    elif cost <= SIMILAR * tried.cost(more) and tried.by_burst:
        reason = "a burst takes as long as its longest task"
    elif cost <= SIMILAR * tried.cost(more) and tried.redelivered:
        reason = "only redelivered tasks still wait"
    if reason:
        found.append(f"More workers would change nothing: {reason}.")
    elif (best.prefetch or len(tried.workload)) * best.workers >= tried.longest_queue(
        best
    ) and best.prefetch != 1:
        limit = prefetch_limit(best.prefetch)
        found.append(
            f"Workers started while tasks wait change nothing: with {limit} the others hold these tasks."
        )
    return found


def _too_long_held(tried: TriedSettings, setting: Setting) -> str:
    """Return what happens to tasks that a worker holds for too long, and the largest prefetch with which none is."""
    slowest, seconds = min(tried.speeds), tried.workload.seconds
    safe = math.floor((SAFE_TO_HOLD * slowest - seconds.max()) / (seconds.mean() or 1.0)) + 1
    advice = f"Use a prefetch of at most {min(safe, 65_535):,}."
    if safe < 1:
        advice = f"Set its consumer_timeout to more than {duration(seconds.max() / slowest)}."
    return (
        f"With {prefetch_limit(setting.prefetch)} a worker may hold a task for {duration(setting.held)}. RabbitMQ"
        f" closes its channel and redelivers its tasks after {duration(ACK_TIMEOUT)} without an acknowledgement."
        f" {advice}"
    )


def rows(tried: TriedSettings) -> list[Mapping[str, float | int | None]]:
    """Return the settings as dictionaries with the ``COLUMNS``: seconds, ``busy`` from 0 to 1, None for no limit.

    If all tasks arrive at once, ``total_time`` follows.
    """
    attributes = {name: name for name in COLUMNS}
    if tried.is_batch:
        attributes["total_time"] = "burst_longest"
    return [
        {
            column: round(value, 3) if isinstance(value := getattr(setting, attribute), float) else value
            for column, attribute in attributes.items()
        }
        for setting in tried.settings
    ]


def to_csv(tried: TriedSettings, path: str | Path) -> Path:
    """Write the rows to a CSV file and return its path."""
    path = Path(path)
    records = rows(tried)
    with path.open("w", encoding="utf-8", newline="") as file:
        writer = csv.DictWriter(file, list(records[0]))
        writer.writeheader()
        writer.writerows(row | {"prefetch": row["prefetch"] or "none"} for row in map(dict, records))
    return path


def table(tried: TriedSettings, form: str = "simple") -> str:
    """Return the settings as a table; ``form`` is a format of tabulate."""
    from tabulate import tabulate

    head = ["workers", "prefetch", "waited: half", "95 %", "longest", "busy"]
    bursty = tried.by_burst and not tried.is_batch
    lines = [
        [
            f"{one.workers:,}", str(one.prefetch or "no limit"), duration(one.waited_median),
            duration(one.waited_95), duration(one.waited_longest), share(one.busy),
            *([duration(one.burst_median or 0), duration(one.burst_longest or 0)] if bursty else []),
            *([duration(one.burst_longest or 0)] if tried.is_batch else []),
            *(["yes" if one.on_time else "no"] if tried.target else []),
        ]
        for one in tried.settings
    ]  # fmt: skip
    head += ["burst: half", "longest"] * bursty
    if tried.is_batch:
        head.append("total time")
    head += [f"{tried.target.share * 100:g} % < {duration(tried.target.seconds)}"] if tried.target else []
    return tabulate(lines, head, form, disable_numparse=True, stralign="right")
