"""Describe what the lab itself did to a worker or the broker. The events show only the effects."""

from enum import Enum
from typing import NamedTuple

# The hands-on panel can run for hours, so only the latest actions are kept.
MAX_ACTIONS = 1000


class Action(Enum):
    """Something that the lab can do. For a fault at a tap, the value is the name of the tap's method."""

    KILL = "kill"
    PLANNED_CRASH = "crash_in"
    STOP = "stop"
    RESTART = "restart"
    END_LOOP = "end loop"
    CUT = "cut"
    DISCONNECT = "disconnect"
    SILENCE = "silence"
    DELAY = "delay"
    LIMIT = "limit"
    CLOSE_CHANNEL = "close_channel"
    DROP_ACK = "swallow_ack"
    DROP_CONFIRM = "swallow_confirm"
    RESTART_BROKER = "restart broker"
    KILL_BROKER = "kill broker"
    KILL_NODE = "kill node"


class Cleanup(NamedTuple):
    """When the lab began to stop an experiment's clients: the ledger's time, and its number of events."""

    time: float
    event_count: int


class LabAction(NamedTuple):
    """An action, at a time of the ledger just before it took effect. ``client`` is "" if it hit no single client."""

    time: float
    what: Action
    client: str = ""
