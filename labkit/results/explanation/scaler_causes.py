"""Say what a run's autoscaler did, in the clauses that explanations and charts share."""

from __future__ import annotations

from collections.abc import Iterator

from labkit.results import cost
from labkit.results.explanation.wording import times
from labkit.results.facts import RunFacts
from labkit.results.run_history import history_of
from labkit.results.scaling import NO_API


def team_size(facts: RunFacts) -> str:
    """Return how large the scaler's team became."""
    peak = facts.once(cost.peak_workers)
    if peak > 1:
        return f"the scaler ran up to {peak:,} workers at a time"
    return "the scaler never ran more than 1 worker" if peak else "the scaler ran no workers"


def kills(facts: RunFacts) -> str:
    """Return how often a scale-down interrupted a task, or "" if none did."""
    count = len(history_of(facts).scaler_kills)
    if count > 1:
        return f"the scaler killed busy workers {times(count)}"
    return "the scaler killed a busy worker" if count else ""


def scaler(facts: RunFacts) -> Iterator[str]:
    """Yield what the scaler did, and why the run ended early if it did. A fixed team gets no sentence."""
    if facts.scaling is None:
        return
    sentence = kills(facts) or team_size(facts)
    if facts.scaling.gave_up == NO_API:
        sentence += ", and the lab ended the run because the management API didn't answer"
    elif facts.scaling.gave_up:
        sentence += ", and the lab ended the run because no task was finishing"
    yield sentence
