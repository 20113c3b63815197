"""Run a scenario on a real broker with every strategy that readers can pick for it."""

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import date

from labkit.base.log import logger
from labkit.compare import STRATEGIES, Comparison, ComparisonPlan, Result, Scenario, Strategy, plan_comparison
from labkit.compare.arguments import DEFAULT_STRATEGIES, checked_setup
from labkit.compare.course_file import BUILT_IN_STRATEGIES
from labkit.compare.strategies.layout import BrokerFeatures
from labkit.compare.strategies.scaling.strategy import Autoscale
from labkit.errors import UsageError
from labkit.lab import Lab

MAX_LANES = 4  # strategies that race at the same time, both on the broker and on the page


@dataclass(frozen=True)
class Recording:
    """The results of one scenario. The scenario's own strategies come first."""

    scenario: Scenario
    results: dict[Strategy, Result]
    refusals: dict[Strategy, str]  # why a strategy can't run this scenario
    version: str  # of RabbitMQ
    day: date

    @property
    def origin(self) -> str:
        """A sentence that says when it was recorded, and on which broker."""
        return f"Recorded on RabbitMQ {self.version} on {self.day:%B} {self.day.day}, {self.day.year}."

    def comparison(self, strategies: Sequence[Strategy]) -> Comparison:
        """Return the comparison of some of the recorded strategies."""
        return Comparison(tuple(self.results[strategy] for strategy in strategies))


def record(lab: Lab, scenario: Scenario) -> Recording:
    """Race the scenario's own strategies and then the others on offer, a few at a time."""
    if not re.fullmatch(r"\w[\w .-]*", scenario.name):
        raise UsageError(
            f"The name {scenario.name!r} isn't suitable for a folder. Use letters, digits and hyphens.",
            do="Rename the scenario.",
        )
    plans = {}
    refusals = {}
    broker = BrokerFeatures(lab.version, lab.has_hash_exchange)
    for strategy in other_strategies(scenario):
        try:
            plans[strategy] = plan_comparison(checked_setup([strategy], scenario=scenario), broker)
        except UsageError as error:
            refusals[strategy] = error.what
    results: dict[Strategy, Result] = {}
    for batch in [scenario.strategies, *_batches(plans)]:
        # The build has already said how long all scenarios take, so a long race needs no announcement.
        comparison = lab.compare(batch, scenario=scenario, on_progress=logger.debug)
        results.update(zip(batch, comparison, strict=True))
    ordered = {strategy: results[strategy] for strategy in [*scenario.strategies, *plans]}
    return Recording(scenario, ordered, refusals, ".".join(map(str, lab.version)), date.today())


def other_strategies(scenario: Scenario) -> list[Strategy]:
    """Return the strategies that readers can pick in addition to the scenario's own."""
    names = list(STRATEGIES)
    if any(isinstance(strategy, Autoscale) for strategy in scenario.strategies):
        # A scaler's counterpart is a fixed team on one shared queue.
        names = [name for name in names if name in DEFAULT_STRATEGIES or name not in BUILT_IN_STRATEGIES]
    own_labels = {strategy.label for strategy in scenario.strategies}
    return [STRATEGIES[name] for name in names if STRATEGIES[name].label not in own_labels]


def _batches(plans: Mapping[Strategy, ComparisonPlan]) -> Iterator[Sequence[Strategy]]:
    """Split the strategies into races. The slow ones race together, which saves time."""
    # If a strategy needs classes or priorities that the tasks lack, its whole race gets them, and a note that says so.
    # That note must not turn up in the verdicts of other strategies.
    by_notes: dict[tuple[str, ...], list[Strategy]] = {}
    for strategy in sorted(plans, key=lambda strategy: plans[strategy].seconds, reverse=True):
        by_notes.setdefault(plans[strategy].notes, []).append(strategy)
    for strategies in by_notes.values():
        for start in range(0, len(strategies), MAX_LANES):
            yield strategies[start : start + MAX_LANES]
