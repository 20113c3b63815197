"""Find the Erlang that an installed RabbitMQ runs on, and Erlang's other programs. Standard library only."""

import os
import re
import sys
from collections.abc import Iterable, Iterator
from pathlib import Path

from labkit.base.log import ignoring

# Where Homebrew and the official packages put Erlang. A desktop's PATH may lack these.
PLACES = ("/usr/local/bin", "/opt/homebrew/bin", "/home/linuxbrew/.linuxbrew/bin", "/usr/bin")
BOOT_FILE = re.compile(r"""^CLEAN_BOOT_FILE=["']?(/[^"'\n]+)""", re.MULTILINE)


def for_rabbitmq(sbin: Path) -> Path | None:
    """Return the folder with the ``erl`` for the RabbitMQ whose scripts are in ``sbin``; None if there is none."""
    erl = _first_program("erl", _candidates(sbin))
    return erl.parent if erl else None


def program(erlang: Path, name: str) -> Path | None:
    """Return the path of a program such as ``epmd`` that belongs to the ``erl`` in the folder ``erlang``."""
    erl = _first_program("erl", [erlang])
    if erl is None:
        return None
    root = erl.resolve().parents[1]
    return _first_program(name, [erlang, *root.glob("erts-*/bin"), *root.glob("lib/erlang/erts-*/bin")])


def variables(erlang: Path) -> dict[str, str]:
    """Return the environment variables that make RabbitMQ's scripts use the ``erl`` in this folder."""
    path = os.pathsep.join([str(erlang), os.environ.get("PATH", os.defpath)])
    if sys.platform == "win32":
        return {"PATH": path, "ERLANG_HOME": str(erlang.parent)}
    return {"PATH": path}


def _candidates(sbin: Path) -> Iterator[Path]:
    # Homebrew may keep RabbitMQ's Erlang off the PATH, and writes its location into this script.
    with ignoring(OSError):
        script = (sbin / "rabbitmq-defaults").read_text(encoding="utf-8", errors="replace")
        if boot_file := BOOT_FILE.search(script):
            yield Path(boot_file[1]).parent
    if (sbin.parent.parent.parent / "conda-meta").is_dir():  # a conda environment, which may not be activated
        yield sbin.parents[1] / "erlang" / "bin"
    if home := os.environ.get("ERLANG_HOME"):
        yield Path(home.strip('"'), "bin")
    yield from (Path(folder) for folder in os.get_exec_path() if folder)
    yield from map(Path, PLACES)
    # A terminal that was open during the installation doesn't have ERLANG_HOME yet.
    for variable in ("ProgramW6432", "ProgramFiles"):
        if folder := os.environ.get(variable):
            yield Path(folder, "Erlang OTP", "bin")
            yield from sorted(Path(folder).glob("erl*/bin"), reverse=True)


def _first_program(name: str, folders: Iterable[Path]) -> Path | None:
    # shutil.which would also search the current folder on Windows.
    file_name = f"{name}.exe" if sys.platform == "win32" else name
    for folder in folders:
        if os.path.isfile(file := folder / file_name) and os.access(file, os.X_OK):  # noqa: PTH113 - never raises
            return file
    return None
