"""Write the lab's own files into ``.venv``, so that it works in any editor. Standard library only."""

from __future__ import annotations

import json
import os
from pathlib import Path

from labkit.base.log import ignoring
from labkit.base.shared_files import replace_file

HOOK_SOURCE = Path(__file__).with_name("venv_hook.py")
HOOK_MODULE = "_labkit_venv_hook"
# IPython reads this file in every kernel of the environment, no matter which program starts the kernel.
KERNEL_CONFIG_PATH = "etc/ipython/ipython_kernel_config.json"
KERNEL_CONFIG = {"IPKernelApp": {"extra_extensions": ["labkit.commands.lesson_kernel"]}}


def write(venv: Path, checkout: Path) -> None:
    """Make ``venv`` import labkit from ``checkout``, supply AMQP_URL, and prepare its kernels for the lessons.

    Only missing and outdated files are written. Raises OSError if that fails.
    """
    # The path is escaped because Python before 3.13 reads .pth files in the system's encoding.
    startup_code = f"import sys; sys.path.append({ascii(str(checkout))})\n"
    startup_code += f"import {HOOK_MODULE}; {HOOK_MODULE}.install()\n"
    for site in (*venv.glob("lib/python*/site-packages"), *venv.glob("Lib/site-packages")):
        _write_if_changed(site / f"{HOOK_MODULE}.py", HOOK_SOURCE.read_bytes())
        _write_if_changed(site / "labkit.pth", startup_code.encode("ascii"))
    _write_if_changed(venv / KERNEL_CONFIG_PATH, json.dumps(KERNEL_CONFIG).encode("ascii"))


def _write_if_changed(path: Path, content: bytes) -> None:
    """Replace the file in one step, because another Python may be starting right now."""
    with ignoring(FileNotFoundError):
        if path.read_bytes() == content:
            return
    path.parent.mkdir(parents=True, exist_ok=True)
    draft = path.with_name(f"{path.name}.{os.getpid()}")
    draft.write_bytes(content)
    replace_file(draft, path)
