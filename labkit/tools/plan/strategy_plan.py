"""Compare strategies on a recorded workload with the model, and recommend one."""

import math
from collections.abc import Iterable, Sequence
from functools import cached_property
from pathlib import Path
from statistics import fmean

from labkit.base import checks
from labkit.base.garbage import collector_paused
from labkit.base.progress import Wait, waiting
from labkit.base.user_files import save_files
from labkit.base.words import plural
from labkit.compare import STRATEGIES
from labkit.compare.arguments import DEFAULT_WORKERS
from labkit.compare.feasibility import with_true_label
from labkit.compare.model import refusals
from labkit.compare.model.replay import simulated_result
from labkit.compare.scenarios import FOCUSES
from labkit.compare.strategies import task_attributes
from labkit.compare.strategies.strategy import Strategy, checked_strategies
from labkit.errors import UsageError
from labkit.results.comparisons.comparison import Comparison
from labkit.results.one_run.simulated import SimulatedWorkload
from labkit.results.phrases import SIMULATED, capitalized, one_line, quoted
from labkit.results.run_facts.conditions import Conditions
from labkit.tasks.reading.reading_error import Interface
from labkit.tasks.reading.recorded import RecordedWorkload
from labkit.tools.plan import advice, strategy_tables
from labkit.tools.plan.findings import Findings
from labkit.tools.plan.parallel_searches import process_count, search_all, warming_up
from labkit.tools.plan.recommendation import choose, is_small_saving, rivals_of
from labkit.tools.plan.report import SAVED_TABLE
from labkit.tools.plan.strategy_option import StrategyOption
from labkit.tools.plan.strategy_trials import StrategyTrials
from labkit.tools.plan.target import Target
from labkit.tools.plan.worker_counts import MAX_STAND_INS

Strategies = Strategy | str | Iterable[Strategy | str]

ALL = "all"
MAX_TEAM_SIZES = 50


class StrategyPlan(Findings):
    """Several strategies, simulated on one workload, and a recommendation.

    ``plan`` returns one if you pass ``strategies``. Print it, or display it in a notebook, to see the tables, the
    recommendation and its pika code. ``labkit.charts.plan`` draws it, and ``check`` races the best two strategies.

    Attributes:
        workload: The workload that was simulated.
        target: The target for waiting times. It is None if all tasks arrive at once and you gave no target.
        options: A ``StrategyOption`` for each strategy.
        comparison: The strategies side by side with the same team, as a race would show them.
    """

    @property
    def title(self) -> str:
        """The recommendation in one line, including anything that it assumes."""
        return f"{SIMULATED}: {advice.decision(self)}"

    @cached_property
    def reason(self) -> str:
        """Why that strategy is recommended."""
        return advice.reason(self)

    @cached_property
    def drawback(self) -> str:
        """What the recommended strategy costs."""
        return advice.drawback(self)

    @property
    def text(self) -> str:
        """The title, the reason and the drawback."""
        return f"{self.title}. {self.reason} {self.drawback}"

    @property
    def pika_code(self) -> str:
        """The few lines of plain pika that implement the recommended strategy."""
        return self.recommended.strategy.pika_code()

    @property
    def notes(self) -> list[str]:
        """Warnings about the file, the search and the consumer timeout, and any strategies that were left out."""
        return advice.notes(self, "python")

    def to_csv(self, path: str | Path) -> Path:
        """Write one row per strategy and number of workers to a CSV file, and return its path."""
        return save_files(path, SAVED_TABLE, strategy_tables.table_text(strategy_tables.rows(self)))

    def groups_to_csv(self, path: str | Path) -> Path:
        """Write the waits of every class and every customer with each strategy to a CSV file, and return its path."""
        text = strategy_tables.table_text(strategy_tables.group_rows(self))
        return save_files(path, strategy_tables.SAVED_GROUPS, text)

    def render(self, interface: Interface = "python") -> str:
        """Return the tables, the recommendation and the notes as plain text. ``interface`` is as for ``Plan``."""
        return strategy_tables.as_text(self._tables, self._paragraphs(interface), self.recommended)

    @cached_property
    def _tables(self) -> list[strategy_tables.Table]:
        return strategy_tables.tables(self)

    @cached_property
    def _verdict(self) -> str:
        return self.comparison.text.removeprefix(f"{SIMULATED}: ")

    def _paragraphs(self, interface: Interface) -> list[tuple[str, str]]:
        return [
            ("Recommendation (simulated)", f"{capitalized(advice.decision(self))}."),
            ("Why", self.reason),
            ("Drawback", self.drawback),
            ("Verdict of a race (simulated)", self._verdict),
            *(("Note", note) for note in advice.notes(self, interface)),
        ]

    def __str__(self) -> str:
        return self.render()

    __repr__ = __str__

    def _repr_html_(self) -> str:
        return strategy_tables.as_html(self._tables, self._paragraphs("python"), self.recommended)


