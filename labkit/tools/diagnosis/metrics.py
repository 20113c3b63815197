"""Print a broker's queues, workers and counters, the findings about them, and the alert rules that would fire."""

import contextlib
import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace

from labkit import management
from labkit.alerts import RULES, Alert, MetricsReader, Snapshot, named, rules_for
from labkit.alerts.rules import LONGEST_TASK
from labkit.alerts.watcher import AlertTracker
from labkit.base.progress import say, waiting
from labkit.base.words import listed, plural
from labkit.brokers import Broker
from labkit.experiments import virtual_host
from labkit.management import Channel, Queue
from labkit.results.table_text import text_table
from labkit.tools.diagnosis.metrics_findings import QueueFindings

COUNTERS = ("delivered", "acknowledged", "redelivered", "dead_lettered", "unroutable")
DEFAULT_SECONDS = named("RedeliveryLoop").over
LONG_TASK_RULES = ("NothingAcknowledged", "OldestTooOld")  # one long task could raise these
POLL_SECONDS = 1.0
MAX_EXTRA_SECONDS = max(rule.for_ for rule in RULES) + 2 * POLL_SECONDS  # to confirm a pending alert


def report(broker: Broker, *, has_url: bool, queue: str | None, seconds: float | None) -> bool:
    """Print the state of the broker, or of one queue. Return True if an alert would be raised.

    Without ``has_url``, it also looks at the virtual hosts of open labs. It watches for at least ``seconds``.
    """
    names = [broker.vhost] if has_url else _virtual_hosts(broker)
    with contextlib.ExitStack() as stack:
        looks = [stack.enter_context(Look(broker, name, queue)) for name in names]
        if queue and not any(look.earlier for look in looks):
            looks[0].api.queue(queue)  # QueueMissingError
        findings = QueueFindings([(look.api, look.earlier) for look in looks], only_shared=not queue)
        stack.enter_context(findings)
        tracker = track_alerts(lambda: _together(looks), seconds or DEFAULT_SECONDS)
        queues = {name: state for look in looks for name, state in look.queues().items()}
        workers = [channel for look in looks for channel in look.api.channels() if channel.consumer_count]
        if queue:
            workers = [worker for worker in workers if queue in worker.queues]
        _print_tables(queues, workers, tracker.snapshots[0], tracker.snapshots[-1])
        findings.finish(may_wait=seconds is None)
    findings.print()
    return _print_alerts(tracker, has_findings=findings.has_findings)


def track_alerts(take: Callable[[], Snapshot], seconds: float) -> AlertTracker:
    """Check the rules for ``seconds``, and then while a pending alert can be raised within ``MAX_EXTRA_SECONDS``."""
    # Users with long tasks ask for a watch that outlasts a task.
    patient = rules_for(longest_task=max(LONGEST_TASK, seconds))
    rules = [named(rule.name, patient) if rule.name in LONG_TASK_RULES else rule for rule in RULES]
    tracker = AlertTracker()
    tracker.update(take(), rules)
    end = tracker.snapshots[0].time + seconds
    while tracker.snapshots[-1].time < end:
        time.sleep(min(POLL_SECONDS, seconds))
        tracker.update(take(), rules)
    with waiting("Checking whether a problem lasts long enough to raise an alert"):
        while any(alert.since + alert.rule.for_ <= end + MAX_EXTRA_SECONDS for alert in tracker.pending):
            time.sleep(POLL_SECONDS)
            tracker.update(take(), rules)
    return tracker


def _print_tables(
    queues: Mapping[str, Queue], workers: Sequence[Channel], before: Snapshot, now: Snapshot
) -> None:
    """Print the queues, the workers, and the counters of the whole broker."""
    period = f"{round(now.time - before.time, 1):g} s"
    rows = []
    for name, (ready, consumers) in now.queues.items():
        # A queue may have been deleted in the meantime.
        if name in queues:
            activity = now.activity[name]
            acknowledged = activity.acknowledged - before.activity[name].acknowledged
            rows.append((name, queues[name].type, ready, activity.unacknowledged, consumers, acknowledged))
    rows.sort(key=lambda row: not any(row[2:]))  # those in use first
    heads = ["Queue", "Type", "Ready", "Unacked", "Consumers", f"Acked in {period}"]
    say(text_table(rows, heads, left=2) if rows else "There are no queues.")
    busy = [
        (
            worker.worker,
            ", ".join(worker.queues),
            worker.delivered,
            worker.acknowledged,
            worker.unacknowledged,
            worker.prefetch or "-",
        )
        for worker in workers
    ]
    heads = ["Worker", "Queue", "Delivered", "Acknowledged", "Unacked", "Prefetch"]
    say("\n" + (text_table(busy, heads, left=2) if busy else "There are no consumers."))
    heads = ["Broker totals", "Since startup", f"Last {period}"]
    say("\n" + text_table([_counted(name, before, now) for name in COUNTERS], heads, left=1))


