"""Turn a file or a command into the words that start it, so that the same command works on every system.

On Windows, "python" and "python3" both mean the ``python`` on the PATH. If there is none, or it's only the Microsoft
Store shortcut, the lab uses its own Python.
"""

import os
import re
import shutil
import sys
from collections.abc import Sequence
from pathlib import Path

from labkit.base import checks
from labkit.base.log import ignoring
from labkit.base.redaction import Command
from labkit.errors import UsageError

WINDOWS = sys.platform == "win32"
WINDOWS_EXTENSIONS = (".com", ".exe", ".bat", ".cmd")  # what Windows can start without a shell
STORE_ALIASES = "windowsapps"  # the folder whose python.exe may only open the Microsoft Store
OTHER_THREADS = re.compile(r"thread|concurrent|asyncio|multiprocessing", re.IGNORECASE)

# The names of the programs that the notebook in this process saves with %%keep.
kept_names: set[str] = set()


def command_line(command: object, arguments: Sequence[object]) -> list[str]:
    """Return the words of a command with its arguments. A ``.py`` file runs with this Python.

    UsageError if the file or the command does not exist, or if ``command`` is neither a file nor a list.
    """
    if isinstance(command, str | Path):
        file = with_extension(Path(command))
        if not command or not file.is_file():
            do = "Check the path. To run a command with arguments, pass a list such as ['node', 'worker.js']."
            raise UsageError(
                f"There is no file named {Command(str(command))!r} in {Path.cwd()}.", do=do, field="command"
            )
        words: list[object] = [console_python(), file] if file.suffix == ".py" else [file.absolute()]
    elif isinstance(command, Sequence) and not isinstance(command, bytes) and command:
        words = list(command)
    else:
        raise checks.refused("command", command, "Use a file name, or a list such as ['node', 'worker.js'].")
    if isinstance(arguments, str | bytes) or not isinstance(arguments, Sequence):
        raise checks.refused("arguments", arguments, "Pass the arguments as a list.")
    words += arguments
    for word in words:
        if not isinstance(word, str | Path | int | float) or "\0" in str(word):
            raise checks.refused("An argument of the command", word, "Use a string, a path or a number.")
    found = list(map(str, words))
    executable = find_executable(found[0])
    if executable is None:
        if Path(found[0]).is_file():
            what = f"{found[0]} can't be run, because it's neither a .py file nor executable."
            do = "Make it executable, or put its interpreter first, as in ['node', 'worker.js']."
            raise UsageError(what, do=do, field="command")
        do = "Check the spelling, and make sure that the command is installed and on your PATH."
        raise UsageError(f"The command {Command(found[0])!r} wasn't found.", do=do, field="command")
    return [executable, *found[1:]]


def works_one_by_one(command: Sequence[str]) -> bool:
    """Return True for a Python script that starts no threads: pika calls its callbacks one after the other."""
    source = source_of(command)
    return "pika" in source and not OTHER_THREADS.search(source)


def script_of(command: Sequence[str]) -> Path:
    """Return the Python script that a command runs, or an empty path if it runs something else."""
    script = Path(command[1]) if len(command) > 1 else Path()
    return script if script.suffix == ".py" and script.is_file() else Path()


def source_of(command: Sequence[str]) -> str:
    """Return the code of the Python script that a command runs, or "" if it runs something else."""
    script = script_of(command)
    return script.read_text(encoding="utf-8", errors="replace") if script.name else ""


def console_python() -> str:
    """Return the path of this Python. For ``pythonw.exe``, which can't receive Ctrl-C, return ``python.exe``."""
    python = Path(sys.executable)
    if python.name.lower() == "pythonw.exe":
        return str(python.with_name("python.exe"))
    return sys.executable


def with_extension(file: Path) -> Path:
    """Return the file itself, or on Windows ``worker.exe`` for a ``worker`` that doesn't exist."""
    if WINDOWS and not file.exists():
        for extension in WINDOWS_EXTENSIONS:
            if (executable := Path(f"{file}{extension}")).is_file():
                return executable
    return file


def find_executable(word: str) -> str | None:
    """Return what to start for the first word of a command, or None if there is no such executable.

    On Windows that's a full path. Left to itself, Windows wouldn't find ``npm.cmd`` for "npm", and it would take
    "python" from the folder of the base interpreter, which doesn't have the virtual environment's packages.
    """
    if not WINDOWS:
        return word if shutil.which(word) else None
    # Virtual environments and python.org's installer have no python3.exe.
    if word.lower() in ("python", "python3"):
        python = _search_windows("python")
        if python is None or python.parent.name.lower() == STORE_ALIASES:
            return console_python()
        return str(python)
    executable = _search_windows(word)
    return None if executable is None else str(executable)


def _search_windows(word: str) -> Path | None:
    """Return the first match in the current folder or on the PATH, as cmd.exe does."""
    names = [word + extension for extension in WINDOWS_EXTENSIONS]
    if word.lower().endswith(WINDOWS_EXTENSIONS):
        names = [word]
    folders = [os.curdir]
    if Path(word).name == word:
        folders += os.get_exec_path()
    for folder in folders:
        for name in names:
            file = Path(folder.strip('"'), name)
            with ignoring(OSError):  # the PATH may name a folder that this user can't read
                if file.is_file():
                    return file.absolute()
    return None
