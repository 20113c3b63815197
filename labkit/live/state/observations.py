"""Keep what the picture knows about an experiment beyond its ledger; ``lab_observer`` collects it."""

from dataclasses import dataclass, field
from typing import NamedTuple
from weakref import WeakKeyDictionary

from labkit.ledger import Ledger
from labkit.live.state.dispatch import Dispatch


class Report(NamedTuple):
    """A line that a program printed about a message, at ``time`` seconds in the ledger."""

    time: float
    worker: str
    verb: str  # "started" or "sent"; "overflow" if some of its output was missed
    body: str = ""


class DeclaredQueue(NamedTuple):
    """How a queue was declared."""

    durable: bool | None = None  # None: unknown
    dead_letter_queues: frozenset[str] = frozenset()
    delays: bool = False  # its messages only wait there for their next attempt


@dataclass
class Observations:
    """What was seen of the broker and of the programs. Times are in seconds of the ledger."""

    seconds_per_dot: float = 0.0  # 0: unknown
    dispatch: Dispatch | None = None  # None unless the experiment is a strategy's run
    queues: dict[str, DeclaredQueue] = field(default_factory=dict)  # in the order of their first use
    programs: set[str] = field(default_factory=set)  # the names of those that the lab started
    reports: list[Report] = field(default_factory=list)
    printed: dict[str, str] = field(default_factory=dict)  # the output that was read, by program
    lost_in_restart: dict[int, float] = field(default_factory=dict)  # when it was noticed, by task number
    gone_in_restart: dict[str, float] = field(default_factory=dict)  # the same by queue
    # The same for tasks that the latest count didn't find, and that may not be lost
    unaccounted_after_restart: dict[int, float] = field(default_factory=dict)
    unroutable: set[int] = field(
        default_factory=set
    )  # tasks that were published to a queue that didn't exist
    in_doubt: dict[str, float] = field(default_factory=dict)  # when its producer stopped waiting, by task ID


_by_ledger: WeakKeyDictionary[Ledger, Observations] = WeakKeyDictionary()


def observations_of(ledger: Ledger) -> Observations:
    """Return the observations that belong to a ledger, so that a later playback shows what the live view showed."""
    return _by_ledger.setdefault(ledger, Observations())
