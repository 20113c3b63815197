"""Keep what the samples of one queue have shown: its balance, its findings, and the samples for the chart."""

from collections import deque
from dataclasses import replace

from labkit.base.words import duration, plural, some
from labkit.loads.load import Load
from labkit.loads.loads import Loads
from labkit.loads.samples import Depth, QueueSample, Sample
from labkit.loads.uneven import UnevenLoad
from labkit.management import Queue
from labkit.tools.diagnosis.api_readers.reports import QueueReport
from labkit.tools.diagnosis.measuring.balance import (
    MessageBalance,
    balance,
    closing,
    deliveries,
    finished,
    opening,
)
from labkit.tools.diagnosis.measuring.evidence import QueueEvidence
from labkit.tools.diagnosis.measuring.readings import QueueReading, ReadingHistory, one_line
from labkit.tools.diagnosis.measuring.windows import counted_since
from labkit.tools.diagnosis.symptoms.diagnosis import QueueVerdict, diagnose, verdict_without_findings
from labkit.tools.diagnosis.symptoms.findings import FindingLog, QueueFinding
from labkit.tools.diagnosis.symptoms.incidents import in_hindsight
from labkit.tools.diagnosis.symptoms.setting_symptoms import deleted
from labkit.tools.diagnosis.symptoms.uneven_symptoms import measure

# The chart shows the latest samples, up to both of these limits. The CSV file has all of them.
MAX_SAMPLES = 3600
MAX_LOADS = 80_000  # one for each worker in each sample
DELETED = "The queue no longer exists."


