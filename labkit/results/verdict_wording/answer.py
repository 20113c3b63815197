"""Answer a comparison's question in one clause: who won with which number, or why the lab can't tell.

Everything is in the past tense, which agrees with singular and plural names alike ("polling", "reserved workers").
"""

from collections.abc import Iterator, Sequence

from labkit.base.words import listed, plural
from labkit.results.phrases import capitalized, quoted
from labkit.results.ranking.doubts import Doubt, time_without_broker
from labkit.results.ranking.measures import DUPLICATES, LOOPING, OUT_OF_ORDER, TOTAL_TIME, UNDONE, Measure
from labkit.results.ranking.strategy_result import Result
from labkit.results.ranking.verdict import Verdict
from labkit.results.verdict_wording.circumstances import names

MAX_WINNERS_NAMED = 2  # in a headline
CANNOT_TELL = "the lab can't tell which strategy is better"
TIE = "It's a tie"
# What the strategies did that were best at a count: if it was zero, and otherwise
_BEST_AT: dict[Measure, tuple[str, str]] = {
    LOOPING: ("avoided a requeue loop", ""),
    UNDONE: ("finished every task", "left the fewest tasks undone"),
    OUT_OF_ORDER: ("kept every task in order", "had the fewest tasks out of order"),
    DUPLICATES: ("had no duplicates", "had the fewest duplicates"),
}
_DOUBTS = {
    "speed-up": "it's too close to tell at this speed-up",
    "busy": f"{CANNOT_TELL}, because this computer was busy",
    "chance": f"{CANNOT_TELL}, because the same settings gave different results",
    "outage": f"{CANNOT_TELL}, because of a broker outage",
    "faults": f"{CANNOT_TELL}, because the runs didn't all experience the same faults",
    "workloads": f"{CANNOT_TELL}, because the runs didn't have the same workload",
    "arrivals": f"{CANNOT_TELL}, because their times aren't comparable",
}


def answer(verdict: Verdict) -> str:
    """Return the answer, without a final period."""
    if not any(result.total for result in verdict.results):
        return "There were no tasks to compare"
    if verdict.doubt is not None:
        return _doubt(verdict, verdict.doubt)
    winners = verdict.winners
    measure = verdict.deciding
    if not winners:
        return "No task was finished"
    if measure.group is not None and measure.amount(winners[0]) is None:
        return f"{_scope(verdict)}{names(winners)} finished none of {measure.group.tasks_name}"
    if len(verdict.ranked) == 1:
        return _single(winners[0], measure)
    number = measure.phrase(shared_text(measure, winners))
    if verdict.rival is None:
        return f"{TIE}, with {number}"
    subject = listed([quoted(result.name) for result in winners])
    if len(winners) > MAX_WINNERS_NAMED:
        subject = f"{len(winners)} strategies"
    verb = "won" if len(winners) == 1 else "tied for first"
    contrast = f"versus {measure.text(verdict.rival)} with {quoted(verdict.rival.name)}"
    if measure.amount(verdict.rival) is None:
        contrast = f"while {quoted(verdict.rival.name)} finished none of those tasks"
    elif measure.quantity == "total" and measure.text(verdict.rival) == shared_text(measure, winners):
        # Between 1 s and 2 s, rounding can hide a lead.
        lead = measure.value(verdict.rival) - max(map(measure.value, winners))
        contrast = f"{verdict.rival.facts.time_text(lead)} ahead of {quoted(verdict.rival.name)}"
    return f"{_scope(verdict)}{subject} {verb} with {number}, {contrast}"


def shared_text(measure: Measure, results: Sequence[Result]) -> str:
    """Return a number that is true of all these results: "2.0 s", or "5.8 s to 6.0 s"."""
    ordered = sorted(results, key=lambda result: measure.amount(result) or 0.0)
    low = measure.text(ordered[0])
    high = measure.text(ordered[-1])
    return low if low == high else f"{low} to {high}"


def unseen_text(results: Sequence[Result]) -> str:
    """Return why strategies whose commands acknowledge early aren't ranked."""
    return f"The lab can't rank {names(results)}, because it can't tell when the work ended or whether any was lost"


def doubt_details(verdict: Verdict, doubt: Doubt) -> Iterator[str]:
    """Yield the numbers behind a doubt, and what to do about it."""
    reason, results, measure = doubt
    if measure is not None:
        numbers = shared_text(measure, results)
        if len(results) == 2:
            numbers = listed([f"{measure.text(result)} with {quoted(result.name)}" for result in results])
        evidence = f"{capitalized(measure.noun)} was {numbers}"
        if reason == "outage":
            sooner, later = results
            delay = later.facts.time_text(time_without_broker(later) - time_without_broker(sooner))
            evidence += f", whose workers went {delay} longer without the broker"
        elif reason != "chance":
            evidence += ", but without the overhead, the ranking would be different"
        yield evidence
        behind = [loser for loser in verdict.losers if not loser.is_among(results)]
        if behind and measure is verdict.deciding:
            yield f"{names(behind)} lost, with {shared_text(measure, behind)}"
    if reason == "arrivals":
        head_start = results[0].facts.time_text(results[0].facts.head_start)
        yield f"With {quoted(results[0].name)}, the clock started only after tasks had been arriving for {head_start}"
    yield {
        "speed-up": "Try a lower speed-up",
        "busy": "Try again when the load is lower",
        "chance": "Try more tasks, or several rounds with repeat",
        "outage": "Run the comparison again",
        "arrivals": "Use publish_first for all of the strategies or for none",
    }.get(reason, "")


def _doubt(verdict: Verdict, doubt: Doubt) -> str:
    if doubt.reason == "acks":
        return unseen_text(doubt.results)
    if doubt.measure is None or len(doubt.results) == len(verdict.results):
        return capitalized(_DOUBTS[doubt.reason])
    return f"Between {names(doubt.results)}, {_DOUBTS[doubt.reason]}"


def _single(result: Result, measure: Measure) -> str:
    name = quoted(result.name)
    if result.missing and measure.quantity != "share":
        return f"{name} finished only {result.done:,} of {plural(result.total, 'task')}"
    if measure is TOTAL_TIME:
        return f"{name} finished {plural(result.total, 'task')} in {measure.text(result)}"
    return f"{name} had {measure.phrase(measure.text(result))}"


def _scope(verdict: Verdict) -> str:
    """Return among which strategies the number decided, as the start of a sentence, or "" if it was among all."""
    merits = []
    entrants = verdict.ranked
    for measure in verdict.measures[: verdict.measures.index(verdict.deciding)]:
        remaining = verdict.after(measure)
        if len(remaining) < len(entrants):
            flawless, fewest = _BEST_AT[measure]
            merits.append(fewest if any(map(measure.value, remaining)) else flawless)
        entrants = remaining
    return f"Of the strategies that {listed(merits)}, " if merits else ""
