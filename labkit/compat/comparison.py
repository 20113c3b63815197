"""Restore what a comparison and its results could do in earlier releases."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import labkit
from labkit.compat.aliases import adds_to
from labkit.results.comparisons.comparison import Comparison
from labkit.results.ranking.strategy_result import Result


@adds_to(Comparison)
class _Saving:
    def save(self: Any, directory: str | Path) -> list[Path]:
        """Call ``labkit.compare.save`` with this comparison."""
        return labkit.compare.save(self, directory)


@adds_to(Result)
class _WithStrategy:
    @property
    def strategy(self: Any) -> labkit.Strategy:
        """The strategy that ``settings`` describes."""
        return labkit.Strategy.from_settings(self.settings)
