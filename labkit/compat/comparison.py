"""Restore what a comparison and its results could do in earlier releases."""

from __future__ import annotations

import importlib
from collections.abc import Callable
from pathlib import Path
from typing import Any

from labkit.compare.saving import save
from labkit.compare.strategy import Strategy
from labkit.compat.aliases import adds_to, replaces
from labkit.results.comparison import Comparison
from labkit.results.strategy_result import Result


def with_distance(
    function: Callable[..., Any], /, *args: Any, distance: object = None, **options: Any
) -> Any:
    """Call the function, passing ``distance`` as ``latency`` unless it is None."""
    if distance is not None:
        options["latency"] = distance
    return function(*args, **options)


# In the package, the function `compare` hides the module of the same name.
replaces(importlib.import_module("labkit.compare.compare"), "compare", "distance")(with_distance)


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
