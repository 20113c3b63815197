"""Choose what a verdict leads with, so that its sentences and its chart contrast the same strategies and measures."""

from itertools import product
from typing import NamedTuple

from labkit.results.ranking.measures import DUPLICATES, TOTAL_TIME, Count, Measure
from labkit.results.ranking.strategy_result import Result
from labkit.results.ranking.verdict import TradeOff, Verdict
from labkit.results.verdict_wording.chance import clear_lead, is_random, may_be_chance

LARGE_GAP = 1.25  # the ratio between two times from which a title mentions them along with duplicates
SCALER_JITTER = 1.0  # seconds by which a change can reach the API sooner or later than usual


class Lead(NamedTuple):
    """One result beats another on a measure."""

    measure: Measure
    better: Result
    worse: Result


class Answer(NamedTuple):
    """What a verdict says first when it ranks the strategies.

    Attributes:
        measure: The measure that it names first, or None if it names none.
        lead: The two results that it contrasts on that measure. It is None for a tie or a doubt.
        decider: The lead over a runner-up that ``measure`` doesn't set apart from the winner, or None.
        close_call: If timing errors make the leaders impossible to rank, the lead that even the worst of them has over
            another strategy. Otherwise, it is None.
    """

    measure: Measure | None
    lead: Lead | None = None
    decider: Lead | None = None
    close_call: Lead | None = None


def answer_of(verdict: Verdict) -> Answer:
    """Return what the verdict leads with. A winner is compared with the baseline, or else with the next strategy."""
    if verdict.shedding is not None:
        leader, rival, gain, _ = verdict.shedding
        return Answer(gain, Lead(gain, leader, rival))
    if verdict.doubt is not None:
        return Answer(verdict.doubt.measure, close_call=_close_call(verdict))
    if verdict.trade_off is not None:
        lead = _trade_off_lead(verdict, verdict.trade_off)
        return Answer(lead.measure, lead)
    losers = [result for result in verdict.complete if not result.is_among(verdict.winners)]
    for loser, winner in product(verdict.baseline_first(losers), verdict.baseline_first(verdict.winners)):
        if measure := verdict.advantage(winner, loser):
            if is_random([winner, loser]):
                measure = clear_lead(winner, loser, verdict.measures) or measure
            return Answer(measure, Lead(measure, winner, loser), _decider(verdict, measure, winner, losers))
    # If tasks arrive over time, their waits say more about a tie than a total time that is mostly pauses.
    details = [measure for measure in verdict.measures if measure not in (DUPLICATES, TOTAL_TIME)]
    return Answer(details[0] if details else TOTAL_TIME)


def gain_of(verdict: Verdict, trade_off: TradeOff) -> Lead:
    """Return the gain of a trade-off: over the baseline if possible, or else over the rival."""
    leader, rival, gain, _ = trade_off
    baseline = verdict.baseline_first(verdict.complete)[0]
    if gain.beats(leader, baseline) and not isinstance(gain, Count):
        return Lead(gain, leader, baseline)
    return Lead(gain, leader, rival)


def compromise(verdict: Verdict, trade_off: TradeOff) -> Result | None:
    """Return the best other result that gains on the trade-off's rival without paying its price, or None."""
    _, rival, gain, cost = trade_off
    bargains = [
        result for result in verdict.complete if gain.beats(result, rival) and not cost.beats(rival, result)
    ]
    return min(bargains, key=gain.value, default=None)


def large_gap(verdict: Verdict) -> Lead | None:
    """Return the gap between the best and the worst result on a measure, if a title mustn't hide it."""
    if verdict.incomplete or verdict.doubt or not verdict.complete:
        return None
    for measure in verdict.measures:
        best = min(verdict.complete, key=measure.value)
        worst = max(verdict.complete, key=measure.value)
        is_large = measure.value(worst) >= LARGE_GAP * measure.value(best) and measure.beats(best, worst)
        if is_large and measure is not DUPLICATES and not may_be_chance(best, worst, [measure]):
            return Lead(measure, best, worst)
    return None


def close_rivals(verdict: Verdict) -> list[Result]:
    """Return the results whose difference from the winners, or from the leader of a trade-off, may be chance."""
    if verdict.shedding is not None:
        return []
    if verdict.trade_off is not None:
        leader, rival, gain, cost = verdict.trade_off
        return [rival] if may_be_chance(leader, rival, [gain]) or may_be_chance(rival, leader, [cost]) else []
    return [
        result
        for result in (verdict.complete if verdict.winners else [])
        if not result.is_among(verdict.winners)
        and all(may_be_chance(winner, result, verdict.measures) for winner in verdict.winners)
    ]


def fragile_lead(verdict: Verdict) -> Lead | None:
    """Return a winner's lead that is no larger than the variation in a scaler's reaction time, or None."""
    for winner, other in product(verdict.winners, verdict.complete):
        measure = verdict.advantage(winner, other)
        if measure is None or isinstance(measure, Count):
            continue
        is_scaled = winner.facts.scaling is not None or other.facts.scaling is not None
        if is_scaled and measure.value(other) - measure.value(winner) <= SCALER_JITTER:
            return Lead(measure, winner, other)
    return None


def _trade_off_lead(verdict: Verdict, trade_off: TradeOff) -> Lead:
    # A trade-off between tie-breakers is a detail next to a lead on what the comparison is about.
    baseline = verdict.baseline_first(verdict.complete)[0]
    measure = verdict.advantage(trade_off.leader, baseline)
    if trade_off.gain.breaks_ties and measure and not measure.breaks_ties and not isinstance(measure, Count):
        return Lead(measure, trade_off.leader, baseline)
    return gain_of(verdict, trade_off)


def _decider(verdict: Verdict, measure: Measure, winner: Result, losers: list[Result]) -> Lead | None:
    for loser in sorted(losers, key=measure.value):
        deciding = verdict.advantage(winner, loser)
        if deciding is not None and not measure.beats(winner, loser):
            return Lead(deciding, winner, loser)
    return None


def _close_call(verdict: Verdict) -> Lead | None:
    doubt = verdict.doubt
    if doubt is None or doubt.measure is None or doubt.reason not in ("busy", "speed-up"):
        return None
    # Anything else that the headline has to say is more important.
    if verdict.incomplete or any(map(_is_troubled, verdict.results)):
        return None
    measure = doubt.measure
    worst = max(verdict.complete, key=measure.value)
    if not all(measure.beats(leader, worst) for leader in doubt.results):
        return None
    return Lead(measure, max(doubt.results, key=measure.value), worst)


def _is_troubled(result: Result) -> bool:
    conditions = result.facts.conditions
    return bool(result.done_twice or result.facts.lost_broker or conditions.caveats or conditions.command)
