"""Sample one queue's workers for as long as you like, and keep the findings and the samples for the chart."""

from __future__ import annotations

import time
from collections import deque
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

from labkit.errors import LabError
from labkit.loads.load import Load
from labkit.loads.loads import Depth, Loads, Sample
from labkit.loads.watching.diagnosis import WINDOW, diagnose
from labkit.loads.watching.findings import Finding, Problem
from labkit.loads.watching.readings import Reading, ReadingHistory
from labkit.loads.watching.sample_file import SampleFile
from labkit.loads.watching.windows import backlog
from labkit.management import Management, NotFoundError
from labkit.management.api_objects import FRESH_AGE
from labkit.management.queue_reader import QueueReader, QueueReport
from labkit.words import duration, plural, some

FAST_INTERVAL = 1.0  # seconds between samples, if the broker's statistics are as fresh as the lab's
SLOW_INTERVAL = 2.0  # seconds, with RabbitMQ's five-second statistics
MAX_BUSY_SHARE = 0.1  # of the time in which the broker is working on a sample; a slow one is asked less often
MAX_INTERVAL = 30.0  # seconds
# The chart shows the latest samples, up to both of these limits. The CSV file has all of them.
MAX_SAMPLES = 3600
MAX_LOADS = 80_000  # one for each worker in each sample


class QueueWatch:
    """What the management API has shown about a queue and its workers. ``labkit.watch_queue`` returns one.

    Attributes:
        queue: The name of the queue.
        seconds: How long it has been watched.
        problem: Why the last sample failed, or "" if it didn't.
        gaps: The periods without data, as pairs of seconds since the watch began.
    """

    def __init__(self, queue: str, statistics_age: float, longest_task: float | None = None) -> None:
        self.queue = queue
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
        self._current: list[Finding] = []
        self._ended: dict[Problem, Finding] = {}
        self._backlog_peak = 0

    def __repr__(self) -> str:
        warnings = sum(finding.warning for finding in self.findings)
        return f"<QueueWatch {self.queue!r}: {duration(self.seconds)}, {plural(warnings, 'warning')}>"

    @property
    def readings(self) -> list[Reading]:
        """The readings of the last few minutes since the latest gap, oldest first."""
        return self._history.readings

    @property
    def workers(self) -> dict[str, Load]:
        """Each worker's counts since the watch began, by name. Those of a disconnected worker are ``stale``."""
        return self._history.loads

    @property
    def findings(self) -> list[Finding]:
        """The current warnings, then those that have ended, then whatever the API can't decide."""
        warnings = [finding for finding in self._current if finding.warning]
        current = {finding.problem for finding in warnings}
        ended = [finding for problem, finding in self._ended.items() if problem not in current]
        return warnings + ended + [finding for finding in self._current if not finding.warning]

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

    def add(self, seconds: float, report: QueueReport) -> Reading:
        """Add the report that arrived this long after the watch began, and update the findings."""
        if self.problem:
            self.gaps[-1] = (self.gaps[-1][0], seconds)
        self.problem = ""
        reading = self._history.add(seconds, report)
        loads = self.workers
        self._shared &= loads.keys()
        self._shared.update(name for name, worker in reading.workers.items() if worker.shared)
        depth = None
        if reading.queue is not None and reading.queue.reported:
            depth = Depth(reading.queue.ready, reading.queue.unacknowledged)
        held = sum(load.unacknowledged for load in loads.values())
        self._set_findings(diagnose(self.readings, self._longest_task))
        self._keep(Sample(seconds, tuple(loads.values()), reading.ready or 0, held, api_depth=depth))
        self._forget_burst(reading)
        return reading

    def add_gap(self, seconds: float, problem: str) -> None:
        """Note that the sample at this time failed, and why."""
        start = self.gaps.pop()[0] if self.problem else self.seconds
        self.gaps.append((start, seconds))
        self.problem = problem
        self._history.interrupt(seconds)
        self._set_findings([])
        self._keep(Sample(seconds, (), 0, 0))

    def _set_findings(self, findings: list[Finding]) -> None:
        """Replace the current findings, and remember the most serious warning about each problem."""
        for finding in self._current:
            # Workers are briefly absent during every deployment.
            is_brief = finding.problem == "no-workers" and finding.size < WINDOW
            if finding.warning and not is_brief:
                worst = max(
                    finding, self._ended.get(finding.problem, finding), key=lambda warning: warning.size
                )
                self._ended[finding.problem] = replace(worst, last_seen=self.seconds)
        self._current = findings

    def _forget_burst(self, reading: Reading) -> None:
        """Drop the warning about too few workers once they have worked off half of the backlog."""
        if "too-few-workers" not in self._ended or reading.ready is None:
            return
        self._backlog_peak = max(self._backlog_peak, backlog(reading))
        if backlog(reading) <= self._backlog_peak / 2:
            del self._ended["too-few-workers"]
            self._backlog_peak = 0

    def _keep(self, sample: Sample) -> None:
        self.seconds = sample.time
        self._samples.append(sample)
        self._load_count += len(sample.loads)
        while len(self._samples) > MAX_SAMPLES or (self._load_count > MAX_LOADS and len(self._samples) > 1):
            oldest = self._samples.popleft()
            self._load_count -= len(oldest.loads)
            # A gap has no counts, so the earlier ones still apply.
            self._dropped = {load.worker: load for load in oldest.loads} or self._dropped or {}

    def _since_dropped(self, load: Load) -> Load:
        before = (self._dropped or {}).get(load.worker)
        if before is None or before.delivered > load.delivered:
            return load
        return replace(
            load,
            delivered=load.delivered - before.delivered,
            acknowledged=load.acknowledged - before.acknowledged,
            redelivered=load.redelivered - before.redelivered,
            automatic=load.automatic - before.automatic,
        )


