"""Present a plan: the decision in a title, its reasons in a sentence, and a table of all settings."""

import csv
import io
import math
from collections.abc import Mapping, Sequence

import numpy as np

from labkit.base.file_owners import FileKind
from labkit.base.words import duration, listed, plural, prefetch_limit
from labkit.compare.model.refusals import MAX_WORKERS
from labkit.compare.preparation.timers import DEFAULT_CONSUMER_TIMEOUT
from labkit.results.phrases import SIMULATED
from labkit.results.table_text import text_table
from labkit.tools.plan.worker_counts import SAFE_TO_HOLD
lazy from labkit.tasks.reading.reading_error import Interface
lazy from labkit.tasks.reading.recorded import RecordedWorkload
lazy from labkit.tools.plan.worker_counts import Setting, TriedSettings

COLUMNS = ("workers", "prefetch", "waited_median", "waited_95", "waited_longest", "busy")
SAVED_TABLE = FileKind("plan's table", rb"\A" + ",".join(COLUMNS).encode())
UNKNOWN_WAITS = "Waiting times are unknown: the file has no arrival times"
OVERLAP = 0.1  # of a typical task: two tasks that overlap by less ran one after the other
NOTICEABLE_WAIT = 0.001  # seconds
SIMILAR = 1.1  # times as long: below this factor two settings count as equally good


def share(part: float) -> str:
    """Return a share as a percentage, with a decimal if it is small."""
    if 0 < part < 0.0005:
        return "under 0.1%"
    return f"{part * 100:.{0 if part >= 0.1 or not part else 1}f}%"


def title(tried: TriedSettings) -> str:
    """Return the decision, with whatever it assumes about the file."""
    if not tried.knows_waits:
        return UNKNOWN_WAITS
    return assuming(f"{SIMULATED}: {_decision(tried)}", tried.workload)


def assuming(text: str, workload: RecordedWorkload, *more: str) -> str:
    """Return the text, followed by whatever had to be assumed about the file and by ``more`` assumptions."""
    assumptions = _guesses(workload)
    if workload.stand_in_share:
        assumptions.insert(0, "the tasks without an arrival time didn't wait")
    assumptions += more
    return f"{text} (assuming {listed(assumptions)})" if assumptions else text


def _guesses(workload: RecordedWorkload) -> list[str]:
    return [caveat.assumption for caveat in workload.caveats if caveat.assumption]


def _decision(tried: TriedSettings) -> str:
    """Return how many workers, which prefetch, and the resulting waiting time."""
    best, target = tried.best, tried.target
    workers, limit = plural(best.workers, "worker"), prefetch_limit(best.prefetch)
    if target is not None:
        tasks = f"{target.share * 100:g}% of the tasks"
        if best.on_time:
            return f"With {workers} and {limit}, {tasks} wait less than {duration(target.seconds)}"
        return f"{workers} with {limit} can't start {tasks} within {duration(target.seconds)}"
    if len(tried.numbers) == 1:
        return f"With {workers} and {limit}, {_compared(tried, best)}"
    numbers = [*tried.numbers[:2], *tried.numbers[2:][-1:]]
    first, *others = (duration(tried.cost(tried.setting(number, best.prefetch))) for number in numbers)
    if tried.is_batch:
        finding = "all tasks are done in"
    else:
        finding = "a typical burst takes" if tried.by_burst else "95% of the tasks wait up to"
    times = [f"{time} with {count:,}" for time, count in zip(others, numbers[1:], strict=True)]
    return f"With {limit}, {finding} " + listed([f"{first} with {plural(numbers[0], 'worker')}", *times])


def _compared(tried: TriedSettings, best: Setting) -> str:
    """Compare the best setting with the worst one that has the same number of workers."""
    least = tried.cost(best)
    if tried.is_batch:
        text = f"all tasks are done in {duration(least)}"
    elif tried.by_burst:
        text = f"a burst takes {duration(least)}"
    elif least or tried.trusts_arrivals:
        text = _waits("95% of the tasks", least)
    else:
        return f"utilization is {share(best.busy)}"
    others = [one for one in tried.settings if one.workers == best.workers]
    worst = max(others, key=tried.cost)
    most, limit = tried.cost(worst), prefetch_limit(worst.prefetch)
    if most <= SIMILAR * least:
        return f"{text}; the prefetch makes no difference" if len(others) > 1 else text
    if least:
        return f"{text}, or {most / least:.1f} times as long with {limit}"
    return f"{text}, but they wait up to {duration(most)} with {limit}"


def _waits(tasks: str, seconds: float) -> str:
    return f"{tasks} {f'wait up to {duration(seconds)}' if seconds else 'start immediately'}"


