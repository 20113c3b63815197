"""Restore what a comparison and its results could do in earlier releases."""

from __future__ import annotations

from pathlib import Path
from typing import Any

from labkit.compare.saving import save
from labkit.compare.strategy import Strategy
from labkit.compat.aliases import adds_to
from labkit.results.comparison import Comparison
from labkit.results.strategy_result import Result


@adds_to(Comparison)
class _Saving:
    def save(self: Any, directory: str | Path) -> list[Path]:
        """Call ``labkit.compare.save`` with this comparison."""
        return save(self, directory)


@adds_to(Result)
class _WithStrategy:
    @property
    def strategy(self: Any) -> Strategy:
        """The strategy that ``settings`` describes."""
        return Strategy.from_settings(self.settings)
