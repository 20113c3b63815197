"""Lay out a plan of strategies: as tables for a terminal or a notebook, and as rows for CSV and JSON."""

import csv
import io
import textwrap
from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from labkit.base.file_owners import FileKind
from labkit.base.markup import fragment, render
from labkit.base.words import called, csv_text, duration
from labkit.results.phrases import one_line
from labkit.results.ranking.focus import class_of, key_of
from labkit.results.run_facts.task_measures import Waits
from labkit.results.table_text import html_table, text_table
from labkit.tasks import Task
from labkit.tools.plan.advice import team_text
from labkit.tools.plan.findings import Findings
from labkit.tools.plan.report import share
from labkit.tools.plan.strategy_option import StrategyOption

Row = dict[str, Any]
Paragraphs = Sequence[tuple[str, str]]  # each with its heading

MAX_GROUP_COLUMNS = 4
NAME_WIDTH = 24  # characters of a strategy's name in a line
LABEL_WIDTH = 16  # characters of a class or a customer in a heading
TEXT_WIDTH = 100
GROUP_COLUMNS = (
    "strategy",
    "workers",
    "group",
    "name",
    "tasks",
    "waited_median",
    "waited_95",
    "waited_longest",
)
SAVED_GROUPS = FileKind("table of waits", rb"\A" + ",".join(GROUP_COLUMNS).encode())


class Table(NamedTuple):
    """A table whose first column has the strategies' names."""

    caption: str
    heads: list[str]
    lines: list[list[str]]


class Grouping(NamedTuple):
    """A way to divide the tasks into groups."""

    noun: str
    label_of: Callable[[Task], str]
    waits: Callable[[StrategyOption], Mapping[str, Waits]]


GROUPINGS = (
    Grouping("class", class_of, lambda option: option.result.waits_by_class),
    Grouping("customer", key_of, lambda option: option.result.waits_by_key),
)


def tables(plan: Findings) -> list[Table]:
    """Return the table of all tasks, and one for the classes and one for the customers if there are several."""
    by_group = [_group_table(plan, grouping) for grouping in GROUPINGS]
    return [_overall_table(plan), *filter(None, by_group)]


def _name(plan: Findings, option: StrategyOption) -> str:
    label = one_line(option.strategy.label)
    return f"{label} *" if option is plan.recommended and len(plan.options) > 1 else label


def _overall_table(plan: Findings) -> Table:
    target = plan.target
    heads = ["Strategy", "Workers", "Median wait", "p95", "Longest", "Busy"]
    heads += [target.text, "Fewest workers"] if target else ["Total time"]
    lines = []
    for option in plan.options:
        for trial in option.trials:
            waits = map(duration, (trial.waited_median, trial.waited_95, trial.waited_longest))
            line = [_name(plan, option), f"{trial.workers:,}", *waits, share(trial.busy)]
            if target:
                line += ["yes" if trial.on_time else "no", fewest_text(option)]
            else:
                line.append(duration(trial.total_time))
            lines.append(line)
    star = " (* recommended)" if len(plan.options) > 1 else ""
    return Table(f"Simulated waits of all tasks{star}", heads, lines)


def fewest_text(option: StrategyOption) -> str:
    """Return a strategy's fewest workers for a table or a chart."""
    return f"{option.fewest.workers:,}" if option.fewest else "none found"


def _group_table(plan: Findings, grouping: Grouping) -> Table | None:
    work: dict[str, float] = defaultdict(float)
    for task in plan.simulated.tasks:
        work[grouping.label_of(task)] += task.cost
    if len(work) < 2:
        return None
    labels = sorted(work, key=work.__getitem__, reverse=True)
    shown = labels if len(labels) <= MAX_GROUP_COLUMNS else labels[: MAX_GROUP_COLUMNS - 2]
    groups = [frozenset([label]) for label in shown]
    heads = ["Strategy", *(called(one_line(label), LABEL_WIDTH) or "(none)" for label in shown)]
    has_more = len(shown) < len(labels)
    if has_more:
        groups.append(frozenset(labels[len(shown) :]))
        heads += [f"{len(labels) - len(shown):,} others", f"Worst {grouping.noun}"]
    lines = []
    for option in plan.options:
        waits = [option.result.facts.waits_of_group(grouping.label_of, group) for group in groups]
        if has_more:
            waits.append(max(grouping.waits(option).values(), key=lambda own: own.p95))
        lines.append(
            [_name(plan, option), *(f"{duration(own.median)} / {duration(own.p95)}" for own in waits)]
        )
    teams = {team_text(option.compared) for option in plan.options}
    team = f", with {teams.pop()}" if len(teams) == 1 else ""
    return Table(f"Simulated waits per {grouping.noun} (median / p95), most work first{team}", heads, lines)


