"""Show the results of several strategies side by side, as a table."""

from __future__ import annotations

import csv
import html
import textwrap
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path
from statistics import median
from typing import Any, NamedTuple

from labkit.results import comparison_headline
from labkit.results.run import Run
from labkit.results.strategy_result import Result as Result
from labkit.results.table_text import html_table, text_table
from labkit.words import seconds

WIDTH = 80  # characters of a table in a terminal; further strategies get another table below it
NAME_WIDTH = 18  # characters of a strategy's name in a line


class _Metric(NamedTuple):
    """One row of the table, or a column of the CSV file, or both; the one that it is not has no name."""

    heading: str
    csv_column: str
    value: Callable[[Result], Any]
    form: Callable[[Any], str] = "{:,}".format
    meaning: str = ""
    only_if: Callable[[Iterable[Result]], bool] = lambda results: True  # it is worth a row

    def text(self, result: Result) -> str:
        """Return the value for the table."""
        value = self.value(result)
        return "–" if value is None else self.form(value)


_METRICS = (
    _Metric(
        "done", "", lambda r: (r.done, r.total), lambda counts: "{:,} of {:,}".format(*counts),
        "finished; or acknowledged, by a worker whose work is not seen",
    ),
    _Metric("", "done", lambda r: r.done),
    _Metric("", "published", lambda r: r.published),
    _Metric("workers", "workers", lambda r: r.workers, only_if=lambda every: len({one.workers for one in every}) > 1),
    _Metric(
        "makespan", "makespan_seconds", lambda r: r.makespan, "{:.2f} s".format,
        "from the first task to the end of the last",
    ),
    _Metric("", "ratio_to_greedy", lambda r: r.ratio),
    _Metric(
        "× ideal", "ratio_to_lower_bound", lambda r: r.bound_ratio, "{:.2f}".format,
        "the makespan as a multiple of a time that no way to share out these tasks can beat, worked out on paper",
    ),
    _Metric(
        "a burst took", "", lambda r: r.bursts or None, comparison_headline.time_range,
        "from the first task of a burst to the end of its last; the shortest and the longest one",
        lambda every: any(one.bursts for one in every),
    ),
    _Metric("", "burst_median_seconds", lambda r: median(r.bursts) if r.bursts else None),
    _Metric(
        "waited, half", "waiting_median_seconds", lambda r: r.waiting_median, seconds,
        "half of the tasks waited no longer than this from published to started",
    ),
    _Metric(
        "waited, 95 %", "waiting_95_percent_seconds", lambda r: r.waiting_95, seconds, "95 of 100 no longer"
    ),
    _Metric(
        "evenness", "spread_jain", lambda r: r.spread, "{:.2f}".format,
        "1 if all workers were equally busy, 0.5 if one of two did everything (Jain's index)",
    ),
    _Metric("redelivered", "redelivered", lambda r: r.redelivered),
    _Metric("done twice", "done_twice", lambda r: r.done_twice, meaning="finished, or acknowledged, more than once"),
    _Metric("lost", "lost", lambda r: r.lost),
    _Metric(
        "throughput", "throughput_tasks_per_second", lambda r: r.throughput,
        lambda rate: f"{rate:,.{0 if rate >= 100 else 1}f}/s", "tasks done each second",
    ),
)  # fmt: skip


@dataclass(frozen=True)
class Comparison:
    """The results in the order of the strategies; a notebook shows them as a table."""

    results: tuple[Result, ...]

    @property
    def runs(self) -> list[Run]:
        """The runs, for the charts."""
        return [result.run for result in self.results]

    @property
    def text(self) -> str:
        """One sentence: which strategy was best, and how far the others are behind."""
        return comparison_headline.sentence(self.results)

    @property
    def meanings(self) -> dict[str, str]:
        """What the rows of the table mean that need an explanation, by their heading."""
        return {metric.heading: metric.meaning for metric in self._metrics if metric.meaning}

    @property
    def _metrics(self) -> list[_Metric]:
        return [metric for metric in _METRICS if metric.heading and metric.only_if(self.results)]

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
        raise KeyError(f"{which!r}; there are {', '.join(repr(one.name) for one in self.results)}")

    def table(self, width: int = WIDTH) -> str:
        """Return the table as text with at most ``width`` characters a line, if one strategy fits into them."""
        heads = ["strategy", *(metric.heading for metric in self._metrics)]
        tables: list[str] = []
        columns: list[list[str]] = []  # of the last table
        for result in self.results:
            name = "\n".join(textwrap.wrap(result.name, NAME_WIDTH))
            columns.append([name, *(metric.text(result) for metric in self._metrics)])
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
        rows = [
            [f"<b>{metric.heading}</b>", *(html.escape(metric.text(one)) for one in self.results)]
            for metric in self._metrics
        ]
        cell = "padding:.2em .6em; vertical-align:bottom; white-space:nowrap; text-align:"
        heads, css = ["strategy", *(one.name for one in self.results)], (f"{cell}left", f"{cell}right")
        table = html_table(rows, heads, css="font-size:1em; margin:.3em 0", cell_css=css)
        meanings = "".join(
            f"<div><b>{head}</b>: {html.escape(text)}</div>" for head, text in self.meanings.items()
        )
        return (
            f'<div style="overflow-x:auto; font-size:1.05em">{table}'
            f'<div style="margin:.3em 0">{html.escape(self.text)}</div>'
            '<details><summary style="cursor:pointer; opacity:.8">What the rows mean</summary>'
            f"{meanings}</details></div>"
        )

    def to_csv(self, path: str | Path) -> Path:
        """Write the table to a CSV file, with times in seconds, and return its path."""
        path, columns = Path(path), [metric for metric in _METRICS if metric.csv_column]
        with path.open("w", encoding="utf-8", newline="") as file:
            writer = csv.writer(file)
            writer.writerow(["strategy", *(metric.csv_column for metric in columns)])
            for one in self.results:
                values = [metric.value(one) for metric in columns]
                writer.writerow([one.name, *("" if value is None else round(value, 6) for value in values)])
        return path


def _table(columns: list[list[str]]) -> str:
    """Return the table as text, the first row as its head."""
    heads, *rows = zip(*columns, strict=True)
    return text_table(rows, heads, align=["left", *["right"] * (len(columns) - 1)])
