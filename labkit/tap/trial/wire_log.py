"""Record what a program and RabbitMQ say to each other: the evidence by which the program is judged."""

import time
from collections import defaultdict
from collections.abc import Callable
from typing import Any

from labkit.tap import amqp_events

Listener = Callable[[int, Any], None]  # called by a tap with the number of a connection, and an event on it


class WireLog:
    """The events of one program's connections, in order; ``record`` is the listener for its tap.

    Any thread may read at any time.
    """

    def __init__(self) -> None:
        self.last_event = time.perf_counter()  # when it was recorded
        self.last_subscription = 0.0  # when the program subscribed last (perf_counter)
        self.ended = 0.0  # when the program ended, if that is known
        self.events: list[Any] = []
        self._by_type: defaultdict[type, list[Any]] = defaultdict(list)
        self._consumers: set[tuple[int, int, str]] = set()  # connection, channel, tag
        self._connections: set[int] = set()  # the numbers of those that are open
        self._heartbeats: dict[int, int] = {}  # by connection
        self._consuming_connection: int | None = None  # the last one that subscribed or fetched

    def record(self, connection: int, event: Any) -> None:
        """Add an event on the connection of this number."""
        self.events.append(event)
        self._by_type[type(event)].append(event)
        if isinstance(event, amqp_events.Subscribed | amqp_events.Delivered | amqp_events.GetEmpty):
            self._consuming_connection = connection
        if isinstance(event, amqp_events.HeartbeatAgreed):
            self._heartbeats[connection] = event.heartbeat
        elif isinstance(event, amqp_events.Subscribed):
            self._consumers.add((connection, event.channel, event.tag))
            self.last_subscription = time.perf_counter()
        elif isinstance(event, amqp_events.Unsubscribed):
            self._consumers.discard((connection, event.channel, event.tag))
        elif isinstance(event, amqp_events.LoggedIn):
            self._connections.add(connection)
        elif isinstance(event, amqp_events.Disconnected):
            self._connections.discard(connection)
            self._consumers = {each for each in self._consumers if each[0] != connection}
        self.last_event = time.perf_counter()

    def all[Event](self, event_type: type[Event]) -> list[Event]:
        return list(self._by_type.get(event_type, ()))

    def latest[Event](self, event_type: type[Event]) -> Event | None:
        """Return the newest event of this type, or None."""
        return next(reversed(self._by_type.get(event_type, ())), None)

    # --- connections -------------------------------------------------------------------------

    @property
    def connected(self) -> bool:
        """Return True while the program has an open connection."""
        return bool(self._connections)

    @property
    def heartbeat(self) -> int | None:
        """Return the heartbeat (seconds) of the consuming connection, or else the newest one; None if there is none."""
        if self._consuming_connection in self._heartbeats:
            return self._heartbeats[self._consuming_connection]
        tuned = self.latest(amqp_events.HeartbeatAgreed)
        return None if tuned is None else tuned.heartbeat

    def refusal(self) -> str:
        """Return why RabbitMQ closed the connection or its first channel, as it said it: "404 NOT_FOUND …", or "".

        On further channels a program may try what RabbitMQ refuses.
        """
        closed = [(each.code, each.text) for each in self.all(amqp_events.ChannelClosed) if each.channel == 1]
        closed += [
            (each.code, each.text) for each in self.all(amqp_events.ConnectionClosed) if each.by == "broker"
        ]
        return f"{closed[0][0]} {closed[0][1]}" if closed else ""

    # --- consumers ---------------------------------------------------------------------------

    @property
    def subscribed(self) -> bool:
        return bool(self._consumers)

    @property
    def queues(self) -> set[str]:
        """Return the queues that the program ever subscribed to or fetched from."""
        subscribed = {event.queue for event in self.all(amqp_events.Subscribed)}
        fetched = {event.queue for event in self.all(amqp_events.GetEmpty)}
        return subscribed | fetched | {event.queue for event in self.all(amqp_events.Delivered)}

    def subscription(self, tag: str) -> amqp_events.Subscribed | None:
        """Return the subscription with this consumer tag, or None."""
        return next((each for each in self.all(amqp_events.Subscribed) if each.tag == tag), None)

    def fetches(self, queue: str) -> bool:
        """Return True if the program asks for each message of this queue (basic.get) instead of subscribing."""
        return any(each.queue == queue for each in self.all(amqp_events.GetEmpty)) or any(
            each.queue == queue and not each.tag for each in self.all(amqp_events.Delivered)
        )

    def answered_for_good(self) -> int:
        """Return how many deliveries were acknowledged or rejected, so that they are not redelivered."""
        return sum(each.verdict in ("ack", "reject") for each in self.all(amqp_events.Answered))
