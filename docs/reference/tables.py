"""Refresh the manual's generated tables from the code: ``.venv/bin/python docs/reference/tables.py``.

A page marks such a table with ``<!-- table: NAME -->`` and ``<!-- end of table -->``, where NAME is in ``TABLES``.
"""

import inspect
import re
from collections.abc import Callable, Iterable, Iterator
from dataclasses import Field, fields
from pathlib import Path
from typing import Any

from labkit import Strategy
from labkit.alerts import RULES
from labkit.clients.connection_classes import _REPLACEMENTS
from labkit.clients.declaration import Support
from labkit.clients.worker_settings import TeamSettings, WorkerSettings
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
WORKER_ONLY = [setting for setting in fields(WorkerSettings) if setting not in fields(TeamSettings)]


def markdown(docstring: str) -> str:
    """Return a docstring's first paragraph as one line of Markdown."""
    return " ".join(docstring.partition("\n\n")[0].replace("``", "`").split())


def attributes(cls: type) -> dict[str, str]:
    """Return the meaning of each attribute in a class's docstring."""
    section = (inspect.getdoc(cls) or "").partition("Attributes:\n")[2].partition("\n\n")[0]
    return {name: markdown(meaning) for name, meaning in ATTRIBUTE.findall(section)}


def meaning_of(setting: Field[Any]) -> str:
    """Return a setting's explanation as Markdown, without its default."""
    meaning = re.sub(r" \(default: .+\)", "", setting.metadata["explanation"])
    return meaning[0].upper() + re.sub(r"(?<!\w)'([\w-]+)'", r"`\1`", meaning[1:])


def setting_row(setting: Field[Any]) -> list[str]:
    """Return a setting's name, default, other values and meaning, as they're written on the command line."""
    default = setting.default
    if isinstance(default, bool):
        default = "yes" if default else "no"
    elif isinstance(default, tuple):
        default = "/".join(f"{number:g}" for number in default)
    choices = [f"`{choice}`" for choice in setting.metadata["choices"] if choice != default]
    return [
        f"`{setting.name}`",
        "Not set" if default in (None, "") else f"`{default}`",
        ", ".join(choices) or f"`{setting.metadata['example']}`",
        meaning_of(setting),
    ]


def strategy_settings() -> Rows:
    """Return the settings that every strategy has."""
    return [["Setting", "Default", "Example", "Meaning"], *map(setting_row, fields(Strategy))]


def own_settings() -> Iterator[tuple[str, Field[Any]]]:
    """Yield each setting that only one built-in strategy has, after its name, except for those in autoscaling.md."""
    for name, strategy in named_strategies().items():
        if type(strategy).__module__.startswith("labkit.compare.") and not isinstance(strategy, Autoscale):
            yield from ((name, setting) for setting in fields(strategy) if setting not in fields(Strategy))


def special_settings() -> Rows:
    """Return the settings that only one built-in strategy has."""
    rows = [[f"`{name}`", *setting_row(setting)] for name, setting in own_settings()]
    return [["Strategy", "Setting", "Default", "Example", "Meaning"], *rows]


def worker_settings() -> Rows:
    """Return the settings that a worker has, but a strategy doesn't."""
    return [["Keyword", "Meaning"], *([f"`{setting.name}`", meaning_of(setting)] for setting in WORKER_ONLY)]


def support_rows() -> Iterator[tuple[str, Support]]:
    """Yield the label of everything that a strategy can use, and where it takes effect."""

    def rows_of(settings: Iterable[Field[Any]]) -> Iterator[tuple[str, Support]]:
        for setting in settings:
            # Autoscale has an interval too.
            owner = " (of `polling`)" if setting.name == "interval" else ""
            yield f"`{setting.name}`{owner}", setting.metadata["support"]
            for value, row in setting.metadata["support_of"].items():
                yield f"`{setting.name}={value}`", row

    yield from rows_of(fields(Strategy))
    yield support_table.SEVERAL_QUEUES.noun, support_table.SEVERAL_QUEUES
    yield from rows_of(setting for _, setting in own_settings())
    yield "`latency`", support_table.LATENCY
    yield from rows_of(WORKER_ONLY)
    for name, row in support_table.QUEUE_ARGUMENTS.items():
        yield f"`{name}`", row


def support() -> Rows:
    """Return what each way of running does with the settings, with those that are treated alike in one row."""
    groups: dict[tuple[str, ...], list[str]] = {}
    for label, row in support_rows():
        treatments = (row.processes, row.command, row.model, row.speed_up, row.code)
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
    "worker-settings": worker_settings,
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
