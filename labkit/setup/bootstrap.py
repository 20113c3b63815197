"""Provide the packages that the lab needs, on a fresh machine and after every update. Standard library only.

:func:`ensure_environment` continues in an interpreter that has them: this one, or that of ``.venv``, which it makes and
updates in a clone. For an installed package, pip or uv has installed them already.

A stamp in ``.venv`` has its Python version, folder and requirements. If it is empty, ``.venv`` is incomplete, and
is made again. A ``.venv`` without a stamp is the user's. The lab uses it if the user has installed this checkout there,
and otherwise keeps it under another name.
"""

import contextlib
import errno
import importlib
import json
import os
import re
import shutil
import site
import subprocess
import sys
from collections.abc import Callable, Iterable, Sequence
from pathlib import Path
from typing import Any, NoReturn
lazy import tomllib
lazy from importlib import metadata

from labkit.base import file_lock, run_command
from labkit.base.location import SERVES, base_python
from labkit.base.log import ignoring, logger
from labkit.base.paths import INSTALLED, ROOT, backup_path, require_trusted_owner, state_path
from labkit.base.progress import say as say
from labkit.base.typed_commands import join_command
from labkit.errors import SetupError
from labkit.setup import consent, old_python, python_packages, venv_files

STATE = state_path()
VENV = ROOT / ".venv"
VENV_PYTHON = VENV / ("Scripts/python.exe" if sys.platform == "win32" else "bin/python")
STAMP = VENV / "labkit.json"
LOCK = ROOT / ".labkit" / "setup.lock"
REQUIREMENTS = "requirements.txt"
TEST_REQUIREMENTS = "tests/requirements.txt"
CLASS_REQUIREMENTS = "labkit/teaching/classroom/requirements.txt"
SITE_REQUIREMENTS = "labkit/teaching/site/requirements.txt"
ROOM_NEEDED = 1_000_000_000  # bytes: .venv takes 0.4 GB, and RabbitMQ blocks publishers on a full disk


def missing(files: Iterable[str]) -> list[str]:
    """Return the requirements in ``files`` that this interpreter lacks or has in another version."""
    not_installed = [file for file in files if not (INSTALLED and file == REQUIREMENTS)]
    return _unmet(python_packages.requirements_in(not_installed))


def unsupported_packages() -> list[str]:
    """Return the unmet pins of the packages that this interpreter lacks, or has outside pyproject.toml's ranges."""
    pins = missing([REQUIREMENTS])
    if not pins or not (ranges := _supported_ranges()):
        return pins
    unmet = _unmet(ranges)
    names = {_package_name(requirement) for requirement in unmet}
    return [pin for pin in pins if _package_name(pin) in names] or unmet


def _supported_ranges() -> list[str]:
    """Return the dependencies in pyproject.toml, or an empty list if it's missing."""
    with ignoring(FileNotFoundError), (ROOT / "pyproject.toml").open("rb") as file:
        return list(tomllib.load(file)["project"]["dependencies"])
    return []


def _package_name(requirement: str) -> str:
    return re.split(r"[^\w.-]", requirement)[0]


def _unmet(wanted: list[str]) -> list[str]:
    try:
        from packaging.requirements import Requirement
    except ImportError:  # JupyterLab needs it, so that is missing, too
        return wanted
    absent = []
    for one in map(Requirement, wanted):
        if one.marker is None or one.marker.evaluate():
            try:
                if not one.specifier.contains(metadata.version(one.name)):
                    absent.append(str(one))
            except metadata.PackageNotFoundError:
                absent.append(str(one))
    return absent


def make_importable() -> None:
    """Make labkit importable for the programs that this one starts, whatever their folder."""
    if not INSTALLED and not inside_venv():
        others = os.environ.get("PYTHONPATH")
        os.environ["PYTHONPATH"] = f"{ROOT}{os.pathsep}{others}" if others else str(ROOT)


def ensure_environment(
    argv: Sequence[str],
    *,
    also: Sequence[str] = (),
    beside: Callable[[], object] = lambda: None,
    unfinished: contextlib.ExitStack | None = None,
) -> None:
    """Return in an interpreter that has the requirements. If this one lacks them, continue in that of ``.venv``.

    ``argv`` are the arguments of ``python -m labkit`` for the other interpreter; ``also`` names files with more
    requirements. ``beside`` is work that needs no packages and is done while they are installed. If there
    is a stack for ``unfinished`` work, that work may go on after the return, and closing the stack waits for it. Raises
    :class:`SetupError` if the packages cannot be installed, or if the state folder belongs to another user.
    """
    require_trusted_owner(state_path())
    # Container images set it. Then every program would compile its 1,500 modules again, for half of its start.
    os.environ.pop("PYTHONDONTWRITEBYTECODE", None)
    if os.environ.get(SERVES) == sys.executable:
        return
    if INSTALLED:
        _install_more(also, argv)
        return
    files = [REQUIREMENTS, *also]
    inside = inside_venv()
    if not inside and installed_by_user(also):
        _install_more(also, argv)
        return
    if not inside and not missing(files):
        make_importable()  # in an environment that the user has made
        return
    if can_switch_to_users_venv():
        exec_in_venv(argv)
    if not is_ready(files):
        if unfinished is not None and not inside:
            _update(files, beside, unfinished)
            _activate_venv()
            return
        with contextlib.ExitStack() as other_work:
            inside = _update(files, beside, other_work) and inside
    # `git pull` may have changed these files. The lab itself works without the change, as in a read-only checkout.
    with ignoring(OSError):
        venv_files.write(VENV, ROOT)
    if not inside:
        exec_in_venv(argv)
    importlib.invalidate_caches()


