"""Helpers that only earlier releases of lesson 05's notebook use."""

from __future__ import annotations

from labkit.base.words import listed
from labkit.lab import Lab


def prefetch_name(lab: Lab) -> str:
    """Return a name for a run, such as "prefetch 1", from the count that its workers really subscribed with."""
    if any(record.auto_ack for record in lab.ledger.worker_records().values()):
        return "auto-ack"
    counts = {subscription.prefetch for subscription in lab.ledger.routing.subscriptions.copy().values()}
    if not any(counts):
        return "still no limit" if counts else "your worker"
    return f"prefetch {listed([str(count) for count in sorted(counts)])}"
