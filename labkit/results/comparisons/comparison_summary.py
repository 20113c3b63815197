"""Choose the rows of a comparison's summary: the measures that decide it, and those on which the strategies differ."""

from itertools import product

from labkit.results.comparisons.comparison_table import Row, other_differences, rows
from labkit.results.ranking.measures import TOTAL_TIME, WORKER_SECONDS, Measure, largest_cost
from labkit.results.ranking.verdict import Verdict
from labkit.results.verdict_wording.answer import answer_of

# Shown unless they are zero for every strategy
HARM_ROWS = ("Lost", "Stranded", "Unknown", "Done twice")
# Shown if they differ, as long as there is room
TEAM_ROWS = ("Workers", "Slots")
SAME_TEAM_ROWS = ("Slots", "Over the ideal", "Tasks per worker")
SCALER_ROWS = ("Peak workers", "Interrupted")


def key_rows(verdict: Verdict) -> list[Row]:
    """Return the rows of the summary, the most important one first."""
    table = {row.heading: row for row in rows(verdict)}
    harm = [heading for heading in HARM_ROWS if heading in table and set(table[heading].texts) != {"0"}]
    deciding = [measure.heading for measure in _deciding_measures(verdict)]
    optional = [measure.heading for measure in _other_measures(verdict)]
    if any(result.facts.scaling is not None for result in verdict.results):
        optional += SCALER_ROWS
    optional += TEAM_ROWS if verdict.teams_differ else SAME_TEAM_ROWS
    differing = [heading for heading in optional if heading in table and _differs(table[heading])]
    done = ["Done"] if verdict.incomplete or verdict.unseen else []
    headings = dict.fromkeys([*harm, *deciding, *done, *differing])
    return [table[heading] for heading in headings if heading in table]


def _deciding_measures(verdict: Verdict) -> list[Measure]:
    """Return the measures that the verdict rests on, the total time and, if the teams differ, the cost."""
    answer = answer_of(verdict)
    measures = [answer.measure, verdict.deciding]
    if answer.decider is not None:
        measures.append(answer.decider.measure)
    if verdict.trade_off is not None:
        measures += [verdict.trade_off.gain, verdict.trade_off.cost]
    measures.append(TOTAL_TIME)
    if verdict.teams_differ:
        measures.append(WORKER_SECONDS)
    return [measure for measure in measures if measure is not None]


def _other_measures(verdict: Verdict) -> list[Measure]:
    """Return the price of the answer, the measures on which other strategies lost, and those of other goals."""
    measures: list[Measure | None] = []
    if lead := answer_of(verdict).lead:
        measures.append(largest_cost(lead.better, lead.worse, verdict.groups))
    if verdict.scaler_and_fixed_team:
        measures.append(verdict.tail_wait)
    pairs = list(product(verdict.winners, verdict.complete))
    measures += [verdict.advantage(winner, other) for winner, other in pairs]
    measures += verdict.measures
    measures += other_differences(verdict)
    measures += [largest_cost(winner, other, verdict.groups) for winner, other in pairs]
    return [measure for measure in measures if measure is not None]


def _differs(row: Row) -> bool:
    """Return True if the strategies that have a value don't all show the same one."""
    return len({text for text, value in zip(row.texts, row.values, strict=True) if value is not None}) > 1
