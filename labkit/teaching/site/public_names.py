"""Find what the API reference documents: the public modules, their names, and the members of their classes."""

import enum
import functools
import importlib
import inspect
import re
import sys

from sphinx.pycode import ModuleAnalyzer

from labkit.base.paths import ROOT

OVERVIEW = "docs/comparing/python.md"  # its last table is the only list of the public modules
# The start of a row in that table.
MODULE_CELL = re.compile(r"^\| `(?P<module>labkit[\w.]*)`", re.MULTILINE)


def public_modules() -> list[str]:
    """Return the names of the public modules, in the order of the manual's table."""
    return MODULE_CELL.findall((ROOT / OVERVIEW).read_text(encoding="utf-8"))


def exports(module_name: str) -> dict[str, object]:
    """Return the objects in a module's ``__all__`` by name, except for old names and submodules."""
    module = importlib.import_module(module_name)
    old_names = getattr(module, "__old_names__", ())
    values = {name: getattr(module, name) for name in module.__all__ if name not in old_names}
    return {name: value for name, value in values.items() if not inspect.ismodule(value)}


def is_constant(value: object) -> bool:
    """Return True for a value that can't have a docstring of its own, such as a number or a type alias."""
    has_source = inspect.isclass(value) or inspect.isfunction(value)
    return not (has_source and is_current(value))


def is_current(value: object) -> bool:
    """Return True if labkit defines this module, class or function, and not just to support an old name."""
    module = inspect.getmodule(value)
    parts = module.__name__.split(".") if module else []
    return parts[:1] == ["labkit"] and "compat" not in parts


def home_module(name: str, value: object, modules: list[str]) -> str:
    """Return the one of ``modules`` that documents a name, which several of them may export."""
    exporters = [module for module in modules if exports(module).get(name) is value]
    origin = f"{getattr(value, '__module__', '')}."
    parents = [module for module in exporters if origin.startswith(f"{module}.")]
    return max(parents or exporters, key=len)


def methods(cls: type) -> dict[str, object]:
    """Return the functions behind a class's public methods and properties, including inherited ones."""
    functions: dict[str, object] = {}
    for base in filter(is_current, cls.__mro__):
        for name, member in vars(base).items():
            function = _function_of(member)
            # An alias has another name than its function.
            if (
                not name.startswith("_")
                and getattr(function, "__name__", "") == name
                and is_current(function)
            ):
                functions.setdefault(name, function)
    return functions


def attributes(cls: type) -> list[str]:
    """Return the members of an enum, or the public attributes that have a ``#:`` comment."""
    if issubclass(cls, enum.Enum):
        return [member.name for member in cls]
    return [
        name
        for base in filter(is_current, cls.__mro__)
        for owner, name in _comments(base.__module__)
        if owner == base.__name__ and not name.startswith("_")
    ]


def constant_comment(name: str, value: object) -> list[str]:
    """Return the lines of the ``#:`` comment at a constant's definition, which may be in any loaded module."""
    for module_name, module in list(sys.modules.items()):
        has_constant = is_current(module) and vars(module).get(name) is value
        if has_constant and (lines := _comments(module_name).get(("", name))):
            return lines
    return []


def _comments(module_name: str) -> dict[tuple[str, str], list[str]]:
    """Return a module's ``#:`` comments by class name ("" at the top level) and attribute name."""
    return ModuleAnalyzer.for_module(module_name).find_attr_docs()


def _function_of(member: object) -> object:
    if isinstance(member, property):
        return member.fget
    if isinstance(member, functools.cached_property):
        return member.func
    if isinstance(member, classmethod | staticmethod):
        return member.__func__
    return member if inspect.isfunction(member) else None
