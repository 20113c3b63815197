"""Say in words what the load over time shows, and when the broker's statistics are too coarse to show it."""

from __future__ import annotations

from collections.abc import Sequence

from labkit.charts.chart_input import ChartInput, run_names
from labkit.charts.loads_text import incomplete_counters, interruption
from labkit.charts.time_scale import TimeScale
from labkit.loads import Load, total
from labkit.loads.series import Curve, LoadSeries
from labkit.words import called, listed, plural

MIN_KNOWN = 1.0  # seconds for which some worker's load must be known to be worth drawing
MIN_RUN = 5.0  # seconds that a run needs on a broker that refreshes its statistics every second
MIN_RUN_IF_SLOW = 30.0  # seconds that it needs with RabbitMQ's default of a refresh every 5 s
MAX_NAMED = 3  # workers or runs that a title names
QUEUE = "the queue"
NOTHING_HELD = "RabbitMQ never reported a worker holding a task"


def is_drawable(series: LoadSeries) -> bool:
    """Return True if the API reported enough of some worker's load to draw a curve."""
    return _known_seconds(series) >= MIN_KNOWN


def _known_seconds(series: LoadSeries) -> float:
    return max((curve.known_seconds for curve in series.workers.values()), default=0.0)


def caveat(run: ChartInput, series: LoadSeries) -> str:
    """Return why the API's statistics cannot do justice to this run, and what to do; "" if they can."""
    sentences = [_sampling_problem(run, series)]
    if incomplete := incomplete_counters(run):
        sentences.append(f"{incomplete}, so the totals may be too low.")
    return " ".join(filter(None, sentences))


def _sampling_problem(run: ChartInput, series: LoadSeries) -> str:
    if not run.loads.samples:
        return ""
    real_time = TimeScale([run.facts]).real_time
    if run.loads.problem:
        return f"The management API stopped responding before the run ended. {run.loads.problem}"
    if series.slow_statistics and series.duration < MIN_RUN_IF_SLOW:
        return (
            "This broker refreshes its statistics only about every 5 s, which is too slow for this run."
            f" Make the run last at least {MIN_RUN_IF_SLOW:.0f} s{real_time}."
        )
    if series.duration < MIN_RUN:
        if is_drawable(series):
            return ""
        return f"This run was too short to show load over time. Make it last at least {MIN_RUN:.0f} s{real_time}."
    # The API can't report anything while the broker is down, however fast its statistics are.
    if _known_seconds(series) < (series.duration - run.facts.downtime) / 4:
        return (
            "This broker refreshed its statistics too slowly, so most of the run has no data on the workers"
            ". Use longer tasks, or check collect_statistics_interval on the broker."
        )
    return ""


def finding(run: ChartInput, series: LoadSeries) -> str:
    """Return the most telling thing that the numbers show, as a title."""
    # Unlike the curves, these two findings rest on the totals.
    if not interruption(run) and (title := _automatic_acks(run, series) or _redelivery(run, series)):
        return title
    return _backlog_in_queue(series) or _imbalance(run, series) or _even_load(series)


def comparison(runs: Sequence[ChartInput], series: Sequence[LoadSeries]) -> str:
    """Return a title that compares how many tasks a single worker held in each run."""
    peaks = [
        (course.worker_peak, name)
        for name, course in zip(run_names(runs), series, strict=True)
        if course.worker_peak or is_drawable(course)
    ]
    low, low_name = min(peaks, key=lambda peak: peak[0])
    high, high_name = max(peaks, key=lambda peak: peak[0])
    if not high:
        return NOTHING_HELD
    if low == high and len(peaks) == len(runs):
        where = "either run" if len(runs) == 2 else "any run"
        return f"No worker held more than {plural(high, 'task')} at a time in {where}"
    if len(peaks) == len(runs) == 2:  # short enough for one line, which leaves the lanes their room
        (before, _), (after, name) = peaks
        return f"“{name}” {'cut' if after < before else 'raised'} the peak load per worker from {before:,} to {after:,}"
    if len(peaks) > MAX_NAMED:
        if low == high:
            return f"No worker held more than {plural(high, 'task')} at a time"
        return (
            f"The peak load per worker ranged from {low:,} with “{low_name}” to {high:,} with “{high_name}”"
        )
    return f"The peak load per worker was {listed([f'{peak:,} with “{name}”' for peak, name in peaks])}"