class QueueSampler:
    """Fill a ``watch`` with samples from ``api``, and append them to the CSV file at ``csv_path`` if there is one.

    Raises:
        LabError: The login, the virtual host or the queue is wrong, or the broker has no statistics.
    """

    def __init__(
        self, api: Management, queue: str, *, longest_task: float | None = None, csv_path: Path | None = None
    ) -> None:
        self.api = api
        self.reader = QueueReader(api, [queue])
        age = self.reader.check().statistics_age
        self.watch = QueueWatch(queue, age, longest_task)
        self.has_slow_statistics = age > FRESH_AGE
        self._file = SampleFile(csv_path) if csv_path else None
        self._began: float | None = None

    def follow(self, seconds: float | None = None) -> Iterator[QueueWatch]:
        """Yield the watch after each sample, for this many seconds or indefinitely. A failed sample is a gap."""
        interval = SLOW_INTERVAL if self.has_slow_statistics else FAST_INTERVAL
        while True:
            started = time.monotonic()
            self.sample()
            took = time.monotonic() - started
            yield self.watch
            if seconds is not None and self.watch.seconds >= seconds:
                return
            period = (
                interval if self.watch.problem else min(max(interval, took / MAX_BUSY_SHARE), MAX_INTERVAL)
            )
            pause = started + period - time.monotonic()
            if seconds is not None:
                pause = min(pause, seconds - self._elapsed())
            time.sleep(max(0.0, pause))

    def sample(self) -> None:
        """Take one sample now."""
        try:
            report = self.reader.read()[self.watch.queue]
        except (LabError, NotFoundError) as error:
            problem = (
                error.what if isinstance(error, LabError) else "The management API responded with status 404."
            )
            self.watch.add_gap(self._elapsed(), problem)
            if self._file:
                self._file.add_gap(self.watch.seconds, problem)
            return
        reading = self.watch.add(self._elapsed(), report)
        if self._file:
            self._file.add(reading)

    def _elapsed(self) -> float:
        now = time.monotonic()
        if self._began is None:
            self._began = now
        return now - self._began
