"""Check the alert rules twice a second, in a thread, and raise an alert when one has been true for long enough."""

import threading
import time
from collections.abc import Callable, Iterable
from dataclasses import dataclass

from labkit.alerts.metrics_snapshot import MetricsReader, Snapshot
from labkit.alerts.rules import RULES, WHOLE_BROKER, Rule
from labkit.base import checks
from labkit.base.words import listed
from labkit.brokers import Broker
from labkit.errors import LabError, WaitTimeoutError

SNAPSHOT_INTERVAL = 0.5  # seconds
STOP_TIMEOUT = 15.0  # seconds


@dataclass
class Alert:
    """A period during which a rule's condition held. Times are in seconds on the watcher's clock.

    Attributes:
        rule: The rule whose condition held.
        since: When the condition started to hold.
        raised: When the alert was raised, or None if the condition hasn't held for long enough.
        until: When the condition stopped holding, or None if it still holds.
        queue: The name of the affected queue, or an empty string for a broker-wide rule.
    """

    rule: Rule
    since: float
    raised: float | None = None
    until: float | None = None
    queue: str = WHOLE_BROKER

    @property
    def name(self) -> str:
        """The name of the rule."""
        return self.rule.name


class AlertTracker:
    """Turns successive snapshots into alerts, for a ``Watcher`` and for ``labkit metrics``."""

    def __init__(self) -> None:
        self.snapshots: list[Snapshot] = []
        self.alerts: list[Alert] = []
        self._active: dict[str, dict[str, Alert]] = {}  # by rule, then by queue

    @property
    def pending(self) -> list[Alert]:
        """The alerts whose condition holds, but hasn't held for long enough yet."""
        return [alert for alert in self.alerts if alert.raised is None and alert.until is None]

    def update(self, now: Snapshot, rules: Iterable[Rule]) -> None:
        """Add a snapshot, and start, raise or end the alerts of these rules."""
        self.snapshots.append(now)
        for rule in rules:
            queues = [
                queue for queue in rule.true_for(self.snapshots) if not self._is_raised(rule.unless, queue)
            ]
            active = self._active.setdefault(rule.name, {})
            for queue in active.keys() - queues:
                active.pop(queue).until = now.time
            for queue in queues:
                if queue not in active:
                    active[queue] = Alert(rule, now.time, queue=queue)
                    self.alerts.append(active[queue])
                alert = active[queue]
                if alert.raised is None and now.time - alert.since >= rule.for_:
                    alert.raised = now.time

    def _is_raised(self, name: str, queue: str) -> bool:
        alert = self._active.get(name, {}).get(queue)
        return alert is not None and alert.raised is not None


class Watcher(threading.Thread):
    """Check alert rules against a broker's metrics in a background thread.

    Use a watcher as a context manager, or call ``start`` and ``stop``. It takes its first snapshot as soon as you
    create it, so it sees every change from then on. Each queue raises its own alerts.

    Args:
        broker: The broker to watch.
        *queues: The names of the queues to watch. The default is every queue in the virtual host.
        rules: The rules to check.
        clock: A function that returns the current time in seconds.
        interval: The number of seconds between snapshots.

    Attributes:
        snapshots: Every snapshot so far, oldest first.
        alerts: Every alert so far, in the order in which the conditions started to hold. This includes alerts that
            were never raised because their condition didn't hold for long enough.
        problem: Why the broker isn't responding, or an empty string if it is.

    Raises:
        BrokerError: If the broker doesn't accept an AMQP connection.
        ManagementError: If the broker doesn't provide metrics.
        UsageError: If ``interval`` isn't a valid number of seconds.

    Example:
        >>> from dataclasses import replace
        >>> from labkit import Lab, alerts, tasks
        >>> rule = replace(alerts.named("NobodyConsumes"), for_=0)
        >>> with Lab("alerts", progress=False) as lab:
        ...     queue = lab.queue("orders")
        ...     producer = lab.publish(queue, tasks.equal(3))
        ...     with alerts.Watcher(lab.broker, queue, rules=[rule]) as watcher:
        ...         alert = watcher.wait_for("NobodyConsumes")
        >>> alert.queue
        'orders'
    """

    def __init__(
        self,
        broker: Broker,
        *queues: str,
        rules: Iterable[Rule] = RULES,
        clock: Callable[[], float] = time.monotonic,
        interval: float = SNAPSHOT_INTERVAL,
    ) -> None:
        super().__init__(name="alerts", daemon=True)
        self.interval = checks.seconds("interval", interval)
        self.rules = tuple(rules)
        self._tracker = AlertTracker()
        self.snapshots: list[Snapshot] = self._tracker.snapshots
        self.alerts: list[Alert] = self._tracker.alerts
        self.problem = ""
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
        """The names of the alerts that have been raised so far, in order."""
        alerts = [alert for alert in self.alerts if alert.raised is not None]
        return [alert.name for alert in sorted(alerts, key=lambda alert: alert.raised or 0)]

    def alert(self, name: str) -> Alert | None:
        """Return the first raised alert with this name, or None if there isn't one."""
        return next((one for one in self.alerts if one.name == name and one.raised is not None), None)

    def wait_for(self, name: str, timeout: float = 30) -> Alert:
        """Wait until the alert with this name has been raised, and return it.

        Raises:
            WaitTimeoutError: If it isn't raised within ``timeout`` seconds.
        """
        deadline = time.monotonic() + timeout
        while (found := self.alert(name)) is None:
            if time.monotonic() > deadline:
                others = "No other alert was raised either."
                if self.raised:
                    others = f"The watcher did raise {listed(self.raised)}."
                raise WaitTimeoutError(
                    f"The alert {name} was not raised within {timeout:g} s. {self.problem}".rstrip(),
                    do=others,
                    limit=timeout,
                )
            time.sleep(self.interval / 10)
        return found

    def run(self) -> None:
        """Check the rules until ``stop`` is called. ``start`` runs this in the background."""
        while not self._stop_event.wait(self.interval):
            try:
                self._check()
                self.problem = ""
            except LabError as error:
                self.problem = error.what
                self._close()
                self._tracker.update(Snapshot(self._clock(), down=True), self.rules)
        self._close()

    def _check(self) -> None:
        self._reader = self._reader or self._new_reader()
        self._tracker.update(self._reader.take(), self.rules)

    def _close(self) -> None:
        if self._reader is not None:
            self._reader.close()
            self._reader = None

    def stop(self) -> None:
        """Stop watching, and close the connections. It's safe to call this more than once."""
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
    """How long it took to detect a failure. Times are in seconds on the watcher's clock.

    Attributes:
        failure: A short description of the failure.
        alert: The name of the alert that detected it.
        started: When the failure started.
        visible: When it first showed up in the metrics.
        raised: When the alert was raised.
    """

    failure: str
    alert: str
    started: float
    visible: float
    raised: float

    @classmethod
    def of(cls, failure: str, alert: str, started: float, watcher: Watcher, timeout: float = 30) -> Detection:
        """Wait for the watcher to raise the alert, and return how long the detection took.

        Raises:
            WaitTimeoutError: If the alert isn't raised within ``timeout`` seconds.
        """
        found = watcher.wait_for(alert, timeout)
        return cls(failure, alert, started, found.since, found.raised or found.since)

    @property
    def metric_delay(self) -> float:
        """The number of seconds until the failure showed up in the metrics."""
        return max(0.0, self.visible - self.started)

    @property
    def alert_delay(self) -> float:
        """The number of seconds until the alert was raised."""
        return max(self.metric_delay, self.raised - self.started)
