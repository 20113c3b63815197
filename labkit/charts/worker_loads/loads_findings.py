"""Say in words what the load over time shows, and when the broker's statistics are too coarse to show it."""

from collections.abc import Sequence

from labkit.base.words import MAX_NAMED, called, duration, listed, plural
from labkit.charts.drawing.chart_input import ChartInput
from labkit.charts.drawing.time_scale import TimeScale
from labkit.charts.worker_loads import loads_peaks
from labkit.charts.worker_loads.loads_run import RunLoads
from labkit.charts.worker_loads.loads_text import incomplete_counters, interruption, is_unknown
from labkit.ledger.notices import NoticeKind
from labkit.loads import patterns, total
from labkit.loads.curve import Curve, Peak
from labkit.loads.series import LoadSeries
from labkit.loads.uneven import uneven_load
from labkit.results.explanation import scaler
from labkit.results.phrases import capitalized
from labkit.results.verdict_causes import scaling_causes

MIN_KNOWN = 1.0  # seconds for which some worker's load must be known to be worth drawing
MIN_RUN = 5.0  # seconds that a run needs on a broker that refreshes its statistics every second
MIN_RUN_IF_SLOW = 30.0  # seconds that it needs with RabbitMQ's default of a refresh every 5 s


def is_drawable(series: LoadSeries) -> bool:
    """Return True if the API reported enough of some worker's load to draw a curve, or of a queue without workers."""
    if not series.workers:
        return series.ready.known_seconds >= MIN_KNOWN
    return _known_seconds(series) >= MIN_KNOWN


def _known_seconds(series: LoadSeries) -> float:
    return max((curve.known_seconds for curve in series.workers.values()), default=0.0)


def caveat(run: ChartInput, series: LoadSeries) -> str:
    """Return why the API's statistics cannot do justice to this run, and what to do; "" if they can."""
    sentences = [_sampling_problem(run, series)]
    if incomplete := incomplete_counters(run):
        sentences.append(f"{incomplete}, so some totals may be too low.")
    return " ".join(filter(None, [*sentences, run.loads.note]))


def _sampling_problem(run: ChartInput, series: LoadSeries) -> str:
    if not run.loads.samples:
        return ""
    real_time = TimeScale([run.facts]).real_time
    if run.loads.problem:
        return f"The management API stopped responding before the end. {run.loads.problem}"
    if _all_poll(run) and not is_drawable(series):
        return (
            "A worker that polls with basic_get isn't a consumer, so the lab can't find its load in the API."
        )
    if series.slow_statistics and series.duration < MIN_RUN_IF_SLOW:
        advice = "Make the run last" if series.has_origin else "Watch for"
        return (
            "This broker refreshes its statistics only about every 5 s."
            f" {advice} at least {MIN_RUN_IF_SLOW:.0f} s{real_time}."
        )
    if series.duration < MIN_RUN:
        if is_drawable(series):
            return ""
        if not series.has_origin:
            return f"This was too short to show load over time. Watch for at least {MIN_RUN:.0f} s."
        return f"This run was too short to show load over time. Make it last at least {MIN_RUN:.0f} s{real_time}."
    # The API can't report anything while the broker is down, however fast its statistics are.
    joined_at = min((curve.begins_at for curve in series.workers.values()), default=series.duration)
    left_at = max((curve.gone_at or series.duration for curve in series.workers.values()), default=0.0)
    was_down = any(not sample.loads and not sample.api_depth for sample in run.loads.samples[2:])
    connected = left_at - joined_at
    if run.facts.scaling is not None:
        connected = max(map(_present_seconds, series.workers.values()), default=0.0)
    if _known_seconds(series) < (connected - run.facts.downtime) / 4 and not was_down:
        if run.facts.scaling is not None:
            return "The API has little data on the workers. It takes a moment to report on each new one."
        if len(series.workers) < len(run.facts.workers) or any(
            curve.gone_at for curve in series.workers.values()
        ):
            return (
                "Most of the run has no data on the workers. RabbitMQ only reports on channels that are open."
            )
        return (
            "This broker refreshed its statistics too slowly, so most of the run has no data on the workers"
            ". Use longer tasks, or check collect_statistics_interval on the broker."
        )
    return ""


