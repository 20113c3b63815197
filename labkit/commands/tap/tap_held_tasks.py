"""Describe the tasks that programs behind a tap hold without acknowledging them."""

from collections.abc import Iterable

from labkit.base.words import duration, plural
from labkit.tap import TappedConnection

LONG_HOLD = 3.0  # seconds without an acknowledgement that are worth mentioning
REMINDER_FACTOR = 10  # a log mentions the same worker again when the time has grown this much
HINT = "The task may just be slow. If this continues, look for a stuck task or a missing ack."


def held_sentence(connection: TappedConnection) -> str:
    """Say how long the connection has held its oldest task; "" if that isn't long."""
    if connection.longest_held < LONG_HOLD:
        return ""
    time_held = duration(int(connection.longest_held))
    count = connection.held - connection.delayed
    if count == 1:
        return f"{connection.name} has held a task for {time_held} without acknowledging it."
    return f"{connection.name} is holding {count:,} unacknowledged tasks, the oldest for {time_held}."


def delayed_sentence(connection: TappedConnection) -> str:
    """Say how many tasks the connection holds on purpose; "" if there are none."""
    if not connection.delayed:
        return ""
    until = "it's due" if connection.delayed == 1 else "they're due"
    return f"{connection.name} is holding {plural(connection.delayed, 'delayed task')} until {until}."


class HeldReminders:
    """Choose the lines about held tasks for a log, which can't update a line the way a terminal can."""

    def __init__(self) -> None:
        self._next_reminder: dict[str, float] = {}  # by name: seconds held
        self._hint = HINT

    def new_lines(self, connections: Iterable[TappedConnection]) -> list[str]:
        """Return a line for each connection that has newly held a task for long, or for much longer than before."""
        lines = []
        next_reminder = {}
        for connection in connections:
            if not (sentence := held_sentence(connection)):
                continue
            threshold = self._next_reminder.get(connection.name, LONG_HOLD)
            if connection.longest_held >= threshold:
                lines.append(f"{sentence} {self._hint}".rstrip())
                self._hint = ""
                threshold = connection.longest_held * REMINDER_FACTOR
            next_reminder[connection.name] = threshold
        self._next_reminder = next_reminder
        return lines
