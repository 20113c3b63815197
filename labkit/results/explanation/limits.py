"""Explain what the workers' prefetch limits let them hold, whom they held back, and which ones had no effect."""

from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass
from math import inf

from labkit.base.words import plural
from labkit.ledger.windows import Window, ignored_by_quorum_queues
from labkit.results.explanation.sharing import Sharing
from labkit.results.explanation.wording import names, pronouns
from labkit.results.finding import Finding
from labkit.results.run_facts.facts import RunFacts
from labkit.results.run_facts.worker_windows import (
    DELIVERIES,
    RunWindow,
    final_window,
    has_recorded_limits,
    holdings_of,
    limits_of,
)

MAX_CAPACITIES = 2  # different windows that get a sentence each
MAX_UNUSED = 3  # different calls that get a sentence each


def unusual_capacities(facts: RunFacts) -> list[Capacity]:
    """Return what the workers could hold, for those whose window isn't simply a prefetch count."""
    sharing = facts.once(Sharing)
    by_window: defaultdict[RunWindow, list[str]] = defaultdict(list)
    for worker, window in sharing.windows.items():
        if has_recorded_limits(facts, worker) and window.widest.limit and not window.steady.prefetch:
            by_window[window].append(worker)
    findings = []
    for window, workers in by_window.items():
        is_everyone = 1 < len(workers) == len(sharing.workers)
        findings.append(Capacity(tuple(workers), window.widest, window.is_steady, is_everyone))
    return findings[:MAX_CAPACITIES]


@dataclass(frozen=True)
class Capacity(Finding):
    """Each of these workers had this window, which was only its widest unless it ``is_steady``."""

    workers: tuple[str, ...]
    window: Window
    is_steady: bool = True
    is_everyone: bool = False

    def text(self) -> str:
        window = self.window
        who = names(self.workers)
        messages = plural(window.limit, "unacknowledged message")
        if not self.is_steady:
            messages = f"at most {messages}"
        if self.is_everyone:
            who = "Each worker"
        elif len(self.workers) > 1:
            messages += " each"
        if window.prefetch and self.is_steady and self.is_everyone:
            return f"With `prefetch_count={window.prefetch}`, each worker could hold {messages}"
        detail = ""
        if window.kept:
            detail = (
                f", including {window.kept:,} that had been delivered to a consumer before it was canceled"
            )
        elif window.channel_wide:
            detail = ", under a channel-wide limit"
        elif window.consumers > 1:
            detail = f", across {window.consumers:,} consumers"
        return f"{who} could hold {messages}{detail}"


def compared_limits(facts: RunFacts) -> Iterator[Finding]:
    """Yield that only some workers on a queue had a limit, or that they all had the same prefetch count."""
    sharing = facts.once(Sharing)
    windows = {worker: window.steady for worker, window in sharing.windows.items()}
    if not sharing.has_one_queue or any(window.capacity is None for window in windows.values()):
        return
    limited = tuple(worker for worker, window in windows.items() if window.limit)
    unlimited = tuple(worker for worker, window in windows.items() if window.capacity == inf)
    if limited and unlimited:
        yield MixedLimits(limited, unlimited)
    # A limit that they all had can't be why one of them got nothing.
    elif sharing.common_prefetch and all(sharing.received[worker] for worker in limited):
        yield Capacity(limited, windows[limited[0]], is_everyone=True)


@dataclass(frozen=True)
class MixedLimits(Finding):
    """Some workers had a prefetch limit, and the others had set none that applied."""

    limited: tuple[str, ...]
    unlimited: tuple[str, ...]

    def text(self) -> str:
        return f"A prefetch limit applied to {names(self.limited)}, but not to {names(self.unlimited)}"


def full_windows(facts: RunFacts) -> Iterator[FullWindow]:
    """Yield a finding if some workers stayed at their limit until the end, while the others went on receiving tasks."""
    if not facts.counts.in_flight:
        return
    sharing = facts.once(Sharing)
    holdings = facts.once(holdings_of)
    full = []
    for worker in sharing.workers:
        is_connected = facts.records[worker].state == "connected"
        if is_connected and 0 < final_window(facts, worker).limit == holdings[worker].count:
            full.append(worker)
    limits = {holdings[worker].count for worker in full}
    if len(limits) != 1 or not sharing.has_one_queue:
        return
    since = max(max(holdings[worker].last_change, limits_of(facts, worker)[-1].time) for worker in full)
    later = [
        event for event in facts.ledger.events(DELIVERIES) if event.time > since and event.worker not in full
    ]
    others = tuple(dict.fromkeys(event.worker or "" for event in later))
    if others:
        yield FullWindow(tuple(full), min(limits), len({event.task_id for event in later}), others)


@dataclass(frozen=True)
class FullWindow(Finding):
    """These workers never answered the messages that filled their ``limit``, so ``others`` got the later ``tasks``."""

    workers: tuple[str, ...]
    limit: int
    tasks: int
    others: tuple[str, ...]

    def text(self) -> str:
        their = pronouns(self.workers[0]).their if len(self.workers) == 1 else "their"
        messages = plural(self.limit, "unacknowledged message")
        tasks = "the next task" if self.tasks == 1 else f"the next {self.tasks:,} tasks"
        return (
            f"{names(self.workers)} stayed at {their} prefetch limit of {messages}, so RabbitMQ delivered {tasks} to"
            f" {names(self.others)}"
        )


def unused_limits(facts: RunFacts) -> list[UnusedLimit]:
    """Return the calls to ``basic_qos`` that missed some or all of a worker's consumers."""
    by_call: defaultdict[tuple[int, bool, str], list[str]] = defaultdict(list)
    for worker in facts.workers:
        history = [limits for limits in limits_of(facts, worker) if limits.consumers]
        for limits in history[-1:]:
            for call in limits.unused:
                by_call[call.prefetch, call.channel_wide, call.mistake].append(worker)
            for count in ignored_by_quorum_queues(limits, facts.ledger.routing.queues):
                by_call[count, True, "quorum"].append(worker)
    return [UnusedLimit(tuple(workers), *call) for call, workers in by_call.items()][:MAX_UNUSED]


@dataclass(frozen=True)
class UnusedLimit(Finding):
    """These workers made a ``basic_qos`` call that had no effect. The ``mistake`` is a ``QosMistake``, or "quorum"."""

    workers: tuple[str, ...]
    prefetch: int
    channel_wide: bool
    mistake: str

    def text(self) -> str:
        arguments = f"prefetch_count={self.prefetch}"
        if self.channel_wide:
            arguments += ", global_qos=True"
        return f"A call with `{arguments}` {_UNUSED[self.mistake].format(who=names(self.workers))}"


_UNUSED = {
    "late": "had no effect for {who}, because `basic_qos` was called after `basic_consume`",
    "partial": (
        "had no effect on the consumers that {who} already had, because `basic_qos` was called after `basic_consume`"
    ),
    "erasing": "only removed the channel-wide limit of {who}, because `basic_qos` was called after `basic_consume`",
    "elsewhere": "had no effect for {who}, because there was no `basic_consume` on the same channel",
    "replaced": "had no effect for {who}, because another `basic_qos` replaced it before any consumer used it",
    "quorum": "had no effect for {who}, because quorum queues don't support a channel-wide limit",
}
