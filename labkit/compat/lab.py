"""Accept the arguments of ``Lab``'s methods that take more than a new name."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from labkit.compat.aliases import replaces
from labkit.compat.comparison import with_distance
from labkit.lab.lab import Lab

replaces(Lab, "compare", "distance")(with_distance)


@replaces(Lab, "workers", "distance", "name")
def _workers(workers: Callable[..., Any], /, *args: Any, name: object = None, **options: Any) -> Any:
    """Accept ``distance``, and also ``name``, which never had any effect."""
    return with_distance(workers, *args, **options)