def plan_strategies(
    workload: RecordedWorkload,
    strategies: Strategies,
    numbers: Sequence[int],
    speeds: Sequence[float],
    target: Target | None,
    focus: str | None,
    progress: bool,
) -> StrategyPlan:
    """Simulate the strategies. Without ``numbers`` of workers, compare them with the team that the best one needs."""
    _check_input(workload, numbers)
    focus = "time" if focus is None else checks.one_of("focus", focus, FOCUSES)
    chosen, optional = _strategies(strategies)
    with waiting("Simulating", shown=progress) as show:
        planner = _Planner(workload, chosen, optional, show)
        planner.try_strategies(speeds, target)
        options = planner.options(numbers, focus)
        comparison = Comparison(tuple(option.result for option in options))
        _check_focus(comparison, focus)
        show.step = "ranking the strategies"
        choice = choose(options, target, focus, bool(numbers))
        others = rivals_of(choice.best, options)
        result = StrategyPlan(
            workload=workload,
            simulated=planner.workload,
            target=target,
            focus=focus,
            has_team=bool(numbers),
            options=options,
            comparison=comparison,
            choice=choice,
            runner_up=choose(others, target, focus, bool(numbers)).best if others else None,
            assumptions=planner.assumptions,
            left_out=planner.left_out,
            is_exhaustive=all(search.is_exhaustive for search in planner.searches),
        )
        # The sentences take a few seconds for a large workload, so work them out while the indicator is showing.
        with collector_paused():
            result.render()
    return result


def _check_input(workload: RecordedWorkload, numbers: Sequence[int]) -> None:
    refusals.check_size(len(workload))
    if len(numbers) > MAX_TEAM_SIZES:
        raise UsageError(
            f"Strategies can be compared with at most {MAX_TEAM_SIZES} numbers of workers, not {len(numbers):,}.",
            do="List fewer numbers, or leave them out to search for the fewest workers that meet the target.",
        )
    if workload.stand_in_share > MAX_STAND_INS:
        raise UsageError(
            "Strategies can't be compared on this file, because it says when the tasks started but not when they"
            " arrived. Replaying start times hides the queue that a strategy would manage.",
            do="Export the time when each task entered the queue, and name that column with --arrival or arrival=."
            ' To treat the tasks as one batch, use --arrival none or arrival="none".'
            " To see the file's load, run plan without strategies.",
        )


def _check_focus(comparison: Comparison, focus: str) -> None:
    needs = {"class": "several classes", "key": "several customers", "order": "tasks that share a key"}
    if focus == "safety":
        raise UsageError(
            "The focus 'safety' is about faults, which the model can't simulate.",
            do="Use time, class, key or order, or race the strategies with compare.",
        )
    if comparison.focus != focus:
        raise UsageError(
            f"The focus {focus!r} needs {needs[focus]}, which this workload doesn't have.",
            do="Name the column with --class or --key (task_class= or key= in tasks.read), or leave out the focus.",
        )


def _strategies(given: Strategies) -> tuple[list[Strategy], list[Strategy]]:
    """Return each strategy once, and those among them that only "all" asked for."""
    items = [given] if isinstance(given, str) or not isinstance(given, Iterable) else list(given)
    explicit = [item for item in items if item != ALL]
    named = checked_strategies(explicit) if explicit or not items else []
    everything = list(STRATEGIES.values()) if ALL in items else []
    strategies: list[Strategy] = []
    for strategy in [*named, *everything]:
        if strategy not in strategies:
            strategies.append(strategy)
    return strategies, [strategy for strategy in strategies if strategy not in named]


