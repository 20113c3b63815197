"""Check a recommendation on the real broker, by racing the best two strategies on the busiest stretch."""

from __future__ import annotations

import html
import textwrap
from collections.abc import Iterator
from dataclasses import dataclass, field, replace
from random import Random
from typing import Literal, NamedTuple

from labkit.base.words import duration, listed, plural
from labkit.compare.compare import compare
from labkit.compare.simulation import predicted
from labkit.compare.strategies.layout import BrokerFeatures
from labkit.errors import UsageError
from labkit.lab import Lab
from labkit.results.comparisons.comparison import Comparison
from labkit.results.phrases import factor_text, one_line, quoted
from labkit.results.ranking.measures import (
    LONGEST_WAIT,
    NOISE_SECONDS,
    TOTAL_TIME,
    WAIT_95,
    Measure,
    task_measure,
)
from labkit.results.ranking.strategy_result import Result
from labkit.results.table_text import html_table, text_table
from labkit.tasks import MAX_COST
from labkit.tools.plan.findings import Findings
from labkit.tools.plan.strategy_tables import TEXT_WIDTH
from labkit.tools.plan.stretch import Stretch, busiest_stretch

Outcome = Literal["agrees", "disagrees", "inconclusive"]

JITTER = 0.003  # seconds on the clock by which a real task may overrun
VARIATIONS = 20
MEDIAN_WAIT = task_measure("median", "wait")
HEADS = ("Strategy", "Measure", "Simulated", "Measured", "Agree")


class CheckedMeasure(NamedTuple):
    """One measure of one strategy, according to the model and on the broker."""

    measure: Measure
    predicted: Result
    measured: Result

    @property
    def agrees(self) -> bool:
        """True if the two differ by no more than two runs of a race may."""
        return _is_close(self.measure, self.measure.value(self.predicted), self.measure.value(self.measured))


def _is_close(measure: Measure, value: float, other: float) -> bool:
    return value == other or measure.is_noise(min(value, other), max(value, other))


