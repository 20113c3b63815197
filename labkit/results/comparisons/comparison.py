"""Show the results of several strategies side by side, as a table with a verdict."""

import copy
import csv
import io
from collections.abc import Iterator
from dataclasses import dataclass, replace
from functools import cached_property
from pathlib import Path
from typing import Any, Literal

lazy from pandas import DataFrame

from labkit.base import checks
from labkit.base.frames import data_frame, stacked
from labkit.base.user_files import save_files
from labkit.base.words import called, csv_text, numbered_twins, plural, some
from labkit.results.comparisons import (
    comparison_folder,
    comparison_layout,
    comparison_records,
    comparison_table,
)
from labkit.results.comparisons.comparison_folder import SAVED_TABLE
from labkit.results.comparisons.comparison_layout import WIDTH as WIDTH
from labkit.results.one_run import task_frames
from labkit.results.one_run.run import Run
from labkit.results.ranking.goal import FOCUSES, Focus, checked_deadline
from labkit.results.ranking.strategy_result import Result as Result
from labkit.results.ranking.verdict import Verdict
from labkit.results.verdict_wording import verdict_text
from labkit.results.verdict_wording.circumstances import about_text


@dataclass(frozen=True)
class Comparison:
    """The results of running several strategies on the same workload.

    ``Lab.compare`` returns one. Iterate over it to get each strategy's ``Result``, or look a result up by index or by
    the strategy's name. Printing a comparison, or displaying it in a notebook, shows the verdict and the measures that
    decide or differ, and ``table()`` has them all. The manual's page on verdicts defines the measures and the rule for
    winners and ties.

    Attributes:
        results: One result per strategy, in the order in which the strategies were given.

    Example:
        >>> from labkit import Lab, Strategy
        >>> strategies = [Strategy(), Strategy(prefetch=1)]
        >>> with Lab(seconds_per_dot=0.01) as lab:
        ...     comparison = lab.compare(strategies, [5, 1, 5, 1], workers=2, loads=False)
        >>> [(result.name, result.done) for result in comparison]
        [('no prefetch limit', 4), ('prefetch 1', 4)]
        >>> comparison["prefetch 1"].lost
        0
        >>> comparison.to_csv("comparison.csv").name
        'comparison.csv'
    """

    results: tuple[Result, ...]

    @classmethod
    def load(cls, folder: str | Path) -> Comparison:
        """Reopen a comparison that ``labkit.compare.save``, ``--save`` or the playground wrote.

        Raises:
            SavedRunError: If the table or a run is missing or damaged. The message names the file.
        """
        return cls(comparison_folder.load_results(Path(folder)))

    def __reduce__(self) -> tuple[object, ...]:
        """Leave the verdict out of a pickle or a copy, because it can be computed again."""
        return type(self), (self.results,)

    @property
    def runs(self) -> list[Run]:
        """The run of each strategy, in order."""
        return [result.run for result in self.results]

    @cached_property
    def verdict(self) -> Verdict:
        """The ranking behind ``headline``, ``text`` and ``winners``."""
        return Verdict(self.results)

    @property
    def title(self) -> str:
        """The workload's name, or its number of tasks if it has no name."""
        size = plural(max((result.total for result in self.results), default=0), "task")
        return about_text(self.results, "title") or size

    @property
    def focus(self) -> str:
        """What the strategies are judged on, which is "time", "finish", "class", "key", "order" or "safety"."""
        return self.verdict.focus

    @property
    def deadline(self) -> float | None:
        """The time within which tasks should finish, in the workload's own seconds, or None."""
        return self.verdict.deadline

    def with_goal(self, focus: Focus | None = None, deadline: float | None = None) -> Comparison:
        """Return the same runs, ranked for another goal. Nothing runs again, and this comparison stays as it is.

        The arguments are as for ``Lab.compare``, and replace both parts of the earlier goal.

        Raises:
            UsageError: The focus or the deadline is invalid.
        """
        goal = {
            "focus": "" if focus is None else checks.one_of("focus", focus, FOCUSES),
            "deadline": checked_deadline(deadline) or 0.0,
        }
        results = []
        for result in self.results:
            run = copy.copy(result.run)
            run.about = copy.deepcopy(run.about) | goal
            results.append(replace(result, run=run))
        return Comparison(tuple(results))

    @property
    def in_turn(self) -> str:
        """A sentence that explains why the strategies ran one after another, or "" if they raced."""
        return about_text(self.results, "in_turn")

    @property
    def winners(self) -> list[Result]:
        """The winning results.

        A tie has several winners. The list is empty if no task was finished, or if the lab can't tell:
        on a busy computer, below the resolution of a speed-up, or if the runs aren't comparable.
        """
        return list(self.verdict.winners)

    @property
    def baseline(self) -> Result | None:
        """The result that the verdict compares the others with: the first one, unless you chose another."""
        return self.verdict.baseline

    @property
    def speed_up(self) -> float:
        """How many times as fast as its own clock the workload ran. The text and the table convert times back."""
        return self.results[0].facts.conditions.speed_up if self.results else 1.0

    @property
    def simulated(self) -> bool:
        """True if the results come from the model of RabbitMQ's dispatch, and weren't measured on a broker."""
        return any(result.facts.conditions.simulated for result in self.results)

    @property
    def headline(self) -> str:
        """The main finding, without a final period, so that you can use it as a title.

        If a strategy may not have run as its label says, the sentences that say so come first.
        """
        return verdict_text.headline(self.verdict)

    @property
    def text(self) -> str:
        """The verdict: the answer, its cause and its price, in at most 100 words unless the warnings need more.

        Unless the baseline lost on the deciding number, the runner-up stands in for it. A cause is given only if
        it accounts for more than half of the difference. A warning that the result can't be trusted is never left out.
        """
        return verdict_text.text(self.verdict)

    @property
    def meanings(self) -> dict[str, str]:
        """An explanation for each table row that needs one, by row heading."""
        return {row.heading: row.meaning for row in self.rows if row.meaning}

    @property
    def rows(self) -> list[comparison_table.Row]:
        """The rows of the table, with the measures that decide the comparison near the top."""
        return comparison_table.rows(self.verdict)

    def __iter__(self) -> Iterator[Result]:
        return iter(self.results)

    def __len__(self) -> int:
        return len(self.results)

    def __getitem__(self, which: int | str) -> Result:
        """Return a result by its index, or by its strategy's name."""
        if isinstance(which, int):
            return self.results[which]
        for result in self.results:
            if result.name == which:
                return result
        names = ", ".join(repr(result.name) for result in self.results)
        raise KeyError(f"There is no strategy named {which!r}. This comparison has {names or 'none'}.")

    def table(self, width: int = WIDTH) -> str:
        """Return the verdict, every row of the table, and any notes on how the comparison ran, as plain text.

        Args:
            width: The maximum width of a line, in characters. Strategies that don't fit continue in another table
                below the first. Every table has at least one strategy, even if that makes it wider.
        """
        return comparison_layout.full_text(self.verdict, width)

    def __str__(self) -> str:
        return comparison_layout.summary(self.verdict)

    def __repr__(self) -> str:
        names = some([repr(called(result.name)) for result in self.results], 3) if self.results else "nothing"
        return f"<Comparison of {names}{', simulated' if self.simulated else ''}>"

    def _repr_pretty_(self, printer: Any, cycle: bool) -> None:
        printer.text(repr(self) if printer.stack[:-1] else str(self))

    def _repr_html_(self) -> str:
        return comparison_layout.as_html(self.verdict)

    def to_dataframe(self, per: Literal["strategy", "task", "delivery"] = "strategy") -> DataFrame:
        """Return a pandas DataFrame with one row per strategy, and the columns of ``comparison.csv``.

        With ``per="task"`` or ``per="delivery"``, it has the rows of each strategy's ``Run.to_dataframe``, with the
        columns ``strategy`` and ``speed_up`` added. Strategies with the same name are numbered. The manual's page on
        pandas defines every column.
        """
        checks.one_of("per", per, ("strategy", *task_frames.DTYPES))
        names = numbered_twins([result.name for result in self.results])
        if per == "strategy":
            columns = comparison_records.columns_of(self.verdict, self.title)
            values = {name: [*map(column, self.results)] for name, column in columns.items()}
            dtypes = {name: comparison_records.DTYPES.get(name, "float64") for name in columns}
            return data_frame({**values, "strategy": names}, dtypes)
        dtypes = {"strategy": "str", **task_frames.DTYPES[per], "speed_up": "float64"}
        frames = [
            run.to_dataframe(per).assign(strategy=name, speed_up=run.facts.conditions.speed_up)
            for name, run in zip(names, self.runs, strict=True)
        ]
        return stacked(frames, dtypes)

    def to_csv(self, path: str | Path) -> Path:
        """Write the results to a CSV file, with one row per strategy.

        All times are in seconds on the clock. Multiply them by the ``speed_up`` column to get the workload's own.

        ``makespan_seconds`` is the total time, even for an incomplete run. ``winner`` is 1 or 0, and ``simulated`` is
        present only in a simulated comparison. The columns that start with ``class_``, ``busiest_key_`` and
        ``other_keys_`` hold each group's times. A name that a spreadsheet would mistake for a formula is prefixed with
        an apostrophe.

        Returns:
            The path of the file.

        Raises:
            OSError: If the file can't be written, or would replace anything but an earlier table that is unchanged.
        """
        return save_files(path, SAVED_TABLE, table_text(self))


def table_text(comparison: Comparison) -> str:
    """Return the text of a comparison's CSV file."""
    columns = comparison_records.columns_of(comparison.verdict, comparison.title)
    text = io.StringIO()
    writer = csv.writer(text)
    writer.writerow(columns)
    for result in comparison.results:
        writer.writerow(_csv_cell(column(result)) for column in columns.values())
    return text.getvalue()


def _csv_cell(value: float | str | None) -> float | str:
    if value is None:
        return ""
    return csv_text(value) if isinstance(value, str) else round(value, 6)
