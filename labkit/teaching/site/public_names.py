"""Find what the API reference documents: the public modules, their names, and the members of their classes."""

import enum
import functools
import importlib
import inspect
import json
import re
import sys
from annotationlib import Format, get_annotations
from typing import get_args

from sphinx.pycode import ModuleAnalyzer

from labkit.base.paths import ROOT

OVERVIEW = "docs/comparing/python.md"  # its last table is the only list of the public modules
# The start of a row in that table.
MODULE_CELL = re.compile(r"^\| `(?P<module>labkit[\w.]*)`", re.MULTILINE)
FOR_CONTRIBUTORS = ("architecture", "contributing")
# A fenced block, a span or an indented line of Markdown.
QUOTED_CODE = re.compile(r"^```.*?^```|`[^`\n]+`|^ {4}[^\n]+", re.MULTILINE | re.DOTALL)
MEMBER = re.compile(r"(?:\.|`|def )(\w+)")  # used, quoted or overridden


def public_modules() -> list[str]:
    """Return the names of the public modules, in the order of the manual's table."""
    return MODULE_CELL.findall((ROOT / OVERVIEW).read_text(encoding="utf-8"))


def exports(module_name: str) -> dict[str, object]:
    """Return the objects in a module's ``__all__`` by name, except for submodules."""
    module = importlib.import_module(module_name)
    values = {name: getattr(module, name) for name in module.__all__}
    return {name: value for name, value in values.items() if not inspect.ismodule(value)}


def is_constant(value: object) -> bool:
    """Return True for a value that can't have a docstring of its own, such as a number or a type alias."""
    has_source = inspect.isclass(value) or inspect.isfunction(value)
    return not (has_source and is_ours(value))


def is_ours(value: object) -> bool:
    """Return True if labkit defines this module, class or function."""
    module = inspect.getmodule(value)
    return module is not None and module.__name__.partition(".")[0] == "labkit"


def home_module(name: str, value: object, modules: list[str]) -> str:
    """Return the one of ``modules`` that documents a name, which several of them may export."""
    exporters = [module for module in modules if exports(module).get(name) is value]
    origin = f"{getattr(value, '__module__', '')}."
    parents = [module for module in exporters if origin.startswith(f"{module}.")]
    return max(parents or exporters, key=len)


@functools.cache
def code_of_the_manual() -> str:
    """Return the code in the README, the users' manual and the notebooks, including what their prose quotes."""
    pages = [page for page in (ROOT / "docs").rglob("*.md") if page.stem not in FOR_CONTRIBUTORS]
    prose = [page.read_text(encoding="utf-8") for page in (ROOT / "README.md", *pages)]
    code: list[str] = []
    for notebook in (ROOT / "notebooks").glob("*.ipynb"):
        for cell in json.loads(notebook.read_bytes())["cells"]:
            texts = code if cell["cell_type"] == "code" else prose
            texts.append("".join(cell["source"]))
    return "\n".join(code + QUOTED_CODE.findall("\n".join(prose)))


@functools.cache
def _members_in(text: str) -> frozenset[str]:
    return frozenset(MEMBER.findall(text))


def unlisted_results(function: object) -> set[type]:
    """Return the lab's classes that a function returns, but that the reference doesn't list."""
    annotation = get_annotations(function, format=Format.FORWARDREF).get("return")
    return _classes_in(annotation) - _listed_classes()


@functools.cache
def _listed_classes() -> set[type]:
    return {
        value for module in public_modules() for value in exports(module).values() if inspect.isclass(value)
    }


def _classes_in(annotation: object) -> set[type]:
    if inspect.isclass(annotation):
        return {annotation} if is_ours(annotation) else set()
    return {cls for argument in get_args(annotation) for cls in _classes_in(argument)}


def methods(cls: type) -> dict[str, object]:
    """Return the functions behind a class's methods and properties, including inherited ones, that users need.

    Those are the ones that the manual names, and the ones to which their docstrings or the class's own refer. One
    that returns an internal type is the lab's own, and the manual has its name in another meaning.
    """
    functions: dict[str, object] = {}
    for base in filter(is_ours, cls.__mro__):
        for name, member in vars(base).items():
            function = _function_of(member)
            is_public = not name.startswith("_") and getattr(function, "__name__", "") == name
            if is_public and is_ours(function) and not unlisted_results(function):
                functions.setdefault(name, function)
    used = functions.keys() & _members_in(code_of_the_manual())
    docstrings = [inspect.getdoc(value) or "" for value in (cls, *map(functions.get, used))]
    needed = used.union(*map(_members_in, docstrings))
    return {name: function for name, function in functions.items() if name in needed}


def attributes(cls: type) -> list[str]:
    """Return the members of an enum, or the public attributes that have a ``#:`` comment."""
    if issubclass(cls, enum.Enum):
        return [member.name for member in cls]
    return [
        name
        for base in filter(is_ours, cls.__mro__)
        for owner, name in _comments(base.__module__)
        if owner == base.__name__ and not name.startswith("_")
    ]


def constant_comment(name: str, value: object) -> list[str]:
    """Return the lines of the ``#:`` comment at a constant's definition, which may be in any loaded module."""
    for module_name, module in list(sys.modules.items()):
        has_constant = is_ours(module) and vars(module).get(name) is value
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
