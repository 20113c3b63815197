"""Make modules, classes and functions answer to their old names."""

from __future__ import annotations

import functools
import pkgutil
from collections.abc import Callable, Mapping
from operator import attrgetter
from types import ModuleType
from typing import Any, TypeVar

Class = TypeVar("Class", bound=type)


class _Alias:
    """Reads and sets another attribute. A dotted path, such as "_session.depth", can only be read."""

    def __init__(self, target: str) -> None:
        self._target = target
        self._read = attrgetter(target)

    def __get__(self, instance: object, owner: type) -> object:
        if instance is not None:
            return self._read(instance)
        # Like a property, an alias for something that only instances have stands for itself on the class.
        return getattr(owner, self._target, self)

    def __set__(self, instance: object, value: object) -> None:
        if "." in self._target:
            raise AttributeError("This attribute is read-only.")
        setattr(instance, self._target, value)


def alias_names(module: ModuleType, targets: Mapping[str, str]) -> None:
    """Give a module old names. Each target is another name in the module, or "module:name"."""
    fallback = vars(module).get("__getattr__")

    def look_up(name: str) -> Any:
        if name in targets:
            target = targets[name]
            return pkgutil.resolve_name(target) if ":" in target else getattr(module, target)
        if fallback is not None:
            return fallback(name)
        raise AttributeError(f"module {module.__name__!r} has no attribute {name!r}")

    # The API reference leaves out `__old_names__`, but `from module import *` has to provide them.
    vars(module).update(__getattr__=look_up, __old_names__=frozenset(targets))
    if "__all__" in vars(module):
        module.__all__.extend(targets)


def alias_attributes(cls: type, targets: Mapping[str, str]) -> None:
    """Give a class old attributes. The constructor of a dataclass accepts the old names of its fields too."""
    for name, target in targets.items():
        setattr(cls, name, _Alias(target))
    fields = getattr(cls, "__dataclass_fields__", ())
    renamed_fields = {name: target for name, target in targets.items() if target in fields}
    if renamed_fields:
        alias_arguments(cls, "__init__", renamed_fields)


def alias_arguments(owner: type | ModuleType, name: str, targets: Mapping[str, str]) -> None:
    """Make a function or method of ``owner`` accept the old names of its keyword arguments."""
    original = vars(owner)[name]
    is_descriptor = isinstance(original, classmethod | staticmethod)
    function = original.__func__ if is_descriptor else original

    @functools.wraps(function)
    def call(*args: Any, **options: Any) -> Any:
        # If both names are given, the old one wins: `dataclasses.replace` also passes each field's current value.
        for old_name in [keyword for keyword in options if keyword in targets]:
            options[targets[old_name]] = options.pop(old_name)
        return function(*args, **options)

    vars(call)["earlier_arguments"] = {**getattr(function, "earlier_arguments", {}), **targets}
    setattr(owner, name, type(original)(call) if is_descriptor else call)


def adds_to(target: type) -> Callable[[Class], Class]:
    """Decorate a class to copy its methods and attributes to ``target``."""

    def copy_members(source: Class) -> Class:
        for name, member in vars(source).items():
            if not name.startswith("__"):
                setattr(target, name, member)
        return source

    return copy_members


def replaces(
    owner: type | ModuleType, name: str, *removed_arguments: str
) -> Callable[[Callable[..., Any]], None]:
    """Decorate a function that stands in for a method or function of ``owner``, to accept arguments it has lost.

    The stand-in gets the original as its first argument. The original's signature and docstring are kept.
    """

    def replace(adapter: Callable[..., Any]) -> None:
        method = getattr(owner, name)

        @functools.wraps(method)
        def call(*args: Any, **options: Any) -> Any:
            return adapter(method, *args, **options)

        vars(call)["removed_arguments"] = removed_arguments
        setattr(owner, name, call)

    return replace
