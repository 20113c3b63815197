"""Describe what an experiment's programs did that the ledger has no event for. Their output is never quoted."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from labkit.base.words import listed, plural
from labkit.ledger import Kind, Ledger
from labkit.programs.probe_reports import Report
from labkit.programs.work_recorder import WorkRecorder


def program_notes(
    reports: Mapping[str, Mapping[str, Report]], work: WorkRecorder, ledger: Ledger
) -> Iterator[str]:
    """Yield sentences for the run's explanation, and add the messages that never left a producer to the ledger.

    ``reports`` has each probe's first report of each kind, by the program's name. It leaves out the exits
    that the lab caused, and those with an error, which have a notice.
    """
    if not (reports or work.results):
        return
    unlimited = []
    rejected_by_pika = []
    rejecting = {event.worker for event in ledger.events({Kind.REQUEUED}) if not event.note}
    for name, first in reports.items():
        subscription = ledger.routing.subscriptions.get(name)
        if "zero prefetch" in first and subscription and not subscription.prefetch:
            unlimited.append(name)
        if name in rejecting and first.get("subscribed", {}).get("blocking") and "own rejection" not in first:
            rejected_by_pika.append(name)
        if "left open" in first and "subscribed" not in first:
            yield from _unsent(name, first["left open"], work, ledger)
    if exited := [name for name, first in reports.items() if {"subscribed", "exiting"} <= first.keys()]:
        yield f"{listed(exited)} exited without being stopped by the lab"
    if rejected_by_pika:
        yield (
            f"The rejections from {listed(rejected_by_pika)} came from pika itself, which returns the messages in"
            " its buffer when a consumer stops"
        )
    if unlimited:
        yield f"{listed(unlimited)} set `prefetch_count=0`, which means no limit"
    for queue, count in work.results.copy().items():
        yield f"The queue `{queue}` also received {plural(count, 'message')} from the worker program"


def _unsent(name: str, report: Report, work: WorkRecorder, ledger: Ledger) -> Iterator[str]:
    calls = report["publishes"]
    seen = work.publishes[report["pid"]]
    # A message from an unidentified process may be this program's.
    if seen >= calls or work.publishes[None]:
        return
    # If the tap saw nothing, the program may have connected to RabbitMQ directly.
    if seen:
        for number in range(seen + 1, calls + 1):
            ledger.record(Kind.UNPUBLISHED, f"{name}-{number}")
    yield (
        f"{name} passed {plural(calls, 'message')} to `basic_publish` and exited without closing its connection;"
        f" the lab saw {f'only {seen:,}' if seen else 'none'} leave the program"
    )