def sentence(tried: TriedSettings) -> str:
    """Return the title and the results behind it."""
    if not tried.knows_waits:
        return " ".join([f"{title(tried)}.", *_without_arrivals(tried)])
    best = tried.best
    parts = [f"{title(tried)}."]
    others: dict[int, list[str]] = {}  # prefetches, by the smallest number of workers that meet the target
    for one in tried.prefetches if tried.target else ():
        numbers = [each.workers for each in tried.settings if each.prefetch == one and each.on_time]
        if numbers and one != best.prefetch:
            others.setdefault(min(numbers), []).append(prefetch_limit(one))
    for number, limits in others.items():
        if number == best.workers:
            parts.append(f"The same is true with {listed(limits, 'or')}.")
        else:
            parts.append(f"With {listed(limits, 'or')}, you need {plural(number, 'worker')}.")
    if tried.target or not tried.is_batch:
        details = _waits_and_load(tried)
        if not tried.target and len(tried.numbers) > 1:
            # The title names several numbers of workers, so say which one this is about.
            details = f"With {plural(best.workers, 'worker')}, {details[0].lower()}{details[1:]}"
        parts.append(details)
    if tried.by_burst and not tried.is_batch:
        half = duration(best.burst_median or 0)
        longest = duration(best.burst_longest or 0)
        parts.append(
            f"Half of the {tried.burst_count:,} bursts are done within {half}, and the longest takes {longest}."
        )
    return " ".join(parts)


def _waits_and_load(tried: TriedSettings) -> str:
    best = tried.best
    busy = f"{'worker is' if best.workers == 1 else 'workers are'} busy {share(best.busy)} of the time."
    if not best.waited_95 and not tried.trusts_arrivals:
        return f"The {busy}"
    if not best.waited_longest:
        return f"No task has to wait, and the {busy}"
    waits = [
        _waits("95%" if best.waited_95 else "95% of the tasks", best.waited_95),
        f"the longest wait is {duration(best.waited_longest)}",
    ]
    if best.waited_95:
        waits.insert(0, _waits("Half of the tasks", best.waited_median))
    return f"{', '.join(waits[:-1])}, and {waits[-1]}. The {busy}"


def _without_arrivals(tried: TriedSettings) -> list[str]:
    """Return what start times do show. They can't show that some workers are enough, because those workers set them."""
    workload = tried.workload
    starts = (
        workload.arrivals if workload.waits is None else workload.arrivals + np.nan_to_num(workload.waits)
    )
    ends = np.sort(starts + workload.seconds)
    starts = np.sort(starts)
    # Rounded times make a task seem to overlap the next one on the same worker.
    slack = min(1.0, OVERLAP * float(np.median(workload.seconds)))
    running = np.arange(1, len(starts) + 1) - np.searchsorted(ends, starts + slack, "right")
    peak = int(running.max())
    overlap = f"up to {peak:,} tasks ran at the same time" if peak > 1 else "the tasks ran one at a time"
    period = duration(float(ends[-1] - starts[0]))
    work = f"The work adds up to {duration(float(workload.seconds.sum()))} over a period of {period}, and {overlap}"
    guesses = _guesses(workload)
    sentences = [f"{work} (assuming {listed(guesses)})." if guesses else f"{work}."]
    best = tried.best
    target = tried.target
    if target is None:
        return sentences
    too_few = max(
        (setting.workers for setting in tried.settings if not _some_on_time(tried, setting)), default=0
    )
    if too_few:
        sentence = f"With {plural(too_few, 'worker')}, more than {100 - target.share * 100:g}% of the tasks"
        sentence += f" would start at least {duration(target.seconds)} later than in the file"
        sentences.append(
            f"{sentence}, so plan for at least {best.workers:,}."
            if best.workers == too_few + 1
            else f"{sentence}."
        )
    return sentences


def _some_on_time(tried: TriedSettings, setting: Setting) -> bool:
    """Return True if this number of workers meets the target with some prefetch."""
    return any(tried.setting(setting.workers, prefetch).on_time for prefetch in tried.prefetches)


def notes(tried: TriedSettings, interface: Interface = "python") -> list[str]:
    """Return what the table doesn't show: doubts about the file, RabbitMQ's time limit, and what wouldn't help."""
    lines = [caveat.text(interface) for caveat in tried.workload.caveats]
    if tried.knows_waits:
        lines += recorded_waits(tried.workload)
    else:
        lines.append("The table shows only the delay that each setting would add to the times in the file.")
    settings = [setting for setting in tried.settings if setting.workers == tried.best.workers]
    unsafe = [setting for setting in settings if setting.held > SAFE_TO_HOLD]
    if tried.workload.seconds.max() / min(tried.speeds) > SAFE_TO_HOLD:
        unsafe = unsafe[:1]  # no prefetch helps, so the advice would be the same for each
    lines += [_too_long_held(tried, setting) for setting in unsafe]
    if tried.trusts_arrivals:
        lines += _useless_workers(tried)
    return lines


def recorded_waits(workload: RecordedWorkload) -> list[str]:
    """Return how long the tasks really waited, for comparison, if the file has both arrivals and starts."""
    waits = workload.waits
    if waits is None or not np.nanmax(waits) >= NOTICEABLE_WAIT:
        return []
    longest = duration(float(np.nanmax(waits)))
    median = duration(float(np.nanmedian(waits)))
    return [f"In the recording itself, the median wait was {median} and the longest was {longest}."]


