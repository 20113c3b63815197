"""Print a broker's queues, workers and counters, the findings about them, and the alert rules that would fire."""

from __future__ import annotations

import contextlib
import time
from collections.abc import Mapping, Sequence
from dataclasses import replace

from labkit import management
from labkit.alerts import RULES, MetricsReader, Snapshot, named
from labkit.base.progress import say
from labkit.base.words import listed, plural
from labkit.brokers import Broker
from labkit.lab import virtual_host
from labkit.management import Channel, Queue
from labkit.results.table_text import text_table
from labkit.watch.metrics_findings import QueueFindings

COUNTERS = ("delivered", "acknowledged", "redelivered", "dead_lettered", "unroutable")
DEFAULT_SECONDS = 3.0
POLL_SECONDS = 1.0
STUCK = "NothingAcknowledged"  # the rule that a long task also makes true for a while


def report(broker: Broker, *, has_url: bool, queue: str | None, seconds: float | None) -> bool:
    """Print the state of the broker, or of one queue. Return True if an alert would be raised.

    Without ``has_url``, it also looks at the virtual hosts of open labs. Without ``seconds``, it watches for as long as
    a problem needs to be confirmed.
    """
    names = [broker.vhost] if has_url else _virtual_hosts(broker)
    with contextlib.ExitStack() as stack:
        looks = [stack.enter_context(Look(broker, name, queue)) for name in names]
        if queue and not any(look.earlier for look in looks):
            looks[0].api.queue(queue)  # QueueMissingError
        findings = QueueFindings([(look.api, look.earlier) for look in looks], only_shared=not queue)
        before = _together(looks)
        stack.enter_context(findings)
        time.sleep(seconds or DEFAULT_SECONDS)
        now = _together(looks)
        stuck = named(STUCK).queues(before, now)
        if stuck and seconds is None:
            now, stuck = _wait_for_long_tasks(looks, before, now, stuck)
        queues = {name: state for look in looks for name, state in look.queues().items()}
        workers = [channel for look in looks for channel in look.api.channels() if channel.consumer_count]
        if queue:
            workers = [worker for worker in workers if queue in worker.queues]
        _print_tables(queues, workers, before, now)
        findings.finish(may_wait=seconds is None)
    findings.print()
    return _print_alerts(before, now, stuck, has_findings=findings.has_findings)


def _wait_for_long_tasks(
    looks: Sequence[Look], before: Snapshot, now: Snapshot, stuck: list[str]
) -> tuple[Snapshot, list[str]]:
    """Wait until these queues make progress, or longer than a task may take.

    Return the last snapshot, and the queues that are still stuck.
    """
    rule = named(STUCK)
    say(
        f"No acknowledgements from {listed(stuck)} yet. Watching for up to {rule.for_:g} s in case a task is slow.\n"
    )
    while stuck and now.time - before.time < rule.for_:
        time.sleep(POLL_SECONDS)
        now = _together(looks)
        stuck = [name for name in rule.queues(before, now) if name in stuck]
    return now, stuck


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
    say(text_table(rows, heads, align=_align(2, 4)) if rows else "There are no queues.")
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
    say("\n" + (text_table(busy, heads, align=_align(2, 4)) if busy else "There are no consumers."))
    heads = ["Broker totals", "Since startup", f"Last {period}"]
    say("\n" + text_table([_counted(name, before, now) for name in COUNTERS], heads, align=_align(1, 2)))


def _print_alerts(before: Snapshot, now: Snapshot, stuck: list[str], *, has_findings: bool) -> bool:
    """Print the alerts that would be raised, each with its queues. Return True if there are any."""
    lines = []
    for rule in RULES:
        queues = stuck if rule.name == STUCK else rule.queues(before, now)
        if queues:
            lines.append(f"  - {rule.name} ({listed(queues)}): {rule.sentence}")
        elif not rule.per_queue and rule.test(before, now):
            lines.append(f"  - {rule.name} (broker-wide): {rule.sentence}")
    if lines:
        say(f"\nIf these conditions persisted, they would raise {plural(len(lines), 'alert')}:")
    elif has_findings:
        say("\nNone of the alert rules would fire for this, so the exit status is 0.")
    else:
        say("\nNothing here would raise an alert.")
    for line in lines:
        say(line)
    return bool(lines)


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


def _align(left: int, right: int) -> list[str]:
    """Return the alignment of columns of text, and of columns of numbers."""
    return ["left"] * left + ["right"] * right
