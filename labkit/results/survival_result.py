"""Keep which messages survived a restart or a crash of the broker, by the kinds of queue and message."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field

OUTCOMES = ("kept", "messages lost", "queue lost")

Cell = tuple[str, str]  # a kind of queue, a kind of message


@dataclass(frozen=True)
class SurvivalResult:
    """How many messages of one queue survived.

    ``kept`` is None if the queue itself is gone. ``refused`` means that this RabbitMQ does not allow such a queue, so
    nothing was sent.
    """

    sent: int
    kept: int | None
    redelivered: int = 0  # of those kept, how many had the redelivered flag
    refused: bool = False

    @property
    def outcome(self) -> str:
        """One of OUTCOMES, or "some lost", or "refused"."""
        if self.refused:
            return "refused"
        if self.kept is None:
            return "queue lost"
        if self.kept < self.sent:
            return "some lost" if self.kept else "messages lost"
        return "kept"


@dataclass(frozen=True)
class SurvivalMatrix(Mapping[Cell, SurvivalResult]):
    """The results by queue and message; ``name`` says what happened to the broker.

    ``recorded`` means that it was another broker, at another time.
    """

    name: str
    results: Mapping[Cell, SurvivalResult] = field(default_factory=dict)
    recorded: bool = False

    @property
    def outcomes(self) -> dict[Cell, str]:
        """The outcome of every cell."""
        return {cell: result.outcome for cell, result in self.items()}

    def __getitem__(self, cell: Cell) -> SurvivalResult:
        return self.results[cell]

    def __iter__(self) -> Iterator[Cell]:
        return iter(self.results)

    def __len__(self) -> int:
        return len(self.results)
