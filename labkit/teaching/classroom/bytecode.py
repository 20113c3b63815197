"""Compile the modules that servers and kernels import, before a class with sandboxes starts.

A sandbox can't save bytecode, so each of its programs would compile them again. Compiling every installed module
instead would take several times as long.
"""

import compileall
import importlib
import pkgutil
import subprocess
import sys
from pathlib import Path

from labkit.base.log import ignoring

PACKAGE = Path(__file__).resolve().parents[2]
# Importing these with their submodules also imports the libraries that lessons use.
LESSON_PACKAGES = ("labkit.lesson", "labkit.panels")
# What programs import only once they're running.
LATE_IMPORTS = (
    *(
        "jupyterhub.singleuser",
        "jupyterlab.labhubapp",
        "jupyter_lsp",
        "jupyter_server_terminals",
        "voila.app",
    ),
    *(
        "ipykernel.kernelapp",
        "ipykernel.debugger",
        "jedi",
        "matplotlib.pyplot",
        "matplotlib_inline",
        "pandas",
    ),
)


def compile_modules() -> None:
    """Write whatever bytecode is missing, in a separate process. Failures only make the servers slower."""
    subprocess.run([sys.executable, "-m", __name__], cwd=PACKAGE.parent, capture_output=True, check=False)


def _compile() -> None:
    compileall.compile_dir(PACKAGE, quiet=2)
    names = ["labkit.setup.fast_jupyter", *LATE_IMPORTS]
    for package in map(importlib.import_module, LESSON_PACKAGES):
        names += [module.name for module in pkgutil.walk_packages(package.__path__, f"{package.__name__}.")]
    for name in names:
        with ignoring(ImportError):
            importlib.import_module(name)


if __name__ == "__main__":
    _compile()
