"""Check the settings that differ between workers that are started together."""

from collections.abc import Iterable, Sequence
from typing import Any

from labkit.base import checks
from labkit.base.words import plural
from labkit.base.worker_names import worker_names
from labkit.errors import UsageError


def roles(
    count: int,
    names: Sequence[str] | None,
    speed: float | Sequence[float],
    priority: int | Sequence[int] | None,
    taken_names: Iterable[str],
) -> list[dict[str, Any]]:
    """Return what differs between ``count`` workers: name (None: the next number), speed and priority."""
    checks.whole("The number of workers", count, 1, checks.MOST_WORKERS)
    settings: dict[str, Sequence[object]] = {"name": [None] * count}
    if names is not None:
        settings["name"] = worker_names(count, names, taken_names)
    for field, plural_noun, value in (("speed", "speeds", speed), ("priority", "priorities", priority)):
        values = value if isinstance(value, Sequence) else [value] * count
        if len(values) != count:
            raise UsageError(
                f"You asked for {plural(count, 'worker')} but gave {plural(len(values), field, plural_noun)}.",
                do=f"Pass one {field} per worker, or leave out {field}=.",
                field=field,
            )
        settings[field] = values
    return [dict(zip(settings, role, strict=True)) for role in zip(*settings.values(), strict=True)]
