"""The lab's folders: the checkout or the installed package, the state, the lessons. Standard library only."""

import hashlib
import os
import sys
from datetime import datetime
from pathlib import Path

from labkit.base.location import INSTALLED as INSTALLED
from labkit.base.location import ROOT as ROOT
from labkit.base.log import ignoring
from labkit.base.shared_files import replace_file
from labkit.errors import SetupError

FILES = ROOT / "labkit" if INSTALLED else ROOT  # the folder of notebooks/, compose.yaml and requirements.txt
COPIES = "mine"  # the folder of the learner's own copies
HUB_OWNER = "hub-user"  # in a state folder: a folder with one file, whose name identifies a JupyterHub user


def hub_user() -> str:
    """Return the user's name if this process runs on a JupyterHub, or else an empty string."""
    return os.environ.get("JUPYTERHUB_USER", "")


def work_folder() -> Path:
    """Return the folder that has ``mine/``: the user's own checkout, or else the current folder."""
    shared_on_hub = hub_user() and not ROOT.is_relative_to(Path.home().resolve())
    if not INSTALLED and not shared_on_hub:
        return ROOT
    here = Path.cwd()
    # Kernels and JupyterLab's terminals work in mine/, or in a course's folder inside it.
    return next((folder.parent for folder in (here, here.parent) if folder.name == COPIES), here)


def state_path(root: Path | str | None = None) -> Path:
    """Return the state folder, which may not exist: ``.labkit`` in ``root`` or in ``LABKIT_HOME``, or the usual one.

    On a JupyterHub, users can have the same checkout, home folder or ``LABKIT_HOME``. The state folder there belongs
    to the first of them, and each of the others gets a separate one.
    """
    base = root or os.environ.get("LABKIT_HOME")
    folder = Path(os.path.expanduser(base)) / ".labkit" if base else usual_state_path()  # noqa: PTH111 - never raises
    if root or not hub_user():
        return folder
    user_id = hashlib.sha256(os.fsencode(hub_user())).hexdigest()[:12]
    return folder if _claim(folder, user_id) else _data_folder() / f"labkit-{user_id}" / ".labkit"


def _claim(folder: Path, user_id: str) -> bool:
    """Make a state folder this hub user's, unless it's someone else's. Return True if it's this user's now."""
    with ignoring(OSError):
        folder.mkdir(mode=0o700, parents=True, exist_ok=True)
        if belongs_to_another_user(folder):
            return False
        owner = folder / HUB_OWNER
        if not owner.exists():
            # A folder can't replace one that has a file in it, so two users who start together can't both win.
            draft = folder / f"{HUB_OWNER}.{user_id}.{os.getpid()}"
            draft.mkdir(exist_ok=True)
            (draft / user_id).touch()
            with ignoring(OSError):
                draft.rename(owner)
        return (owner / user_id).exists()
    return False


def usual_state_path() -> Path:
    """Return the state folder without ``LABKIT_HOME``: in the checkout, or the user's data folder."""
    return _data_folder() / "labkit" if INSTALLED else ROOT / ".labkit"


def _data_folder() -> Path:
    """Return the folder in which this system's programs keep the user's data."""
    home = os.path.expanduser("~")  # noqa: PTH111 - never raises
    if sys.platform == "win32":
        return Path(os.environ.get("LOCALAPPDATA") or f"{home}/AppData/Local")
    if sys.platform == "darwin":
        return Path(home, "Library", "Application Support")
    given = os.environ.get("XDG_DATA_HOME", "")
    return Path(given if given.startswith("/") else f"{home}/.local/share")


def state_directory(root: Path | str | None = None) -> Path:
    """Return the state folder, created if needed. Raises SetupError if it is another user's or cannot be written."""
    directory = state_path(root)
    require_trusted_owner(directory)
    try:
        if directory.parts[0].startswith("~"):
            raise FileNotFoundError("unknown user")
        directory.resolve().mkdir(parents=True, exist_ok=True)
        # The Microsoft Store's Python redirects new folders, and reveals the real path only once they exist.
        directory = directory.resolve()
        with ignoring(PermissionError):  # it belongs to root, or to the owner of the lab's code
            directory.chmod(0o700)  # it has messages, logs and saved runs
        writable = os.access(directory, os.W_OK)
    except OSError as error:
        raise not_writable(directory, error) from error
    if not writable:
        raise not_writable(directory)
    return directory


def belongs_to_another_user(path: Path) -> bool:
    """Return True if the path exists and its owner isn't trusted; for a symbolic link, the owner of either end.

    The lab trusts the current user, root, and the owner of its own code, who controls what runs anyway. On Windows,
    where files have no such owner IDs, this is always False.
    """
    if sys.platform == "win32":
        return False
    return bool(_owners(path) - {os.geteuid(), 0} - _owners(ROOT))


def _owners(path: Path) -> set[int]:
    """Return the user IDs that own a path and, if it is a symbolic link, its target; none for what can't be reached."""
    owners = set()
    with ignoring(OSError):
        owners.add(path.lstat().st_uid)
        owners.add(path.stat().st_uid)
    return owners


def require_trusted_owner(path: Path) -> None:
    """Raise SetupError if a folder from which the lab takes programs or configuration belongs to another user."""
    if belongs_to_another_user(path):
        raise SetupError(
            f"{path} belongs to another user, who could use it to make the lab run arbitrary programs.",
            do="Delete it, or set LABKIT_HOME to a folder of your own.",
        )


def backup_path(path: Path) -> Path:
    """Return a free path beside ``path``, with the date in its name."""
    stem = f"{path.stem}-{datetime.now():%Y-%m-%d-%H%M}"
    names = (f"{stem}{suffix}{path.suffix}" for suffix in ("", *(f"-{n}" for n in range(2, 1000))))
    return next(free for name in names if not (free := path.with_name(name)).exists())


def write_private(path: Path, text: str) -> None:
    """Write a file that only this user can read, in one step: a reader sees the old or the new content."""
    path.parent.mkdir(parents=True, exist_ok=True)
    draft = path.with_name(f"{path.name}.{os.getpid()}")
    draft.unlink(missing_ok=True)
    descriptor = os.open(draft, os.O_CREAT | os.O_EXCL | os.O_WRONLY, 0o600)
    try:
        with os.fdopen(descriptor, "w", encoding="utf-8") as file:
            file.write(text)
    except OSError:
        draft.unlink()
        raise
    replace_file(draft, path)


def has_content(path: Path) -> bool:
    """Return True if the file exists and isn't empty, as it can be after a power failure."""
    return path.is_file() and path.stat().st_size > 0


def not_writable(directory: Path, cause: OSError | None = None) -> SetupError:
    """Return the error for a directory in which the lab cannot write its files."""
    if cause is not None and not isinstance(cause, PermissionError):
        return SetupError(
            f"The lab can't write to {directory} ({type(cause).__name__}: {cause}).",
            do="Fix that problem, or set LABKIT_HOME to another folder.",
        )
    return SetupError(
        f"The lab can't write to {directory}.",
        do="Make it writable, or set LABKIT_HOME to a folder of your own.",
    )
