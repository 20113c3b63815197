"""Let objects answer to the names that earlier releases had for their attributes and arguments.

Programs and notebooks that were written for those releases go on working; nothing in this package uses these names.
"""

from __future__ import annotations

import dataclasses
import functools
from collections.abc import Callable, Mapping
from operator import attrgetter
from typing import Any, TypeVar

C = TypeVar("C", bound=type)
F = TypeVar("F", bound=Callable[..., Any])


class _Alias:
    """Read and set another attribute, which may be one of an attribute: "_session.depth"."""

    def __init__(self, target: str | Callable[[Any], object]) -> None:
        self._target = target
        self._read = attrgetter(target) if isinstance(target, str) else target

    def __get__(self, instance: object, owner: type) -> object:
        if instance is not None:
            return self._read(instance)
        # Like a property, an alias for something that only instances have stands for itself on the class.
        if not isinstance(self._target, str) or "." in self._target:
            return self
        return getattr(owner, self._target, self)

    def __set__(self, instance: object, value: object) -> None:
        if not isinstance(self._target, str) or "." in self._target:
            raise AttributeError("This attribute cannot be set.")
        setattr(instance, self._target, value)


def earlier_names(**targets: str | Callable[[Any], object]) -> Callable[[C], C]:
    """Decorate a class: ``@earlier_names(away="down")`` lets ``snapshot.away`` be ``snapshot.down``.

    A function instead of a name gets the object and returns the attribute's value. The constructor of a dataclass
    accepts the earlier names of its fields, too.
    """

    def decorate(decorated: C) -> C:
        for name, target in targets.items():
            setattr(decorated, name, _Alias(target))
        if dataclasses.is_dataclass(decorated):
            _accept_earlier_fields(decorated, targets)
        return decorated

    return decorate


def earlier_arguments(**names: str) -> Callable[[F], F]:
    """Decorate a function: ``@earlier_arguments(grace="timeout")`` takes ``grace=3`` for ``timeout=3``."""

    def decorate(function: F) -> F:
        @functools.wraps(function)
        def call(*args: Any, **options: Any) -> Any:
            return function(*args, **{names.get(name, name): value for name, value in options.items()})

        call.earlier_arguments = names  # type: ignore[attr-defined]
        return call  # type: ignore[return-value]

    return decorate


def _accept_earlier_fields(cls: Any, targets: Mapping[str, object]) -> None:
    fields = {field.name for field in dataclasses.fields(cls)}
    renamed = {name: str(target) for name, target in targets.items() if target in fields}
    if renamed:
        cls.__init__ = earlier_arguments(**renamed)(cls.__init__)
