"""Tell whether RabbitMQ closed a connection because of missed heartbeats.

It closes the socket without giving a reason, two to three heartbeat timeouts after the client's last byte. A client
that was silent for less than that lost its connection for some other reason. https://www.rabbitmq.com/docs/heartbeats

A broker that crashes just before it would have dropped the client looks the same.
"""

MISSED_HEARTBEATS = "missed heartbeats"  # begins the reason of such a closure
MIN_SILENT_TIMEOUTS = 2
MAX_SILENT_TIMEOUTS = 3


class HeartbeatWatch:
    """How long RabbitMQ has gone without a byte from one client. All times are seconds on one clock."""

    def __init__(self) -> None:
        self.timeout = 0  # as negotiated; 0 turns heartbeats off
        self._last_sent: float | None = None
        self._blocked = False
        # A silence that RabbitMQ can't have tolerated, and when it ended
        self._fatal_silence: tuple[float, float] | None = None

    def client_sent(self, now: float) -> None:
        """Note that bytes from the client were forwarded to RabbitMQ. Any frame counts as a heartbeat."""
        if self.timeout and not self._blocked and self.silence(now) > MAX_SILENT_TIMEOUTS * self.timeout:
            self._fatal_silence = self.silence(now), now
        self._last_sent = now

    def set_blocked(self, blocked: bool, now: float) -> None:
        """Note the start or end of a resource alarm, during which RabbitMQ doesn't expect heartbeats."""
        self._blocked = blocked
        self._last_sent = now

    def silence(self, now: float) -> float:
        """Return how long ago the client's last byte was forwarded."""
        return 0.0 if self._last_sent is None else now - self._last_sent

    def explain_close(self, now: float) -> str | None:
        """Return the reason if missed heartbeats explain why RabbitMQ closed the socket now; otherwise None."""
        if not self.timeout or self._blocked:
            return None
        silence = self.silence(now)
        # Behind a backlog of deliveries, the close only shows once the client is reading again.
        if self._fatal_silence is not None and now - self._fatal_silence[1] < self.timeout:
            silence = self._fatal_silence[0]
        if silence < MIN_SILENT_TIMEOUTS * self.timeout:
            return None
        return f"{MISSED_HEARTBEATS} (timeout: {self.timeout} s)"
