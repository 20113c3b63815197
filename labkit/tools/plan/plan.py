"""Plan a workload: how long its tasks wait, for each number of workers and each prefetch."""

from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import overload

from labkit.base import checks
from labkit.base.markup import render
from labkit.base.user_files import save_files
from labkit.compare.model.refusals import MAX_WORKERS
from labkit.compare.scenarios import Focus
from labkit.errors import UsageError
from labkit.results.table_text import html_table
from labkit.tasks.reading.reading_error import Interface
from labkit.tasks.reading.recorded import RecordedWorkload
from labkit.tools.plan import report
from labkit.tools.plan.strategy_plan import Strategies, StrategyPlan, plan_strategies
from labkit.tools.plan.target import Target
from labkit.tools.plan.worker_counts import TriedSettings

PREFETCHES: tuple[int | None, ...] = (1, 10, None)
MIN_TARGET = 0.001  # seconds: the broker's own time for a message
BATCH_WORKERS = (1, 2, 4, 8, 16)  # tried by default if all tasks arrive at once
BATCH_TEAM = 4  # the default if strategies are compared on such tasks


class Plan(TriedSettings):
    """The simulated waiting times for each number of workers and each prefetch count.

    ``plan`` returns one. Print it, or display it in a notebook, to see a table of all settings followed by the
    answer. ``labkit.charts.plan`` draws it.

    Attributes:
        workload: The workload that was simulated.
        numbers: The numbers of workers that the table shows.
        prefetches: The prefetch counts that were compared. None stands for no limit.
        speeds: The workers' speeds, which are repeated if there are more workers than speeds.
        target: The target for waiting times, or None.
        redelivered: The fraction of deliveries that fail and are repeated.
    """

    @property
    def title(self) -> str:
        """The answer in one line, including anything that it assumes about the file."""
        return report.title(self)

    @property
    def text(self) -> str:
        """The title, followed by the results that support it."""
        return report.sentence(self)

    @property
    def notes(self) -> list[str]:
        """Warnings about the file and the consumer timeout, and a note if more workers wouldn't help."""
        return report.notes(self)

    def to_csv(self, path: str | Path) -> Path:
        """Write one row per setting to a CSV file, with times in seconds, and return the file's path.

        The columns are ``workers``, ``prefetch``, ``waited_median``, ``waited_95``, ``waited_longest`` and ``busy``
        (from 0 to 1), plus ``total_time`` if all tasks arrive at once and ``warning`` if anything about the file is
        uncertain. A plan of strategies adds ``total_time``, ``strategy``, ``meets_target``, ``fewest_workers``,
        ``recommended`` and ``simulated``.

        If most tasks have a start time but no arrival time, the ``waited`` columns hold only the delay that a setting
        would add to the times in the file.
        """
        return save_files(path, report.SAVED_TABLE, report.table_text(self))

    def render(self, interface: Interface = "python") -> str:
        """Return the table, the answer and the notes as plain text.

        Args:
            interface: How to phrase advice about reading the file. "python" names arguments of ``tasks.read``,
                "command line" names options, and "upload" only suggests changes to the file.
        """
        return "\n".join([report.table(self), "", self.text, *report.notes(self, interface)])

    def __str__(self) -> str:
        return self.render()

    __repr__ = __str__

    def _repr_html_(self) -> str:
        columns = report.table_columns(self)
        table = html_table(zip(*columns.values(), strict=True), list(columns), cell_css=["text-align:right"])
        template = "{{ table }}{% for text in texts %}<div>{{ text }}</div>{% endfor %}"
        return render(template, table=table, texts=[self.text, *self.notes])


@overload
def plan(
    workload: RecordedWorkload,
    workers: int | Iterable[int] | None = None,
    *,
    prefetch: Iterable[int | None] = PREFETCHES,
    speeds: Sequence[float] | None = None,
    wait: str | Target | None = None,
    redelivered: float = 0.0,
) -> Plan: ...


@overload
def plan(
    workload: RecordedWorkload,
    workers: int | Iterable[int] | None = None,
    *,
    speeds: Sequence[float] | None = None,
    wait: str | Target | None = None,
    strategies: Strategies,
    focus: Focus | None = None,
    progress: bool = True,
) -> StrategyPlan: ...


