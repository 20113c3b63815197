"""Private RabbitMQ nodes: processes of this machine, with all of their files in the lab's state folder.

Each broker has an Erlang port mapper (epmd) of its own, which knows no other nodes. It runs on while the broker is down
for a moment. Other labs see that its port is taken, and choose other ports.

On Windows, a node is meant to run without a window and to break away from its parent's job object. Neither has been
tested.
"""

import shutil
import sys
import time
from collections.abc import Collection, Iterable, Sequence
from pathlib import Path

import psutil

from labkit.base import processes
from labkit.base.log import ignoring
from labkit.base.paths import state_directory
from labkit.base.ports import port_free
from labkit.brokers import first_boot, node_config
from labkit.brokers.broker import START_TIMEOUT, ProgressCallback
from labkit.brokers.certificates import Certificates
from labkit.brokers.guest_password import GuestPassword
from labkit.brokers.local_broker import LocalBroker
from labkit.brokers.node_control import NodeControl
from labkit.brokers.ports import CLUSTER as CLUSTER
from labkit.brokers.ports import FIRST_PORTS, SINGLE_NODE, ports_at, prefix
from labkit.brokers.state_file import StateFile
from labkit.errors import BrokerError, ResourceAlarmError, UsageError
from labkit.setup import node_version
from labkit.setup.ascii_path import plain_path, remove_link
from labkit.setup.find_programs import RabbitMQ, find_rabbitmq

PORTS_RELEASED = 5.0  # seconds until the ports of an ended process are free again
EPMD_TIMEOUT = 5.0  # seconds until epmd has opened its port, and until it, or a leftover node, has ended
ERL_CALL_TIMEOUT = 5.0  # seconds for a call that takes milliseconds
MIN_FREE_BYTES = node_config.DISK_FREE_LIMIT  # with less, RabbitMQ wouldn't accept any messages
ERLANG_PROCESSES = ("epmd", "rabbitmq-server", "beam", "erl.exe")  # how their names start
MNESIA_QUEUES = "rabbit_durable_queue.DCD"  # the file of Mnesia's table of queues


