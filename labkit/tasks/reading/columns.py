"""The columns that may say when a task arrived, started and ended, and how long it took.

``column_search`` lists these candidates. ``arrivals`` and ``durations`` choose among them once all values have been
read.
"""

from dataclasses import dataclass, field

from labkit.base.words import some
from labkit.tasks.reading.column_names import Role, bare_name
from labkit.tasks.reading.reading_error import ReadingError

ARRIVALS = (Role.ENQUEUED, Role.SENT, Role.RECEIVED, Role.CREATED)
# Beside "received", these names give away Celery's events; the weaker signs yield to the user's choice of column.
CELERY_FIELDS = {"sent", "succeeded"}
WEAK_CELERY_FIELDS = {"uuid", "worker", "hostname", "routingkey", "started"}


@dataclass(frozen=True)
class Chosen:
    """The columns that the user named."""

    arrival: str = ""
    took: str = ""
    start: str = ""
    end: str = ""

    @property
    def names(self) -> list[str]:
        return [name for name in vars(self).values() if name]


@dataclass
class Columns:
    """The candidates for each purpose, the best first. The meaning of the ``guessed`` ones is uncertain."""

    header: list[str]
    chosen: Chosen
    arrivals: list[str] = field(default_factory=list)
    due: list[str] = field(default_factory=list)
    starts: list[str] = field(default_factory=list)
    ends: list[str] = field(default_factory=list)
    durations: list[str] = field(default_factory=list)
    guessed: set[str] = field(default_factory=set)
    # The columns that would have been guessed if they didn't look like row numbers or IDs.
    ids: list[str] = field(default_factory=list)
    # For each column with times of day, the column with the date.
    days: dict[str, str] = field(default_factory=dict)
    wait: str = ""  # the time from the arrival to the start, if no column has the arrival
    delay: str = ""  # milliseconds from the arrival until the task is due
    step: str = ""  # IDs such as "17.batch", which is a part of Slurm's job 17

    @property
    def moments(self) -> list[str]:
        """The candidates that hold points in time."""
        return list(dict.fromkeys([*self.arrivals, *self.due, *self.starts, *self.ends]))

    @property
    def names(self) -> list[str]:
        """All columns with times or durations."""
        names = [*self.moments, *self.durations, *self.days.values(), self.wait, self.delay]
        return list(dict.fromkeys(filter(None, names)))

    @property
    def is_celery(self) -> bool:
        """True for Celery's events, in which a task is "received" by the worker, after its wait in the queue."""
        names = set(map(bare_name, self.header))
        signs = CELERY_FIELDS if self.chosen.arrival else CELERY_FIELDS | WEAK_CELERY_FIELDS
        return "received" in names and bool(names & signs)

    def missing(self, what: str, option: str, header: str) -> ReadingError:
        """Return the error for a table in which no column says ``what``."""
        names = some([repr(name) for name in self.header], 12)
        ids = "".join(f" ({name!r} looks like row numbers or IDs)" for name in self.ids[:1])
        sentences = [
            f"It isn't clear which column says {what}{ids}.",
            f"The only column is {names}." if len(self.header) == 1 else f"The columns are {names}.",
        ]
        return ReadingError(
            " ".join(sentences),
            in_file=f"Name that column {header!r}.",
            options=[f"{option}=COLUMN"],
        )
