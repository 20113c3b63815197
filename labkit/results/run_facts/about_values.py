"""Read values from a run's ``about``, where a file or a user may have put anything."""

import math
from collections.abc import Mapping
from typing import Any, TypeGuard

from labkit.results.phrases import one_line


def is_number(value: object) -> TypeGuard[float]:
    """Return True for a finite number."""
    return isinstance(value, int | float) and math.isfinite(value)


def is_true(value: object) -> bool:
    """Return True only for True itself."""
    return value is True


def as_list(value: object) -> list[Any]:
    """Return the value if it is a list, or else an empty list."""
    return value if isinstance(value, list) else []


def as_mapping(value: object) -> Mapping[str, Any]:
    """Return the value if it is a mapping, or else an empty one."""
    return value if isinstance(value, Mapping) else {}


def as_mappings(value: object) -> dict[str, Mapping[str, Any]]:
    """Return a mapping of mappings."""
    return {name: as_mapping(item) for name, item in as_mapping(value).items()}


def as_text(value: object) -> str:
    """Return a string as one line, and "" for anything else."""
    return one_line(value) if isinstance(value, str) else ""


def as_texts(value: object) -> tuple[str, ...]:
    """Return the strings in a list, each as one line."""
    return tuple(filter(None, map(as_text, as_list(value))))


def as_sentences(value: object) -> tuple[str, ...]:
    """Return the strings in a list, or a single string, each once and ending with a period."""
    items = value if isinstance(value, list | tuple) else [value]
    texts = [as_text(item).rstrip(".!? ") for item in items]
    return tuple(dict.fromkeys(f"{text}." for text in texts if text))


def as_time(value: object) -> float:
    """Return the value if it is a number, or else infinity."""
    return value if is_number(value) else math.inf


def as_positive(value: object) -> float:
    """Return the value if it is a positive number, or else 0."""
    return max(0.0, value) if is_number(value) else 0.0


def as_numbers(value: object) -> dict[str, float]:
    """Return a mapping's entries that are positive numbers."""
    return {name: number for name, number in as_mapping(value).items() if as_positive(number)}
