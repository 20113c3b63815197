"""List every fault that the lab can inject, with all of its names and the words that describe it."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Literal

Target = Literal["worker", "connection", "team", "broker"]


@dataclass(frozen=True)
class FaultKind:
    """One kind of fault. ``present`` and ``past`` are clauses in which ``{worker}`` stands for the worker's name."""

    name: str
    target: Target
    present: str
    past: str
    aliases: tuple[str, ...] = ()


FAULTS = {
    kind.name: kind
    for kind in (
        FaultKind("crash", "worker", "{worker} crashes", "{worker} crashed", ("kill",)),
        FaultKind("stop", "worker", "{worker} stops gracefully", "{worker} was stopped gracefully"),
        FaultKind("pause", "worker", "{worker} pauses", "{worker} was paused", ("freeze",)),
        FaultKind("resume", "worker", "{worker} resumes", "{worker} resumed", ("thaw",)),
        FaultKind("slow down", "worker", "{worker} slows to half its speed", "{worker} slowed down"),
        FaultKind("speed up", "worker", "{worker} doubles its speed", "{worker} sped up"),
        FaultKind("join", "team", "another worker joins", "{worker} joined"),
        FaultKind("cut", "connection", "{worker}'s connection is cut", "{worker}'s connection was cut"),
        FaultKind("restart broker", "broker", "RabbitMQ restarts", "the broker was restarted"),
        FaultKind("kill broker", "broker", "RabbitMQ is killed", "the broker was killed"),
    )
}


def find_fault(name: str) -> FaultKind | None:
    """Return the kind of fault with this name or alias, or None if there is none."""
    return next((kind for kind in FAULTS.values() if name in (kind.name, *kind.aliases)), None)
