"""Give RabbitMQ a path without special characters, whatever the checkout's directory is called."""

import ctypes
import hashlib
import os
import re
import sys
import tempfile
from pathlib import Path

from labkit.errors import BrokerStartError

# With a quote in the path of its files RabbitMQ hangs while it boots (a shell asks `df` for the free space), and with
# a character outside of Latin-1 its management plugin does not start. Seen on 3.10.
SAFE_CHARACTERS = re.compile(r"[\w ./\\:@+~,()=-]*")
MAX_PATH_LENGTH = 32_768  # characters, on Windows


def plain_path(directory: Path, allowed: re.Pattern[str] = SAFE_CHARACTERS) -> Path:
    """Return a path to ``directory`` that has only ``allowed`` characters.

    That is its own path if possible, then its short (8.3) path on Windows, then a symbolic link in the folder for
    temporary files. Raises BrokerStartError if there is no such path.
    """
    if sys.platform == "win32" and directory.drive.startswith("\\\\"):
        raise BrokerStartError(
            f"RabbitMQ's scripts can't run in a network folder: {directory}.",
            do="Move the lab to a local drive, or set LABKIT_HOME to a folder on one.",
            setting="LABKIT_HOME",
        )
    if _is_safe(shortened := _shorten(directory, allowed), allowed):
        return shortened
    link = _link_path(directory)
    link = _shorten(link.parent, allowed) / link.name
    no_link = BrokerStartError(
        f"RabbitMQ can't run in a folder whose path contains special characters: {directory}.",
        do="Move the lab to a folder with a simpler path, or set LABKIT_HOME to such a folder.",
        setting="LABKIT_HOME",
    )
    if not _is_safe(link, allowed):
        raise no_link
    try:
        link.symlink_to(directory, target_is_directory=True)
    except FileExistsError:
        if not _is_ours(link, directory):
            raise no_link from None  # another user has made it
    except OSError as error:  # on Windows few users may make one
        raise no_link from error
    return link


def remove_link(directory: Path) -> None:
    """Remove the link, if there is one; harmless when repeated."""
    link = _link_path(directory)
    if _is_ours(link, directory):
        link.unlink(missing_ok=True)


def _shorten(path: Path, allowed: re.Pattern[str]) -> Path:
    """Return ``path`` with short names in place of the unsafe ones, such as a user name with an accent.

    The safe names stay, so the result is the same before and after the lab has created its folders.
    """
    shortened = Path()
    for name in path.parts:
        shortened /= name
        if shortened.name and not _is_safe(Path(name), allowed):
            shortened = shortened.with_name(_short_name(shortened))
    return shortened


def _short_name(path: Path) -> str:
    """Return the 8.3 name of a folder; its usual name if it has none. Only Windows has them, and not on every drive."""
    name = path.name
    if sys.platform == "win32":
        buffer = ctypes.create_unicode_buffer(MAX_PATH_LENGTH)
        if ctypes.windll.kernel32.GetShortPathNameW(str(path), buffer, len(buffer)):
            name = Path(buffer.value).name
    return name


def _link_path(directory: Path) -> Path:
    owner = hashlib.sha256(f"{_user_id()} {directory}".encode("utf-8", "surrogateescape")).hexdigest()[:12]
    return Path(tempfile.gettempdir()).resolve() / f"labkit-{owner}"


def _is_ours(link: Path, directory: Path) -> bool:
    return link.is_symlink() and link.lstat().st_uid == _user_id() and link.readlink() == directory


def _user_id() -> int:
    if sys.platform == "win32":
        return 0
    return os.getuid()


def _is_safe(path: Path, allowed: re.Pattern[str]) -> bool:
    # RabbitMQ supports only ASCII paths on Windows: https://www.rabbitmq.com/docs/windows-configuration
    code_points = 128 if sys.platform == "win32" else 256
    text = str(path)
    return allowed.fullmatch(text) is not None and all(ord(character) < code_points for character in text)
