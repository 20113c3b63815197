"""A virtual host for each open lab: its queues have plain names, and meet no other program's."""

from __future__ import annotations

import os
from collections.abc import Callable
from urllib.parse import quote

import filelock

from labkit import brokers, management
from labkit.base.log import ignoring, logger
from labkit.base.paths import state_directory
from labkit.errors import AccessRefusedError, ManagementError, UsageError
from labkit.lab.stale_resources import may_be_alive, owner
from labkit.management import Management

OWNED = "of the lab in process "  # in the description, before what identifies the process
API_TIMEOUT = 60.0  # seconds: deleting a quorum queue whose log was lost in a crash takes five
# Names those for labs alone where the user may not create any: one for each lab that is open at the same time.
VHOST_VARIABLE = "LABKIT_VHOST"
# The lessons declare classic queues, and their programs name no type: RabbitMQ would refuse them with another default.
FOR_LESSONS = {"default_queue_type": "classic"}
_open: set[str] = set()  # those that this process's open labs have created


class SharedVirtualHost:
    """The broker's ordinary virtual host, for a user who may not create others. It has other programs' queues, too."""

    is_own = False  # True if everything in it is the lab's

    def __init__(self, broker: brokers.Broker) -> None:
        self.broker = broker  # as seen from this virtual host

    def reopen(self) -> None:
        """Make it available again if the lab is used after it was closed."""

    def close(self, delete_all: Callable[[], object] = lambda: None) -> None:
        """Leave it, after ``delete_all()`` if the lab's queues do not go with it."""
        delete_all()


class ReservedVirtualHost(SharedVirtualHost):
    """One of LABKIT_VHOST, which labs use one after the other."""

    is_own = True

    def __init__(self, broker: brokers.Broker, names: list[str]) -> None:
        """Take the first that no other lab uses. Raises UsageError if there is none."""
        for name in names:
            path = state_directory() / f"virtual-host-{quote(name, safe='')}.lock"
            self._lock = filelock.FileLock(path, thread_local=False)  # any thread may use the lab
            with ignoring(filelock.Timeout):
                self._lock.acquire(timeout=0)  # until the lab is closed, or the process ends
                super().__init__(broker.in_vhost(name))
                return
        raise UsageError(
            f"Other open notebooks are using all the virtual hosts that you have for lessons ({len(names)} in total).",
            do="Switch to a lesson that you have finished, and choose File → Close and Shut Down Notebook.",
        )

    def reopen(self) -> None:
        if not self._lock.is_locked:
            self.__init__(self.broker, [self.broker.vhost])  # type: ignore[misc]

    def close(self, delete_all: Callable[[], object] = lambda: None) -> None:
        if not self._lock.is_locked:
            return
        try:
            delete_all()
            with management.of(self.broker) as api:
                for queue in api.queues():  # of programs, or of a killed lab
                    api.delete_queue(queue.name)
        finally:
            # If the broker is down, the next lab deletes what is left.
            self._lock.release()


class OwnVirtualHost(SharedVirtualHost):
    """One that was created for this lab, and is deleted with it."""

    is_own = True

    def __init__(self, broker: brokers.Broker, lesson: str, *, like_ordinary: bool = False) -> None:
        """Create "lab-LESSON", or "lab-LESSON-2", … if another process has that. Delete what ended processes left.

        With ``like_ordinary`` its default type of queue is that of the broker's ordinary virtual host.
        """
        self._like_ordinary = like_ordinary
        with management.of(broker) as api, _one_at_a_time():
            for name, is_open in of_labs(api, shared=not broker.can_restart).items():
                if not is_open:
                    with ignoring(ManagementError):  # the next lab tries again
                        _delete(api, name)
            taken, number, name = api.tenants("vhosts"), 1, f"lab-{lesson}"
            while name in taken:
                number += 1
                name = f"lab-{lesson}-{number}"
            super().__init__(broker.in_vhost(name))
            self._create(api)

    def _create(self, api: Management) -> None:
        api.timeout = API_TIMEOUT
        content = {"description": OWNED + owner(), **FOR_LESSONS}
        if self._like_ordinary:
            ordinary = api.get(f"vhosts/{quote(self.broker.default_vhost, safe='')}")
            if ordinary.get("default_queue_type", "undefined") != "undefined":  # RabbitMQ 3.10 has none
                content["default_queue_type"] = ordinary["default_queue_type"]
        api.create_vhost(self.broker.vhost, content, user=self.broker.username)
        self._exists = True
        _open.add(self.broker.vhost)

    def reopen(self) -> None:
        if not self._exists:
            with management.of(self.broker) as api, _one_at_a_time():
                if self.broker.vhost in api.tenants("vhosts"):
                    raise UsageError(
                        "This lab has been closed.",
                        do="Run the notebook's setup cell again, or create a new Lab.",
                    )
                self._create(api)

    def close(self, delete_all: Callable[[], object] = lambda: None) -> None:
        if self._exists:
            with management.of(self.broker) as api:
                _delete(api, self.broker.vhost)
            self._exists = False


def reserved() -> list[str]:
    """Return the virtual hosts that LABKIT_VHOST names."""
    return [name.strip() for name in os.environ.get(VHOST_VARIABLE, "").split(",") if name.strip()]


def open_vhost(broker: brokers.Broker, lesson: str, *, like_ordinary: bool = False) -> SharedVirtualHost:
    """Return the virtual host for a lab: a new one, or where the user may not create any, one that exists."""
    if names := reserved():
        return ReservedVirtualHost(broker, names)
    try:
        return OwnVirtualHost(broker, lesson, like_ordinary=like_ordinary)
    except AccessRefusedError:
        logger.debug("Falling back to a shared virtual host", exc_info=True)
        return SharedVirtualHost(broker)
    except ManagementError as error:
        if broker.can_restart or error.status is None:
            raise
        return SharedVirtualHost(broker)  # a hosted broker may refuse it in other ways


def _one_at_a_time() -> filelock.BaseFileLock:
    """Return a lock, so that two labs that are opened at the same moment do not choose the same name."""
    return filelock.FileLock(state_directory() / "virtual-hosts.lock")


def _delete(api: Management, name: str) -> None:
    """Delete a lab's virtual host with all that is in it, and the users and virtual hosts that the lab has created."""
    api.timeout = API_TIMEOUT
    _open.discard(name)  # if it cannot be deleted now, the next lab does that
    for kind in ("users", "vhosts"):
        for created in api.tenants(kind, f"{name}."):
            api.delete_tenant(kind, created)
    api.delete_tenant("vhosts", name)


def of_labs(api: Management, *, shared: bool) -> dict[str, bool]:
    """Return the virtual hosts that labs have created: True if its lab is open; see ``may_be_alive`` for ``shared``."""
    found = {}
    for name, description in api.vhosts().items():
        _, owned, process = description.partition(OWNED)
        if owned:
            found[name] = name in _open if process == owner() else may_be_alive(process, shared=shared)
    return found