def installed_by_user(also: Sequence[str] = ()) -> bool:
    """Return True if pip has installed this checkout for this Python, which has or can get the packages in ``also``."""
    folders = [*site.getsitepackages()]
    if site.ENABLE_USER_SITE:
        folders.append(site.getusersitepackages())
    if not any(_has_checkout(Path(folder)) for folder in folders):
        return False
    return sys.prefix != sys.base_prefix or not missing(also)


def can_switch_to_users_venv() -> bool:
    """Return True if the user has made ``.venv`` and installed this checkout there, but is running another Python.

    A ``.venv`` whose Python is too old doesn't count: it would only tell the user to run this Python.
    """
    if STAMP.exists() or not VENV_PYTHON.exists() or VENV.samefile(sys.prefix):
        return False
    has_checkout = any(map(_has_checkout, venv_files.site_folders(VENV)))
    return has_checkout and old_python.is_supported([str(VENV_PYTHON)])


def _has_checkout(packages: Path) -> bool:
    return any(packages.glob("labkit-*.dist-info")) and venv_files.imports_checkout(packages, ROOT)


def exec_in_venv(argv: Sequence[str]) -> NoReturn:
    """Continue as ``python -m labkit argv`` in the interpreter of ``.venv``."""
    command = [str(VENV_PYTHON), "-m", "labkit", *argv]
    sys.stdout.flush()
    if sys.platform != "win32":
        os.execv(command[0], command)
    child = subprocess.Popen(command)  # Windows has no exec; the console sends Ctrl-C to the child, too
    while True:
        try:
            sys.exit(child.wait())
        except KeyboardInterrupt:
            continue


def _activate_venv() -> None:
    """Make this process behave as if the Python of ``.venv`` had started it. Unlike exec, this keeps its threads."""
    own_packages = {*site.getsitepackages(), site.getusersitepackages()} - {sys.prefix}
    # conda's Python 3.15 adds a second folder of packages, which the site module doesn't list.
    own_packages |= {folder for folder in sys.path if Path(folder).name == "site-packages"}
    sys.path[:] = [folder for folder in sys.path if not any(map(Path(folder).is_relative_to, own_packages))]
    sys.executable = str(VENV_PYTHON)
    sys.prefix = str(VENV)
    sys.exec_prefix = str(VENV)
    for folder in site.getsitepackages([str(VENV)]):
        site.addsitedir(folder)
    importlib.invalidate_caches()


def _install_more(files: Sequence[str], argv: Sequence[str]) -> None:
    """Install what a subcommand needs beyond the package's own requirements in the user's virtual environment."""
    if not missing(files):
        return
    if sys.prefix == sys.base_prefix or not _may_change_environment(argv):
        wanted = [f"--requirement={ROOT / file}" for file in files]
        command = join_command([sys.executable, "-m", "pip", "install", *wanted])
        raise SetupError("This command needs additional packages.", do=f"Install them with: {command}")
    python_packages.install(Path(sys.executable), files, "Installing additional packages")
    importlib.invalidate_caches()


def _may_change_environment(argv: Sequence[str]) -> bool:
    """Return True if this environment is in the lab's folder, or the user allows installing packages there."""
    if Path(sys.prefix).resolve().is_relative_to(ROOT.resolve()):
        return True
    if "--yes" in argv or (list(argv[:1]) == ["test"] and consent.in_ci()):
        return True
    return consent.user_agrees(
        f"This command needs additional Python packages. Install them in {sys.prefix}?"
    )


# ---- the clone's .venv ------------------------------------------------------------------------------


def inside_venv() -> bool:
    """Return True if this process runs in ``.venv``, and the lab has made that."""
    return STAMP.exists() and VENV.samefile(sys.prefix)


def reason_to_rebuild() -> str | None:
    """Return why ``.venv`` must be made again, as a sentence; None if it is complete."""
    if not os.path.lexists(VENV):
        return "There is no .venv."
    if not STAMP.exists():
        return ".venv wasn't created by the lab."
    complete = _made_for().items() <= _read_stamp().items() and VENV_PYTHON.exists()
    return None if complete else ".venv is incomplete, or was created for a different Python or folder."


