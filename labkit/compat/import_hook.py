"""Add the old names to each module of the package as soon as it has been imported."""

from __future__ import annotations

import importlib
import sys
from collections.abc import Sequence
from importlib.machinery import ModuleSpec, PathFinder
from types import ModuleType
from typing import Any

from labkit.compat import moved_modules, renamed
from labkit.compat.aliases import alias_arguments, alias_attributes, alias_names


class _OldNamesLoader:
    """Loads a module with the loader that Python chose, such as that of a zip file, and then adds its old names."""

    def __init__(self, loader: Any) -> None:
        self._loader = loader

    def __getattr__(self, name: str) -> Any:
        # Tracebacks, runpy and importlib.resources ask a module's loader for its source and its files.
        return getattr(object.__getattribute__(self, "_loader"), name)

    def exec_module(self, module: ModuleType) -> None:
        self._loader.exec_module(module)
        add_old_names(module)


class _Finder:
    """Handles the modules that ``renamed`` mentions, and leaves all others to Python."""

    def __init__(self) -> None:
        owners = [*renamed.ATTRIBUTES, *renamed.ARGUMENTS]
        self._modules = {
            *renamed.NAMES,
            *renamed.EXTENSIONS,
            *moved_modules.FORMER_PARENTS,
            *(owner.partition(":")[0] for owner in owners),
        }

    def find_spec(
        self, name: str, path: Sequence[str] | None, target: ModuleType | None = None
    ) -> ModuleSpec | None:
        if spec := moved_modules.find_spec(name):
            return spec
        if name not in self._modules:
            return None
        spec = PathFinder.find_spec(name, path, target)
        if spec is not None and spec.loader is not None:
            wrapper: Any = _OldNamesLoader(spec.loader)
            spec.loader = wrapper
        return spec


def install() -> None:
    """Add the old names to ``labkit`` itself, and to every module of it that is imported from now on."""
    sys.meta_path.insert(0, _Finder())
    add_old_names(sys.modules["labkit"])


def add_old_names(module: ModuleType) -> None:
    """Add everything that ``renamed`` lists for this module."""
    if module.__name__ in moved_modules.FORMER_PARENTS:
        moved_modules.add_former_submodules(module)
    if module.__name__ in renamed.EXTENSIONS:
        importlib.import_module(renamed.EXTENSIONS[module.__name__])
    prefix = f"{module.__name__}:"
    for function, arguments in renamed.ARGUMENTS.items():
        if function.startswith(prefix):
            owner, _, name = function.removeprefix(prefix).rpartition(".")
            alias_arguments(getattr(module, owner) if owner else module, name, arguments)
    for cls, attributes in renamed.ATTRIBUTES.items():
        if cls.startswith(prefix):
            alias_attributes(getattr(module, cls.removeprefix(prefix)), attributes)
    if module.__name__ in renamed.NAMES:
        alias_names(module, renamed.NAMES[module.__name__])
