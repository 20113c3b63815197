"""Let a package offer names whose modules are imported on first use."""

import pkgutil
import sys
from collections.abc import Callable, Mapping
from typing import Any

from labkit.base.location import INSTALLED

_IN_A_CLONE = "Run `python3 -m labkit shell`, which installs the lab's packages, and start Python there."
_WHEN_INSTALLED = (
    "Install the full labkit package; the minimal package (without JupyterLab) doesn't include this"
    " dependency."
)


def lazy_attributes(package: str, targets: Mapping[str, str]) -> Callable[[str], Any]:
    """Return a ``__getattr__`` for the package that imports each name from its target, "module:attribute".

    The package also gets a ``__dir__``, so that tab completion offers those names.
    """
    if package in sys.modules:  # a build runs labkit/__init__.py for its version without importing it
        namespace = vars(sys.modules[package])
        namespace["__dir__"] = lambda: sorted({*namespace, *targets})

    def import_attribute(name: str) -> Any:
        if name not in targets:
            raise AttributeError(f"module {package!r} has no attribute {name!r}")
        try:
            return pkgutil.resolve_name(targets[name])
        except ModuleNotFoundError as error:
            advice = _WHEN_INSTALLED if INSTALLED else _IN_A_CLONE
            message = (
                f"{package}.{name} needs the package {error.name}, which isn't installed in this Python environment."
                f" {advice}"
            )
            raise ModuleNotFoundError(message, name=error.name) from error

    return import_attribute
