"""A virtual host for each open lab: its queues have plain names, and meet no other program's."""

import json
import os
from collections.abc import Callable
from urllib.parse import quote

import filelock

from labkit import brokers, management
from labkit.base.log import ignoring, logger
from labkit.base.paths import state_directory
from labkit.brokers.ownership import Ownership
from labkit.errors import AccessRefusedError, ManagementError, UsageError
from labkit.experiments.stale_resources import may_be_alive, owner
from labkit.management import Management

OWNED = "of the lab in process "  # in the description, before what identifies the process
FOR_A_LEARNER = "Belongs to one learner"  # the description of those that a class has created
IN_USE = "labkit.in-use"  # the exchange that records that a lab has taken over one of LABKIT_VHOST
TENANTS = {"users": "user", "vhosts": "virtual host"}  # by their path in the management API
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
        self.ownership = Ownership(broker)
        self._tenants: dict[str, list[str]] = {}  # the users and other virtual hosts that the lab has created

    def claim(self, api: Management, kind: str, name: str) -> None:
        """Record one of ``TENANTS`` that is about to be created, so that it's deleted with the lab.

        Raises UsageError if it exists and isn't the lab's.
        """
        if name in self._tenants.get(kind, ()):
            return
        if kind == "vhosts":
            api.tenants("users")  # raises unless this is an administrator, who alone sees every virtual host
        if name in api.tenants(kind, name):
            raise UsageError(
                f"The {TENANTS[kind]} {name!r} wasn't created by this lab, so the lab won't touch it.",
                do="Choose another name. If it's left over from an earlier lesson, delete it in the management UI.",
            )
        self._tenants.setdefault(kind, []).append(name)
        if kind == "vhosts":
            self.ownership.vhosts.add(name)

    def _release_tenants(self) -> None:
        if self._tenants:
            with management.of(self.broker) as api:
                _delete_tenants(api, self._tenants)
        self._tenants = {}
        self.ownership.vhosts.clear()

    def reopen(self) -> None:
        """Make it available again if the lab is used after it was closed."""

    def close(self, delete_all: Callable[[], object] = lambda: None) -> None:
        """Leave it, after ``delete_all()`` if the lab's queues do not go with it."""
        delete_all()
        self._release_tenants()


class ReservedVirtualHost(SharedVirtualHost):
    """One of LABKIT_VHOST, which labs use one after the other."""

    is_own = True

    def __init__(self, broker: brokers.Broker, names: list[str]) -> None:
        """Take the first that no other lab uses. Raises UsageError if there is none, or it has other contents."""
        for name in names:
            path = state_directory() / f"virtual-host-{quote(name, safe='')}.lock"
            self._lock = filelock.FileLock(path, thread_local=False)  # any thread may use the lab
            with ignoring(filelock.Timeout):
                super().__init__(broker.in_vhost(name))
                self._take()
                return
        raise _all_in_use(len(names))

    def _take(self) -> None:
        self._lock.acquire(timeout=0)  # until the lab is closed, or the process ends
        try:
            with management.of(self.broker) as api:
                self._record_as_ours(api)
        except BaseException:
            self._lock.release()
            raise
        self.ownership.vhosts.add(self.broker.vhost)

    def _record_as_ours(self, api: Management) -> None:
        """Mark it if it's empty. Without that mark, whatever it contains was put there by somebody else."""
        vhost = self.broker.vhost
        if IN_USE in api.exchanges(IN_USE) or api.vhosts().get(vhost) == FOR_A_LEARNER:
            return
        contents = [queue.name for queue in api.queues()] + sorted(declared_exchanges(api))
        with ignoring(AccessRefusedError):  # then the lab can't delete them either
            contents += api.policies()
        if contents:
            raise UsageError(
                f"{VHOST_VARIABLE} names the virtual host {vhost!r}, which isn't empty: it has {contents[0]!r}.",
                do="A lesson deletes everything in those virtual hosts, so name empty ones, or unset the variable.",
                field=VHOST_VARIABLE,
            )
        content = {"type": "fanout", "durable": True, "internal": True}
        api.put(f"exchanges/{quote(vhost, safe='')}/{IN_USE}", content)

    def reopen(self) -> None:
        if not self._lock.is_locked:
            try:
                self._take()
            except filelock.Timeout:
                raise _all_in_use(1) from None

    def close(self, delete_all: Callable[[], object] = lambda: None) -> None:
        if not self._lock.is_locked:
            return
        try:
            super().close(delete_all)
            with management.of(self.broker) as api:
                for queue in api.queues():  # of programs, or of a killed lab
                    api.delete_queue(queue.name)
                for exchange in (*declared_exchanges(api), IN_USE):
                    api.delete_exchange(exchange)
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
                        _delete_tenants(api, _recorded_tenants(api.vhosts().get(name, "")))
                        api.delete_tenant("vhosts", name)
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
        self._settings = content
        self._exists = True
        _open.add(self.broker.vhost)
        self.ownership.vhosts.add(self.broker.vhost)

    def claim(self, api: Management, kind: str, name: str) -> None:
        """Also write the record into the description, where the next lab finds it if this one is killed."""
        self.reopen()
        super().claim(api, kind, name)
        description = f"{json.dumps(self._tenants)} {OWNED}{owner()}"
        api.put(f"vhosts/{quote(self.broker.vhost, safe='')}", {**self._settings, "description": description})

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
            _open.discard(self.broker.vhost)  # if it cannot be deleted now, the next lab does that
            self._release_tenants()
            with management.of(self.broker) as api:
                _delete_tenants(api, {"vhosts": [self.broker.vhost]})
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


def _all_in_use(count: int) -> UsageError:
    return UsageError(
        f"Other open notebooks are using all the virtual hosts that you have for lessons ({count} in total).",
        do="Switch to a lesson that you have finished, and choose File → Close and Shut Down Notebook.",
    )


def declared_exchanges(api: Management) -> set[str]:
    """Return the exchanges of a virtual host, without RabbitMQ's own and the lab's mark."""
    return {name for name in api.exchanges() if name and name != IN_USE and not name.startswith("amq.")}


def _recorded_tenants(description: str) -> dict[str, list[str]]:
    """Return the users and virtual hosts that the description of a lab's virtual host lists as that lab's."""
    with ignoring(ValueError):  # the lab has created none
        tenants: dict[str, list[str]] = json.loads(description.rpartition(OWNED)[0])
        return tenants
    return {}


def _delete_tenants(api: Management, tenants: dict[str, list[str]]) -> None:
    """Delete these users, and these virtual hosts with all that is in them."""
    api.timeout = API_TIMEOUT
    for kind in TENANTS:
        for name in tenants.get(kind, ()):
            api.delete_tenant(kind, name)


def of_labs(api: Management, *, shared: bool) -> dict[str, bool]:
    """Return the virtual hosts that labs have created: True if its lab is open; see ``may_be_alive`` for ``shared``."""
    found = {}
    for name, description in api.vhosts().items():
        _, owned, process = description.rpartition(OWNED)
        if owned:
            found[name] = name in _open if process == owner() else may_be_alive(process, shared=shared)
    return found