@dataclass(frozen=True)
class StrategyCheck:
    """A race of a plan's best two strategies on a real broker, next to the model's prediction of that race.

    Print it, or display it in a notebook, to see both and the conclusion.

    Attributes:
        predicted: The model's results for the stretch, with the recommended strategy first. None if no race took place.
        measured: The results on the broker, or None if no race took place.
        obstacle: Why no race took place, or "".
        variations: Further predictions, in which each task takes up to a few milliseconds longer.
    """

    predicted: Comparison | None = None
    measured: Comparison | None = None
    obstacle: str = ""
    stretch: Stretch | None = field(default=None, repr=False)
    all_tasks: int = 0
    has_target: bool = True
    variations: tuple[Comparison, ...] = field(default=(), repr=False)

    @property
    def outcome(self) -> Outcome:
        """Whether the broker "agrees" or "disagrees" with the model, or whether the check is "inconclusive".

        It agrees if every measure is within 10% (5% for the total time), or within 0.05 s on the clock. It disagrees if
        a measure is further off, or if the other strategy is ahead. The check is inconclusive if the computer was busy,
        if the race was disturbed or couldn't run, or if a few milliseconds per task would explain the difference.
        """
        if self.measured is None or self._disturbance:
            return "inconclusive"
        if all(reading.agrees for reading in self.readings) and not self._is_reversed:
            return "agrees"
        is_busy = any(result.facts.was_busy for result in self.measured)
        return "inconclusive" if is_busy or self._is_down_to_timing else "disagrees"

    @property
    def _is_down_to_timing(self) -> bool:
        """True if a few milliseconds move the model's own results as far as the measurements that differ."""
        different = [reading for reading in self.readings if not reading.agrees]
        for measure, model, broker in different:
            position = [result is model for result in self.predicted or ()].index(True)
            values = [
                measure.value(result) for result in (model, *(run[position] for run in self.variations))
            ]
            nearest = min(max(measure.value(broker), min(values)), max(values))
            if not _is_close(measure, nearest, measure.value(broker)):
                return False
        return bool(different)

    @property
    def readings(self) -> list[CheckedMeasure]:
        """Each measure of each strategy that finished its tasks."""
        if self.predicted is None or self.measured is None:
            return []
        measures = {
            measure.heading: measure
            for measure in (self._deciding, MEDIAN_WAIT, WAIT_95, LONGEST_WAIT, TOTAL_TIME)
        }
        return [
            CheckedMeasure(measure, model, broker)
            for model, broker in zip(self.predicted, self.measured, strict=True)
            for measure in measures.values()
            if broker.complete
        ]

    @property
    def text(self) -> str:
        """What was raced, and the conclusion."""
        if self.predicted is None or self.measured is None or self.stretch is None:
            return f"The recommendation couldn't be checked on the broker. {self.obstacle}"
        return " ".join(
            [*self._setup(self.stretch, self.measured), *self._conclusion(self.predicted, self.measured)]
        )

    @property
    def summary(self) -> str:
        """The conclusion in brief. It ranks the two strategies only if the model got that wrong."""
        if self.predicted is None or self.measured is None or self.stretch is None:
            return self.text
        names = listed([quoted(result.name) for result in self.measured])
        part = "the whole workload" if self.stretch.is_whole else "a cut-down part of the workload"
        conclusion, *ranking = self._conclusion(self.predicted, self.measured)
        is_surprise = self._leader(self.predicted) != self._leader(self.measured)
        return " ".join([f"Ran {names} on {part}.", conclusion, *(ranking if is_surprise else ())])

    @property
    def _disturbance(self) -> str:
        """What happened in the race that never happens in the model, as a clause, or ""."""
        for result in self.measured or ():
            if not result.complete:
                return f"{quoted(result.name)} didn't finish every task"
            if result.facts.faults:
                return f"{result.facts.faults[0].event} during the race"
            if result.redelivered:
                return f"RabbitMQ redelivered {plural(result.redelivered, 'task')} with {quoted(result.name)}"
        return ""

    @property
    def _deciding(self) -> Measure:
        """The measure that the recommendation is about."""
        if self.predicted is not None and self.predicted.focus != "time":
            return self.predicted.verdict.measures[0]
        return WAIT_95 if self.has_target else TOTAL_TIME

    def _leader(self, comparison: Comparison | None) -> int | None:
        """Return the position of the strategy that is clearly ahead, or None."""
        if comparison is None or len(comparison) < 2:
            return None
        first, second = comparison
        if self._deciding.seems_to_beat(first, second):
            return 0
        return 1 if self._deciding.seems_to_beat(second, first) else None

    @property
    def _is_reversed(self) -> bool:
        return {self._leader(self.predicted), self._leader(self.measured)} == {0, 1}

    def _setup(self, stretch: Stretch, measured: Comparison) -> Iterator[str]:
        tasks = plural(len(stretch.tasks), "task")
        part = f"the whole workload ({tasks})"
        if not stretch.is_whole:
            start = f"{duration(stretch.begins)} into the workload" if stretch.begins else "at the start"
            period = f"over {duration(stretch.length)}" if stretch.length else "at once"
            count = f"{len(stretch.tasks):,} of {self.all_tasks:,} tasks"
            part = f"the busiest stretch, which is {start}: {count}, arriving {period}"
        teams = listed(
            [f"{quoted(result.name)} with {plural(result.workers, 'worker')}" for result in measured]
        )
        yield f"Ran {teams} on {part}."
        if stretch.speed_up != 1:
            yield f"The speed was {factor_text(stretch.speed_up)}, and the times are converted back."
        if stretch.thinning > 1:
            yield f"To fit this computer, the run kept only one in {stretch.thinning:,} tasks and workers."
        if stretch.carried:
            yield f"It began with {plural(stretch.carried, 'task')} left over from earlier."
        if stretch.shortened:
            yield f"{plural(stretch.shortened, 'task was', 'tasks were')} cut short to fit."
        if stretch.postponed:
            yield f"It left out {plural(stretch.postponed, 'task')} that would still have been waiting at the end."

    def _conclusion(self, model: Comparison, measured: Comparison) -> Iterator[str]:
        if self._disturbance:
            yield f"The check is inconclusive, because {self._disturbance}."
            return
        different = [reading for reading in self.readings if not reading.agrees]
        count = f"{len(different)} of {len(self.readings)} measures"
        if self._is_down_to_timing:
            yield (
                f"The check is inconclusive: the broker and the model differ on {count}, but the model's own results"
                f" vary that much if tasks take up to {duration(JITTER)} longer on the clock."
            )
        elif self.outcome == "inconclusive":
            yield "The check is inconclusive: the results differ, but this computer was busy. Try again later."
            return
        elif different:
            yield f"The broker disagrees with the model on {count}, so treat the simulated times with caution."
        elif self._is_reversed:
            yield "The broker disagrees with the model about which strategy is ahead."
        else:
            resolution = duration(NOISE_SECONDS * measured.speed_up)
            yield f"The broker agrees with the model on every measure, to within 10% or {resolution}."
        if len(measured) > 1:
            yield self._ranking(model, measured)

    def _ranking(self, model: Comparison, measured: Comparison) -> str:
        noun = self._deciding.noun
        expected = self._leader(model)
        actual = self._leader(measured)
        if actual is None and expected is None:
            return f"This race can't tell the two apart on {noun}, and the model doesn't expect it to."
        if actual is None:
            assert expected is not None
            return f"The model puts {quoted(model[expected].name)} ahead on {noun}, but the race showed no clear lead."
        ahead = f"{quoted(measured[actual].name)} was ahead on {noun}"
        if expected != actual:
            return f"{ahead}, which the model didn't predict."
        if actual == 0:
            return f"{ahead}, as predicted, which supports the recommendation."
        return f"{ahead}, as predicted for this race. The recommendation rests on the whole workload instead."

    def _lines(self) -> list[list[str]]:
        return [
            [
                one_line(reading.measured.name),
                reading.measure.heading,
                reading.measure.text(reading.predicted),
                reading.measure.text(reading.measured),
                "yes" if reading.agrees else "no",
            ]
            for reading in self.readings
        ]

    def __str__(self) -> str:
        text = textwrap.fill(self.text, TEXT_WIDTH, break_on_hyphens=False)
        if not self.readings:
            return text
        return (
            f"{text_table(self._lines(), HEADS, align=['left', 'left', 'right', 'right', 'right'])}\n\n{text}"
        )

    __repr__ = __str__

    def _repr_html_(self) -> str:
        cells = [[html.escape(text) for text in line] for line in self._lines()]
        left = "padding:.2em .6em; text-align:left"
        css = (left, left, "padding:.2em .6em; text-align:right")
        table = html_table(cells, HEADS, css="font-size:1em", cell_css=css) if cells else ""
        return f"{table}<p>{html.escape(self.text)}</p>"


