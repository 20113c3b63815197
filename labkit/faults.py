"""List every fault that the lab can inject, with all of its names and the words that describe it."""

import re
from dataclasses import dataclass
from typing import Literal

from labkit.errors import UsageError

Target = Literal["worker", "connection", "team", "broker"]

JOIN = "join"
FAIL = "fail"
DELAY = 0.2  # seconds, each way
BANDWIDTH = 500  # bytes per second, each way: about two small messages


@dataclass(frozen=True)
class FaultKind:
    """One kind of fault.

    Attributes:
        name: The name under which runs record it. For a connection's fault, it is also the method of ``Tap``.
        target: What it hits.
        label: The text on its button.
        explanation: What its button does.
        present: A clause that says what will happen, in which ``{worker}`` stands for the worker's name.
        past: The same clause for a fault that has happened.
        aliases: Its other names.
        in_menus: False if it only gets a button on request.
        speed_factor: What it multiplies the worker's speed by, if that is all it does.
    """

    name: str
    target: Target
    label: str
    explanation: str
    present: str
    past: str
    aliases: tuple[str, ...] = ()
    in_menus: bool = True
    speed_factor: float = 1.0

    @property
    def needs_worker(self) -> bool:
        """False for a fault that hits the broker or the whole team."""
        return self.target in ("worker", "connection")


# fmt: off
_KINDS = (
    FaultKind("crash", "worker", "Kill", "Kill the worker, as kill -9 does",
              "{worker} is killed", "{worker} was killed"),
    FaultKind("stop", "worker", "Stop gracefully", "Let the worker finish its current task and leave",
              "{worker} stops gracefully", "{worker} was asked to stop"),
    FaultKind("pause", "worker", "Freeze", "Freeze the worker without releasing its tasks",
              "{worker} pauses", "{worker} was paused"),
    FaultKind("resume", "worker", "Resume", "Resume a frozen worker",
              "{worker} resumes", "{worker} resumed", ("thaw",)),
    FaultKind("slow down", "worker", "Slow down", "Halve the worker's speed",
              "{worker} slows to half its speed", "{worker} slowed down", speed_factor=0.5),
    FaultKind("speed up", "worker", "Speed up", "Double the worker's speed",
              "{worker} doubles its speed", "{worker} sped up", speed_factor=2.0),
    FaultKind(JOIN, "team", "Add worker", "Start one more worker",
              "another worker joins", "{worker} joined", ("add a worker",)),
    FaultKind(FAIL, "team", "Fail every task", "Make every attempt fail for a while, as when a database is down",
              "every task fails", "tasks started failing", in_menus=False),
    FaultKind("cut", "connection", "Cut connection", "Cut the connection, as a failing network does",
              "{worker}'s connection is cut", "{worker}'s connection was cut"),
    FaultKind("disconnect", "connection", "Close connection", "Close the connection without the AMQP handshake",
              "{worker}'s connection is closed", "{worker}'s connection was closed", ("close",)),
    FaultKind("silence", "connection", "Silence network", "Stop all traffic until you press Restore network",
              "{worker}'s network goes silent", "{worker}'s network went silent"),
    FaultKind("delay", "connection", "Delay network", f"Delay traffic by {DELAY:g} s in each direction",
              "{worker}'s traffic is delayed", "{worker}'s traffic was delayed"),
    FaultKind("limit", "connection", "Limit bandwidth", f"Limit traffic to {BANDWIDTH} bytes per second each way",
              "{worker}'s bandwidth is limited", "{worker}'s bandwidth was limited"),
    FaultKind("release", "connection", "Restore network", "End a silence, a delay and a bandwidth limit",
              "{worker}'s network recovers", "{worker}'s network recovered"),
    FaultKind("swallow_ack", "connection", "Drop the next ack", "Drop the next ack, then cut the connection",
              "{worker}'s next ack is dropped", "{worker}'s next ack was dropped"),
    FaultKind("swallow_confirm", "connection", "Drop the next confirm",
              "Drop the next publisher confirm, then cut the connection",
              "{worker}'s next confirm is dropped", "{worker}'s next confirm was dropped", in_menus=False),
    FaultKind("close_channel", "connection", "Close channel", "Make RabbitMQ close the channel with an error",
              "{worker}'s channel is closed", "{worker}'s channel was closed", in_menus=False),
    FaultKind("restart broker", "broker", "Restart broker", "Restart RabbitMQ gracefully",
              "RabbitMQ restarts", "the broker was restarted"),
    FaultKind("kill broker", "broker", "Kill broker", "Kill RabbitMQ, as kill -9 does, and start it again",
              "RabbitMQ is killed", "the broker was killed"),
)
# fmt: on
FAULTS = {kind.name: kind for kind in _KINDS}
WORKER_FAULTS = tuple(kind.name for kind in _KINDS if kind.needs_worker)


def _normalized(name: str) -> str:
    return re.sub(r"[-_\s]+", " ", name.strip().lower())


_BY_ANY_NAME = {_normalized(name): kind for kind in _KINDS for name in (kind.name, kind.label, *kind.aliases)}


def find_fault(name: object) -> FaultKind | None:
    """Return the kind of fault with this name, alias or button label, or None if there is none.

    Case doesn't matter, and hyphens, underscores and spaces are interchangeable.
    """
    return _BY_ANY_NAME.get(_normalized(name)) if isinstance(name, str) else None


def speed_factor(name: object) -> float:
    """Return what the fault that a run recorded under this name multiplied a worker's speed by; 1 for any other."""
    return FAULTS[name].speed_factor if isinstance(name, str) and name in FAULTS else 1.0


def fault_named(name: object) -> FaultKind:
    """Return the same as ``find_fault``, but raise UsageError for an unknown name."""
    kind = find_fault(name)
    if kind is None:
        raise UsageError(f"There is no fault named {name!r}.", do=f"Use one of these: {', '.join(FAULTS)}.")
    return kind
