"""Let a module that has moved be imported, run and reached by its old path."""

from __future__ import annotations

import importlib
import importlib.util
import sys
from importlib.machinery import ModuleSpec
from types import CodeType, ModuleType
from typing import Any

from labkit.compat import renamed

_IN_SUBFOLDERS = {
    f"{subfolder.rpartition('.')[0]}.{module}": f"{subfolder}.{module}"
    for subfolder, modules in renamed.SUBFOLDERS.items()
    for module in modules.split()
}
#: The packages that have lost a submodule.
FORMER_PARENTS = {
    *renamed.FORMER_PACKAGES,
    *(name.rpartition(".")[0] for name in (*renamed.MODULES, *renamed.SUBFOLDERS)),
}


class _MovedModuleLoader:
    """Gives ``import old_name`` the module that replaced it, and ``python -m old_name`` that module's code."""

    def __init__(self, new_spec: ModuleSpec) -> None:
        self._new_spec = new_spec

    def create_module(self, spec: ModuleSpec) -> None:
        return None

    def exec_module(self, module: ModuleType) -> None:
        sys.modules[module.__name__] = importlib.import_module(self._new_spec.name)

    def get_code(self, old_name: str) -> CodeType:
        loader: Any = self._new_spec.loader
        code: CodeType = loader.get_code(self._new_spec.name)
        return code


def find_spec(name: str) -> ModuleSpec | None:
    """Return a spec that leads from a module's old name to the module, or None if this isn't an old name."""
    new_name = _new_name(name)
    new_spec = importlib.util.find_spec(new_name) if new_name else None
    if new_spec is None:
        return None
    loader: Any = _MovedModuleLoader(new_spec)  # importlib.abc.Loader would slow down every start
    return ModuleSpec(name, loader, origin=new_spec.origin)


def _new_name(name: str) -> str | None:
    """Return the name that a module has since it, or a package that contains it, was moved; None if it wasn't."""
    new_name = renamed.MODULES.get(name) or _IN_SUBFOLDERS.get(name)
    package, _, submodule = name.rpartition(".")
    if package and not new_name:
        new_package = renamed.FORMER_PACKAGES.get(package) or _new_name(package)
        new_name = new_package and f"{new_package}.{submodule}"
    return new_name and (_new_name(new_name) or new_name)


def add_former_submodules(package: ModuleType) -> None:
    """Make the submodules that a package has lost available as its attributes, as they were once imported."""
    fallback = vars(package).get("__getattr__")

    def look_up(name: str) -> Any:
        old_name = f"{package.__name__}.{name}"
        if not name.startswith("_") and find_spec(old_name):
            return importlib.import_module(old_name)
        if fallback is not None:
            return fallback(name)
        raise AttributeError(f"module {package.__name__!r} has no attribute {name!r}")

    vars(package)["__getattr__"] = look_up
    vars(package).setdefault("__path__", [])  # without which Python doesn't look for submodules
    # Importing a submodule sets the attribute of that name, which would replace a function such as ``judge``.
    for name in vars(package).keys() & set(getattr(package, "__all__", ())):
        old_name = f"{package.__name__}.{name}"
        if module := sys.modules.get(_new_name(old_name) or ""):
            sys.modules[old_name] = module
