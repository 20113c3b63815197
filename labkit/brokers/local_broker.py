"""How a broker of the lab's own is started, stopped, restarted and killed, be it a private node or a container."""

import random
import sys
import time
from abc import abstractmethod
from collections.abc import Collection, Mapping, Sequence
from pathlib import Path
from urllib.parse import quote

from pika.exceptions import AMQPError

from labkit.base.ca_file import trusting
from labkit.base.log import ignoring
from labkit.base.notebook import kernel_is_shutting_down
from labkit.base.ports import LOOPBACK
from labkit.base.words import duration, listed
from labkit.brokers import connection
from labkit.brokers.broker import START_TIMEOUT, Address, Broker, ProgressCallback
from labkit.brokers.guest_password import USER, GuestPassword
from labkit.brokers.ports import VARIABLES, choose_ports, prefix, requested_ports, require_free
from labkit.brokers.state_file import StateFile
from labkit.errors import (
    AccessRefusedError,
    BrokerError,
    BrokerStartError,
    PortTakenError,
    ResourceAlarmError,
)

START_ATTEMPTS = 5  # several labs that start at the same moment can choose the same ports
PORTS_SKIPPED = 10  # at most, before the next attempt: the other labs look for free ports, too
PORT_TAKEN = "eaddrinuse"  # in the output of a node that found one of its ports taken
# In the output of a node that failed because another one of its cluster was not up yet. The next start works.
PEER_NOT_READY = ("node_not_running", "{badmap,undefined}")
# A node that still starts its plugins would never have a virtual host that is created meanwhile.
AWAIT_STARTUP = "[rabbit:await_startup(Node) || Node <- [node() | nodes()]]."
LAST_LINES, FIRST_OF_REPORT = 15, 5  # lines of output that an error quotes
LONGEST_LINE = 300  # characters of each


