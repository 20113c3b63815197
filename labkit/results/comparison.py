"""Show the results of several strategies side by side, as a table with a verdict."""

from __future__ import annotations

import csv
import html
import textwrap
from collections.abc import Iterator
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path

from labkit.results import comparison_table, verdict_text
from labkit.results.circumstances import about_text, one_line
from labkit.results.run import Run
from labkit.results.strategy_result import Result as Result
from labkit.results.table_text import html_table, text_table
from labkit.results.verdict import Verdict
from labkit.words import plural

WIDTH = 80  # characters of a table in a terminal; further strategies get another table below it
NAME_WIDTH = 13  # characters of a strategy's name in a line; four strategies then fit a terminal
FORMULA_STARTS = (
    "=",
    "+",
    "-",
    "@",
    "\t",
    "\r",
)  # a spreadsheet evaluates a cell that starts with one of these


@dataclass(frozen=True)
class Comparison:
    """The results in the order of the strategies; a notebook shows them as a table.

    docs/verdicts.md defines the measures, and the rules for winners, trade-offs and ties.
    """

    results: tuple[Result, ...]

    @property
    def runs(self) -> list[Run]:
        """The runs, for the charts."""
        return [result.run for result in self.results]

    @cached_property
    def verdict(self) -> Verdict:
        """The ranking behind ``headline``, ``text`` and ``winners``."""
        return Verdict(self.results)

    @property
    def title(self) -> str:
        """The workload's name; for a workload without one, its size."""
        size = plural(max((result.total for result in self.results), default=0), "task")
        return about_text(self.results, "title") or size

    @property
    def focus(self) -> str:
        """What the comparison is about: "time", "class", "key", "order" or "safety"."""
        return self.verdict.focus

    @property
    def in_turn(self) -> str:
        """Why the strategies ran one after another; "" if they raced."""
        return about_text(self.results, "in_turn")

    @property
    def winners(self) -> list[Result]:
        """The best results: several for a tie; none for a trade-off, an unfair fault, or if all missed tasks."""
        return list(self.verdict.winners)

    @property
    def headline(self) -> str:
        """The finding in one sentence, without a final period."""
        return verdict_text.headline(self.verdict)

    @property
    def text(self) -> str:
        """The full verdict: the headline, the other findings, and any faults and caveats."""
        return verdict_text.text(self.verdict)

    @property
    def meanings(self) -> dict[str, str]:
        """What the rows of the table mean that need an explanation, by their heading."""
        return {row.heading: row.meaning for row in self.rows if row.meaning}

    @property
    def rows(self) -> list[comparison_table.Row]:
        """The table as data, starting with the rows that the comparison is about."""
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
        """Return the table as text with at most ``width`` characters a line, if one strategy fits into them."""
        rows = self.rows
        heads = ["Strategy", *(row.heading for row in rows)]
        tables: list[str] = []
        columns: list[list[str]] = []  # of the last table
        for position, result in enumerate(self.results):
            name = "\n".join(textwrap.wrap(one_line(result.name), NAME_WIDTH, break_on_hyphens=False))
            columns.append([name, *(row.texts[position] for row in rows)])
            table = _table([heads, *columns])
            if len(columns) > 1 and max(map(len, table.splitlines())) > width:
                columns = columns[-1:]
                tables.append(_table([heads, *columns]))
            else:
                tables[-1:] = [table]
        return "\n\n".join([*tables, self.text])

    def __str__(self) -> str:
        return self.table()

    __repr__ = __str__

    def _repr_html_(self) -> str:
        rows = [[f"<b>{html.escape(row.heading)}</b>", *map(html.escape, row.texts)] for row in self.rows]
        cell = "padding:.2em .6em; vertical-align:bottom; white-space:nowrap; text-align:"
        heads, css = ["Strategy", *(one.name for one in self.results)], (f"{cell}left", f"{cell}right")
        table = html_table(rows, heads, css="font-size:1em; margin:.3em 0", cell_css=css)
        meanings = "".join(
            f"<div><b>{html.escape(head)}</b>: {html.escape(text)}</div>"
            for head, text in self.meanings.items()
        )
        return (
            f'<div style="overflow-x:auto; font-size:1.05em">{table}'
            f'<div style="margin:.3em 0">{html.escape(self.text)}</div>'
            '<details><summary style="cursor:pointer; opacity:.8">What the rows mean</summary>'
            f"{meanings}</details></div>"
        )

    def to_csv(self, path: str | Path) -> Path:
        """Write the table to a CSV file, with times in seconds, and return its path."""
        path = Path(path)
        columns = comparison_table.csv_columns(self.verdict)
        with path.open("w", encoding="utf-8", newline="") as file:
            writer = csv.writer(file)
            writer.writerow(["strategy", *columns, "workload"])
            for result in self.results:
                values = [column(result) for column in columns.values()]
                numbers = ["" if value is None else round(value, 6) for value in values]
                writer.writerow([_csv_text(result.name), *numbers, _csv_text(self.title)])
        return path


def _csv_text(text: str) -> str:
    """Return a user's text so that a spreadsheet won't evaluate it."""
    return f"'{text}" if text.startswith(FORMULA_STARTS) else text


def _table(columns: list[list[str]]) -> str:
    """Return the table as text, the first row as its head."""
    heads, *rows = zip(*columns, strict=True)
    return text_table(rows, heads, align=["left", *["right"] * (len(columns) - 1)])
