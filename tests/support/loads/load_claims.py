"""Check everything that a load chart claims against the lab's own record, which the chart doesn't draw from."""

import itertools
import math
import re
from collections import Counter

from labkit import charts
from labkit.ledger import Kind
from labkit.loads.curve import periods
from labkit.loads.series import LoadSeries
from support.charts.load_picture import is_heat_map, labels

DELIVERIES = (Kind.DELIVERED, Kind.REDELIVERED)
ANSWERS = (Kind.ACKNOWLEDGED, Kind.REQUEUED, Kind.REJECTED, Kind.DEAD_LETTERED)
DEPARTURES = (Kind.CRASHED, Kind.STOPPED, Kind.DISCONNECTED)
LAG = 2.2  # seconds
SAMPLE_INTERVAL = 0.7  # seconds, with the time that a sample takes


class Record:
    """Who held what and when, in seconds since the first task.

    A message counts for the broker while it is on its way to the worker, and while the acknowledgement is on its way
    back. ``transit`` is the most that either may take, in seconds.
    """

    def __init__(self, run, transit):
        self.transit = transit
        self.workers = run.ledger.worker_records()
        self.holds = {name: [] for name in self.workers}
        self.left_at = {}
        self.redelivered = {name: set() for name in self.workers}
        origin = run.ledger.first_task_time()
        series = LoadSeries(run.loads, origin)
        numbers = zip(
            periods(series.times), *(curve.values for curve in series.workers.values()), strict=True
        )
        self.sampled_at = {end: end - start for (start, end), *loads in numbers if set(loads) - {None}}
        self.unseen_peaks = _unseen_peaks(run.ledger)
        open_holds = {}
        for event in run.ledger.events():
            time = event.time - origin
            if event.kind is Kind.REDELIVERED:
                self.redelivered[event.worker].add(event.task_id)
            if event.kind in DELIVERIES and not self.workers[event.worker].automatic:
                open_holds[event.worker, event.task_id] = [time, math.inf]
                self.holds[event.worker].append(open_holds[event.worker, event.task_id])
            elif event.kind in ANSWERS and (event.worker, event.task_id) in open_holds:
                open_holds.pop((event.worker, event.task_id))[1] = time
            elif event.kind in DEPARTURES:
                self.left_at.setdefault(event.worker, time)
                for key in [key for key in open_holds if key[0] == event.worker]:
                    open_holds.pop(key)[1] = time

    def loads(self, worker, start=0.0, end=math.inf, *, in_transit=False):
        """Return every load that the worker had during this period."""
        margin = self.transit if in_transit else 0.0
        changes = sorted(
            change
            for since, until in self.holds[worker]
            for change in ((since - margin, 1), (until + margin, -1))
        )
        before = sum(change for time, change in changes if time <= start)
        later = [change for time, change in changes if start < time <= end and time < math.inf]
        return list(itertools.accumulate(later, initial=before))

    def allows_peak(self, workers, text):
        """Return True if "7", "≥7" or "at least 7" is true of the highest load among these workers."""
        number = int(re.sub(r"\D", "", text))
        certain = max(max(self.loads(name)) for name in workers)
        possible = max(max(self.loads(name, in_transit=True)) for name in workers)
        return number <= possible and (not text.isdigit() or number >= certain)

    def allows_uneven(self, time, busy, idle, at_most):
        """Return True if a sample at this time may show several tasks for a ``busy`` worker, and few for another."""
        period = (time - LAG - SAMPLE_INTERVAL - self.transit, time + LAG)
        return any(max(self.loads(name, *period, in_transit=True)) >= 2 for name in busy) and any(
            min(self.loads(name, *period)) <= at_most and not self.workers[name].automatic for name in idle
        )


def _unseen_peaks(ledger):
    """Return the most tasks that each worker had received and not yet finished, whatever it had acknowledged."""
    held = Counter()
    peaks = Counter()
    for event in ledger.events():
        if event.kind in DELIVERIES:
            held[event.worker] += 1
        elif event.kind in (Kind.FINISHED, Kind.FAILED):
            held[event.worker] -= 1
        elif event.kind in DEPARTURES:
            held[event.worker] = 0
        peaks[event.worker] = max(peaks[event.worker], held[event.worker])
    return peaks


def contradictions(run, transit=0.0):
    """Return the claims of the run's load chart that the record contradicts, and how many claims it makes."""
    record = Record(run, transit)
    chart = charts.loads(run)
    claims = [(chart.title, _title_is_true(chart.title, record))]
    claims += _total_claims(chart, record)
    claims += curve_claims(run, record)
    return [claim for claim, is_true in claims if not is_true], len(claims)


def curve_claims(run, record):
    """Yield each step and each peak of the workers' curves, with whether the record bears it out."""
    for name, curve in LoadSeries(run.loads, run.ledger.first_task_time()).workers.items():
        for step in curve.steps:
            period = (step.start - LAG - record.transit, step.start + SAMPLE_INTERVAL + LAG)
            lowest = min(record.loads(name, *period))
            highest = max(record.loads(name, *period, in_transit=True))
            yield f"{name}: {step}", lowest <= step.value <= highest
        at_least, at_most = curve.real_peak
        yield f"{name}: peak of at least {at_least}", record.allows_peak([name], f"≥{at_least}")
        yield f"{name}: peak of at most {at_most}", at_most is None or at_most >= max(record.loads(name))


