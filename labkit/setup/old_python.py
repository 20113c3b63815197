"""Tell someone whose Python is too old which command starts the lab with a newer one.

This file must run on Python 2.7 and every Python 3: ASCII only, no f-strings, no pathlib, and types in comments.
"""

# ruff: noqa: PTH117, PTH118, UP031

import os
import subprocess
import sys

MIN_VERSION = (3, 15)
VERSION = "%d.%d" % MIN_VERSION
WITH_UV = "uvx python@%s -m labkit" % VERSION
INSTALL_UV = "curl -LsSf https://astral.sh/uv/install.sh | sh"


def advice():  # type: () -> str
    """Return the message for a Python that is too old."""
    problem = "labkit needs Python %s or later, but this is Python %d.%d." % (
        (VERSION,) + sys.version_info[:2]
    )
    return problem + "\n%s:\n\n    %s\n" % _remedy()


def _remedy():  # type: () -> tuple[str, str]
    """Return an instruction and its command."""
    start = "Start the lab with this command, in its top folder"
    command = ["py", "-" + VERSION] if sys.platform == "win32" else ["python" + VERSION]
    python = _find_on_path(command[0])
    if python and is_supported([python] + command[1:]):
        return start, " ".join(command) + " -m labkit"
    if _find_on_path("uvx"):
        return start, WITH_UV
    if sys.platform == "win32":
        install = "Install it with this command or from python.org, and try again in a new terminal"
        return install, "winget install Python.Python." + VERSION
    install = "Run this in the lab's top folder. It installs uv, which downloads Python and starts the lab"
    return install, "%s && ~/.local/bin/%s" % (INSTALL_UV, WITH_UV)


def is_supported(python):  # type: (list[str]) -> bool
    """Return True if this command starts a Python that is new enough. An inactive pyenv shim doesn't."""
    check = "import sys; sys.exit(sys.version_info < %r)" % (MIN_VERSION,)
    try:
        subprocess.check_output(python + ["-S", "-c", check], stderr=subprocess.STDOUT)
    except (OSError, subprocess.CalledProcessError):
        return False
    return True


def _find_on_path(name):  # type: (str) -> str | None
    """Return a program's path. Relative folders are skipped, because the current folder may not be trustworthy."""
    for folder in os.environ.get("PATH", "").split(os.pathsep):
        path = os.path.join(folder, name + ".exe" if sys.platform == "win32" else name)
        if os.path.isabs(path) and os.access(path, os.X_OK):
            return path
    return None
