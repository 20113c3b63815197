"""Let a generated workload remember its options, so that a comparison can generate it again with other ones."""

import functools
import inspect
from annotationlib import Format
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any

from labkit.tasks.task import Task


@dataclass(frozen=True)
class Pattern:
    """The ``name`` of a function in ``WORKLOADS``, with all the ``options`` that it was called with."""

    name: str
    options: Mapping[str, Any]

    @property
    def is_random(self) -> bool:
        """True if another seed gives other tasks."""
        return "seed" in self.options


class _Generated(list[Task]):
    pattern: Pattern
    original: list[Task]


def remembered[**Options](make: Callable[Options, list[Task]]) -> Callable[Options, list[Task]]:
    """Decorate a function that generates a workload, so that ``pattern_of`` recognizes its result."""
    signature = inspect.signature(make, annotation_format=Format.STRING)

    @functools.wraps(make)
    def generate(*arguments: Options.args, **options: Options.kwargs) -> list[Task]:
        original = make(*arguments, **options)
        call = signature.bind(*arguments, **options)
        call.apply_defaults()
        tasks = _Generated(original)
        tasks.pattern = Pattern(make.__name__, call.arguments)
        tasks.original = original
        return tasks

    return generate


def pattern_of(workload: object) -> Pattern | None:
    """Return how a workload was generated, or None if it wasn't, or if it has been changed since."""
    if isinstance(workload, _Generated) and workload == workload.original:
        return workload.pattern
    return None
