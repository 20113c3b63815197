"""Check the settings that differ between workers that are started together."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from labkit.base import checks
from labkit.base.words import plural
from labkit.errors import UsageError


def roles(
    count: int,
    names: Sequence[str] | None,
    speed: float | Sequence[float],
    priority: int | Sequence[int] | None,
) -> list[dict[str, Any]]:
    """Return what differs between ``count`` workers: name (None: the next number), speed and priority."""
    checks.whole("The number of workers", count, 1, checks.MOST_WORKERS)
    if isinstance(names, str) or not isinstance(names, Sequence | None):
        raise checks.refused("names", names, "Pass a list of names, one for each worker.")
    each = {
        one: value if isinstance(value, Sequence) else [value] * count
        for one, value in (("name", names), ("speed", speed), ("priority", priority))
    }
    for noun, nouns, field in (
        ("name", "names", "names"),
        ("speed", "speeds", "speed"),
        ("priority", "priorities", "priority"),
    ):
        if len(each[noun]) != count:
            raise UsageError(
                f"You asked for {plural(count, 'worker')} but gave {plural(len(each[noun]), noun, nouns)}.",
                do=f"Pass one {noun} per worker, or leave out {field}=.",
                field=field,
            )
    return [dict(zip(each, values, strict=True)) for values in zip(*each.values(), strict=True)]
