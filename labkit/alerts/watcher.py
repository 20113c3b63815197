"""Check the alert rules twice a second, in a thread, and raise an alert when one has been true for long enough."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Iterable
from dataclasses import dataclass

from labkit import checks
from labkit.alerts.metrics_snapshot import MetricsReader, Snapshot
from labkit.alerts.rules import RULES, WHOLE_BROKER, Rule
from labkit.brokers import Broker
from labkit.errors import LabError, WaitTimeoutError
from labkit.words import listed

SNAPSHOT_INTERVAL = 0.5  # seconds
STOP_TIMEOUT = 15.0  # seconds


@dataclass
class Alert:
    """A rule that is or was true ``since`` a time, ``until`` another (None: still).

    ``raised`` is when the alert was raised; None if it was not. ``queue`` is empty for a rule about the whole broker.
    """

    rule: Rule
    since: float
    raised: float | None = None
    until: float | None = None
    queue: str = WHOLE_BROKER

    @property
    def name(self) -> str:
        return self.rule.name


class Watcher(threading.Thread):
    """Watch these queues, and the broker's counters, until ``stop()``; use it as a context manager.

    Without any names, it watches every queue of the virtual host. Each queue raises its own alerts.

    The first snapshot is taken before it starts, so that it sees every change after that. Times are those of
    ``clock()``, in seconds. While the broker does not answer, ``problem`` says why.
    """

    def __init__(
        self,
        broker: Broker,
        *queues: str,
        rules: Iterable[Rule] = RULES,
        clock: Callable[[], float] = time.monotonic,
        interval: float = SNAPSHOT_INTERVAL,
    ) -> None:
        """BrokerError or ManagementError if there are no metrics, UsageError for a value that cannot be used."""
        super().__init__(name="alerts", daemon=True)
        self.interval = checks.seconds("interval", interval)
        self.rules = tuple(rules)
        self.snapshots: list[Snapshot] = []
        self.alerts: list[Alert] = []  # in the order in which their rules became true
        self.problem = ""
        self._true: dict[str, dict[str, Alert]] = {}  # by rule, then by queue
        self._stop_event = threading.Event()
        self._clock = clock
        self._new_reader = lambda: MetricsReader(broker, queues or None, clock)
        self._reader: MetricsReader | None = self._new_reader()
        try:
            self._check()  # the baseline, with which the counters are compared
        except BaseException:
            self._close()
            raise

    @property
    def raised(self) -> list[str]:
        """The names of the alerts that were raised so far, in order."""
        alerts = [alert for alert in self.alerts if alert.raised is not None]
        return [alert.name for alert in sorted(alerts, key=lambda alert: alert.raised or 0)]

    def alert(self, name: str) -> Alert | None:
        """Return the first alert with this name that was raised; None if there is none."""
        return next((one for one in self.alerts if one.name == name and one.raised is not None), None)

    def wait_for(self, name: str, timeout: float = 30) -> Alert:
        """Wait until the alert is raised, and return it; WaitTimeoutError after ``timeout`` seconds."""
        deadline = time.monotonic() + timeout
        while (found := self.alert(name)) is None:
            if time.monotonic() > deadline:
                others = f"Raised were {listed(self.raised)}." if self.raised else "No alert was raised."
                raise WaitTimeoutError(
                    f"The alert {name} was not raised within {timeout:g} s. {self.problem}".rstrip(),
                    do=others,
                    limit=timeout,
                )
            time.sleep(self.interval / 10)
        return found

    def run(self) -> None:
        """Check the rules until ``stop()``."""
        while not self._stop_event.wait(self.interval):
            try:
                self._check()
                self.problem = ""
            except LabError as error:
                self.problem = error.what
                self._close()
                self._test_rules(Snapshot(self._clock(), down=True))
        self._close()

    def _check(self) -> None:
        self._reader = self._reader or self._new_reader()
        self._test_rules(self._reader.take())

    def _test_rules(self, now: Snapshot) -> None:
        self.snapshots.append(now)
        for rule in self.rules:
            queues = rule.true_for(self.snapshots)
            pending = self._true.setdefault(rule.name, {})
            for queue in pending.keys() - queues:
                pending.pop(queue).until = now.time
            for queue in queues:
                if queue not in pending:
                    pending[queue] = Alert(rule, now.time, queue=queue)
                    self.alerts.append(pending[queue])
                alert = pending[queue]
                if alert.raised is None and now.time - alert.since >= rule.for_:
                    alert.raised = now.time

    def _close(self) -> None:
        if self._reader is not None:
            self._reader.close()
            self._reader = None

    def stop(self) -> None:
        """End the thread, and close its connections. Harmless when repeated."""
        self._stop_event.set()
        if self.is_alive():
            self.join(STOP_TIMEOUT)
        else:
            self._close()

    def __enter__(self) -> Watcher:
        self.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()


@dataclass(frozen=True)
class Detection:
    """A ``failure``, its ``alert``, and when it was true, visible in a metric, and raised, in seconds."""

    failure: str
    alert: str
    true: float
    visible: float
    raised: float

    @classmethod
    def of(cls, failure: str, alert: str, true: float, watcher: Watcher, timeout: float = 30) -> Detection:
        """Wait for the alert, and return its times; WaitTimeoutError after ``timeout`` seconds."""
        found = watcher.wait_for(alert, timeout)
        return cls(failure, alert, true, found.since, found.raised or found.since)

    @property
    def unseen(self) -> float:
        """Seconds until a metric showed it."""
        return max(0.0, self.visible - self.true)

    @property
    def silent(self) -> float:
        """Seconds until the alert."""
        return max(self.unseen, self.raised - self.true)