def _total_claims(chart, record):
    """Yield each total in or beside a worker's row, as it is drawn."""
    (panel, *_) = chart.axes
    if not panel.get_yticklabels(minor=True) or is_heat_map(panel):
        return
    for name in record.workers:
        text = " ".join(labels(panel, name)).replace(",", "")
        for shown, column in re.findall(r"(≥?\d+) (delivered|acked|redelivered)", text):
            yield f"{name}: {shown} {column}", _total_is_true(record, name, column, shown)


def _total_is_true(record, name, column, shown):
    recorded = getattr(record.workers[name], "acknowledged" if column == "acked" else column)
    number = int(shown.lstrip("≥"))
    # The broker may have sent more to a worker than it read before it left.
    may_be_higher = name in record.left_at and column != "acked" and record.transit > 0
    return (number <= recorded or may_be_higher) and (number >= recorded or shown.startswith("≥"))


def _title_is_true(title, record):
    title = re.sub(r"(?<=\d),(?=\d)", "", title)
    for pattern, is_true in TITLES.items():
        if match := re.fullmatch(pattern, title):
            return is_true(record, *match.groups())
    raise AssertionError(f"No check is known for the title {title!r}.")


def _is_uneven(record, busy, idle, least):
    busy, idle = ([name] if name in record.workers else record.workers for name in (busy, idle))
    return any(record.allows_uneven(time, busy, idle, int(least != "none")) for time in record.sampled_at)


def _is_early_finish(record, first, seconds, last):
    first_end, last_end = (max(until for _, until in record.holds[name]) for name in (first, last))
    # The API may never have reported the end of the last task.
    real = min(last_end, max(record.sampled_at)) - first_end
    return real > 0 and abs(real - int(seconds)) <= LAG + SAMPLE_INTERVAL + record.transit


def _is_unseen(record, names, count):
    named = [name for name in re.split(", | and ", names) if name in record.workers] or record.workers
    return {record.unseen_peaks[name] for name in named if record.workers[name].automatic} == {int(count)}


def _is_handover(record, gone, count, heirs):
    gone, heirs = (re.split(", | and ", names) for names in (gone, heirs))
    moved = set().union(*(record.redelivered[name] for name in heirs))
    return all(name in record.left_at for name in gone) and len(moved) == int(count)


def _is_highest(record, at_least, at_most):
    highest = max(max(record.loads(name)) for name in record.workers)
    return record.allows_peak(record.workers, f"≥{at_least}") and highest <= int(at_most or highest)


def _is_limit(record, count):
    return _is_highest(record, count, count) and not any(
        worker.automatic for worker in record.workers.values()
    )


def _is_automatic(record, count):
    delivered = sum(worker.automatic for worker in record.workers.values())
    was_in_transit = bool(record.left_at) and record.transit > 0 and int(count) > delivered
    return (int(count) == delivered or was_in_transit) and not any(record.holds.values())


def _are_totals(record, text):
    """Check the title of a chart that only has totals: every number in it is a count of deliveries or of workers."""
    counts = [worker.delivered for worker in record.workers.values()]
    named = re.findall(r"(\S+) received (?:all )?(\d+)\b", text)
    return {int(number) for number in re.findall(r"\d+", text)} <= {*counts, len(counts)} and all(
        record.workers[name].delivered == int(count) for name, count in named if name in record.workers
    )


TITLES = {
    r"Tasks piled up at (.+) while (.+) had (none|at most one)": _is_uneven,
    r"(.+) ran out of tasks about (\d+) s before (.+)": _is_early_finish,
    r"(.+?)(?: each)? held up to (\d+) tasks?, but RabbitMQ reported 0": _is_unseen,
    r"(.+) disconnected, and (\d+) tasks? w\w+ redelivered to (.+)": _is_handover,
    r"With auto_ack, RabbitMQ delivered (\d+) tasks? and kept none": _is_automatic,
    r"(?:The backlog stayed in the queue: n|N)o worker held more than (\d+) tasks?(?: at a time)?": _is_limit,
    r"\S+ held up to (\d+) tasks? at a time": _is_limit,
    r".* highest load.* was (?:at least |between )?(\d+)(?: (?:or|and) (\d+))? tasks?": _is_highest,
    r"The API can't see the load of .+, because of auto_ack": lambda record: any(
        worker.automatic for worker in record.workers.values()
    ),
    r"(.* received .*)": _are_totals,
    # These make no claim about the workers.
    r"The backlog stayed in the queue, which held at least \d+ tasks": lambda record: True,
    r"None of the API's samples shows a load on a worker|RabbitMQ (?:never )?reported .*": lambda record: (
        True
    ),
    r"The API's counters are incomplete .*|There is no load data to show": lambda record: True,
}
