"""Sample the chosen queues for as long as you like, and ask a struggling broker less often.

A failed sample doubles the wait, and ``Retry-After`` is respected. The gap is hatched in the chart, and no finding
uses samples from both sides of it. ``labkit loads`` fails if no sample succeeds.
"""

import time
from collections.abc import Callable, Iterator, Sequence
from datetime import UTC, datetime
from pathlib import Path

from labkit.errors import LabError, ManagementError
from labkit.management import Management, NotFoundError
from labkit.management.api_objects import FRESH_AGE
from labkit.tools.diagnosis.api_readers.queue_reader import QueueReader
from labkit.tools.diagnosis.api_readers.reports import QueueId, QueueReport
from labkit.tools.diagnosis.measuring.readings import MAX_LAG
from labkit.tools.diagnosis.queue_watch import DELETED, MAX_SAMPLES, QueueWatch
from labkit.tools.diagnosis.sample_file import SampleFile

FAST_INTERVAL = 1.0  # seconds between samples, if the broker's statistics are as fresh as the lab's
SLOW_INTERVAL = 2.0  # seconds, with RabbitMQ's five-second statistics
MAX_BUSY_SHARE = 0.2  # of the time that is spent on samples, so a slow or large broker is asked less often
MAX_INTERVAL = 30.0  # seconds
MAX_RETRY_AFTER = 300.0  # seconds that a server can ask for
MIN_CHART_SAMPLES = 150  # for each queue, however many share the memory


class QueueSampler:
    """Fill a watch for each queue with samples from ``api``, and append them to the CSV file at ``csv_path``, if any.

    ``queues`` and ``all_vhosts`` select the queues as they do for a ``QueueReader``.

    Attributes:
        watches: The watch of each queue.
        started: When the watch began.
        seconds: How long it has lasted.
        samples: How many samples have succeeded.
        failure: Why the last sample failed, or None if it didn't.

    Raises:
        LabError: The login, the virtual host or a queue is wrong, or the broker has no statistics.
    """

    def __init__(
        self,
        api: Management,
        queues: str | Sequence[str] = (),
        *,
        all_vhosts: bool = False,
        longest_task: float | None = None,
        csv_path: Path | None = None,
        clock: Callable[[], float] = time.monotonic,
    ) -> None:
        self.api = api
        self.reader = QueueReader(api, [queues] if isinstance(queues, str) else queues, all_vhosts=all_vhosts)
        self.has_slow_statistics = self.reader.access.overview.statistics_age > FRESH_AGE
        self.started = datetime.now(UTC)
        self.seconds = 0.0
        self.samples = 0
        self.failure: LabError | None = None
        self.watches: dict[QueueId, QueueWatch] = {}
        self._longest_task = longest_task
        self._file = SampleFile(csv_path) if csv_path else None
        self._clock = clock
        self._began: float | None = None
        self._period = 0.0
        for name in self.reader.exact:
            self._watch_of(QueueId(api.vhost, name))

    @property
    def watch(self) -> QueueWatch:
        """The watch of the first queue."""
        return next(iter(self.watches.values()))

    def follow(self, seconds: float | None = None) -> Iterator[float]:
        """Yield the time after each sample, for this many seconds or indefinitely. A failed sample is a gap."""
        while True:
            pause = self.sample()
            yield self.seconds
            if seconds is not None:
                remaining = seconds - self._elapsed()
                # A failing broker may be back by the end, so it gets a last request unless it asked for more time.
                must_wait = min(self.api.retry_after, MAX_RETRY_AFTER) > remaining
                if self.seconds >= seconds or (self.failure and must_wait):
                    return
                pause = min(pause, remaining)
            time.sleep(max(0.0, pause))

    def sample(self) -> float:
        """Take one sample now, and return how many seconds to wait before the next one."""
        started = self._clock()
        interval = SLOW_INTERVAL if self.has_slow_statistics else FAST_INTERVAL
        try:
            reports = self.reader.read()
        except (LabError, NotFoundError) as error:
            self._add_failure(error)
            self._period = min(max(interval, 2 * self._period), MAX_INTERVAL)
            return max(self._period, min(self.api.retry_after, MAX_RETRY_AFTER))
        self._add(reports)
        self._period = min(max(interval, (self._clock() - started) / MAX_BUSY_SHARE), MAX_INTERVAL)
        return max(0.0, started + self._period - self._clock())

    def require_a_sample(self) -> None:
        """Raise ManagementError if no sample has succeeded, because then nothing at all is known."""
        if not self.samples:
            what = "No sample succeeded, so nothing could be checked."
            if self.failure is None:
                raise ManagementError(what, do="Watch for longer.", url=self.api.url)
            raise ManagementError(f"{what} {self.failure.what}", do=self.failure.do, url=self.api.url)

    def _add(self, reports: dict[QueueId, QueueReport]) -> None:
        self.seconds = self._elapsed()
        self.samples += 1
        self.failure = None
        readings = {
            queue: self._watch_of(queue).add(self.seconds, report) for queue, report in reports.items()
        }
        for queue, watch in list(self.watches.items()):
            watch.max_samples = max(MIN_CHART_SAMPLES, MAX_SAMPLES // len(self.watches))
            if queue in reports:
                continue
            watch.add_gap(self.seconds, DELETED)
            # Clients create and delete reply queues all the time.
            is_of_interest = queue.name in self.reader.exact or any(each.warning for each in watch.findings)
            if not is_of_interest and self.seconds - watch.gaps[-1][0] > MAX_LAG:
                del self.watches[queue]
        if self._file:
            self._file.add(readings)

    def _add_failure(self, error: LabError | NotFoundError) -> None:
        self.seconds = self._elapsed()
        if isinstance(error, NotFoundError):
            error = ManagementError(
                "The management API responded with status 404.",
                do="Check that the virtual host still exists.",
                url=self.api.url,
            )
        self.failure = error
        for watch in self.watches.values():
            watch.add_gap(self.seconds, error.what)
        if self._file:
            self._file.add_gap(self.seconds, error.what)

    def _watch_of(self, queue: QueueId) -> QueueWatch:
        if queue not in self.watches:
            age = self.reader.access.overview.statistics_age
            self.watches[queue] = QueueWatch(queue.name, age, self._longest_task, queue.vhost)
        return self.watches[queue]

    def _elapsed(self) -> float:
        now = self._clock()
        if self._began is None:
            self._began = now
        return now - self._began