def heading(name: str, series: LoadSeries) -> str:
    """Return the name of one of several runs, and where its backlog waited if that is clear."""
    if _backlog_in_queue(series):
        return f"{name}: the backlog stayed in the queue"
    if series.worker_peak > 1 and series.ready.steps and not series.ready.peak:
        return f"{name}: the backlog went to the workers"
    return name


def description(run: ChartInput, series: LoadSeries) -> str:
    """Return every curve in words, for readers who cannot see the picture."""
    sentences = [_in_words(run, series.ready, QUEUE, "ready message")]
    for name in run.in_order(series.workers):
        sentences.append(_in_words(run, series.workers[name], called(name), "unacknowledged message"))
    if not series.workers:
        sentences.append("There is no data for any worker.")
    return " ".join(sentences)


def _in_words(run: ChartInput, curve: Curve, holder: str, noun: str) -> str:
    if not curve.steps:
        return f"There is no data for {holder}."
    if not curve.peak:
        return f"No {noun}s were reported for {holder}."
    peak = next(step for step in curve.steps if step.value == curve.peak)
    subject = "The queue" if holder == QUEUE else holder
    last = f"{curve.steps[-1].value:,}" if curve.steps[-1].value else "none"
    return (
        f"{subject} peaked at {plural(peak.value, noun)} after {run.facts.time_text(peak.start)}"
        f" and had {last} in the last report."
    )


def _automatic_acks(run: ChartInput, series: LoadSeries) -> str:
    counted = total(run.loads.final.values())
    if not counted.automatic or counted.acknowledged or series.worker_peak:
        return ""
    return (
        f"With auto_ack, RabbitMQ delivered {plural(counted.delivered, 'task')} and kept nothing to redeliver"
    )


def _redelivery(run: ChartInput, series: LoadSeries) -> str:
    loads = [run.loads.final[name] for name in run.in_order(run.loads.final)]
    unfinished = [load for load in loads if load.late or load.delivered > load.acknowledged + load.automatic]
    gone = [load for load in unfinished if series.workers[load.worker].gone_at is not None]
    heirs = [load for load in loads if load.redelivered and load not in gone]
    if not gone or not heirs:
        return ""
    moved = plural(total(heirs).redelivered, "task was", "tasks were")
    return f"{_names(gone)} disconnected, and {moved} redelivered to {_names(heirs)}"


def _names(loads: Sequence[Load]) -> str:
    if len(loads) > MAX_NAMED:
        return plural(len(loads), "worker")
    return listed([called(load.worker) for load in loads])


def _backlog_in_queue(series: LoadSeries) -> str:
    """Return a title if more tasks waited in the queue than the workers held, for most of the time."""
    held = sum(curve.peak for curve in series.workers.values())
    waiting = sum(step.end - step.start for step in series.ready.steps if step.value)
    if not held or series.ready.peak <= held or waiting < series.ready.known_seconds / 2:
        return ""
    return f"The backlog stayed in the queue: no worker held more than {plural(series.worker_peak, 'task')}"


def _imbalance(run: ChartInput, series: LoadSeries) -> str:
    """Return a title about the moment at which the busiest and the idlest worker were furthest apart."""
    widest = 1  # a difference of one task is no imbalance
    title = ""
    for index in range(len(series.times)):
        held = {
            name: value
            for name, curve in series.workers.items()
            if (value := curve.values[index]) is not None
        }
        if len(held) < 2:
            continue
        busiest = max(held, key=held.__getitem__)
        idlest = min(held, key=held.__getitem__)
        difference = held[busiest] - held[idlest]
        if difference > widest and held[busiest] >= 2 * held[idlest]:
            widest = difference
            least = f"{held[idlest]:,}" if held[idlest] else "none"
            title = f"{called(busiest)} held {held[busiest]:,} tasks while {called(idlest)} held {least}"
    totals = {load.delivered for load in run.loads.final.values()}
    if title and len(totals) == 1 and not interruption(run):
        return f"Despite equal totals, {title}"
    return title


def _even_load(series: LoadSeries) -> str:
    peak = series.worker_peak
    if not peak:
        return NOTHING_HELD
    if len(series.workers) == 1:
        return f"{called(next(iter(series.workers)))} held up to {plural(peak, 'task')} at a time"
    return f"No worker held more than {plural(peak, 'task')} at a time"
