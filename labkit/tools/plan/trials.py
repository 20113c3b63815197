"""Try a way of dispatching with teams of different sizes, each size once. Both kinds of plan get their numbers here."""

import itertools
from abc import ABC, abstractmethod
from collections.abc import Sequence
from typing import NamedTuple, Protocol

import numpy as np

from labkit.results.one_run.simulated import Replayed, Seconds
from labkit.tools.plan.search import smallest
from labkit.tools.plan.target import Target


class Judged(Protocol):
    """A team's result, of which a search needs to know only whether it meets the target."""

    @property
    def on_time(self) -> bool: ...


class Measures(NamedTuple):
    """What every plan wants to know about a replay. ``work`` is the time that all tasks took together."""

    waited_median: float
    waited_95: float
    waited_longest: float
    work: float
    total_time: float
    share_on_time: float
    waited_at_target: float
    on_time: bool


class Trials[Outcome: Judged | None](ABC):
    """The teams that one way of dispatching has been tried with. A subclass says how to simulate a team.

    Attributes:
        outcomes: The result for each number of workers that was tried, or None if that team is impossible.
        given_speeds: The speeds that are repeated to make up a team.
        target: The target for waiting times, or None.
    """

    def __init__(self, speeds: Sequence[float], target: Target | None) -> None:
        self.outcomes: dict[int, Outcome] = {}
        self.given_speeds = speeds
        self.target = target

    def speeds(self, workers: int) -> list[float]:
        """Return the speed of each of this many workers."""
        return team_speeds(self.given_speeds, workers)

    def trial(self, workers: int) -> Outcome:
        """Return the result with this many workers, and simulate them only the first time."""
        if workers not in self.outcomes:
            self.outcomes[workers] = self._run(workers)
        return self.outcomes[workers]

    def is_enough(self, workers: int) -> bool:
        """Return True if this many workers meet the target."""
        outcome = self.trial(workers)
        return outcome is not None and outcome.on_time

    def smallest_team(self, too_few: int, guess: int, limit: int, growth: int = 2) -> int | None:
        """Return a number of workers that meets the target while one fewer doesn't, or None if ``limit`` doesn't."""
        return smallest(self.is_enough, too_few, guess, limit, growth)

    @abstractmethod
    def _run(self, workers: int) -> Outcome:
        """Simulate this many workers, and return their result."""

    def _measure(self, replayed: Replayed, waits: Seconds) -> Measures:
        target = self.target
        share = target.share_on_time(waits) if target else 1.0
        return Measures(
            waited_median=float(np.median(waits)),
            waited_95=up_to(waits),
            waited_longest=float(waits.max()),
            work=float((replayed.finished - replayed.started).sum()),
            total_time=float(replayed.finished.max()),
            share_on_time=share,
            waited_at_target=up_to(waits, target.share) if target else 0.0,
            on_time=target is None or share >= target.share,
        )


def team_speeds(speeds: Sequence[float], workers: int) -> list[float]:
    """Return the speed of each of this many workers, repeating ``speeds`` as often as needed."""
    return list(itertools.islice(itertools.cycle(speeds), workers))


def waits_of(replayed: Replayed, arrivals: Seconds) -> Seconds:
    """Return how long each task waits from its arrival until a worker starts on it."""
    return np.maximum(replayed.started - arrivals, 0.0)


def up_to(waited: Seconds, share: float = 0.95) -> float:
    """Return the time that this share of the tasks do not exceed."""
    return float(np.quantile(waited, share, method="inverted_cdf"))