def _print_alerts(tracker: AlertTracker, *, has_findings: bool) -> bool:
    """Print the alerts that would be raised, and those that are still pending. Return True if any would be raised."""
    raised = _alert_lines([alert for alert in tracker.alerts if alert.raised is not None])
    if tracker.pending:
        names = sorted({f"{alert.name} ({alert.queue})" for alert in tracker.pending})
        say(f"\nThe watch ended before it could confirm or rule out {listed(names)}.")
    if raised:
        say("\n".join([f"\nThis would raise {plural(len(raised), 'alert')}:", *raised]))
    elif has_findings or tracker.pending:
        say("\nNone of the alert rules fired during the watch, so the exit status is 0.")
    else:
        say("\nNothing here would raise an alert.")
    return bool(raised)


def _alert_lines(alerts: Sequence[Alert]) -> list[str]:
    """Return a line for each rule that has one of these alerts, with its queues."""
    lines = []
    for rule in RULES:
        raised = [alert for alert in alerts if alert.name == rule.name]
        if raised:
            queues = {alert.queue or "broker-wide" for alert in raised}
            lines.append(f"  - {rule.name} ({listed(sorted(queues))}): {raised[0].rule.sentence}")
    return lines


def _virtual_hosts(broker: Broker) -> list[str]:
    """Return the virtual hosts to look at: the broker's ordinary one, and those of the labs that are open."""
    with management.of(broker) as api:
        labs = virtual_host.of_labs(api, shared=not broker.can_restart)
    return list(dict.fromkeys([broker.vhost, *virtual_host.reserved(), *filter(labs.get, labs)]))


class Look:
    """A look at the queues of one virtual host. Their names say which it is, except in the broker's ordinary one."""

    def __init__(self, broker: Broker, vhost: str, only: str | None) -> None:
        """``only`` is the name of the only queue to look at; None: all."""
        self._only, self._where = only, "" if vhost == broker.vhost else f" in {vhost}"
        self.api = management.of(broker.in_vhost(vhost))
        self.earlier = self.queues()
        self.reader = MetricsReader(broker.in_vhost(vhost), [queue.name for queue in self.earlier.values()])

    def queues(self) -> dict[str, Queue]:
        """Return the queues as the management API shows them now."""
        found = (queue for queue in self.api.queues() if self._only in (None, queue.name))
        return {f"{queue.name}{self._where}": queue for queue in found}

    def take(self) -> Snapshot:
        """Return the metrics of now."""
        snapshot = self.reader.take()
        return replace(
            snapshot,
            queues={f"{name}{self._where}": depth for name, depth in snapshot.queues.items()},
            activity={f"{name}{self._where}": activity for name, activity in snapshot.activity.items()},
        )

    def __enter__(self) -> Look:
        return self

    def __exit__(self, *_: object) -> None:
        self.reader.close()
        self.api.close()


def _together(looks: Sequence[Look]) -> Snapshot:
    """Return the metrics of now, with the queues of all virtual hosts."""
    snapshots = [look.take() for look in looks]
    return replace(
        snapshots[0],
        queues={name: depth for snapshot in snapshots for name, depth in snapshot.queues.items()},
        activity={name: activity for snapshot in snapshots for name, activity in snapshot.activity.items()},
    )


def _counted(name: str, before: Snapshot, now: Snapshot) -> tuple[str, object, object]:
    """Return a counter's title, its value, and how much it grew."""
    title, value = name.replace("dead_", "dead-"), getattr(now, name)
    return (
        (title, "not counted", "")
        if name in now.not_counted
        else (title, value, value - getattr(before, name))
    )
