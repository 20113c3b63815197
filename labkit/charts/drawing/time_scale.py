"""Label a time axis in the workload's own units, which differ from real time after a speed-up."""

import math
from collections.abc import Iterable
from typing import NamedTuple

from matplotlib.axes import Axes
from matplotlib.ticker import MaxNLocator

from labkit.base.words import MAX_SECONDS_SHOWN, duration
from labkit.charts.drawing.text_metrics import width_of
from labkit.results.phrases import SIMULATED_NOTE, speed_up_note
from labkit.results.run_facts.facts import RunFacts

TIME_LABEL = "Time since the first task was published"
SHORT_TIME_LABEL = "Time since the first task"
MAX_TICKS = 7
MIN_LABEL_GAP = 0.15  # inches
MINUTE = 60  # seconds
HOUR = 60 * MINUTE
DAY = 24 * HOUR


class TimeUnit(NamedTuple):
    """A unit of ``seconds`` for an axis of at least ``min_length`` seconds. Ticks are multiples of its ``steps``."""

    name: str
    seconds: int
    min_length: float
    steps: tuple[float, ...]


# The limits are those at which sentences change their unit.
UNITS = (
    TimeUnit("days", DAY, 2 * DAY, (1, 2, 5, 10)),
    TimeUnit("h", HOUR, 2 * HOUR, (1, 2, 3, 6, 10)),
    TimeUnit("min", MINUTE, MAX_SECONDS_SHOWN, (1, 2, 3, 5, 10)),
    TimeUnit("s", 1, 0, (1, 2, 5, 10)),
)


class TimeScale:
    """The time axis that some runs share. Charts draw in real seconds, and only the labels are converted.

    Attributes:
        factor: The workload's seconds per real second. It is 1 if the runs had different speed-ups.
        note: What the reader must know about a speed-up or a simulation, or "" if there was neither.
        real_time: Words to put after a time that isn't converted, or "" if there was no speed-up.
    """

    def __init__(self, runs: Iterable[RunFacts]) -> None:
        conditions = [facts.conditions for facts in runs]
        speed_ups = {run.speed_up for run in conditions} or {1.0}
        self.factor = 1.0
        self.note = ""
        self.real_time = "" if speed_ups == {1} else " of real time"
        if len(speed_ups) > 1:
            self.note = "The speed-ups differ: a time axis shows real time, and text the workload's own."
        else:
            (self.factor,) = speed_ups
            self.note = speed_up_note(self.factor)
        if any(run.simulated for run in conditions):
            self.note = f"{SIMULATED_NOTE} {self.note}".rstrip()

    def set_ticks(self, panel: Axes, end: float, width: float = math.inf) -> None:
        """Put round ticks on an axis of ``end`` real seconds and ``width`` inches."""
        ticks = self._ticks(end, MAX_TICKS, zero="")
        while len(ticks) > 2 and list(ticks)[1] / end * width < 1.2 * max(map(width_of, ticks.values())):
            ticks = dict(list(ticks.items())[::2])
        panel.set_xticks(list(ticks), ticks.values())

    def add_ticks(self, panel: Axes, times: Iterable[float], width: float) -> None:
        """Label these real times on an axis of ``width`` inches, in place of any round ticks that are in their way."""
        end = panel.get_xlim()[1]
        formatter = panel.xaxis.get_major_formatter()
        round_ticks = [(time, formatter(time, index)) for index, time in enumerate(panel.get_xticks())]
        # "4.0 s" would look odd next to "3 s".
        added = [
            (time, duration(time * self.factor).replace(".0 ", " ")) for time in sorted(times, reverse=True)
        ]
        ticks: dict[float, str] = {}
        for time, label in [round_ticks[0], *added, *round_ticks[1:]]:
            gaps = (
                abs(time - other) / end * width - (width_of(label) + width_of(other_label)) / 2
                for other, other_label in ticks.items()
            )
            if min(gaps, default=math.inf) >= MIN_LABEL_GAP:
                ticks[time] = label
        panel.set_xticks(sorted(ticks), [ticks[time] for time in sorted(ticks)])

    def set_spaced_ticks(self, panel: Axes, end: float, width: float, size: float) -> None:
        """Put as many round ticks on an axis as fit within its ``width`` in inches, at this font size."""
        for max_ticks in range(MAX_TICKS, 1, -1):
            ticks = self._ticks(end, max_ticks, zero="0")
            widest = max(width_of(label, size) for label in ticks.values()) * end / width  # seconds
            if min(filter(None, ticks), default=end) >= 1.6 * widest:
                break
        inside = [time for time in ticks if time + widest / 2 <= end]
        if len(inside) < 2:
            ticks = self._ticks(end, MAX_TICKS, zero="0")
            inside = [0.0, min(ticks, key=lambda time: abs(time - 0.6 * end))]
        panel.set_xticks(inside, [ticks[time] for time in inside])

    def _ticks(self, end: float, max_ticks: int, zero: str) -> dict[float, str]:
        length = end * self.factor
        unit = next(unit for unit in UNITS if length >= unit.min_length)
        locator = MaxNLocator(max_ticks, steps=unit.steps, integer=unit.seconds > 1)
        last = length / unit.seconds
        values = [value for value in locator.tick_values(0, last) if 0 < value <= last]
        labels = {value * unit.seconds / self.factor: _label(value, unit) for value in values}
        return {0.0: zero or f"0 {unit.name}", **labels}


def _label(value: float, unit: TimeUnit) -> str:
    if value == 1 and unit.seconds == DAY:
        return "1 day"
    return f"{value:,g} {unit.name}"
