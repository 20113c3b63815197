"""Refresh the manual's generated tables from the code: ``.venv/bin/python docs/reference/tables.py``.

A page marks such a table with ``<!-- table: NAME -->`` and ``<!-- end of table -->``, where NAME is in ``TABLES``.
"""

import inspect
import re
from collections.abc import Callable
from dataclasses import Field, fields
from pathlib import Path
from typing import Any

from labkit import Strategy
from labkit.alerts import RULES
from labkit.clients.connection_classes import _REPLACEMENTS
from labkit.clients.worker_settings import WorkerSettings
from labkit.compare.strategies import support_table
from labkit.compare.strategies.scaling.strategy import Autoscale
from labkit.compare.strategies.strategy import named_strategies
from labkit.ledger.events import Counts
from labkit.results.ranking.strategy_result import Result
from labkit.tasks.reading.attributes import PRIORITY_WORDS
from labkit.tasks.workloads import WORKLOADS

Rows = list[list[str]]  # of Markdown, starting with the header
PAGES = sorted(Path(__file__).resolve().parents[1].rglob("*.md"))
# A marker has a line to itself, so that a sentence can mention one.
MARKED_TABLE = re.compile(
    r"^(?P<start><!-- table: (?P<name>\S+) -->)$.*?(?P<end><!-- end of table -->)", re.DOTALL | re.MULTILINE
)
ATTRIBUTE = re.compile(r"^ {4}(\w+): (.+(?:\n {8}.+)*)", re.MULTILINE)
# For the rows of the support table whose key isn't a setting's name, or doesn't say whose setting it is
SUPPORT_LABELS = {
    support_table.SEVERAL_QUEUES: support_table.SETTINGS[support_table.SEVERAL_QUEUES].noun,
    "interval": "`interval` (of `polling`)",
}
# The rows that autoscaling.md covers. Plain "interval" is the row of polling's setting.
AUTOSCALE_ROWS = {
    support_table.AUTOSCALE,
    "autoscale.interval",
    *(set(Autoscale.controls) - {*Strategy.controls, "interval"}),
}


def markdown(docstring: str) -> str:
    """Return a docstring's first paragraph as one line of Markdown."""
    return " ".join(docstring.partition("\n\n")[0].replace("``", "`").split())


def attributes(cls: type) -> dict[str, str]:
    """Return the meaning of each attribute in a class's docstring."""
    section = (inspect.getdoc(cls) or "").partition("Attributes:\n")[2].partition("\n\n")[0]
    return {name: markdown(meaning) for name, meaning in ATTRIBUTE.findall(section)}


def setting_row(setting: Field[Any]) -> list[str]:
    """Return a setting's name, default, other values and meaning, as they're written on the command line."""
    default = setting.default
    if isinstance(default, bool):
        default = "yes" if default else "no"
    choices = [f"`{choice}`" for choice in setting.metadata["choices"] if choice != default]
    meaning = re.sub(r" \(default: .+\)", "", setting.metadata["explanation"])
    return [
        f"`{setting.name}`",
        "Not set" if default in (None, "", ()) else f"`{default}`",
        ", ".join(choices) or f"`{setting.metadata['example']}`",
        meaning[0].upper() + re.sub(r"(?<!\w)'([\w-]+)'", r"`\1`", meaning[1:]),
    ]


def strategy_settings() -> Rows:
    """Return the settings that every strategy has."""
    return [["Setting", "Default", "Example", "Meaning"], *map(setting_row, fields(Strategy))]


def special_settings() -> Rows:
    """Return the settings that only one built-in strategy has, except for those in autoscaling.md."""
    rows = [["Strategy", "Setting", "Default", "Example", "Meaning"]]
    for name, strategy in named_strategies().items():
        if type(strategy).__module__.startswith("labkit.compare.") and not isinstance(strategy, Autoscale):
            own = [setting for setting in fields(strategy) if setting not in fields(Strategy)]
            rows += [[f"`{name}`", *setting_row(setting)] for setting in own]
    return rows