def check_strategies(plan: Findings, lab: Lab, seconds: float) -> StrategyCheck:
    """Race the recommended strategy and the runner-up for about this many seconds."""
    options = [option for option in (plan.recommended, plan.runner_up) if option is not None]
    broker = BrokerFeatures(lab.version, lab.has_hash_exchange)
    try:
        stretch = busiest_stretch(plan, options, seconds, broker)
        race = stretch.planned(plan, broker)
        prediction = predicted(race)
    except UsageError as error:
        return StrategyCheck(obstacle=f"On the busiest stretch, this stood in the way: {error.what}")
    if race.seconds > 2 * seconds:
        return StrategyCheck(
            obstacle=f"Even the shortest stretch would take {duration(race.seconds)}, because of its backlog."
        )
    measured = compare(
        lab,
        stretch.strategies,
        stretch.tasks,
        **stretch.settings(plan),
        loads=False,
        on_progress=lambda _: None,
    )
    result = StrategyCheck(prediction, measured, "", stretch, len(plan.workload), plan.target is not None)
    if result.outcome == "agrees":
        return result
    return replace(
        result, variations=tuple(_variation(plan, stretch, broker, seed) for seed in range(VARIATIONS))
    )


def _variation(plan: Findings, stretch: Stretch, broker: BrokerFeatures, seed: int) -> Comparison:
    """Predict the race again with slightly longer tasks, which can change who is free for the next one."""
    random = Random(seed)
    dots = JITTER * stretch.speed_up / plan.simulated.pace
    tasks = [replace(task, cost=min(MAX_COST, task.cost + random.uniform(0, dots))) for task in stretch.tasks]
    return predicted(replace(stretch, tasks=tasks).planned(plan, broker))
