"""Generate the manual's tables of recognized column names, priority words and alert rules."""

from __future__ import annotations

import re
from collections.abc import Callable

from labkit.alerts import RULES
from labkit.tasks.reading.attributes import PRIORITY_WORDS, USUAL_NAMES
from labkit.tasks.reading.column_names import NAMES, Role

# Each row's purpose, its option, and the regular expressions for its names.
COLUMN_ROWS = (
    ("Arrival", "--arrival", NAMES[Role.ENQUEUED] + NAMES[Role.CREATED]),
    ("Arrival, unless it seems to be a worker's time", "--arrival", NAMES[Role.SENT] + NAMES[Role.RECEIVED]),
    ("Due time of a scheduled task", "--arrival", NAMES[Role.DUE] + NAMES[Role.RUN_AT]),
    ("Runtime", "--took", NAMES[Role.RUNTIME]),
    ("Other duration", "--took", NAMES[Role.DURATION]),
    ("Start", "--start", NAMES[Role.START]),
    ("End", "--end", NAMES[Role.END] + NAMES[Role.FAILED]),
    ("Key", "--key", USUAL_NAMES["key"]),
    ("Class", "--class", USUAL_NAMES["task_class"]),
    ("Priority", "--priority", USUAL_NAMES["priority"]),
)
OPTIONAL_ENDING = re.compile(r"\(\?:\w+\)\?|[sl]\?")
ALTERNATIVES = re.compile(r"\(\?:([\w|]+)\)")


def column_names() -> list[list[str]]:
    """Return the names by which the columns of a workload file are recognized."""
    rows = [["Purpose", "Option", "Recognized names"]]
    for purpose, option, patterns in COLUMN_ROWS:
        names = [f"`{_usual_spelling(pattern)}`" for pattern in patterns]
        rows.append([purpose, f"`{option}`", ", ".join(names)])
    return rows


def _usual_spelling(pattern: str) -> str:
    """Return a readable name that matches the pattern, with any alternatives in braces."""
    name = pattern.replace("(?:ing)?", "ing").replace("d?", "d").replace("[sz]", "z")
    name = OPTIONAL_ENDING.sub("", name)
    return ALTERNATIVES.sub(r"{\1}", name).replace("|", ", ")


def priority_words() -> list[list[str]]:
    """Return the words that stand for each priority, the highest first."""
    rows = [["Priority", "Words"]]
    for priority in sorted(set(PRIORITY_WORDS.values()), reverse=True):
        words = [f"`{word}`" for word, level in PRIORITY_WORDS.items() if level == priority]
        rows.append([str(priority), ", ".join(words)])
    return rows


def alert_rules() -> list[list[str]]:
    """Return the built-in alert rules with their default times."""
    rows = [["Alert", "Condition", "Scope", "Window", "Hold time"]]
    for rule in RULES:
        scope = "Queue" if rule.per_queue else "Broker"
        # A rule about current values has a default window too, but doesn't use it.
        window = f"{rule.over:g} s" if f"[{rule.over}s]" in rule.promql else "–"
        rows.append([f"`{rule.name}`", rule.sentence, scope, window, f"{rule.for_:g} s"])
    return rows


TABLES: dict[str, Callable[[], list[list[str]]]] = {
    "column-names": column_names,
    "priority-words": priority_words,
    "alert-rules": alert_rules,
}