class LocalBroker(Broker):
    """A broker that the lab starts itself. One process at a time may do so: the state file has a lock.

    Subclasses know which nodes run, and how to launch and to end them.
    """

    _names: tuple[str, ...]  # of its nodes
    _state: StateFile
    _usual_ports: Mapping[str, int]
    login: GuestPassword
    _start_empty: str  # a sentence: how the user gets a broker without its old data
    _running_interval = 0.5  # seconds between looks whether a starting node still runs

    @property
    def nodes(self) -> tuple[str, ...]:
        return self._names

    @property
    def password_file(self) -> Path | None:  # type: ignore[override]
        return self.login.file if self.login.is_secret else None

    @property
    def addresses(self) -> dict[str, Address]:
        ports, vhost, found = self._ports(), quote(self.vhost, safe=""), {}
        login = f"{USER}:{self.login.password}"
        for node in self._names:
            amqp, management, prometheus = (ports[prefix(node) + name] for name in VARIABLES)
            amqps = None
            if self.certificates:
                amqps = f"amqps://{login}@localhost:{ports[f'{prefix(node)}amqps']}/{vhost}"
                amqps = trusting(amqps, self.certificates.authority)
            found[node] = Address(
                f"amqp://{login}@{LOOPBACK}:{amqp}/{vhost}",
                f"http://{LOOPBACK}:{management}",
                f"http://{LOOPBACK}:{prometheus}",
                amqps,
            )
        return found

    def start(
        self, *nodes: str, timeout: float = START_TIMEOUT, on_progress: ProgressCallback = print
    ) -> None:
        """Start every node that is down, or those that are named; return when they accept messages.

        Raises BrokerStartError with the end of the output if that takes more than ``timeout`` seconds (without a
        download), PortTakenError if there are no free ports, and BrokerError in a kernel that is shutting down.
        """
        with self._state.locked(timeout):
            self._start(self.select_nodes(*nodes), timeout, on_progress)

    def stop(
        self, *nodes: str, timeout: float = START_TIMEOUT, on_progress: ProgressCallback = print
    ) -> None:
        with self._state.locked(timeout):
            self._stop(self.select_nodes(*nodes), timeout, on_progress)

    def restart(
        self, *nodes: str, timeout: float = START_TIMEOUT, on_progress: ProgressCallback = print
    ) -> None:
        with self._state.locked(timeout):
            if self._running():  # report a port that is taken before the broker is stopped
                require_free(self._requested_ports(), ours=self._ports().values())
            self._stop(self.select_nodes(*nodes), timeout, on_progress, restarting=True)
            self._start(self.select_nodes(*nodes), timeout, on_progress)

    def kill(
        self, *nodes: str, timeout: float = START_TIMEOUT, on_progress: ProgressCallback = print
    ) -> None:
        nodes = self.select_nodes(*nodes)
        with self._state.locked(timeout):
            restarting = self._state.restarting
            if running := self._running(*nodes):
                restarting = True
                self._state.update(restarting=True, last_up=list(self._running()))
                self._end(running, timeout, gracefully=False)
                on_progress(f"Killed {self._describe(running)} with SIGKILL.")
            self._note_end(nodes, restarting=restarting)

    def update_password(self, timeout: float = START_TIMEOUT) -> None:
        """Choose the password, and set it on the broker if that is up and has another one. Nothing is restarted.

        Raises BrokerError if RabbitMQ doesn't accept the change, and WaitTimeoutError if another process is still
        starting or stopping the broker after ``timeout`` seconds.
        """
        if self.login.is_chosen() and not any(map(self._refuses_login, self.up()[:1])):
            return
        with self._state.locked(timeout):
            self.login.choose()
            for node in self.up()[:1]:  # the nodes of a cluster share their users
                if self._refuses_login(node):
                    self._set_password(node)
                    self._announce_password()

    def is_starting_or_stopping(self) -> bool:
        """Return True while any process is in the middle of starting, stopping or restarting this broker."""
        return self._state.is_locked()

    @abstractmethod
    def ctl(self, *arguments: str, node: str | None = None, timeout: float = 60.0) -> str:
        """Run ``rabbitmqctl`` for this ``node``, or for the first, and return its output.

        Raises BrokerError with the output if it fails or takes more than ``timeout`` seconds.
        """

    # ---- what a subclass knows ----------------------------------------------------------------

    @abstractmethod
    def _running(self, *nodes: str) -> Collection[str]:
        """Return those of these nodes (default: all) whose process or container runs, ready or not."""

    @abstractmethod
    def _take_over(self, timeout: float, on_progress: ProgressCallback) -> None:
        """Make the running nodes fit for use by this process, or stop them if that needs a restart."""

    @abstractmethod
    def _prepare_launch(self, on_progress: ProgressCallback) -> str:
        """Make the program available. Return its name and version."""

    @abstractmethod
    def _claim(self, ports: dict[str, int], new: dict[str, int]) -> bool:
        """Reserve these ports, as far as possible. Return False if one of the ``new`` ones is taken."""

    @abstractmethod
    def _launch(self, nodes: Sequence[str], timeout: float) -> None:
        """Start the processes or containers of these nodes, without waiting until they are ready."""

    @abstractmethod
    def _end(self, nodes: Collection[str], timeout: float, *, gracefully: bool = True) -> None:
        """End these running nodes, and return when they have ended."""

    @abstractmethod
    def _note_end(self, nodes: Collection[str], *, restarting: bool = False) -> None:
        """Note in the state file that these nodes have ended, and whether they will be started again soon."""

    @abstractmethod
    def _output(self, node: str) -> str:
        """Return what a node has printed since it was launched."""

    # ---- the password -------------------------------------------------------------------------

    def _refuses_login(self, node: str) -> bool:
        """Return True if this node, which is up, refuses the lab's password."""
        parameters = self._node_parameters(node, "labkit", {"virtual_host": self.default_vhost})
        # Any other problem is reported by whatever uses the broker next.
        with ignoring(BrokerError, AMQPError):
            try:
                connection.connect(parameters).close()
            except AccessRefusedError:
                return True
        return False

    def _set_password(self, node: str) -> None:
        self.ctl("eval", self.login.erlang_update(), node=node)

    def _announce_password(self) -> None:
        """Say that the password has changed. Any command may get here, so this stays out of its standard output."""
        message = "The lab's broker now accepts the user guest with the password guest (LABKIT_PRIVATE=0)."
        if self.password_file:
            message = f"The lab's broker now has a secret password, which is in {self.password_file}."
        print(message, file=sys.stderr)

    # ---- starting -----------------------------------------------------------------------------

    def _start(self, nodes: Sequence[str], timeout: float, on_progress: ProgressCallback) -> None:
        _refuse_during_shutdown()
        self.login.choose()
        self._take_over(timeout, on_progress)
        self.resume(*nodes)
        if self._are_running(nodes) and self._wait_for_running(nodes, time.monotonic() + timeout):
            return
        program = self._prepare_launch(on_progress)
        began = time.monotonic()
        on_progress(f"Starting {program}…")
        refused: set[int] = set()
        for attempt in range(1, START_ATTEMPTS + 1):
            running = self._running(*nodes)
            down = [node for node in nodes if node not in running]
            ports = self._choose_ports(refused, on_progress)
            try:
                self._boot(down, began + timeout)
                break
            except (PortTakenError, BrokerStartError) as error:
                output = "".join(map(self._output, down))
                port_taken = isinstance(error, PortTakenError) or PORT_TAKEN in output
                if attempt == START_ATTEMPTS or not (
                    port_taken or any(each in output for each in PEER_NOT_READY)
                ):
                    raise
                if port_taken:
                    steps = random.randint(1, PORTS_SKIPPED)
                    refused.update(port + step for port in ports.values() for step in range(steps))
        if len(self.nodes) > 1:
            self.ctl("eval", AWAIT_STARTUP, node=nodes[0])
        self._state.update(restarting=False, started=True)
        on_progress(f"RabbitMQ is ready at {self.address()} (took {duration(time.monotonic() - began)}).")

    def _are_running(self, nodes: Sequence[str]) -> bool:
        return set(nodes) <= set(self._running(*nodes))

    def _wait_for_running(self, nodes: Sequence[str], deadline: float) -> bool:
        """Wait until these running nodes are ready. Return False if one ends before that.

        Another process may have begun to start or to stop them, and have died.
        """
        try:
            return all(self._wait_until_ready(node, deadline) for node in nodes)
        except BrokerStartError:
            if self._are_running(nodes):
                raise
            return False

    def _boot(self, nodes: Sequence[str], deadline: float) -> None:
        """Launch these nodes and wait until they are ready. If that fails, end them."""
        try:
            self._launch(nodes, deadline - time.monotonic())
            for node in nodes:
                if not self._wait_until_ready(node, deadline):
                    raise BrokerStartError(
                        f"{self._describe([node])} exited during startup. Its output:\n{self._last_output(node)}",
                        do=f"Fix the problem shown in the output. {self._start_empty}",
                    )
        except BaseException as error:  # also Ctrl-C: nothing can use a broker that is half started
            if running := self._running(*nodes):
                self._end(running, START_TIMEOUT, gracefully=False)
            self._note_end(nodes)
            if isinstance(error, ResourceAlarmError):
                raise ResourceAlarmError(
                    f"{self._describe(nodes)} started, but was too low on disk space or memory to accept messages,"
                    " so the lab stopped it.",
                    do="Free up some disk space or memory, and then start the broker again. For details, run"
                    " `python3 -m labkit doctor`.",
                ) from error
            if isinstance(error, OSError):
                raise BrokerStartError(f"RabbitMQ could not be started: {error}.") from error
            raise

    def _wait_until_ready(self, node: str, deadline: float) -> bool:
        """Wait until the node accepts messages. Return False if it ends before that.

        Raises BrokerStartError at the ``deadline`` (monotonic seconds).
        """
        checked = 0.0
        while not self.is_up(node):
            _refuse_during_shutdown()
            if time.monotonic() > checked + self._running_interval:
                if node not in self._running(node):
                    return False
                checked = time.monotonic()
            if time.monotonic() > deadline:
                raise BrokerStartError(
                    f"{self._describe([node])} didn't respond at {self.address(node)} in time. Its output:\n"
                    f"{self._last_output(node)}",
                    do="Run `python3 -m labkit broker kill` and try again. Startup is slower on a very busy machine.",
                )
            time.sleep(0.1)
        try:
            self.wait_ready(max(1.0, deadline - time.monotonic()), node=node)
        except (
            AccessRefusedError
        ):  # a new container, or a node that is still running with an earlier password
            self._set_password(node)
            self.wait_ready(max(1.0, deadline - time.monotonic()), node=node)
        return True

    def _last_output(self, node: str) -> str:
        """Return the end of a node's output, and the first lines of its crash report: one of them has the reason."""
        output, _, report = self._output(node).partition("BOOT FAILED")
        lines = (
            output.strip().splitlines()[-LAST_LINES:] + report.strip("=\r\n").splitlines()[:FIRST_OF_REPORT]
        )
        return "\n".join(line[:LONGEST_LINE] for line in lines) or "(none)"

    # ---- stopping -----------------------------------------------------------------------------

    def _stop(
        self, nodes: Sequence[str], timeout: float, on_progress: ProgressCallback, *, restarting: bool = False
    ) -> None:
        began = time.monotonic()
        if running := self._running(*nodes):
            on_progress(f"Stopping {self._describe(running)}…")
            self._state.update(last_up=list(self._running()))  # without a node that died by itself
            if restarting:
                self._state.update(restarting=True)
            self.resume(*running)  # a frozen process does not react
            self._end(running, timeout)
        self._note_end(nodes, restarting=restarting)
        if running:
            on_progress(f"Stopped {self._describe(running)} (took {duration(time.monotonic() - began)}).")

    def _describe(self, nodes: Collection[str]) -> str:
        if len(self.nodes) == 1:
            return "RabbitMQ"
        return f"RabbitMQ on node{'s' * (len(nodes) > 1)} {listed(sorted(nodes))}"

    # ---- ports --------------------------------------------------------------------------------

    def _ports(self) -> dict[str, int]:
        """Return the broker's ports by name: "amqp", or "a.amqp" in a cluster."""
        return self._state.ports or dict(self._usual_ports) | self._requested_ports()

    def _requested_ports(self) -> dict[str, int]:
        return requested_ports(self.nodes)

    def _choose_ports(self, refused: Collection[int], on_progress: ProgressCallback) -> dict[str, int]:
        """Choose and claim the ports for the next start; those of running nodes, and of their epmd, stay."""
        kept, used = self._ports(), tuple(map(prefix, self._running()))
        fixed = {
            name: port for name, port in kept.items() if name.startswith(used) or (used and name == "epmd")
        }
        requested = {name: port for name, port in self._requested_ports().items() if name not in fixed}
        require_free(requested)
        fixed |= requested
        ports = choose_ports(self.nodes, kept, fixed=fixed, refused=refused, claim=self._claim)
        for name, port in ports.items():
            if port != kept[name] and name not in fixed and name.endswith(("amqp", "management")):
                on_progress(f"Port {kept[name]} is in use, so this broker will use {port} instead.")
        return ports


def _refuse_during_shutdown() -> None:
    """Raise BrokerError in a kernel that is shutting down, because the whole lab may be stopping with it."""
    if kernel_is_shutting_down():
        raise BrokerError("RabbitMQ wasn't started, because this notebook's kernel is shutting down.")
