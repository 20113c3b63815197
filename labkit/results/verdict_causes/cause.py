"""Tie a cause to the strategies of a comparison that it applies to."""

from dataclasses import dataclass

from labkit.base.words import MAX_NAMED, some
from labkit.results.finding import Finding
from labkit.results.phrases import quoted


@dataclass(frozen=True)
class Cause(Finding):
    """A ``finding``, whose text is a clause, in the runs of these ``strategies``."""

    strategies: tuple[str, ...]
    finding: Finding

    def text(self) -> str:
        names = some([quoted(name) for name in self.strategies], MAX_NAMED)
        return f"With {names}, {self.finding.text()}"


def attributed(strategy: str, finding: Finding | None) -> Cause | None:
    """Return a finding as a cause in one strategy's run, or None if there is no finding."""
    return None if finding is None else Cause((strategy,), finding)
