"""Write the lab's own files into ``.venv``, so that it works in any editor. Standard library only."""

import json
import os
import shlex
import sys
from pathlib import Path

from labkit.base.log import ignoring
from labkit.base.shared_files import write_if_changed

HOOK_SOURCE = Path(__file__).with_name("venv_hook.py")
HOOK_MODULE = "_labkit_venv_hook"
HOOK_CALL = f"import {HOOK_MODULE}; {HOOK_MODULE}.install()\n"
IMPORT_SOURCE = Path(__file__).with_name("checkout_import.py")
IMPORT_FILE = "labkit.py"
# IPython reads this file in every kernel of the environment, no matter which program starts the kernel.
KERNEL_CONFIG_PATH = "etc/ipython/ipython_kernel_config.json"
KERNEL_CONFIG = {"IPKernelApp": {"extra_extensions": ["labkit.commands.lesson_kernel"]}}


def write(venv: Path, checkout: Path) -> None:
    """Make ``venv`` import labkit from ``checkout``, supply AMQP_URL, and prepare its kernels for the lessons.

    It also gets the ``labkit`` command. Only missing and outdated files are written. Raises OSError if that fails.
    """
    # Type checkers need the checkout on the path. It's escaped because a folder's name may not be valid UTF-8.
    startup_code = f"import sys; sys.path.append({ascii(str(checkout))})\n{HOOK_CALL}"
    for site in site_folders(venv):
        write_if_changed(site / IMPORT_FILE, import_code(checkout))
        write_if_changed(site / f"{HOOK_MODULE}.py", HOOK_SOURCE.read_bytes())
        # Python skips the first if it's hidden, and the second if its distribution has one too, as Homebrew's does.
        write_if_changed(site / "labkit.pth", startup_code.encode("ascii"))
        if not (site / "sitecustomize.py").exists():
            write_if_changed(site / "sitecustomize.py", HOOK_CALL.encode("ascii"))
    write_if_changed(venv / KERNEL_CONFIG_PATH, json.dumps(KERNEL_CONFIG).encode("ascii"))
    if sys.platform != "win32":
        _write_command(venv / "bin")


def _write_command(programs: Path) -> None:
    """Add the ``labkit`` command that pip would have installed, so that it works in the lab's terminals."""
    command = programs / "labkit"
    if not os.access(command, os.X_OK):
        python = shlex.quote(str(programs / "python"))
        write_if_changed(command, os.fsencode(f'#!/bin/sh\nexec {python} -m labkit "$@"\n'))
        command.chmod(0o755)


def site_folders(venv: Path) -> list[Path]:
    """Return the folders in which a virtual environment keeps its packages."""
    return [*venv.glob("lib/python*/site-packages"), *venv.glob("Lib/site-packages")]


def import_code(checkout: Path) -> bytes:
    """Return the content of an ``IMPORT_FILE`` that imports labkit from this checkout."""
    return IMPORT_SOURCE.read_bytes().replace(b'CHECKOUT = ""', _assignment(checkout))


def imports_checkout(site: Path, checkout: Path) -> bool:
    """Return True if this folder of packages imports labkit from the checkout."""
    with ignoring(OSError):
        return _assignment(checkout) in (site / IMPORT_FILE).read_bytes()
    return False


def _assignment(checkout: Path) -> bytes:
    return f"CHECKOUT = {str(checkout.resolve())!a}".encode("ascii")
