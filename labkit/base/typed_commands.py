"""Write commands so that the user can paste them: for PowerShell on Windows, for a POSIX shell elsewhere.

Messages spell the lab's commands as the manual does, ``NAME=value python3 -m labkit ...``, and :func:`as_typed`
translates them when they are shown. Standard library only.
"""

import functools
import json
import logging
import os
import re
import shlex
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path
from urllib.parse import urlsplit

from labkit.base.location import INSTALLED, ROOT, base_python

PROBE_TIMEOUT = 10  # seconds for a Python on the PATH to say which one it is

_LAB_COMMAND = re.compile(
    r"(?<![\w/\\.-])(?P<variables>(?:[A-Z][A-Z0-9_]*=[^\s`'\"]+ )*)python3 -m labkit(?![\w-]|\.\w)"
)
# PowerShell splits an unquoted -option at a dot or a colon, but leaves an --option alone.
_POWERSHELL_BARE_WORD = re.compile(r"(?!-[^-].*[.:]|--%?$)[\w./\\:=+-]+", re.ASCII)
# PowerShell treats typographic single quotes like the ASCII one.
_POWERSHELL_QUOTE = re.compile("['\u2018-\u201b]")

_logger = logging.getLogger("labkit")


def as_typed(text: str) -> str:
    """Return the text with each ``NAME=value python3 -m labkit`` in the form that works in the user's terminal."""
    return _LAB_COMMAND.sub(_translate, text)


def _translate(command: re.Match[str]) -> str:
    variables = command["variables"]
    if sys.platform == "win32":
        assignments = (assignment.split("=", 1) for assignment in variables.split())
        variables = "".join(f"$env:{name} = {_powershell_string(value)}; " for name, value in assignments)
    return variables + lab_command()


def join_command(words: Sequence[str]) -> str:
    """Return a program and its arguments as one line, quoted for the user's shell."""
    line = " ".join(map(shell_word, words))
    # Without the call operator, PowerShell would take a quoted program for a string.
    return f"& {line}" if sys.platform == "win32" and line.startswith("'") else line


def shell_word(word: str) -> str:
    """Return one argument of a command, quoted if the user's shell needs that."""
    if sys.platform != "win32":
        return shlex.quote(word)
    return word if _POWERSHELL_BARE_WORD.fullmatch(word) else _powershell_string(word)


def _powershell_string(text: str) -> str:
    return "'" + _POWERSHELL_QUOTE.sub(r"\g<0>\g<0>", text) + "'"


def lab_command() -> str:
    """Return the shortest command that starts this lab, with this Python, from the current folder and PATH."""
    if INSTALLED:
        source = _uvx_source()
        if source:
            return join_command(["uvx", "--from", source, "labkit"])
        if _find_on_path("labkit"):
            return "labkit"
    return join_command([*_python_command(), "-m", "labkit"])


def _python_command() -> list[str]:
    """Return a name on the PATH that leads to this environment, or else the full path of a Python that does."""
    # At the top of a checkout, the Python that .venv was made from continues in .venv.
    base_works = _is_same_file(sys.prefix, ROOT / ".venv") and _is_same_file(os.curdir, ROOT)
    prefixes = [sys.prefix, sys.base_prefix] if base_works else [sys.prefix]
    for name, *options in _python_names():
        program = _find_on_path(name)
        prefix = _prefix_of(program, *options) if program else None
        if prefix and any(_is_same_file(prefix, wanted) for wanted in prefixes):
            return [name, *options]
    if base_works:
        return [base_python()]
    return [sys.executable]


def _python_names() -> list[list[str]]:
    """Return the commands that may start this Python, the most common first."""
    version = f"{sys.version_info[0]}.{sys.version_info[1]}"
    if sys.platform == "win32":
        return [["py"], ["python"], ["py", f"-{version}"], [f"python{version}"]]
    return [["python3"], ["python"], [f"python{version}"]]


def _find_on_path(name: str) -> str | None:
    """Return the program that a name starts. Unlike ``shutil.which``, PowerShell ignores the current folder."""
    suffixes = (".exe", ".bat", ".cmd") if sys.platform == "win32" else ("",)
    programs = (Path(folder, name + suffix) for folder in os.get_exec_path() for suffix in suffixes)
    return next((str(path) for path in programs if path.is_absolute() and os.access(path, os.X_OK)), None)


@functools.cache
def _prefix_of(*python: str) -> str | None:
    """Return the ``sys.prefix`` of a Python, or None if it doesn't run.

    Only running it can tell: launchers, pyenv's shims and the Microsoft Store's placeholder all look like a Python.
    """
    code = "import os, sys; sys.stdout.buffer.write(os.fsencode(sys.prefix))"
    try:
        answer = subprocess.run(
            [*python, "-I", "-c", code],
            stdin=subprocess.DEVNULL,
            capture_output=True,
            timeout=PROBE_TIMEOUT,
            check=True,
        )
        return os.fsdecode(answer.stdout)
    except OSError, ValueError, subprocess.SubprocessError:
        _logger.debug("Could not ask %s for its prefix", python[0], exc_info=True)
        return None


def _uvx_source() -> str | None:
    """Return what followed ``uvx --from`` if uvx started the lab, whose ``labkit`` is then not on the user's PATH."""
    in_lab_terminal = "LABKIT_SHELL_PATH" in os.environ
    in_cache = any(folder.name.startswith("archive-v") for folder in Path(sys.prefix).parents)
    if in_lab_terminal or not in_cache or "UV" not in os.environ:
        return None
    try:
        origin = json.loads(next(ROOT.glob("labkit-*.dist-info/direct_url.json")).read_bytes())
        address = urlsplit(str(origin["url"]))
    except StopIteration, OSError, ValueError, KeyError:
        _logger.debug("Could not read where the package came from", exc_info=True)
        return None
    if address.scheme != "ssh":  # a user name or password may be a token
        address = address._replace(netloc=address.netloc.rpartition("@")[2])
    source = address.geturl()
    if "vcs_info" in origin:
        revision = origin["vcs_info"].get("requested_revision")
        source = f"git+{source}@{revision}" if revision else f"git+{source}"
    if "subdirectory" in origin:
        source += f"#subdirectory={origin['subdirectory']}"
    return source


def _is_same_file(first: str | Path, second: str | Path) -> bool:
    try:
        return Path(first).samefile(second)
    except OSError:
        return False