class PrivateBroker(LocalBroker):
    """A private node, or a ``cluster`` of three. It listens on loopback only, and outlives the process that started it.

    A node of a cluster that is started alone waits for the others.
    """

    kind = "node"

    def __init__(self, *, root: Path | None = None, cluster: bool = False) -> None:
        """``root`` is the folder that has ``.labkit`` (default: ``LABKIT_HOME``, or the checkout)."""
        self.directory = state_directory(root) / ("cluster" if cluster else "node")
        self._start_empty = f"To start with an empty broker, rename or move {self.directory}."
        self._names = CLUSTER if cluster else (SINGLE_NODE,)
        self._usual_ports = ports_at(0, self._names)
        self._state = StateFile(
            self.directory / "state.json", lock=self.directory / "lock", ports=self._usual_ports
        )
        self.login = GuestPassword(self.directory)
        self.certificates: Certificates = Certificates(self.directory)

    @property
    def was_moved(self) -> bool:  # type: ignore[override]
        return self._state.moved_from is not None and bool(self._running())

    def require_program(self) -> RabbitMQ:
        """Return the RabbitMQ that can read its data. Raises BrokerNotInstalledError or BrokerTooOldError."""
        return find_rabbitmq(self.directory)

    def is_up(self, node: str) -> bool:
        """Return True if the node's own process answers, and is not frozen."""
        process, port = self._running(node).get(node), self._ports()[f"{prefix(node)}amqp"]
        return (
            process is not None
            and not processes.frozen(process)
            and processes.listens(process, port)
            and super().is_up(node)
        )

    def exists(self) -> bool:
        return (self.directory / "db").exists()

    def in_use(self) -> bool:
        return bool(self._running()) or self._state.restarting

    def uptime(self, node: str | None = None) -> float | None:
        began = [process.create_time() for process in self._running(*self.select_nodes(node)).values()]
        return max(0.0, time.time() - min(began)) if began else None

    def logs(self, lines: int = 100, *, node: str | None = None) -> str:
        return "\n".join(self._log(name, lines) for name in self.select_nodes(node))

    def pause(self, *nodes: str) -> None:
        for process in self._running(*self.select_nodes(*nodes)).values():
            processes.freeze(process)

    def resume(self, *nodes: str) -> None:
        for process in self._running(*self.select_nodes(*nodes)).values():
            processes.resume(process)

    def delete(self, *, timeout: float = START_TIMEOUT, on_progress: ProgressCallback = print) -> None:
        """End the broker, and delete its messages, its files and its choice of ports."""
        with self._state.locked(timeout):
            self._end(self._running(), timeout, gracefully=False)
            self._note_end(self._names)
        shutil.rmtree(self.directory, ignore_errors=True)

    def ctl(self, *arguments: str, node: str | None = None, timeout: float = 60.0) -> str:
        return self._control(self.select_nodes(node)[0]).ctl(arguments, timeout)

    # ---- for LocalBroker ----------------------------------------------------------------------

    def _running(self, *nodes: str) -> dict[str, psutil.Process]:
        state = self._state.read()
        found = {node: processes.alive(state.get(f"{prefix(node)}broker")) for node in nodes or self._names}
        return {node: process for node, process in found.items() if process is not None}

    def _take_over(self, timeout: float, on_progress: ProgressCallback) -> None:
        if (before := self._state.moved_from) and self._running():
            on_progress(
                "The lab's folder was moved while RabbitMQ was running. Restarting RabbitMQ so that it can find"
                " its files."
            )
            self._stop(self._names, timeout, on_progress, restarting=True)
            remove_link(before)

    def _set_password(self, node: str) -> None:
        self.login.configure()  # a node rereads the definitions when it restarts itself after a partition
        super()._set_password(node)

    def _prepare_launch(self, on_progress: ProgressCallback) -> str:
        program = self.require_program()
        self._end_leftovers(keep=[self._epmd(), *self._running().values()])
        self._require_disk_space()
        what = "a private node" if len(self._names) == 1 else "a private cluster"
        return f"RabbitMQ {program.version_text} as {what}"

    def _require_disk_space(self) -> None:
        """Raise ResourceAlarmError if the disk is full, before RabbitMQ's boot begins to rewrite its files."""
        free = shutil.disk_usage(self.directory).free
        if free < MIN_FREE_BYTES:
            raise ResourceAlarmError(
                f"RabbitMQ can't start, because the disk that holds {self.directory} has only"
                f" {free // 10**6} MB free.",
                do=f"Free up more than {MIN_FREE_BYTES // 10**6} MB, and then start the broker again.",
            )

    def _claim(self, ports: dict[str, int], new: dict[str, int]) -> bool:
        """Reserve the ports by running epmd on its own one."""
        known, epmd = self._state.ports, self._epmd()
        stays = epmd is not None and known is not None and known["epmd"] == ports["epmd"]
        if not all(port_free(port) for name, port in new.items() if not (stays and name == "epmd")):
            return False
        if not stays:
            if epmd:
                processes.end(epmd, EPMD_TIMEOUT)
            self._state.update(epmd=None)
            program = self.require_program()
            if port_mapper := program.erlang_program("epmd"):  # else Erlang starts one itself
                self.directory.mkdir(parents=True, exist_ok=True)
                started = processes.spawn(
                    [str(port_mapper)],
                    environment=node_config.environment(program, self.directory, ports),
                    directory=plain_path(self.directory),
                )
                if not processes.wait_listening(started, ports["epmd"], timeout=EPMD_TIMEOUT):
                    return False
                self._state.update(epmd=started)
        self._state.update(ports=ports, restarting=True)
        return True

    def _boot(self, nodes: Sequence[str], deadline: float) -> None:
        if first := self._must_boot_first(nodes):
            (self._database(first) / "force_load").touch()  # as ``rabbitmqctl force_boot``: it does not wait
            super()._boot([first], deadline)
        super()._boot([node for node in nodes if node != first], deadline)
        self._state.update(last_up=list(self._running()))
        program = self.require_program()
        node_version.record_version(self.directory, program.version)
        first_boot.link_other_plugins(program, self.directory)

    def _must_boot_first(self, nodes: Sequence[str]) -> str | None:
        """Return one of these nodes that ran to the cluster's end, if others did not and its tables are Mnesia's.

        If all boot together, Mnesia may take the tables of the first node by name, without the queues that were
        declared while that was down. Khepri, which RabbitMQ has instead from 4.2 on, takes the newest.
        https://www.rabbitmq.com/docs/clustering#restarting
        """
        last_up = self._state.read().get("last_up", ())
        if self._running() or len(last_up) == len(self._names):
            return None
        with_mnesia = (node for node in last_up if (self._database(node) / MNESIA_QUEUES).exists())
        return next((node for node in with_mnesia if node in nodes), None)

    def _launch(self, nodes: Sequence[str], timeout: float) -> None:
        program, ports = self.require_program(), self._ports()
        node_config.write_files(self.directory, ports, self._names, program)
        variables: dict[str, str] = {}
        if not node_version.has_data(self.directory):
            # Now, because a start that is killed also leaves data.
            node_version.record_version(self.directory, program.version)
            variables = first_boot.prepare(program, self.directory)
        for node in nodes:
            with self._printed(node).open("wb") as output:
                started = processes.spawn(
                    [str(program.server)],
                    environment=node_config.environment(program, self.directory, ports, node) | variables,
                    directory=plain_path(self.directory),
                    output=output,
                )
            self._state.update(**{f"{prefix(node)}broker": started, "restarting": False})

    def _end(self, nodes: Collection[str], timeout: float, *, gracefully: bool = True) -> None:
        if not nodes:
            return
        members = []
        for node, process in self._running(*nodes).items():
            members += processes.family(process)
            if gracefully:
                self._request_stop(node, process, timeout)
            else:
                processes.kill(process)
        deadline = time.monotonic() + timeout
        while alive := self._running(*nodes):
            if time.monotonic() > deadline:
                pid = next(iter(alive.values())).pid
                raise BrokerError(
                    f"RabbitMQ (process {pid}) didn't exit within {timeout:.0f} s.",
                    do="Kill it with `python3 -m labkit broker kill`.",
                )
            time.sleep(0.02)
        # A killed process has ended a moment before the last of its threads releases the ports. On Windows,
        # Erlang can also outlast its script, and keeps its files locked until it has exited.
        deadline, known = time.monotonic() + PORTS_RELEASED, self._ports()
        ports = [known[prefix(node) + name] for node in nodes for name in FIRST_PORTS if name != "epmd"]
        while time.monotonic() < deadline and (
            any(map(processes.running, members)) or not all(map(port_free, ports))
        ):
            time.sleep(0.02)

    def _request_stop(self, node: str, process: psutil.Process, timeout: float) -> None:
        """Ask a node to shut down gracefully: through Erlang, or else with SIGTERM, which Windows doesn't have."""
        if sys.platform == "win32":
            try:
                self._control(node).shut_down(timeout)
            except BrokerError as error:
                if processes.running(process):
                    raise BrokerError(
                        f"{self._describe([node])} didn't accept the request to stop. {error.what}",
                        do="Try again, or kill it with `python3 -m labkit broker kill`.",
                    ) from error
            return
        with ignoring(BrokerError, UsageError):  # a node can be stopped even if its program is gone
            control = self._control(node)
            if control.program.erlang_program("erl_call"):
                control.shut_down(ERL_CALL_TIMEOUT)
                return
        with ignoring(psutil.NoSuchProcess):
            process.terminate()

    def _note_end(self, nodes: Collection[str], *, restarting: bool = False) -> None:
        self._state.update(**{f"{prefix(node)}broker": None for node in nodes})
        if running := self._running():
            self._state.update(last_up=list(running))
            return
        if not restarting:
            self._end_leftovers()
            remove_link(self.directory)
            self._state.update(epmd=None)
        self._state.update(restarting=restarting, started=None)

    def _output(self, node: str) -> str:
        with ignoring(OSError):
            return self._printed(node).read_text(encoding="utf-8", errors="replace")
        return ""

    # ---- processes and files ------------------------------------------------------------------

    def _control(self, node: str) -> NodeControl:
        return NodeControl(self.require_program(), self.directory, self._ports(), node)

    def _epmd(self) -> psutil.Process | None:
        return processes.alive(self._state.read().get("epmd"))

    def _end_leftovers(self, *, keep: Iterable[psutil.Process | None] = ()) -> None:
        """End epmd, and what a killed start has launched and not noted in the state; but not the processes ``keep``."""
        kept = {member for process in keep if process for member in processes.family(process)}
        base = str(plain_path(self.directory) / "db")
        started = processes.with_environment(ERLANG_PROCESSES, "RABBITMQ_MNESIA_BASE", base)
        for process in {*filter(None, [self._epmd()]), *started} - kept:
            processes.end(process, EPMD_TIMEOUT)
            if processes.running(process):  # Erlang misses a SIGTERM that arrives early in its boot
                processes.kill(process)

    def _database(self, node: str) -> Path:
        """Return the folder with a node's tables and messages."""
        suffix = "-mnesia" if sys.platform == "win32" else ""
        return self.directory / "db" / f"{node}@localhost{suffix}"

    def _printed(self, node: str) -> Path:
        """Return the file with what a node has printed."""
        return self.directory / "log" / f"{prefix(node)}printed.log"

    def _log(self, node: str, lines: int) -> str:
        """Return the end of a node's log, or of its output if it failed before it wrote a log."""
        logs = (self._printed(node), self.directory / "log" / f"{prefix(node)}rabbit.log")
        if not (found := [log for log in logs if log.is_file()]):
            return ""
        latest = max(found, key=lambda log: log.stat().st_mtime)
        return "\n".join(latest.read_text(encoding="utf-8", errors="replace").splitlines()[-lines:])
