"""Describe outages, disconnects and pauses, in the words that timelines and backlog charts share."""

from __future__ import annotations

from collections.abc import Iterator

from labkit.results.run_history import RunHistory
from labkit.words import called, some

MOST_NAMED = 6  # events in a sentence


def crash_word(history: RunHistory, worker: str) -> str:
    """Return what happened to a worker that crashed, as far as it is known."""
    return "disconnected unexpectedly" if history.is_foreign(worker) else "crashed"


def pause_word(history: RunHistory, worker: str) -> str:
    """Return "paused" for a worker of the lab, and "frozen" for a process that was suspended."""
    return "frozen" if history.is_foreign(worker) else "paused"


def period(history: RunHistory, start: float, end: float) -> str:
    """Return a period in the workload's own units: "from 1.0 s to 2.5 s"."""
    return f"from {history.facts.time_text(start)} to {history.facts.time_text(end)}"


def disconnects(history: RunHistory, end: float) -> list[tuple[float, str, str]]:
    """Return when workers disconnected, how, and why if that is worth a word, for a chart that ends at ``end``."""
    crashes = dict(history.crashes)
    found = [(at, f"{called(name)} {crash_word(history, name)}", "") for name, at in crashes.items()]
    found += [(at, f"{called(name)} stopped", "") for name, at in history.left_before(end)]
    found += [
        (at, f"{called(name)}'s connection dropped", f" ({why})")
        for name, at, why in history.lost_connections
    ]
    return sorted(found)


def trouble(history: RunHistory, end: float) -> Iterator[str]:
    """Yield when the broker was down, and when workers disconnected, in a sentence each."""
    for down, up in history.downtimes:
        yield f"The broker was down {period(history, down, up)}."
    time_text = history.facts.time_text
    if found := [f"{what} at {time_text(at)}{why}" for at, what, why in disconnects(history, end)]:
        yield f"{some(found, MOST_NAMED)}."


def early_ack_note(history: RunHistory, worker: str) -> str:
    """Return what to note beside the bars of a worker that acknowledges before it works; "" for any other."""
    if (held := history.early_acks.get(worker)) is None:
        return ""
    after = history.facts.time_text(max(0.001, held))
    return f"acknowledges {after} after delivery, so the bars may not show the actual work"
