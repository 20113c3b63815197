"""Check a recommendation on the real broker, by racing the best two strategies on the busiest stretch."""

import textwrap
from collections.abc import Iterator
from dataclasses import dataclass, field, replace

from labkit.base.markup import render
from labkit.base.words import duration, listed, plural
from labkit.compare.model_check.agreement import Agreement, CheckedMeasure, Outcome, disturbance
from labkit.compare.model_check.trial_race import JITTER, TrialRace
from labkit.compare.strategies.layout import BrokerFeatures
from labkit.errors import UsageError
from labkit.lab import Lab
from labkit.results.comparisons.comparison import Comparison
from labkit.results.phrases import factor_text, one_line, quoted
from labkit.results.ranking.measures import NOISE_SECONDS, TOTAL_TIME, WAIT_95
from labkit.results.table_text import html_table, text_table
from labkit.tools.plan.findings import Findings
from labkit.tools.plan.strategy_tables import TEXT_WIDTH
from labkit.tools.plan.stretch import Stretch, busiest_stretch

HEADS = ("Strategy", "Measure", "Simulated", "Measured", "Agree")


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
        return "inconclusive" if self._agreement is None else self._agreement.outcome

    @property
    def readings(self) -> list[CheckedMeasure]:
        """Each measure of each strategy that finished its tasks."""
        return [] if self._agreement is None else self._agreement.readings

    @property
    def text(self) -> str:
        """What was raced, and the conclusion."""
        agreement = self._agreement
        if agreement is None or self.stretch is None:
            return f"The recommendation couldn't be checked on the broker. {self.obstacle}"
        return " ".join([*self._setup(self.stretch, agreement.measured), *_conclusion(agreement)])

    @property
    def summary(self) -> str:
        """The conclusion in brief. It ranks the two strategies only if the model got that wrong."""
        agreement = self._agreement
        if agreement is None or self.stretch is None:
            return self.text
        names = listed([quoted(result.name) for result in agreement.measured])
        part = "the whole workload" if self.stretch.is_whole else "a cut-down part of the workload"
        conclusion, *ranking = _conclusion(agreement)
        expected, actual = agreement.leaders
        return " ".join([f"Ran {names} on {part}.", conclusion, *(ranking if expected != actual else ())])

    @property
    def _agreement(self) -> Agreement | None:
        """The results, compared on the measure that the recommendation is about. None if no race took place."""
        if self.predicted is None or self.measured is None:
            return None
        deciding = WAIT_95 if self.has_target else TOTAL_TIME
        if self.predicted.focus != "time":
            deciding = self.predicted.verdict.measures[1]  # the one after the undone tasks
        return Agreement(self.predicted, self.measured, deciding, self.variations)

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
        return f"{text_table(self._lines(), HEADS, left=2)}\n\n{text}"

    __repr__ = __str__

    def _repr_html_(self) -> str:
        cells = self._lines()
        left = "padding:.2em .6em; text-align:left"
        css = (left, left, "padding:.2em .6em; text-align:right")
        table = html_table(cells, HEADS, css="font-size:1em", cell_css=css) if cells else ""
        return render("{{ table }}<p>{{ text }}</p>", table=table, text=self.text)


def _conclusion(agreement: Agreement) -> Iterator[str]:
    measured = agreement.measured
    if cause := disturbance(measured):
        yield f"The check is inconclusive, because {cause}."
        return
    different = agreement.differences
    count = f"{len(different)} of {len(agreement.readings)} measures"
    if agreement.is_down_to_timing:
        yield (
            f"The check is inconclusive: the broker and the model differ on {count}, but the model's own results"
            f" vary that much if tasks take up to {duration(JITTER)} longer on the clock."
        )
    elif agreement.outcome == "inconclusive":
        yield "The check is inconclusive: the results differ, but this computer was busy. Try again later."
        return
    elif different:
        yield f"The broker disagrees with the model on {count}, so treat the simulated times with caution."
    elif agreement.is_reversed:
        yield "The broker disagrees with the model about which strategy is ahead."
    else:
        resolution = duration(NOISE_SECONDS * measured.speed_up)
        yield f"The broker agrees with the model on every measure, to within 10% or {resolution}."
    if len(measured) > 1:
        yield _ranking(agreement)


def _ranking(agreement: Agreement) -> str:
    noun = agreement.deciding.noun
    expected, actual = agreement.leaders
    if actual is None and expected is None:
        return f"This race can't tell the two apart on {noun}, and the model doesn't expect it to."
    if actual is None:
        assert expected is not None
        favorite = quoted(agreement.predicted[expected].name)
        return f"The model puts {favorite} ahead on {noun}, but the race showed no clear lead."
    ahead = f"{quoted(agreement.measured[actual].name)} was ahead on {noun}"
    if expected != actual:
        return f"{ahead}, which the model didn't predict."
    if actual == 0:
        return f"{ahead}, as predicted, which supports the recommendation."
    return f"{ahead}, as predicted for this race. The recommendation rests on the whole workload instead."


def check_strategies(plan: Findings, lab: Lab, seconds: float) -> StrategyCheck:
    """Race the recommended strategy and the runner-up for about this many seconds."""
    options = [option for option in (plan.recommended, plan.runner_up) if option is not None]
    broker = BrokerFeatures(lab.version, lab.has_hash_exchange)
    try:
        stretch = busiest_stretch(plan, options, seconds, broker)
        race = TrialRace(stretch.setup(plan), broker)
        prediction = race.predict()
    except UsageError as error:
        return StrategyCheck(obstacle=f"On the busiest stretch, this stood in the way: {error.what}")
    if race.plan.seconds > 2 * seconds:
        return StrategyCheck(
            obstacle=f"Even the shortest stretch would take {duration(race.plan.seconds)}, because of its backlog."
        )
    result = StrategyCheck(
        prediction, race.run(lab), "", stretch, len(plan.workload), plan.target is not None
    )
    return result if result.outcome == "agrees" else replace(result, variations=race.variations())
