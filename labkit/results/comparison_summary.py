"""Summarize a comparison: its verdict with every caveat, and only the rows that the verdict relies on."""

from __future__ import annotations

from itertools import product

from labkit.results import circumstances
from labkit.results.comparison import Comparison, plain_text
from labkit.results.comparison_table import Row, other_differences
from labkit.results.measures import TOTAL_TIME, WORKER_SECONDS, largest_cost
from labkit.results.verdict import Verdict

# Rows that are shown unless they are zero for every strategy. The last two exist only if the teams differ.
NOTABLE_ROWS = ("Lost", "Dropped", "Stranded", "Unknown", "Done twice", "Out of order", "Workers", "Slots")
# The beginnings of the sentences that only repeat what was asked for. A goal that the lab assumed is a caveat.
SETTINGS = ("The baseline is ", "The goal is ")


def explanation(comparison: Comparison) -> str:
    """Return the verdict's text after its headline, without the sentences that repeat the settings."""
    text = comparison.text.removeprefix(f"{comparison.headline}.")
    if any(result.total for result in comparison):
        for sentence in circumstances.sentences(comparison.verdict, "programmer"):
            if sentence.startswith(SETTINGS):
                text = text.replace(f" {sentence}", "")
    return text.strip()


def summary(comparison: Comparison, width: int) -> str:
    """Return the headline, its explanation and the key rows of the table, in lines of ``width`` characters."""
    return plain_text(comparison, explanation(comparison), _key_rows(comparison), width)


def _key_rows(comparison: Comparison) -> list[Row]:
    """Return the rows that decide the comparison, the total time, and any rows that show harm."""
    headings = _deciding_headings(comparison.verdict)
    return [
        row
        for row in comparison.rows
        if (row.heading in headings and any(value is not None for value in row.values))
        or (row.heading in NOTABLE_ROWS and any(row.values))
    ]


def _deciding_headings(verdict: Verdict) -> set[str]:
    timings = [measure for measure in verdict.measures if measure.quantity != "count"]
    measures = [verdict.deciding, TOTAL_TIME, *timings, *other_differences(verdict)]
    if verdict.trade_off is not None:
        measures += [verdict.trade_off.gain, verdict.trade_off.cost]
    if verdict.doubt is not None:
        measures.append(verdict.doubt.measure)
    if verdict.teams_differ:
        measures.append(WORKER_SECONDS)
    for winner, other in product(verdict.winners, verdict.complete):
        measures += [verdict.advantage(winner, other), largest_cost(winner, other, verdict.groups)]
    headings = {measure.heading for measure in measures if measure is not None}
    if any(result.facts.scaling is not None for result in verdict.results):
        headings |= {"Peak workers", "Interrupted"}
    return headings | {"Done"} if verdict.incomplete else headings