def as_text(all_tables: Sequence[Table], paragraphs: Paragraphs, best: StrategyOption) -> str:
    """Return the tables, the paragraphs and the best option's code for a terminal."""
    code = best.strategy.pika_code()
    parts = []
    for caption, heads, lines in all_tables:
        wrapped = [
            [textwrap.fill(name, NAME_WIDTH, break_on_hyphens=False), *cells] for name, *cells in lines
        ]
        table = text_table(wrapped, heads, left=1)
        parts.append(f"{caption}:\n{table}")
    for heading, text in paragraphs:
        parts.append(textwrap.fill(f"{heading}: {text}", TEXT_WIDTH, break_on_hyphens=False))
    parts.append(f"{best.name} in pika:\n\n{textwrap.indent(code.rstrip(), '    ')}")
    return "\n\n".join(parts)


def as_html(all_tables: Sequence[Table], paragraphs: Paragraphs, best: StrategyOption) -> str:
    """Return the same for a notebook, with the recommendation first."""
    # Names and headings may wrap, so that the last column stays in view. The numbers keep their units.
    cell = "padding:.2em .5em; white-space:normal; text-align:"
    tables = []
    for caption, heads, lines in all_tables:
        cells = [[name, *map(_unbroken, texts)] for name, *texts in lines]
        table = html_table(cells, heads, css="font-size:1em", cell_css=(f"{cell}left", f"{cell}right"))
        tables.append((caption, table))
    return render(
        """<div style="overflow-x:auto">
        {% for heading, text in paragraphs[:3] %}<p><b>{{ heading }}:</b> {{ text }}</p>{% endfor %}
        {% for caption, table in tables %}<p style="margin:.8em 0 0"><b>{{ caption }}</b></p>{{ table }}{% endfor %}
        {% for heading, text in paragraphs[3:] %}<p><b>{{ heading }}:</b> {{ text }}</p>{% endfor %}
        <p><b>{{ best.name }} in pika</b></p><pre>{{ best.strategy.pika_code() }}</pre></div>""",
        paragraphs=paragraphs,
        tables=tables,
        best=best,
    )


def _unbroken(text: str) -> str:
    return fragment('<span style="white-space:nowrap">{{ text }}</span>', text=text)


def rows(plan: Findings) -> list[Row]:
    """Return a row per strategy and number of workers. It starts with the columns of a plan without strategies."""
    warning = " ".join(caveat.what for caveat in plan.workload.caveats)
    records = []
    for option in plan.options:
        for trial in option.trials:
            row = {
                "workers": trial.workers,
                "prefetch": option.strategy.prefetch,
                "waited_median": round(trial.waited_median, 3),
                "waited_95": round(trial.waited_95, 3),
                "waited_longest": round(trial.waited_longest, 3),
                "busy": round(trial.busy, 3),
                "total_time": round(trial.total_time, 3),
                "strategy": option.strategy.label,
                "meets_target": trial.on_time if plan.target else None,
                "fewest_workers": option.fewest_workers,
                "recommended": option is plan.recommended,
                "simulated": True,
            }
            records.append(row | {"warning": warning} if warning else row)
    return records


def group_rows(plan: Findings) -> Iterator[Row]:
    """Yield each strategy's rows for all tasks, each class and each customer, with the compared team."""
    for option in plan.options:
        groups = [("all", "", option.result.facts.times.waits())]
        for grouping in GROUPINGS:
            groups += [(grouping.noun, label, waits) for label, waits in grouping.waits(option).items()]
        for group, name, waits in groups:
            times = [round(seconds, 3) for seconds in (waits.median, waits.p95, waits.longest)]
            values = [option.strategy.label, option.compared.workers, group, name, waits.count, *times]
            yield dict(zip(GROUP_COLUMNS, values, strict=True)) | {"simulated": True}


def table_text(records: Iterator[Row] | Sequence[Row]) -> str:
    """Return the rows as CSV."""
    text = io.StringIO()
    writer = csv.writer(text)
    for number, row in enumerate(records):
        if not number:
            writer.writerow(row)
        writer.writerow(_csv_cell(column, value) for column, value in row.items())
    return text.getvalue()


def _csv_cell(column: str, value: object) -> object:
    if column == "prefetch":
        return value or "none"
    if isinstance(value, bool):
        return int(value)
    return csv_text(value) if isinstance(value, str) else value
