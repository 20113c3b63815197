"""Name the goals that a comparison can have."""

from typing import Literal, get_args

from labkit.base import checks

Focus = Literal["time", "finish", "class", "key", "order", "safety"]
FOCUSES: tuple[Focus, ...] = get_args(Focus)


def checked_deadline(deadline: object) -> float | None:
    """Return a deadline in seconds, or None. Raise UsageError for anything but a positive number."""
    return None if deadline is None else checks.number("deadline", deadline, above=0, unit="seconds")
