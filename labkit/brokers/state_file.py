"""What the lab remembers of a broker in its state folder: the ports, the processes, and a lock for starts and stops."""

import contextlib
import errno
import json
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path
from typing import Any

import filelock

from labkit.base.log import logger
from labkit.base.paths import not_writable, write_private
from labkit.base.shared_files import read_shared
from labkit.errors import WaitTimeoutError

DISK_FULL = (errno.ENOSPC, errno.EDQUOT)


class StateFile:
    """A small JSON file, and the lock beside it.

    The file is valid for the directory that it was written in, also after that was moved. In a copy of the directory it
    is ignored, because it describes the original's broker. So is a damaged file.
    """

    def __init__(self, path: Path, *, lock: Path, ports: Iterable[str]) -> None:
        """``ports`` are the names of the ports that a valid file has."""
        self.path = path
        self._lock = lock
        self._ports = dict.fromkeys(ports)

    def read(self) -> dict[str, Any]:
        """Return the state; empty if the file is missing, damaged, another directory's, or an earlier release's."""
        try:
            state: dict[str, Any] = json.loads(read_shared(self.path))
            (device, inode), now = state["identity"], _identity(self.path.parent)
            # The number of a device can change when the machine restarts.
            same_device = device == now[0] or state["directory"] == str(self.path.parent)
            ports = state.get("ports") or self._ports
            return state if inode == now[1] and same_device and ports.keys() == self._ports.keys() else {}
        except OSError, ValueError, TypeError, KeyError, AttributeError:
            logger.debug("Could not read the broker's state file", exc_info=True)
            return {}

    def update(self, **changes: object) -> None:
        """Change these fields of the state; None removes a field."""
        state = self.read() | changes
        self.replace({name: value for name, value in state.items() if value is not None})

    def replace(self, state: Mapping[str, object]) -> None:
        """Write a new state in one step, so that a reader sees the old or the new one."""
        directory = self.path.parent
        directory.mkdir(parents=True, exist_ok=True)
        owner = {"directory": str(directory), "identity": _identity(directory)}
        write_private(self.path, json.dumps({**state, **owner}, indent=1))

    @property
    def ports(self) -> dict[str, int] | None:
        """The ports that were chosen, by name; None if there are none yet."""
        ports: dict[str, int] | None = self.read().get("ports")
        return ports

    @property
    def restarting(self) -> bool:
        """True while the broker is down only for a moment: it is being started, or was killed to be started again."""
        return self.read().get("restarting") is True

    @property
    def moved_from(self) -> Path | None:
        """The path of the directory when the state was written, if it is another one now."""
        here = str(self.path.parent)
        written = self.read().get("directory", here)
        return Path(written) if written != here else None

    def is_locked(self) -> bool:
        """Return True if any process or thread is holding the lock."""
        try:
            with self.locked(timeout=0):
                return False
        except WaitTimeoutError:
            return True

    @contextlib.contextmanager
    def locked(self, timeout: float) -> Iterator[None]:
        """Hold the lock, which the system releases if this process dies.

        Raises WaitTimeoutError if another process holds it for more than ``timeout`` seconds, SetupError if the
        directory cannot be written or the block runs into a full disk.
        """
        try:
            self._lock.parent.mkdir(parents=True, exist_ok=True)
            lock = filelock.FileLock(self._lock)
            lock.acquire(timeout=timeout)
        except filelock.Timeout as error:
            raise WaitTimeoutError(
                f"Another process has been starting or stopping this broker for {timeout:.0f} s.",
                do="Wait for that process to finish, or stop it, and then try again.",
                limit=timeout,
            ) from error
        except OSError as error:
            raise not_writable(self._lock.parent, error) from error
        try:
            yield
        except OSError as error:
            if error.errno in DISK_FULL:
                raise not_writable(self._lock.parent, error) from error
            raise
        finally:
            lock.release()


def _identity(directory: Path) -> list[int]:
    """Return what a directory keeps when it is moved, and what differs in a copy: device and inode."""
    found = directory.stat()
    return [found.st_dev, found.st_ino]