def _present_seconds(curve: Curve) -> float:
    return curve.known_seconds + sum(end - start for start, end in curve.gaps)


def _all_poll(run: ChartInput) -> bool:
    """Return True if every worker is a program that polls."""
    polling = {notice.program for notice in run.facts.ledger.notices if notice.kind is NoticeKind.POLLS}
    return bool(polling) and polling.issuperset(run.facts.workers)


def finding(loads: RunLoads) -> str:
    """Return the most telling thing that the numbers prove, as a title."""
    run = loads.run
    series = loads.series
    if run.facts.scaling is not None:
        return capitalized(_scaler_mistake(run) or scaler.team_size(run.facts))
    if not series.workers:
        return _no_workers(series)
    if clause := _unseen_load(loads):
        return clause
    # Unlike the curves, these two findings rest on the totals.
    if _has_totals(run) and (title := _automatic_acks(run, series)):
        return title
    if not interruption(run) and (title := _redelivery(run, series)):
        return title
    return _backlog_in_queue(loads) or _uneven_load(loads) or _own_backlog(series) or _highest_load(loads)


def _scaler_mistake(run: ChartInput) -> str:
    """Return what the run's scaler got wrong, as a clause; "" if nothing stands out."""
    mistake = scaling_causes.mistake(run.facts)
    return scaler.kills(run.facts) or (mistake.text() if mistake else "")


def _unseen_load(loads: RunLoads) -> str:
    """Return what the workers really held while the API reported nothing, as a clause, or "" if that is unknown."""
    peaks = {name: loads.held_peak(name) for name in loads.really_held}
    if not peaks or loads.series.worker_peak or not is_drawable(loads.series):
        return ""
    holders = called(max(peaks, key=lambda name: peaks[name]))
    if len(peaks) > 1 and len(set(peaks.values())) == 1:
        holders = f"{_names(loads.run, list(peaks))} each"
    return f"{holders} held up to {plural(max(peaks.values()), 'task')}, but RabbitMQ reported 0"


def acks_early(run: ChartInput) -> bool:
    """Return True if any worker acknowledges a task before working on it, which hides it from the API."""
    return any(setup.acks_before_work for setup in run.facts.conditions.team)


def peak_load(loads: RunLoads) -> Peak:
    """Return the highest load of one worker."""
    peak = loads.series.real_worker_peak
    # The API can't see tasks that are already acknowledged, and nothing limits an own queue between two reports.
    if acks_early(loads.run) or loads.automatic or loads.series.own:
        return Peak(max(peak.at_least, loads.peak))
    return peak


def description(loads: RunLoads) -> str:
    """Return every curve in words, for readers who cannot see the picture."""
    run = loads.run
    series = loads.series
    queues = {f"queue “{called(name)}”": curve for name, curve in series.shared.items()}
    if len(series.queues) == len(queues) == 1:
        queues = {"queue": series.shared[series.queues[0].name]}
    for name, curve in series.unconsumed.items():
        if curve.peak:
            queues[f"unconsumed queue “{called(name)}”"] = curve
    if not series.queues:
        queues = {"sum of all queues": series.ready}
    sentences = [
        _in_words(run, curve, f"the {name}", f"The {name}", "ready message") for name, curve in queues.items()
    ]
    for name in run.in_order(series.workers):
        holder = called(name)
        sentences.append(_in_words(run, series.workers[name], holder, holder, "unacknowledged message"))
        if name in series.own:
            queue = f"{holder}'s own queue"
            sentences.append(_in_words(run, series.own[name], queue, queue, "ready message"))
        if peak := loads.held_peak(name):
            sentences.append(
                f"The lab's record shows that {holder} really held up to {plural(peak, 'task')}."
            )
    if run.facts.scaling is not None:
        clauses = [scaler.team_size(run.facts), _scaler_mistake(run)]
        sentences[:0] = [f"{capitalized(clause)}." for clause in clauses if clause]
    if not series.workers:
        sentences.append("There is no data for any worker.")
    if not series.queues and series.ready.steps:
        sentences.append("This run didn't record which workers the ready messages were waiting for.")
    return " ".join(sentences)


