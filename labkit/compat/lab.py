"""Accept the arguments of ``Lab``'s methods that take more than a new name."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from labkit.compat.aliases import replaces
from labkit.lab.lab import Lab


def with_distance(
    function: Callable[..., Any], /, *args: Any, distance: object = None, **options: Any
) -> Any:
    """Call the function, passing ``distance`` as ``latency`` unless it is None."""
    if distance is not None:
        options["latency"] = distance
    return function(*args, **options)


replaces(Lab, "compare", "distance")(with_distance)


@replaces(Lab, "workers", "distance", "name")
def _workers(workers: Callable[..., Any], /, *args: Any, name: object = None, **options: Any) -> Any:
    """Accept ``distance``, and also ``name``, which never had any effect."""
    return with_distance(workers, *args, **options)