def plan(
    workload: RecordedWorkload,
    workers: int | Iterable[int] | None = None,
    *,
    prefetch: Iterable[int | None] = PREFETCHES,
    speeds: Sequence[float] | None = None,
    wait: str | Target | None = None,
    redelivered: float = 0.0,
    strategies: Strategies | None = None,
    focus: Focus | None = None,
    progress: bool = True,
) -> Plan | StrategyPlan:
    """Simulate a workload with different numbers of workers, and find the best prefetch count or strategy.

    "The fewest workers" means that one worker fewer misses the target. With round-robin or a hash, a still smaller team
    can meet it by luck.

    ``strategies`` can't be combined with ``prefetch`` or ``redelivered``, and allows up to 50 values for ``workers``.
    Without ``strategies``, the model ignores the time that deliveries and acknowledgements take.

    Args:
        workload: The result of ``labkit.tasks.read``.
        workers: The number of workers to try, or several numbers. If you leave it out, ``plan`` searches for the
            smallest number that meets ``wait``. If you pass ``speeds`` without ``wait``, there is one worker per
            speed. If all tasks arrive at once and you pass none of the three, it compares 1 to 16 workers.
        prefetch: The prefetch counts to compare. None stands for no limit.
        speeds: The speed of each worker, where 1 is the speed in the recording.
        wait: The target for waiting times, such as "95% < 30s". When ``plan`` searches without a target, 95% of the
            tasks must wait less than an average task takes.
        redelivered: The fraction of deliveries, from 0 to 0.99, that are repeated because a worker failed.
        strategies: The strategies to compare instead of prefetch counts, as for ``Lab.compare``. "all" stands for
            every registered strategy that suits the workload.
        focus: With ``strategies``, what to recommend a strategy for: "class" favors the most urgent class, "key" the
            smaller customers, and "order" keeps each key's tasks in order. By default, it's the target alone.
        progress: With ``strategies``, whether to show a progress indicator.

    Returns:
        The results for all settings. The workload's ``caveats`` are reflected in its title and its notes. If the file
        has start times but no arrival times, its ``knows_waits`` is False, and it reports the load instead of waits.
        With ``strategies``, the result is a ``StrategyPlan``.

    Raises:
        UsageError: If an argument is invalid, or every task has a duration of 0. With ``strategies``, also if the file
            has no arrival times or more than a million tasks, or if the model can't simulate a strategy.

    Example:
        >>> from labkit import tasks
        >>> result = plan(tasks.read([5, 1, 5, 1]), workers=2, prefetch=[1, None])
        >>> result.best.prefetch
        1
        >>> [setting.burst_longest for setting in result.settings]
        [6.0, 10.0]
        >>> plan(tasks.read([5, 1, 5, 1]), workers=2, strategies="all").recommended.strategy.label
        'prefetch 1'
    """
    if not isinstance(workload, RecordedWorkload):
        raise checks.refused("workload", workload, "Pass the result of tasks.read(FILE).")
    checks.number("redelivered", redelivered, most=0.99)
    if not workload.seconds.any():
        raise UsageError(
            f"Every task has a duration of 0. {workload.understood}".rstrip(". ") + ".",
            do="Use a column with the processing times, and make sure it's precise enough for short tasks.",
        )
    target = Target.parse(wait) if isinstance(wait, str) else wait
    if strategies is not None:
        _refuse_with_strategies(prefetch, redelivered)
        return _plan_strategies(workload, workers, speeds, target, strategies, focus, progress)
    if focus is not None:
        raise UsageError(
            "A focus applies only when strategies are compared.",
            do='Add --strategy all or strategies="all", or leave out the focus.',
        )
    if workers is None and speeds is None and target is None and not workload.arrivals[-1]:
        workers = [number for number in BATCH_WORKERS if number <= len(workload)]
    search = workers is None and (target is not None or speeds is None)
    if search and target is None:
        target = _default_target(workload)
    prefetches = [checks.prefetch(one) for one in prefetch]
    result = Plan(workload, checks.workers(list(speeds or [1.0])), prefetches, target, redelivered)
    if search:
        result.numbers = _around_target(result)
        return result
    result.numbers = _numbers(len(result.speeds) if workers is None else workers)
    return result


def _default_target(workload: RecordedWorkload) -> Target:
    return Target(0.95, max(float(workload.seconds.mean()), MIN_TARGET))


def _numbers(workers: int | Iterable[int]) -> list[int]:
    """Return the numbers of workers to try, in ascending order."""
    numbers = list(workers) if isinstance(workers, Iterable) else [workers]
    if not numbers:
        raise UsageError(
            "The list of worker counts is empty.", do="Pass a number, or a list such as [2, 4, 8]."
        )
    return sorted({checks.whole("The number of workers", one, 1, MAX_WORKERS) for one in numbers})


def _refuse_with_strategies(prefetch: Iterable[int | None], redelivered: float) -> None:
    if tuple(prefetch) != PREFETCHES:
        raise UsageError(
            "A list of prefetch counts can't be combined with strategies, because each strategy has its own.",
            do='Give a strategy its prefetch count, as in "prefetch=10" or "priority-queue,prefetch=5".',
        )
    if redelivered:
        raise UsageError(
            "The setting 'redelivered' can't be combined with strategies, which are simulated without failures.",
            do="Leave out one of the two.",
        )


def _plan_strategies(
    workload: RecordedWorkload,
    workers: int | Iterable[int] | None,
    speeds: Sequence[float] | None,
    target: Target | None,
    strategies: Strategies,
    focus: Focus | None,
    progress: bool,
) -> StrategyPlan:
    """Fill in the team and the target where they were left out, and compare the strategies."""
    team = checks.workers(list(speeds or [1.0]))
    if workers is None and speeds is not None and target is None:
        workers = len(team)
    if target is None and workload.arrivals[-1]:
        target = _default_target(workload)
    if workers is None and target is None:
        workers = BATCH_TEAM
    numbers = [] if workers is None else _numbers(workers)
    return plan_strategies(workload, strategies, numbers, team, target, focus, progress)


def _around_target(result: Plan) -> list[int]:
    """Return the smallest numbers that meet the target, by prefetch; for comparison one fewer and twice as many."""
    numbers: list[int] = []
    for one in result.prefetches:
        if fewest := result.fewest(one, min(numbers, default=1)):
            numbers.append(fewest)
    if not numbers:
        return [min(MAX_WORKERS, len(result.workload))]
    return sorted({*numbers, max(1, min(numbers) - 1), 2 * min(numbers)})
