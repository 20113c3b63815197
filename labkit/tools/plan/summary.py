"""Summarize a plan on one screen: the answer, the results closest to it, and every warning."""

import textwrap
from collections.abc import Sequence

from labkit.base.words import duration
from labkit.results.phrases import capitalized, one_line
from labkit.results.table_text import text_table
from labkit.tools.plan import advice, report
from labkit.tools.plan.findings import Findings
from labkit.tools.plan.recommendation import GROUP_FOCUSES, ranked
from labkit.tools.plan.strategy_option import StrategyOption
from labkit.tools.plan.strategy_tables import NAME_WIDTH, fewest_text
from labkit.tools.plan.worker_counts import TriedSettings

MIN_ROWS = 3  # that a table keeps, however many warnings there are
HEADING_WIDTH = 12  # characters


def summary(plan: TriedSettings | Findings, width: int, height: int) -> str:
    """Return the summary for a terminal. The table gets as many rows as fit into ``height`` lines."""
    if isinstance(plan, Findings):
        answer = [
            f"Recommendation (simulated): {capitalized(advice.decision(plan))}.",
            f"Why: {advice.reason(plan, brief=True)}",
            f"Drawback: {advice.drawback(plan, brief=True)}",
        ]
        notes = advice.warnings(plan)
        options = ranked(plan.options, plan.target, plan.focus, plan.has_team)
        tables = [_strategy_table(plan, options[:count]) for count in _row_counts(len(options), height)]
    else:
        answer = [report.sentence(plan)]
        notes = report.notes(plan, "command line")
        tables = [_prefetch_table(plan, count) for count in _row_counts(len(plan.settings), height)]
    above = _wrapped(answer, width)
    below = _wrapped([f"Note: {note}" for note in notes], width)
    screens = ["\n\n".join(filter(None, [above, table, below])) for table in tables]
    return next((screen for screen in screens if len(screen.splitlines()) <= height), screens[-1])


def _row_counts(available: int, height: int) -> range:
    """Return the numbers of rows to try, largest first."""
    return range(min(available, max(height, MIN_ROWS)), min(available, MIN_ROWS) - 1, -1)


def _wrapped(paragraphs: Sequence[str], width: int) -> str:
    return "\n".join(
        textwrap.fill(paragraph, width, subsequent_indent="  ", break_on_hyphens=False)
        for paragraph in paragraphs
    )


def _prefetch_table(plan: TriedSettings, count: int) -> str:
    """Return the settings that differ least from the best one, in their usual order."""
    best = plan.best
    nearest = sorted(
        plan.settings,
        key=lambda setting: (
            (setting.workers != best.workers) + (setting.prefetch != best.prefetch),
            abs(setting.workers - best.workers),
        ),
    )[:count]
    table = report.table(plan, only=[setting for setting in plan.settings if setting in nearest])
    return table if count == len(plan.settings) else f"{count} of {len(plan.settings):,} settings:\n{table}"


def _strategy_table(plan: Findings, options: Sequence[StrategyOption]) -> str:
    """Return the measures that the recommendation rests on, for these strategies."""
    labels = [one_line(option.strategy.label) for option in options]
    columns = {
        "Strategy": [textwrap.fill(label, NAME_WIDTH, break_on_hyphens=False) for label in labels],
        "Workers": [f"{option.compared.workers:,}" for option in options],
    }
    if plan.focus in GROUP_FOCUSES:
        for measure in plan.comparison.verdict.measures[1:]:  # the model finishes every task
            columns[measure.heading] = [measure.text(option.result) for option in options]
    elif plan.target is None:
        columns["Total time"] = [duration(option.compared.total_time) for option in options]
    else:
        heading = f"p{plan.target.share * 100:g} wait"
        columns[heading] = [duration(option.compared.waited_at_target) for option in options]
    if plan.target is not None:
        columns["Workers for the target"] = [fewest_text(option) for option in options]
    # A group's name follows a comma, and gets the second line.
    heads = [
        heading.replace(", ", ",\n", 1) if ", " in heading else textwrap.fill(heading, HEADING_WIDTH)
        for heading in columns
    ]
    lines = zip(*columns.values(), strict=True)
    table = text_table(lines, heads, left=1)
    if len(options) == len(plan.options):
        return table
    return f"The best {len(options)} of {len(plan.options)} strategies:\n{table}"
