"""Restart and kill the broker, or one node of it, in the middle of an experiment."""

import threading
import time
from collections.abc import Callable, Sequence
from typing import Any

import pika
from pika.exceptions import AMQPError

from labkit import brokers
from labkit.base import checks
from labkit.base.progress import latest_only
from labkit.brokers.connection import connect
from labkit.errors import BrokerError, PortTakenError
from labkit.experiments.lab_session import LabSession
from labkit.experiments.lanes import Lanes
from labkit.ledger import Kind, Ledger
from labkit.ledger.lab_actions import Action
from labkit.management.api_objects import short_node_name

REMOTE_RESTART_TIMEOUT = 600.0  # seconds that a person has for restarting a remote broker
QUEUE_PERSISTED_AFTER = 3.0  # seconds until a new queue is surely on disk: RabbitMQ can forget a younger one
CONNECT_INTERVAL = 0.05  # seconds between two attempts to connect
START_STOP_TIMEOUT = 15.0  # seconds for this thread to start, and to end


def restart(session: LabSession, lanes: Lanes[Any], timeout: float | None) -> float:
    """Restart the broker gracefully and return the seconds in which no connection was possible."""
    _record(session, lanes, Action.RESTART_BROKER)
    return _measure_outage(session, lanes.ledgers(), session.broker.restart, timeout, "restart it now")


def kill(session: LabSession, lanes: Lanes[Any], timeout: float | None) -> float:
    """Kill the broker (SIGKILL), start it again, and return the seconds in which no connection was possible."""

    def kill_and_start(*, timeout: float, on_progress: Callable[[str], object]) -> None:
        _wait_until_queues_persist(lanes)
        session.broker.kill(on_progress=on_progress)
        session.broker.start(timeout=timeout, on_progress=on_progress)

    _record(session, lanes, Action.KILL_BROKER)
    instruction = "kill it now (SIGKILL) and start it again"
    return _measure_outage(session, lanes.ledgers(), kill_and_start, timeout, instruction)


def kill_node(session: LabSession, lanes: Lanes[Any], node: str) -> None:
    _wait_until_queues_persist(lanes)
    _record(session, lanes, Action.KILL_NODE)
    # The name may come from the management API, where it includes the host.
    session.broker.kill(short_node_name(checks.text("The node", node)), on_progress=session.say)


def _record(session: LabSession, lanes: Lanes[Any], action: Action) -> None:
    if session.broker.can_restart:
        for ledger in lanes.ledgers():
            ledger.record_action(action)


def _wait_until_queues_persist(lanes: Lanes[Any]) -> None:
    time.sleep(max(0.0, lanes.last_declared() + QUEUE_PERSISTED_AFTER - time.monotonic()))


def _measure_outage(
    session: LabSession,
    ledgers: Sequence[Ledger],
    take_down: Callable[..., object],
    timeout: float | None,
    instruction: str,
) -> float:
    """Call ``take_down``, or ask for it with the ``instruction`` if the broker is not the lab's to restart."""
    if timeout is not None:
        checks.seconds("timeout", timeout)
    broker, addresses = session.broker, session.broker.addresses
    outage = Outage(session.parameters(f"lab {session.lesson} watch"), *ledgers)
    outage.start()
    session.management.close()  # RabbitMQ would wait a second for the end of an idle HTTP connection
    try:
        if broker.can_restart:
            # A line for each step would push the experiment's picture off the screen.
            with latest_only(session.say) as report:
                take_down(timeout=timeout or brokers.START_TIMEOUT, on_progress=report)
        else:
            session.say(
                f"The lab doesn't control this broker, so ask its administrator to {instruction}. Waiting…"
            )
            broker.wait_for_restart(timeout or REMOTE_RESTART_TIMEOUT)
    finally:
        outage.stop()
    now = broker.addresses
    if all(now[node] != address for node, address in addresses.items()):
        raise PortTakenError(
            "While the broker was down, another program started using one of its ports. The broker has moved to"
            " new ports, but this experiment is still using the old ones.",
            do="Run the lesson again, starting from the setup cell.",
        )
    return outage.away


class Outage(threading.Thread):
    """Records in the ledgers when the broker goes down and when it accepts connections again."""

    def __init__(self, parameters: pika.ConnectionParameters, *ledgers: Ledger) -> None:
        super().__init__(name="outage", daemon=True)
        self.away = 0.0  # seconds in which the broker was down
        self._parameters = parameters
        self._ledgers = ledgers
        self._watching, self._over = threading.Event(), threading.Event()
        self._since: float | None = None  # when the broker went down (monotonic); None while it is up

    def start(self) -> None:
        """Return once it is connected, or has seen that the broker is down."""
        super().start()
        self._watching.wait(START_STOP_TIMEOUT)

    def stop(self) -> None:
        """Wait until it has checked the broker once more and ended."""
        self._over.set()
        self.join(START_STOP_TIMEOUT)

    def run(self) -> None:
        while True:
            last = self._over.is_set()
            try:
                connection = connect(self._parameters)
            except BrokerError:
                self._down()
                if last:
                    return
                self._over.wait(CONNECT_INTERVAL)
                continue
            self._up()
            try:
                while not self._over.is_set():
                    connection.process_data_events(0.2)
                connection.close()
                return
            except AMQPError:
                self._down()

    def _down(self) -> None:
        if self._since is None:
            self._since = time.monotonic()
            self._record(Kind.BROKER_DOWN)
        self._watching.set()

    def _up(self) -> None:
        if self._since is not None:
            self.away += time.monotonic() - self._since
            self._since = None
            self._record(Kind.BROKER_UP)
        self._watching.set()

    def _record(self, kind: Kind) -> None:
        for ledger in self._ledgers:
            ledger.record(kind)
