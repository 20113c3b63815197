"""Keep which messages survived a restart or a crash of the broker, by the kinds of queue and message."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field

#: The three outcomes that you can predict for a queue after a restart or a crash.
OUTCOMES = ("kept", "messages lost", "queue lost")

Cell = tuple[str, str]  # a kind of queue, a kind of message


@dataclass(frozen=True)
class SurvivalResult:
    """How many of one queue's messages survived a restart or a crash.

    Attributes:
        sent: The number of messages that were published.
        kept: The number that survived, or None if the queue itself is gone.
        redelivered: How many of the surviving messages had the ``redelivered`` flag.
        refused: True if the broker doesn't allow this kind of queue, so nothing was published.
    """

    sent: int
    kept: int | None
    redelivered: int = 0
    refused: bool = False

    @property
    def outcome(self) -> str:
        """The outcome, which is "kept", "some lost", "messages lost", "queue lost" or "refused"."""
        if self.refused:
            return "refused"
        if self.kept is None:
            return "queue lost"
        if self.kept < self.sent:
            return "some lost" if self.kept else "messages lost"
        return "kept"


@dataclass(frozen=True)
class SurvivalMatrix(Mapping[Cell, SurvivalResult]):
    """A mapping from each pair of queue kind and message kind to its ``SurvivalResult``.

    Attributes:
        name: What happened to the broker.
        results: The underlying mapping.
        recorded: True if the results were recorded earlier on another broker.
    """

    name: str
    results: Mapping[Cell, SurvivalResult] = field(default_factory=dict)
    recorded: bool = False

    @property
    def outcomes(self) -> dict[Cell, str]:
        """The outcome for each pair of queue kind and message kind."""
        return {cell: result.outcome for cell, result in self.items()}

    def __getitem__(self, cell: Cell) -> SurvivalResult:
        return self.results[cell]

    def __iter__(self) -> Iterator[Cell]:
        return iter(self.results)

    def __len__(self) -> int:
        return len(self.results)