class _Planner:
    """Tries the strategies on one workload. An ``optional`` strategy that doesn't suit it is left out with a note."""

    def __init__(
        self, recorded: RecordedWorkload, strategies: list[Strategy], optional: list[Strategy], show: Wait
    ) -> None:
        self.left_out: list[str] = []
        self.assumptions: list[str] = []
        self.searches: list[StrategyTrials] = []
        self._strategies: list[Strategy] = []
        self._optional: list[Strategy] = []
        self._show = show
        self._searched = 0
        self._usual_team = 1
        pace = recorded.seconds_per_dot()
        tasks = list(recorded.tasks(pace))
        for given in strategies:
            strategy, differences = with_true_label(given, [1.0] * DEFAULT_WORKERS).for_model()
            if given in optional:
                self._optional.append(strategy)
            try:
                tasks, notes = task_attributes.complete(tasks, [strategy])
            except UsageError as error:
                self._leave_out(strategy, error)
                continue
            self.assumptions += [*notes, *differences]
            self._strategies.append(strategy)
        self.workload = SimulatedWorkload(tasks, pace)

    def try_strategies(self, speeds: Sequence[float], target: Target | None) -> None:
        """Find each strategy's fewest workers, if there is a target."""
        # Plain fair dispatch is quick to search, and most strategies need a similar number of workers.
        usual = StrategyTrials(Strategy(prefetch=1), self.workload, speeds, target, self._report)
        if target is None:
            self._try_small_teams(usual)
            return
        others = [strategy for strategy in self._strategies if strategy != usual.strategy]
        processes = process_count(others, len(self.workload.tasks))
        with warming_up(processes):
            self._try_small_teams(usual)
            self._find_usual_team(usual)
        guesses = {
            trials: math.ceil(self._usual_team / trials.strategy.concurrency)
            for trials in self.searches
            if trials is not usual
        }
        self._searched = len(self.searches) - len(guesses)
        for _ in search_all(guesses, self.workload, processes, self._report_waiting):
            self._searched += 1

    def _try_small_teams(self, usual: StrategyTrials) -> None:
        """Fill ``searches``, and refuse what can't be simulated before any long search."""
        for strategy in self._strategies:
            trials = usual
            if strategy != usual.strategy:
                trials = StrategyTrials(
                    strategy, self.workload, usual.given_speeds, usual.target, self._report
                )
            try:
                trials.trial(2)
            except UsageError as error:
                self._leave_out(strategy, error)
                continue
            self.searches.append(trials)

    def _find_usual_team(self, usual: StrategyTrials) -> None:
        period = max(float(self.workload.arrivals[-1]), float(self.workload.seconds.max()))
        load = math.ceil(float(self.workload.seconds.sum()) / period / fmean(usual.given_speeds))
        usual.search(min(refusals.MAX_WORKERS, max(1, load)))
        self._usual_team = usual.fewest.workers if usual.fewest else max(1, min(load, refusals.MAX_WORKERS))

    def options(self, numbers: Sequence[int], focus: str) -> list[StrategyOption]:
        """Return every strategy's results with a team of the same size."""
        workers = self._given_team(numbers) if numbers else 0
        slots = 0 if numbers else self._needed_slots()
        options = []
        for trials in self.searches:
            strategy = trials.strategy
            own_team = len(strategy.speeds) or strategy.workers
            team = own_team or workers or math.ceil(slots / _slots_per_worker(trials))
            if option := self._option(trials, team, () if own_team else numbers, focus):
                options.append(option)
        if not options:
            raise UsageError(" ".join(self.left_out), do="Choose other strategies, or more workers.")
        return options

    def _option(
        self, trials: StrategyTrials, team: int, numbers: Sequence[int], focus: str
    ) -> StrategyOption | None:
        strategy = trials.strategy
        simulated = trials.simulate(team)
        larger = [workers for workers in trials.trials if workers > team]
        if simulated is None and larger and not numbers:
            # It needs a larger team than the best strategy to run at all.
            team = min(larger)
            simulated = trials.simulate(team)
        if simulated is None:
            self._leave_out(strategy, trials.errors[team])
            return None
        layout, replayed = simulated
        speeds = {f"worker-{number}": speed for number, speed in enumerate(trials.speeds(team), 1)}
        conditions = Conditions(focus=focus, notes=tuple(self.assumptions))
        return StrategyOption(
            strategy=strategy,
            result=simulated_result(strategy, layout, speeds, self.workload, replayed, conditions),
            compared=trials.trials[team],
            fewest=trials.fewest,
            trials=tuple(filter(None, map(trials.trial, numbers or [team]))),
            largest_tried=max(trials.trials),
            layout=layout,
            replayed=replayed,
        )

    def _given_team(self, numbers: Sequence[int]) -> int:
        """Return the smallest of these teams with which some strategy meets the target, or else the largest."""
        for workers in numbers[:-1]:
            tried = [trials.trial(workers) for trials in self.searches if trials.fewest]
            if any(trial and trial.on_time for trial in tried):
                return workers
        return numbers[-1]

    def _needed_slots(self) -> int:
        """Return the slots that the simplest strategy needs, of those that need the fewest or only a few more."""
        found = [(trials, trials.fewest) for trials in self.searches if trials.fewest]
        if not found:
            return self._usual_team
        fewest = min(trial.slots for _, trial in found)
        close = [(trials, trial) for trials, trial in found if is_small_saving(trial.slots, fewest)]
        return min(close, key=lambda pair: (pair[1].complexity, pair[1].slots))[1].slots

    def _leave_out(self, strategy: Strategy, error: UsageError) -> None:
        if strategy not in self._optional:
            raise error
        self.left_out.append(f"{quoted(strategy.label)} was left out. {one_line(error.what)}")

    def _report(self, strategy: Strategy, workers: int) -> None:
        trying = f"{one_line(strategy.label)} with {plural(workers, 'worker')}"
        self._show(self._searched, len(self._strategies), trying)

    def _report_waiting(self, strategy: Strategy) -> None:
        self._show(self._searched, len(self._strategies), one_line(strategy.label))


def _slots_per_worker(trials: StrategyTrials) -> float:
    trial = trials.fewest or next(iter(trials.trials.values()), None)
    return trial.slots / trial.workers if trial else trials.strategy.concurrency
