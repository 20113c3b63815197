"""Tell someone whose Python is too old which newer one they already have, or where to get one.

This file must run on Python 2.7 and every Python 3: ASCII only, no f-strings, no pathlib, and types in comments.
"""

# ruff: noqa: PTH110, PTH117, PTH118, PTH208, UP031

import os
import re
import subprocess
import sys

MIN_VERSION = (3, 15)
RECOMMENDED_VERSION = "3.15"

_PYTHON_NAME = re.compile(r"python(3(\.\d+)?)?(\.exe)?$", re.IGNORECASE)
_PLAIN_PATH = re.compile(r"[\w./\\:+-]+$")


def advice():  # type: () -> str
    """Return the message for a Python that is too old."""
    problem = "labkit needs Python %d.%d or later, but this is Python %d.%d." % (
        MIN_VERSION + tuple(sys.version_info[:2])
    )
    newer = _newest_python()
    if newer is None:
        return problem + "\n" + _where_to_get_one()
    version, command = newer
    return problem + "\nYou also have Python %d.%d. Use that instead:\n\n    %s -m labkit\n" % (
        version[0],
        version[1],
        command,
    )


def _where_to_get_one():  # type: () -> str
    if sys.platform == "win32":
        return (
            "Install a newer version from https://www.python.org/downloads/windows/, open a new terminal, and run:\n\n"
            "    py -m labkit\n"
        )
    if sys.platform == "darwin":
        return (
            "Install a newer version from https://www.python.org/downloads/macos/ or with `brew install python`,\n"
            "open a new terminal, and run:\n\n"
            "    python3 -m labkit\n"
        )
    with_uv = (
        "uv (https://docs.astral.sh/uv/) can install a newer version on any Linux distribution, without root:\n\n"
        "    uv python install %s\n"
        "    python%s -m labkit\n" % (RECOMMENDED_VERSION, RECOMMENDED_VERSION)
    )
    if any(os.path.exists(os.path.join(folder, "dnf")) for folder in _path_folders()):
        # Red Hat Enterprise Linux 8 and 9, their rebuilds, and Amazon Linux 2023.
        return (
            "Install a newer version alongside it:\n\n"
            "    sudo dnf install python3.12\n"
            "    python3.12 -m labkit\n\n"
            "Alternatively, " + with_uv
        )
    return with_uv


def _newest_python():  # type: () -> tuple[tuple[int, ...], str] | None
    """Return the version and the command of the newest Python on the PATH; None if none is new enough."""
    pythons = [(_version_of(arguments), command) for arguments, command in _candidates()]
    pythons = [python for python in pythons if python[0] >= MIN_VERSION]
    if not pythons:
        return None
    return max(pythons, key=lambda python: (python[0], -len(python[1])))


def _candidates():  # type: () -> list[tuple[list[str], str]]
    """Return the arguments that start each Python on the PATH, and what the user would type for it."""
    candidates = []
    seen = set()
    for folder in _path_folders():
        for name in _files_in(folder):
            path = os.path.join(folder, name)
            if name.lower() == "py.exe":
                candidates.append(([path, "-3"], "py -3"))
            elif _PYTHON_NAME.match(name):
                command = re.sub(r"\.exe$", "", name.lower())
                # A name leads to the first folder that has it, so the others need their full path.
                candidates.append(([path], _quoted(path) if command in seen else command))
                seen.add(command)
    return candidates


def _path_folders():  # type: () -> list[str]
    """Return the folders of the PATH, without relative ones: the current folder may not be trustworthy."""
    return [folder for folder in os.environ.get("PATH", "").split(os.pathsep) if os.path.isabs(folder)]


def _files_in(folder):  # type: (str) -> list[str]
    try:
        return sorted(os.listdir(folder))
    except OSError:
        return []


def _version_of(python):  # type: (list[str]) -> tuple[int, ...]
    """Return the major and minor version of a Python, or () if it doesn't run, like an inactive pyenv shim."""
    try:
        output = subprocess.check_output(python + ["--version"], stderr=subprocess.STDOUT)
    except (OSError, subprocess.CalledProcessError):
        return ()
    version = re.search(r"^Python (\d+)\.(\d+)", output.decode("ascii", "ignore"), re.MULTILINE)
    return tuple(int(number) for number in version.groups()) if version else ()


def _quoted(path):  # type: (str) -> str
    """Return a program's path as a command. An old Python can't import ``typed_commands``, which does this, too."""
    if _PLAIN_PATH.match(path):
        return path
    if sys.platform == "win32":
        return "& '%s'" % path.replace("'", "''")
    return "'%s'" % path.replace("'", "'\\''")