def _in_words(run: ChartInput, curve: Curve, holder: str, subject: str, noun: str) -> str:
    if not curve.steps:
        return f"There is no data for {holder}."
    if not curve.peak:
        if curve.real_peak.at_least:
            return f"{subject} held messages too briefly for the API to report them."
        return f"No {noun}s were reported for {holder}."
    peak = next(step for step in curve.steps if step.value == curve.peak)
    last = f"{curve.steps[-1].value:,}" if curve.steps[-1].value else "none"
    missed = "" if curve.real_peak.is_exact else " or more"
    ending = f"had {last} in the last report"
    if any(start <= curve.times[-1] < end for start, end in curve.absences):
        ending = "wasn't running at the end"
    return (
        f"{subject} peaked at {plural(peak.value, noun)}{missed}, first reported after"
        f" {run.facts.time_text(peak.start)}, and {ending}."
    )


def _has_totals(run: ChartInput) -> bool:
    return not interruption(run) and not any(is_unknown(run, load) for load in run.loads.final.values())


def _no_workers(series: LoadSeries) -> str:
    if not series.ready.peak:
        return "RabbitMQ reported no workers"
    return f"RabbitMQ reported no workers, and up to {plural(series.ready.peak, 'ready message')}"


def _automatic_acks(run: ChartInput, series: LoadSeries) -> str:
    counted = total(run.loads.final.values())
    if not counted.automatic or counted.automatic < counted.delivered or series.worker_peak:
        return ""
    return f"With auto_ack, RabbitMQ delivered {plural(counted.delivered, 'task')} and kept none"


def _redelivery(run: ChartInput, series: LoadSeries) -> str:
    handover = series.handover
    if handover is None:
        return ""
    moved = plural(handover.tasks, "task was", "tasks were")
    return (
        f"{_names(run, handover.gone)} disconnected, and {moved} redelivered to {_names(run, handover.heirs)}"
    )


def _names(run: ChartInput, workers: Sequence[str]) -> str:
    if len(workers) > MAX_NAMED:
        return plural(len(workers), "worker")
    return listed([called(name) for name in run.in_order(workers)])


def _backlog_in_queue(loads: RunLoads) -> str:
    series = loads.series
    if not patterns.backlog_stayed_in_queue(series):
        return ""
    peak = peak_load(loads)
    place = f"The backlog stayed in the {'shared ' * bool(series.own)}queue{'s' * (len(series.shared) > 1)}"
    if not peak.is_exact:
        longest = max(curve.peak for curve in series.shared.values())
        return f"{place}, which held at least {plural(longest, 'task')}"
    return f"{place}: no worker held more than {plural(peak.at_least, 'task')}"


def _own_backlog(series: LoadSeries) -> str:
    if not any(curve.peak for curve in series.own.values()):
        return ""
    worker = max(series.workers, key=lambda name: series.load_of(name).peak)
    title = f"{called(worker)}'s load reached at least {plural(series.load_of(worker).peak, 'task')}"
    return f"{title}, own queue included" if worker in series.own else title


def _uneven_load(loads: RunLoads) -> str:
    # A worker that acknowledges first still has a task when the API says that it has none.
    if acks_early(loads.run) or loads.automatic:
        return ""
    if early := patterns.early_finish(loads.series):
        seconds = early.seconds * loads.facts.conditions.speed_up
        return (
            f"{called(early.first)} ran out of tasks about {duration(round(seconds) or seconds)}"
            f" before {called(early.last)}"
        )
    uneven = uneven_load(loads.series)
    return uneven.summary() if uneven.is_lasting else ""


def _highest_load(loads: RunLoads) -> str:
    series = loads.series
    if loads.automatic:
        return f"The API can't see the load of {_names(loads.run, loads.automatic)}, because of auto_ack"
    peak = peak_load(loads)
    if peak.at_least and not series.worker_peak:
        return "None of the API's samples shows a load on a worker"
    if not peak.at_least or len(series.workers) > 1:
        return loads_peaks.of_workers(peak, is_whole=bool(series.queues))
    (worker,) = map(called, series.workers)
    if peak.is_exact:
        return f"{worker} held up to {plural(peak.at_least, 'task')} at a time"
    return f"{worker}'s highest load was {loads_peaks.in_range(peak)}"