def support() -> Rows:
    """Return what each way of running does with the settings, with those that are treated alike in one row."""
    groups: dict[tuple[str, ...], list[str]] = {}
    for name, row in (support_table.SETTINGS | support_table.QUEUE_ARGUMENTS).items():
        if name in AUTOSCALE_ROWS:
            continue
        treatments = (row.processes, row.command, row.model, row.speed_up, row.code)
        label = SUPPORT_LABELS.get(name, f"`{name}`")
        if row.queue_type:
            label += f" ({row.queue_type} only)"
        if row.since:
            label += f" (from {'.'.join(map(str, row.since))})"
        groups.setdefault(tuple(treatment.value for treatment in treatments), []).append(label)
    header = ["Setting", "Processes", "Your command", "Model", "Speed-up", "pika code"]
    return [header, *([", ".join(names), *treatments] for treatments, names in groups.items())]


def workloads() -> Rows:
    """Return the built-in workloads, with their defaults on the command line."""
    rows = [["Workload", "Defaults", "What you get"]]
    for name, recipe in WORKLOADS.items():
        defaults = ", ".join(f"`{option}={value}`" for option, value in recipe.example.items())
        summary = markdown(inspect.getdoc(recipe.make) or "").removeprefix("Return ").removesuffix(".")
        rows.append([f"`{name}`", defaults, summary[0].upper() + summary[1:]])
    return rows


def attribute_rows(heading: str, cls: type, *properties: str) -> Rows:
    """Return a class's documented attributes, followed by these properties."""
    meanings = attributes(cls) | {name: markdown(getattr(cls, name).__doc__) for name in properties}
    return [[heading, "Meaning"], *([f"`{name}`", meaning] for name, meaning in meanings.items())]


def result_attributes() -> Rows:
    """Return the measures of one strategy in a comparison."""
    times = ("longest_wait", "times_to_finish", "waits_by_class", "waits_by_key", "ratio", "bound_ratio")
    counts = ("tasks_per_worker", "out_of_order", "stranded", "missing", "complete")
    costs = ("worker_seconds", "peak_workers", "interrupted")
    return attribute_rows("Attribute", Result, *times, *counts, *costs)


def pika_calls() -> Rows:
    """Return the advice for each call that only ``BlockingConnection`` has."""
    call = re.compile(r"[\w.]+\([^)]*\)(?:\.start\(\))?|\w+[._][\w.]*\w")
    rows = [[f"`{name}`", call.sub(r"`\g<0>`", advice)] for name, advice in _REPLACEMENTS.items()]
    return [["Instead of", "Do this"], *rows]


def priority_words() -> Rows:
    """Return the words that stand for each priority, the highest first."""
    rows = [["Priority", "Words"]]
    for priority in sorted(set(PRIORITY_WORDS.values()), reverse=True):
        words = [f"`{word}`" for word, level in PRIORITY_WORDS.items() if level == priority]
        rows.append([str(priority), ", ".join(words)])
    return rows


def alert_rules() -> Rows:
    """Return the built-in alert rules with their default times."""
    rows = [["Alert", "Condition", "Scope", "Window", "Hold time"]]
    for rule in RULES:
        scope = "Queue" if rule.per_queue else "Broker"
        # A rule about current values has a default window too, but doesn't use it.
        window = f"{rule.over:g} s" if f"[{rule.over}s]" in rule.promql else "–"
        rows.append([f"`{rule.name}`", rule.sentence, scope, window, f"{rule.for_:g} s"])
    return rows


TABLES: dict[str, Callable[[], Rows]] = {
    "strategy-settings": strategy_settings,
    "special-settings": special_settings,
    "support": support,
    "workloads": workloads,
    "worker-settings": lambda: attribute_rows("Keyword", WorkerSettings),
    "counts": lambda: attribute_rows("Count", Counts),
    "result": result_attributes,
    "pika-calls": pika_calls,
    "priority-words": priority_words,
    "alert-rules": alert_rules,
}


def refreshed(page: str) -> str:
    """Return a page's Markdown with its generated tables up to date."""

    def generate(table: re.Match[str]) -> str:
        rows = TABLES[table["name"]]()
        header, *lines = [f"| {' | '.join(row)} |" for row in rows]
        rule = "|---" * len(rows[0]) + "|"
        return "\n".join([table["start"], "", header, rule, *lines, "", table["end"]])

    return MARKED_TABLE.sub(generate, page)


if __name__ == "__main__":
    for path in PAGES:
        page = path.read_text(encoding="utf-8")
        if (current := refreshed(page)) != page:
            path.write_text(current, encoding="utf-8", newline="\n")