class QueueWatch:
    """What the management API has shown about a queue and its workers. ``labkit.watch_queue`` returns one.

    Attributes:
        queue: The name of the queue.
        vhost: Its virtual host.
        seconds: How long it has been watched.
        problem: Why the last sample failed, or "" if it didn't.
        gaps: The periods without data, as pairs of seconds since the watch began.
        max_samples: How many samples are kept for the chart.
    """

    def __init__(
        self, queue: str, statistics_age: float, longest_task: float | None = None, vhost: str = "/"
    ) -> None:
        self.queue = queue
        self.vhost = vhost
        self.max_samples = MAX_SAMPLES
        self.seconds = 0.0
        self.problem = ""
        self.gaps: list[tuple[float, float]] = []
        self._statistics_age = statistics_age
        self._longest_task = longest_task
        self._history = ReadingHistory()
        self._samples: deque[Sample] = deque()
        self._load_count = 0
        self._dropped: dict[str, Load] | None = None  # each worker's counts in the samples that were dropped
        self._shared: set[str] = set()
        self._addresses: dict[str, str] = {}
        self._channels: dict[str, frozenset[str]] = {}
        self._log = FindingLog()
        self._verdict: QueueVerdict | None = None  # of the latest sample, once it has been asked for
        self._opening: list[QueueReading] = []
        self._closing: list[QueueReading] = []

    def __repr__(self) -> str:
        warnings = sum(finding.warning for finding in self.findings)
        return f"<QueueWatch {self.queue!r}: {duration(self.seconds)}, {plural(warnings, 'warning')}>"

    @property
    def readings(self) -> list[QueueReading]:
        """The readings of the last few minutes since the latest gap, oldest first."""
        return self._history.readings

    @property
    def workers(self) -> dict[str, Load]:
        """Each worker's counts since the watch began, by name. Those of a disconnected worker are ``stale``."""
        return self._history.loads

    @property
    def findings(self) -> list[QueueFinding]:
        """Everything that has been found, the most important first. What has ended has its ``last_seen`` set."""
        return self._log.findings

    @property
    def balance(self) -> MessageBalance | None:
        """What has happened to the messages since the watch began or the counters were reset, if the API says."""
        return balance(self._opening, self._closing)

    @property
    def uneven_load(self) -> UnevenLoad | None:
        """How often one worker had several messages while another had none, or None if that can't be measured."""
        return measure(self.readings, self._statistics_age)

    @property
    def verdict(self) -> QueueVerdict:
        """How the queue is doing. It's only healthy if its balance closes and its work is getting done."""
        self._verdict = self._verdict or self._decide()
        return self._verdict

    def _decide(self) -> QueueVerdict:
        # Unroutable messages only say something about a queue that gets none, and a leak is about no queue.
        queue = self._closing[-1].queue if self._closing else None
        whole = self.balance
        is_starved = queue is not None and not queue.private and not (whole or queue).published
        for finding in self.findings:
            is_relevant = finding.problem != "leak" and (finding.problem != "unroutable" or is_starved)
            if is_relevant and not finding.is_over:
                return QueueVerdict("warning" if finding.warning else "unsure", finding.sentence)
        if not self.readings:
            return QueueVerdict("unchecked", self.problem or "There is no sample yet.")
        verdict = verdict_without_findings(self.readings)
        # The findings only cover the last few minutes since the latest gap, but the balance covers the whole watch.
        if verdict.health in ("healthy", "idle") and whole and whole.missing.is_certain:
            missing = plural(whole.missing.value, "message")
            return QueueVerdict(
                "unsure",
                f"The balance doesn't close: about {missing} left without an acknowledgement. That happened too"
                " slowly, too long ago or during a gap in the samples, so the cause is unknown.",
            )
        return verdict

    @property
    def loads(self) -> Loads:
        """The samples and totals to pass to ``charts.loads``. After a very long watch, they cover only its end."""
        workers = self.workers
        samples = list(self._samples)
        notes = []
        if shared := [name for name in workers if name in self._shared]:
            notes.append(f"The numbers for {some(shared, 3)} include other queues on the same channel.")
        if self._history.forgotten:
            notes.append(f"Not shown: {plural(self._history.forgotten, 'worker')} that disconnected earlier.")
        if self._dropped is not None:
            notes.append(
                f"This chart covers only the last {duration(self.seconds - samples[0].time)} of the watch."
            )
            workers = {name: self._since_dropped(load) for name, load in workers.items()}
            samples = [
                replace(sample, loads=tuple(map(self._since_dropped, sample.loads))) for sample in samples
            ]
        return Loads(
            workers, samples, problem=self.problem, statistics_age=self._statistics_age, note=" ".join(notes)
        )

    def latest_loads(self, seconds: float) -> Loads:
        """Return just the samples of the last ``seconds``, which is all that a live chart needs."""
        samples = [sample for sample in self._samples if sample.time >= self.seconds - seconds]
        return Loads(self.workers, samples, problem=self.problem, statistics_age=self._statistics_age)

    def add(self, seconds: float, report: QueueReport) -> QueueReading:
        """Add the report that arrived this long after the watch began, and update the findings."""
        events = []
        last = self._closing[-1].queue if self._closing else None
        if last and report.queue and _has_started_over(last, report.queue):
            # Without a gap, the broker can't have restarted.
            if not self.problem and (last.auto_delete or last.setting("expires") is not None):
                events.append(deleted(last))
            self._start_over(seconds)
        if self.problem:
            self.gaps[-1] = (self.gaps[-1][0], seconds)
        self.problem = ""
        reading = self._history.add(seconds, report)
        loads = self.workers
        self._shared &= loads.keys()
        self._addresses = {name: address for name, address in self._addresses.items() if name in loads}
        self._addresses |= {name: worker.address for name, worker in reading.workers.items()}
        self._channels = {name: channels for name, channels in self._channels.items() if name in loads}
        for name, worker in reading.workers.items():
            self._channels[name] = worker.channels.union(self._channels.get(name, ()))
        self._shared.update(name for name, worker in reading.workers.items() if worker.shared)
        depth = None
        if reading.queue is not None and reading.queue.reported:
            depth = Depth(reading.queue.ready, reading.queue.unacknowledged)
        held = sum(load.unacknowledged for load in loads.values())
        findings = [*filter(None, events), *diagnose(self.readings, self._longest_task, self._statistics_age)]
        self._log.update(seconds, findings, watched_since=self.readings[0].time)
        self._log.reconsider(lambda finding: in_hindsight(finding, self.readings))
        queues = (QueueSample(one_line(self.queue), depth, reading.receivers),)
        self._keep(
            Sample(seconds, tuple(loads.values()), reading.ready or 0, held, api_depth=depth, queues=queues)
        )
        self._update_balance(reading)
        return reading

    def add_gap(self, seconds: float, problem: str) -> None:
        """Note that the sample at this time failed, and why."""
        was_missing = self.problem == DELETED
        start = self.gaps.pop()[0] if self.problem else self.seconds
        self.gaps.append((start, seconds))
        self.problem = problem
        self._history.interrupt(seconds)
        last = self._closing[-1].queue if self._closing else None
        # A single listing can miss a queue if others come and go between its pages.
        finding = deleted(last) if last and problem == DELETED and was_missing else None
        self._log.update(seconds, [finding] if finding else [], watched_since=seconds)
        self._keep(Sample(seconds, (), 0, 0))

    def _update_balance(self, reading: QueueReading) -> None:
        """Keep the first and the latest readings with numbers. The counters continue across a gap, so these do too."""
        self._opening = opening([*self._opening, reading])
        self._closing = closing([*self._closing, reading])
        if QueueEvidence(self.readings).has_uncounted_consumers:
            self._opening = []

    def _start_over(self, seconds: float) -> None:
        self._history.interrupt(seconds)
        self._opening = []
        self._closing = []

    def _keep(self, sample: Sample) -> None:
        self.seconds = sample.time
        self._verdict = None
        self._samples.append(sample)
        self._load_count += len(sample.loads)
        while len(self._samples) > self.max_samples or (
            self._load_count > MAX_LOADS and len(self._samples) > 1
        ):
            oldest = self._samples.popleft()
            self._load_count -= len(oldest.loads)
            # A gap has no counts, so the earlier ones still apply.
            self._dropped = {load.worker: load for load in oldest.loads} or self._dropped or {}

    def _since_dropped(self, load: Load) -> Load:
        before = (self._dropped or {}).get(load.worker)
        if before is None or before.delivered > load.delivered:
            return load
        return counted_since(before, load)


def clients_of(watch: QueueWatch) -> dict[str, tuple[str, bool]]:
    """Return each worker's latest address, and whether its counts include other queues."""
    return {name: (address, name in watch._shared) for name, address in watch._addresses.items()}


def channels_of(watch: QueueWatch) -> dict[str, frozenset[str]]:
    """Return the numbers of all channels on which each worker has consumed from the queue."""
    return dict(watch._channels)


def _has_started_over(earlier: Queue, later: Queue) -> bool:
    """Return True if the queue's counters have gone back, because it's new or the broker has restarted."""
    return (
        later.published < earlier.published
        or deliveries(later) < deliveries(earlier)
        or finished(later) < finished(earlier)
    )
