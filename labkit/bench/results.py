"""The results of the sections that have goals: single numbers, and speed ratios within one run."""

from collections.abc import Callable
from dataclasses import asdict, dataclass, field
from statistics import median
from typing import NamedTuple

from labkit.bench.costs import alternate
from labkit.results.table_text import text_table


class Timing(NamedTuple):
    """The speed of one run."""

    rate: float  # messages per second
    cpu: float  # microseconds of CPU time per message


@dataclass(frozen=True)
class Measure:
    """A measured number, and the ``limit`` that it should not exceed, if there is one.

    Scripts find a saved result by its ``name``, which therefore can't change. A ``label`` is printed in its place.
    """

    name: str
    value: float
    unit: str
    limit: float | None = None
    label: str = ""

    @property
    def met(self) -> bool:
        """True if the value is within its limit."""
        return self.limit is None or self.value <= self.limit

    def cells(self) -> list[str]:
        """Return the name, the result and the goal as text."""
        goal = "" if self.limit is None else _goal(self.met, f"at most {self.limit:g}")
        unit = "message" if self.unit == "messages" and self.value == 1 else self.unit
        return [self.label or self.name, f"{round(self.value, 2):,g} {unit}", goal]


@dataclass(frozen=True)
class Ratio:
    """The lab's speed divided by that of ``other``. Rates, CPU times and ratios are medians of the rounds."""

    name: str
    other: str
    rate: float  # messages per second
    other_rate: float
    ratio: float
    low: float  # the lowest and the highest ratio of a round
    high: float
    cpu: float  # microseconds per message
    other_cpu: float
    cpu_ratio: float  # the other's CPU time divided by the lab's
    rounds: int
    goal: float

    @property
    def met(self) -> bool:
        """True if the ratio reaches the goal."""
        return self.ratio >= self.goal

    def cells(self) -> list[str]:
        """Return the name, the result and the goal as text."""
        result = (
            f"{self.ratio:.2f} × ({self.low:.2f}–{self.high:.2f}),"
            f" {self.rate:,.0f} vs. {self.other_rate:,.0f} per second"
        )
        return [self.name, result, _goal(self.met, f"at least {self.goal:g}")]


def speed_ratio(
    name: str,
    ours: Callable[[], Timing],
    theirs: Callable[[], Timing],
    *,
    other: str,
    rounds: int,
    goal: float,
) -> Ratio:
    """Call both functions once per round, and compare only runs of the same round."""
    timings = alternate({"ours": ours, "theirs": theirs}, rounds)
    pairs = list(zip(timings["ours"], timings["theirs"], strict=True))
    ratios = [our.rate / their.rate for our, their in pairs]
    return Ratio(
        name=name,
        other=other,
        rate=median(our.rate for our, _ in pairs),
        other_rate=median(their.rate for _, their in pairs),
        ratio=median(ratios),
        low=min(ratios),
        high=max(ratios),
        cpu=median(our.cpu for our, _ in pairs),
        other_cpu=median(their.cpu for _, their in pairs),
        # A very short run can take less CPU time than the clock can show.
        cpu_ratio=median(their.cpu / our.cpu if our.cpu else 0.0 for our, their in pairs),
        rounds=rounds,
        goal=goal,
    )


@dataclass
class Section:
    """The results of one section. ``note`` says how to read them, or why some are missing."""

    found: list[Measure | Ratio] = field(default_factory=list)
    note: str = ""
    failed: bool = False  # something could not be measured

    def to_dict(self, name: str) -> dict[str, object]:
        """Return the section as plain data for a JSON file."""
        results = [{**asdict(result), "met": result.met} for result in self.found]
        for result in results:
            result.pop("label", None)
        return {"name": name, "note": self.note, "found": results}

    def __str__(self) -> str:
        table = text_table(result.cells() for result in self.found)
        return f"{table}\n{self.note}".strip()


def _goal(met: bool, goal: str) -> str:
    return f"{'✔' if met else '✘'} goal: {goal}"