def _useless_workers(tried: TriedSettings) -> list[str]:
    """Return why more workers wouldn't help, if that is so."""
    best = tried.best
    cost = round(tried.cost(best), 3)
    more = tried.setting(min(2 * best.workers, MAX_WORKERS), best.prefetch)
    reason = ""
    if not cost:
        reason = "hardly any task has to wait" if best.waited_longest else "no task has to wait"
    elif cost <= SIMILAR * tried.cost(more) and tried.is_batch:
        reason = "the longest task determines the total time"
    elif cost <= SIMILAR * tried.cost(more) and tried.by_burst:
        reason = "a burst takes as long as its longest task"
    elif cost <= SIMILAR * tried.cost(more) and tried.redelivered:
        reason = "only redelivered tasks still have to wait"
    if reason:
        return [f"Adding workers wouldn't help, because {reason}."]
    if best.prefetch != 1 and (best.prefetch or len(tried.workload)) * best.workers >= tried.longest_queue(
        best
    ):
        limit = prefetch_limit(best.prefetch)
        return [
            f"Starting more workers during a backlog wouldn't help: with {limit}, the existing workers already"
            " hold all the waiting tasks."
        ]
    return []


def _too_long_held(tried: TriedSettings, setting: Setting) -> str:
    """Return what happens to tasks that a worker holds for too long, and the largest prefetch with which none is."""
    slowest, seconds = min(tried.speeds), tried.workload.seconds
    safe = math.floor((SAFE_TO_HOLD * slowest - seconds.max()) / (seconds.mean() or 1.0)) + 1
    advice = f"Use a prefetch of at most {min(safe, 65_535):,}."
    if safe < 1:
        advice = f"Set RabbitMQ's consumer_timeout to more than {duration(seconds.max() / slowest)}."
    return (
        f"With {prefetch_limit(setting.prefetch)}, a worker may hold a task for {duration(setting.held)}. If a task"
        f" isn't acknowledged within {DEFAULT_CONSUMER_TIMEOUT / 60:g} minutes, RabbitMQ's consumer timeout takes it"
        f" back and redelivers it. From RabbitMQ 4.3 on, that only applies to quorum queues. {advice}"
    )


def rows(tried: TriedSettings) -> list[Mapping[str, float | int | str | None]]:
    """Return the settings as dictionaries with the ``COLUMNS``: seconds, ``busy`` from 0 to 1, None for no limit.

    If all tasks arrive at once, ``total_time`` follows. If the workload has caveats, each row ends with a ``warning``.
    """
    attributes = {name: name for name in COLUMNS}
    if tried.is_batch:
        attributes["total_time"] = "burst_longest"
    caveats = [caveat.what for caveat in tried.workload.caveats]
    if not tried.knows_waits:
        caveats.insert(0, f"{UNKNOWN_WAITS}. These numbers show only the delay that each setting would add.")
    warning = {"warning": " ".join(caveats)} if caveats else {}
    return [
        {
            column: round(value, 3) if isinstance(value := getattr(setting, attribute), float) else value
            for column, attribute in attributes.items()
        }
        | warning
        for setting in tried.settings
    ]


def table_text(tried: TriedSettings) -> str:
    """Return the rows as CSV."""
    records = rows(tried)
    text = io.StringIO()
    writer = csv.DictWriter(text, list(records[0]))
    writer.writeheader()
    writer.writerows(row | {"prefetch": row["prefetch"] or "none"} for row in map(dict, records))
    return text.getvalue()


def table(tried: TriedSettings, only: Sequence[Setting] = ()) -> str:
    """Return the ``table_columns`` as text."""
    columns = table_columns(tried, only)
    return text_table(zip(*columns.values(), strict=True), list(columns), left=0)


def table_columns(tried: TriedSettings, only: Sequence[Setting] = ()) -> dict[str, list[str]]:
    """Return the cells of each column by its heading, with a row for each setting.

    With ``only``, the table has just those settings, and just the columns that bear on the answer.
    """
    wait = "wait" if tried.knows_waits else "added delay"
    settings = only or tried.settings
    target = tried.target if tried.knows_waits else None
    columns = {
        "Workers": [f"{setting.workers:,}" for setting in settings],
        "Prefetch": [str(setting.prefetch or "no limit") for setting in settings],
    }
    if not only:
        columns[f"Median {wait}"] = [duration(setting.waited_median) for setting in settings]
    columns[f"p95 {wait}" if only else "p95"] = [duration(setting.waited_95) for setting in settings]
    columns["Longest"] = [duration(setting.waited_longest) for setting in settings]
    columns["Busy"] = [share(setting.busy) for setting in settings]
    if tried.by_burst and not (only and target):
        heading = "Total time" if tried.is_batch else "Median burst"
        columns[heading] = [duration(setting.burst_median or 0) for setting in settings]
    if tried.by_burst and not tried.is_batch and not only:
        columns["Longest burst"] = [duration(setting.burst_longest or 0) for setting in settings]
    if target:
        columns[target.text] = ["yes" if setting.on_time else "no" for setting in settings]
    return columns