def is_ready(files: Sequence[str]) -> bool:
    """Return True if ``.venv`` is complete and has what these files require, as they are now."""
    return reason_to_rebuild() is None and _read(files).items() <= _read_stamp().get("files", {}).items()


def _update(files: Sequence[str], beside: Callable[[], object], stack: contextlib.ExitStack) -> bool:
    """Do what ``prepare`` does, unless another process does it. The work ``beside`` it ends with the ``stack``."""
    try:
        with exclusive_lock():
            if is_ready(files):
                return True
            free = shutil.disk_usage(ROOT).free
            if free < ROOM_NEEDED:
                raise SetupError(
                    f"The disk is nearly full: only {free / 1e9:.1f} GB is free at {ROOT}.",
                    do=f"Make sure that at least {ROOM_NEEDED / 1e9:.0f} GB is free, and try again.",
                )
            stack.enter_context(run_command.beside(beside))
            return prepare(files)
    except OSError as error:
        if error.errno in (errno.EACCES, errno.EPERM, errno.EROFS):
            raise SetupError(
                f"The lab's folder, {ROOT}, isn't writable.",
                do="Clone the lab into a folder of your own and start it there.",
            ) from error
        raise SetupError(
            f"The virtual environment couldn't be created: {error}.", do="Fix that problem and try again."
        ) from error


def prepare(files: Sequence[str]) -> bool:
    """Make ``.venv`` if needed, and install what these files require. Return False if it was made again.

    The caller holds the ``exclusive_lock()``. Raises SetupError.
    """
    stamp = _read_stamp()
    known = stamp.get("files", {})
    wanted = _read([*files, *(file for file in known if file not in files and (ROOT / file).exists())])
    why = reason_to_rebuild()
    if unwanted := _package_names(known) - _package_names(wanted):  # they may disturb others
        why = why or f".venv has packages that are no longer required: {', '.join(sorted(unwanted))}."
    if why:
        _make_venv(why)
        stamp = {}
    STAMP.write_text("{}", encoding="utf-8")
    try:
        python_packages.install(VENV_PYTHON, wanted, "Installing Python packages into .venv")
    except python_packages.NotFetchedError:
        STAMP.write_text(json.dumps(stamp), encoding="utf-8")  # nothing was changed
        raise
    venv_files.write(VENV, ROOT)
    STAMP.write_text(json.dumps({**_made_for(), "files": wanted}), encoding="utf-8")
    return not why


def _make_venv(why: str) -> None:
    """Make an empty ``.venv``. The old one is deleted, or renamed if it is the user's."""
    python = base_python()
    if not STAMP.exists() and os.path.lexists(VENV):
        VENV.rename(kept := backup_path(VENV))
        say(f"{why} It has been renamed to {kept.name}, and the lab will create a new one.")
    elif os.path.lexists(VENV):
        say(f"{why} Rebuilding it.")
        try:
            VENV.unlink() if VENV.is_symlink() else shutil.rmtree(VENV)
        except PermissionError as error:  # Windows deletes nothing that is in use
            command = join_command([python, "-m", "labkit"])
            raise SetupError(
                ".venv can't be replaced, because a program is still using it.",
                do=f"Close JupyterLab and any terminals that use .venv, then run: {command}",
            ) from error
    VENV.mkdir()
    STAMP.touch()
    done = subprocess.run(
        [python, "-m", "venv", "--without-pip", str(VENV)],
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        errors="replace",
    )
    if done.returncode:
        reason = (done.stdout.splitlines() or ["Python printed nothing"])[-1]
        raise SetupError(
            f"The virtual environment couldn't be created: {reason}",
            do="Fix that problem, or try again with a different Python (3.15 or later).",
        )


def exclusive_lock() -> contextlib.AbstractContextManager[None]:
    """Return the lock for changes of ``.venv``."""
    return file_lock.locked(LOCK, "creating .venv")


def _made_for() -> dict[str, str]:
    """Return the Python version and the folder of a ``.venv`` that fits."""
    return {"python": ".".join(map(str, sys.version_info[:2])), "folder": str(VENV)}


def _read_stamp() -> dict[str, Any]:
    try:
        return dict(json.loads(STAMP.read_text(encoding="utf-8")))
    except OSError, ValueError, TypeError:
        logger.debug("Could not read the record of the last installation", exc_info=True)
        return {}


def _read(files: Iterable[str]) -> dict[str, str]:
    return {file: (ROOT / file).read_text(encoding="utf-8") for file in files}


def _package_names(texts: dict[str, str]) -> set[str]:
    return {name for text in texts.values() for name in re.findall(r"^[\w.-]+", text, re.MULTILINE)}
