"""A strategy: the settings that decide how RabbitMQ distributes tasks among workers."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, fields
from typing import Any

from labkit import checks
from labkit.clients.worker_settings import TeamSettings, boolean, setting
from labkit.errors import UsageError
from labkit.words import plural

TYPES = ("classic", "quorum")  # of queues


def _team(what: str, value: Any) -> tuple[float, ...]:
    if not isinstance(value, tuple | list):
        raise checks.refused(what, value, "Give one for each worker, for example (1, 1, 0.5).")
    return tuple(checks.workers(value)) if value else ()


def _priorities(what: str, value: Any) -> tuple[int, ...]:
    if not isinstance(value, tuple | list) or not all(map(checks.is_whole, value)):
        raise checks.refused(what, value, "Use whole numbers, for example (10, 0).")
    return tuple(map(int, value))


def _workers(what: str, value: Any) -> int | None:
    return None if value is None else checks.whole(what, value, 1, checks.MOST_WORKERS)


@checks.known_settings()
@dataclass(frozen=True)
class Strategy(TeamSettings):
    """How tasks are distributed. The defaults are those of a program that sets nothing.

    ``prefetch``, ``ack`` and the others of ``TeamSettings`` are those of the workers.

    ``queue_type``     "classic" or "quorum"
    ``publish_first``  True: all tasks wait in the queue before the first worker subscribes
    ``priorities``     consumer priorities (``x-priority``), one for each worker; the others have 0
    ``confirms``       True: the producer waits for the broker's confirm of each message
    ``workers``        the number of workers; None: that of the comparison
    ``speeds``         the speed of each worker instead of their number: ``(1, 1, 0.5)``
    ``name``           for tables and charts; by default made of the settings

    UsageError for an invalid setting.
    https://www.rabbitmq.com/docs/consumer-prefetch
    """

    queue_type: str = setting("classic", choices=TYPES)
    publish_first: bool = boolean(False)
    priorities: tuple[int, ...] = setting(
        (), check=_priorities, parse=lambda text: tuple(map(int, text.split("/"))), example="10/0"
    )
    confirms: bool = boolean(True)
    name: str = setting("", example="mine")
    workers: int | None = setting(None, check=_workers, parse=int, example="4")
    speeds: tuple[float, ...] = setting(
        (), check=_team, parse=lambda text: tuple(map(float, text.split("/"))), example="1/1/0.5"
    )

    def __post_init__(self) -> None:
        super().__post_init__()
        if self.workers and self.speeds and self.workers != len(self.speeds):
            raise checks.refused(
                "speeds", self.speeds, f"Give one for each of {self.workers} workers, or leave workers out."
            )

    @property
    def label(self) -> str:
        """Its name in tables and charts."""
        if self.name:
            return self.name
        parts = ["no prefetch limit" if self.prefetch is None else f"prefetch {self.prefetch}"]
        for one in fields(TeamSettings)[1:]:
            if (value := getattr(self, one.name)) != one.default:
                words = {True: "", False: "no "}.get(value, f"{value} ")
                parts.append(f"{words}{one.name.replace('_', ' ')}")
        if self.queue_type != "classic":
            parts.append(self.queue_type)
        if self.publish_first:
            parts.append("published first")
        if self.priorities:
            parts.append("priorities " + "/".join(map(str, self.priorities)))
        if not self.confirms:
            parts.append("no confirms")
        if self.speeds:
            parts.append("speeds " + "/".join(f"{speed:g}" for speed in self.speeds))
        elif self.workers:
            parts.append(plural(self.workers, "worker"))
        return ", ".join(parts)

    def team(self, default: Sequence[float]) -> list[float]:
        """Return the speed of each of its workers, or ``default`` if it has none of its own."""
        return list(self.speeds or (self.workers and [1.0] * self.workers) or default)

    @classmethod
    def parse(cls, text: str) -> Strategy:
        """Return the strategy for a string such as "prefetch=1,ack=automatic"; "default" sets nothing.

        UsageError for an unknown setting or an invalid value.
        """
        known, settings = {one.name: one.metadata for one in fields(cls)}, dict[str, Any]()
        for part in () if text.strip() in ("", "default") else text.split(","):
            name, _, value = (piece.strip() for piece in part.partition("="))
            if "=" not in part and name not in known:
                raise UsageError(
                    f"A strategy has no setting {name!r}.",
                    do=f"Write name=value, with one of {', '.join(known)}; for example prefetch=1,ack=manual.",
                )
            checks.setting_names("A strategy", [name], known)
            if not value:
                do = f"Write {name}={known[name]['example']}, for example."
                raise UsageError(f"The setting {name!r} has no value.", do=do)
            try:
                settings[name] = known[name]["parse"](value)
            except (ValueError, KeyError):
                settings[name] = value  # invalid, which the strategy says
        return cls(**settings)
