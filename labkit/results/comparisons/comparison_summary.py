"""Choose the rows of a comparison's summary: the measures that decide it, and those on which the strategies differ."""

from labkit.results.comparisons.comparison_table import Row, rows
from labkit.results.ranking.measures import TOTAL_TIME, WORKER_SECONDS
from labkit.results.ranking.rule import finish_measure
from labkit.results.ranking.verdict import Verdict

# Shown unless they are zero for every strategy
HARM_ROWS = ("Lost", "Dead-lettered", "Stranded", "Unknown", "Done twice", "Failed attempts")
# Shown if they differ, as long as there is room
TEAM_ROWS = ("Workers", "Slots")
SAME_TEAM_ROWS = ("Slots", "Over the ideal", "Tasks per worker")
SCALER_ROWS = ("Peak workers", "Interrupted")


def key_rows(verdict: Verdict) -> list[Row]:
    """Return the rows of the summary, the most important one first."""
    table = {row.heading: row for row in rows(verdict)}
    harm = [heading for heading in HARM_ROWS if heading in table and set(table[heading].texts) != {"0"}]
    done = ["Done"] if verdict.incomplete or verdict.unseen else []
    measures = [verdict.deciding, *verdict.measures]
    if verdict.teams_differ:
        measures.append(WORKER_SECONDS)
    if verdict.price is not None:
        measures.append(verdict.price.measure)
    measures.append(TOTAL_TIME)
    optional = [finish_measure(verdict.results, group).heading for group in verdict.groups]
    optional.append("Out of order")
    if any(result.facts.scaling is not None for result in verdict.results):
        optional += SCALER_ROWS
    optional += TEAM_ROWS if verdict.teams_differ else SAME_TEAM_ROWS
    differing = [heading for heading in optional if heading in table and _differs(table[heading])]
    headings = dict.fromkeys([*harm, *(measure.heading for measure in measures), *done, *differing])
    return [table[heading] for heading in headings if heading in table]


def _differs(row: Row) -> bool:
    """Return True if the strategies that have a value don't all show the same one."""
    return len({text for text, value in zip(row.texts, row.values, strict=True) if value is not None}) > 1
