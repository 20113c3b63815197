"""Say what a run's autoscaler did, in the clauses that explanations and charts share."""

from collections.abc import Iterator
from dataclasses import dataclass

from labkit.results.explanation.wording import times
from labkit.results.finding import Finding
from labkit.results.run_facts import cost
from labkit.results.run_facts.facts import RunFacts
from labkit.results.run_facts.run_history import history_of
from labkit.results.run_facts.scaling import NO_API


@dataclass(frozen=True)
class Scaled(Finding):
    """A scaler ran up to ``peak`` workers and interrupted a task ``kills`` times. ``gave_up`` is as in ``Scaling``."""

    peak: int
    kills: int = 0
    gave_up: str = ""

    def text(self) -> str:
        if not self.gave_up:
            return self._deed()
        reason = "the management API didn't answer" if self.gave_up == NO_API else "no task was finishing"
        return f"{self._deed()}, and the lab ended the run because {reason}"

    def _deed(self) -> str:
        if self.kills > 1:
            return f"the scaler killed busy workers {times(self.kills)}"
        if self.kills:
            return "the scaler killed a busy worker"
        if self.peak > 1:
            return f"the scaler ran up to {self.peak:,} workers at a time"
        return "the scaler never ran more than 1 worker" if self.peak else "the scaler ran no workers"


def scaler(facts: RunFacts) -> Iterator[Scaled]:
    """Yield what the scaler did, and why the run ended early if it did. A fixed team has no finding."""
    if facts.scaling is not None:
        yield Scaled(
            facts.once(cost.peak_workers), len(history_of(facts).scaler_kills), facts.scaling.gave_up
        )


def team_size(facts: RunFacts) -> str:
    """Return how large the scaler's team became, for a chart."""
    return Scaled(facts.once(cost.peak_workers)).text()


def kills(facts: RunFacts) -> str:
    """Return how often a scale-down interrupted a task, for a chart, or "" if none did."""
    count = len(history_of(facts).scaler_kills)
    return Scaled(facts.once(cost.peak_workers), count).text() if count else ""
