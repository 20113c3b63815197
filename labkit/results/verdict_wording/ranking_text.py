"""Put the ranking of a verdict into words: a win, a trade-off, a tie or a doubt, with its cause and its price.

Everything is in the past tense, which agrees with singular and plural names alike ("polling", "reserved workers").
"""

from collections.abc import Iterator, Sequence

from labkit.base.words import listed, plural
from labkit.results.finding import Finding
from labkit.results.phrases import capitalized, quoted
from labkit.results.ranking.doubts import Doubt, time_without_broker
from labkit.results.ranking.measures import DUPLICATES, TOTAL_TIME, Count, Measure, largest_cost
from labkit.results.ranking.strategy_result import Result
from labkit.results.ranking.verdict import TradeOff, Verdict
from labkit.results.verdict_causes import failure_causes, scaling_causes, timing_causes
from labkit.results.verdict_wording.answer import Answer, Lead, answer_of, close_rivals, compromise, gain_of
from labkit.results.verdict_wording.chance import is_random, may_be_chance
from labkit.results.verdict_wording.circumstances import about_text, label_caveats, names
from labkit.results.verdict_wording.word_budget import Priority, Sentence

MAX_WINNERS_NAMED = 2  # in a headline
MAY_BE_CHANCE = "; the difference may be chance"
WHICH_MAY_BE_CHANCE = ", which may be chance"
CANNOT_TELL = "the lab can't tell which strategy is better"
TRADE_OFF = "That's a trade-off"
TIE = "It's a tie"


def sentences(verdict: Verdict) -> Iterator[Sentence]:
    """Yield the ranking of the strategies that finished every task, the answer first."""
    answer = answer_of(verdict)
    if verdict.doubt is not None:
        yield from _doubt(verdict, verdict.doubt)
        yield Sentence(close_call_text(verdict), Priority.EVIDENCE)
    elif verdict.trade_off is not None and answer.lead is not None:
        yield from _trade_off(verdict, verdict.trade_off, answer.lead)
    elif answer.lead is not None:
        yield from _win(verdict, answer, answer.lead)
    elif len(verdict.winners) < len(verdict.complete):
        # Ties aren't transitive, so the losers may have beaten each other without losing to a winner.
        yield Sentence(f"Only {names(verdict.winners)} avoided losing to another strategy on any measure")
    elif len(verdict.complete) == 1:
        yield _single(verdict, answer.measure or TOTAL_TIME)
    elif verdict.complete:
        yield from _tie(verdict, answer.measure or TOTAL_TIME)


def close_call_text(verdict: Verdict) -> str:
    """Return how far the leaders that can't be ranked are ahead of another strategy; "" unless they all clearly are."""
    lead = answer_of(verdict).close_call
    if lead is None or verdict.doubt is None:
        return ""
    measure, slowest, worse = lead
    return (
        f"{names(verdict.doubt.results)} kept {measure.noun} within {measure.text(slowest)}, versus"
        f" {measure.text(worse)} with {quoted(worse.name)}"
    )


def worded(finding: Finding | None, priority: Priority = Priority.CAUSE) -> Sentence:
    """Return a finding as a sentence, which is empty if there is no finding."""
    return Sentence(finding.text() if finding else "", priority)


def cause(verdict: Verdict, lead: Lead) -> Sentence:
    """Return why one strategy did worse. It's empty if that's unclear, or if duplicates or losses are the reason."""
    measure, better, worse = lead
    if verdict.incomplete or measure is DUPLICATES:
        return Sentence("")
    if isinstance(measure, Count):
        return worded(failure_causes.of_disorder(worse))
    return worded(timing_causes.of_difference(measure, better, worse) or scaling_causes.of_scaling(worse))


def gain_text(verdict: Verdict, lead: Lead, value: str = "") -> str:
    """Return how one strategy beat another on a time. Only the baseline's value is ever the one that was "cut"."""
    measure, better, worse = lead
    value = value or measure.text(better)
    before = f"{measure.text(worse)} with {quoted(worse.name)}"
    if worse is verdict.baseline:
        return f"cut {measure.noun} from {before} to {value}"
    return f"kept {measure.noun} to {value}, versus {before}"


def _single(verdict: Verdict, measure: Measure) -> Sentence:
    """Return the numbers of the only strategy that finished every task."""
    result = verdict.complete[0]
    text = f"{quoted(result.name)} {measure.clause(result)}, and {TOTAL_TIME.clause(result)} overall"
    if measure is TOTAL_TIME:
        text = f"{quoted(result.name)} finished {plural(result.total, 'task')} in {TOTAL_TIME.text(result)}"
    return Sentence(text, Priority.CONTEXT)


def _win(verdict: Verdict, answer: Answer, lead: Lead) -> Iterator[Sentence]:
    close = close_rivals(verdict)
    decider = answer.decider
    is_decider_close = decider is not None and len(close) == 1 and close[0] is decider.worse
    finding = _win_text(verdict, lead, _decider_text(verdict, decider, is_close=is_decider_close))
    if lead.worse.is_among(close):
        finding += MAY_BE_CHANCE
    elif close and not is_decider_close:
        finding += f"; the lead over {names(close)} may be chance"
    has_duplicates = any(result.done_twice for result in verdict.results)
    if _is_reassuring(verdict) and not has_duplicates:
        finding = f"Nothing was lost. {finding}"
    yield Sentence(finding, gist=f"{names(verdict.winners)} did best{WHICH_MAY_BE_CHANCE if close else ''}")
    yield cause(verdict, lead)
    yield _price(verdict, lead, names_rival=answer.decider is not None)
    everyone = names(verdict.winners)
    if len(verdict.winners) > MAX_WINNERS_NAMED and quoted(lead.better.name) in everyone:
        yield Sentence(f"The tie is between {everyone}", Priority.CONTEXT)


def _decider_text(verdict: Verdict, decider: Lead | None, *, is_close: bool) -> str:
    """Return the clause, including its comma, that says on which measure the runner-up lost; "" if there is none."""
    if decider is None:
        return ""
    measure, best, runner_up = decider
    are_all_ahead = all(measure.beats(winner, runner_up) for winner in verdict.winners)
    who = "" if are_all_ahead else f"{quoted(best.name)} "
    return (
        f", and {who}beat {quoted(runner_up.name)} on {measure.noun}{WHICH_MAY_BE_CHANCE if is_close else ''}"
    )


def _win_text(verdict: Verdict, lead: Lead, also: str) -> str:
    """Return who won against whom. The clause ``also`` follows what the winners did."""
    measure, best, loser = lead
    winners = verdict.winners
    subject = names(winners) if len(winners) <= MAX_WINNERS_NAMED else f"{len(winners)} strategies"
    value = _shared_value(measure, winners)
    if measure is DUPLICATES:
        return f"{subject} did best, with {'fewer' if best.done_twice else 'no'} duplicates{also}"
    if isinstance(measure, Count):
        own = (
            _all_alike(measure, winners, subject) if len(winners) > 1 else f"{subject} {measure.clause(best)}"
        )
        return f"{own}{also}, while {quoted(loser.name)} {measure.clause(loser)}"
    if measure is not TOTAL_TIME:
        return f"{subject} {gain_text(verdict, lead, value)}{also}"
    place = "tied for first, taking" if len(winners) > 1 else "finished first, in"
    # A strategy that was slightly faster may have lost on another measure.
    if min(map(measure.value, verdict.complete)) < min(map(measure.value, winners)):
        place = "took"
    return f"{subject} {place} {value}{also}; {quoted(loser.name)} {measure.clause(loser)}"


def _trade_off(verdict: Verdict, trade_off: TradeOff, lead: Lead) -> Iterator[Sentence]:
    leader, rival, gain, cost = trade_off
    own_lead = gain_of(verdict, trade_off)
    if lead.measure is not gain:
        pair = [leader, rival]
        alike = _all_alike(lead.measure, pair, names(pair))
        finding = (
            f"{capitalized(alike)}, versus {lead.measure.text(lead.worse)} with {quoted(lead.worse.name)}"
        )
        yield Sentence(
            finding + (MAY_BE_CHANCE if may_be_chance(leader, lead.worse, verdict.measures) else "")
        )
        yield cause(verdict, lead)
        own_lead = Lead(gain, leader, rival)
    if gain is DUPLICATES:
        advantage = "had fewer duplicates" if leader.done_twice else gain.clause(leader)
    elif isinstance(gain, Count):
        advantage = gain.clause(leader)
    else:
        advantage = gain_text(verdict, own_lead)
    drawback = (
        f"{cost.clause(leader)}{' overall' if cost is TOTAL_TIME else ''} instead of {cost.text(rival)}"
    )
    conclusion = TRADE_OFF
    if isinstance(gain, Count) or rival is not own_lead.worse:
        drawback += f" with {quoted(rival.name)}"
        if gain is not DUPLICATES:
            conclusion += f": {quoted(rival.name)} {gain.clause(rival)}"
    if gain is not DUPLICATES and (other := compromise(verdict, trade_off)):
        conclusion = f"{TRADE_OFF}: {quoted(other.name)} {gain.clause(other)} and {cost.clause(other)}"
    caveat = MAY_BE_CHANCE if close_rivals(verdict) else ""
    finding = f"{quoted(leader.name)} {advantage}, but {drawback}"
    if lead.measure is not gain:
        yield Sentence(f"There's a trade-off between the two leaders{caveat}")
        yield Sentence(finding, Priority.PRICE)
        return
    yield Sentence(finding + caveat, gist=f"No strategy did best on every measure{caveat}")
    yield Sentence(conclusion, gist=TRADE_OFF)
    yield cause(verdict, lead)
    # The headline already has a price, so a second one matters only if it's about a group of tasks.
    if verdict.groups:
        price = _price(verdict, lead, names_rival=rival is not lead.worse, stated=cost)
        yield Sentence(price.text, Priority.CONTEXT)


def _price(verdict: Verdict, lead: Lead, *, names_rival: bool, stated: Measure | None = None) -> Sentence:
    """Return the largest cost of choosing the better strategy. It's empty if there is none, or if it was ``stated``."""
    _, best, rival = lead
    cost = largest_cost(best, rival, verdict.groups)
    if cost is None or (stated is not None and cost.noun == stated.noun):
        return Sentence("")
    text = (
        f"With {quoted(best.name)}, however, {cost.noun} was {cost.text(best)} instead of {cost.text(rival)}"
    )
    if names_rival:
        text += f" with {quoted(rival.name)}"
    return Sentence(text, Priority.PRICE)


def _tie(verdict: Verdict, measure: Measure) -> Iterator[Sentence]:
    if len(verdict.complete) < len(verdict.results):
        alike = _all_alike(measure, verdict.complete, names(verdict.complete))
        yield Sentence(
            capitalized(alike), Priority.REQUIRED if is_random(verdict.complete) else Priority.CONTEXT
        )
        return
    everyone = "both strategies" if len(verdict.complete) == 2 else f"all {len(verdict.complete)} strategies"
    alike = _all_alike(measure, verdict.complete, everyone)
    yield Sentence(f"{TIE}: {'nothing was lost, and ' if _is_reassuring(verdict) else ''}{alike}")
    # Strategies that didn't run as labeled may tie only because they ran alike.
    if not label_caveats(verdict.results):
        yield worded(timing_causes.of_tie(verdict.baseline_first(verdict.complete)))


def _doubt(verdict: Verdict, doubt: Doubt) -> Iterator[Sentence]:
    reason, results, measure = doubt
    if measure is None:
        yield from _unranked(doubt)
        return
    finding = {
        "speed-up": "it's too close to tell at this speed-up",
        "busy": f"{CANNOT_TELL}, because this computer was busy",
        "chance": f"{CANNOT_TELL}, because the same settings gave different results",
        "outage": CANNOT_TELL,
    }[reason]
    is_about_all = len(results) == len(verdict.results)
    yield Sentence(capitalized(finding) if is_about_all else f"Between {names(results)}, {finding}")
    values = _named_values(measure, results) if len(results) == 2 else _shared_value(measure, results)
    evidence = f"{capitalized(measure.noun)} was {values}"
    if reason == "outage":
        sooner, later = results
        delay = later.facts.time_text(time_without_broker(later) - time_without_broker(sooner))
        yield Sentence(f"{evidence}, whose workers went {delay} longer without the broker", Priority.EVIDENCE)
    elif reason == "chance":
        yield Sentence(evidence, Priority.EVIDENCE)
        yield Sentence("Try more tasks, or several rounds with repeat", Priority.CAUSE)
    else:
        resolution = results[0].facts.time_text(measure.resolution(results))
        yield Sentence(f"{evidence}, but these times may be off by up to {resolution}", Priority.EVIDENCE)
        advice = "Try a lower speed-up" if reason == "speed-up" else "Try again when the load is lower"
        yield Sentence(advice, Priority.CAUSE)


def _unranked(doubt: Doubt) -> Iterator[Sentence]:
    """Yield why the runs can't be ranked on any measure. An outage is the headline's own subject."""
    if doubt.reason == "outage":
        yield Sentence("Run the comparison again", Priority.CAUSE)
        return
    if doubt.reason == "acks":
        yield Sentence(unseen_text(doubt.results))
        return
    because = {
        "faults": "the runs didn't all experience the same faults",
        "workloads": "the runs didn't have the same workload",
        "arrivals": "their total times and waits aren't comparable",
    }[doubt.reason]
    yield Sentence(capitalized(f"{CANNOT_TELL}, because {because}"))
    if doubt.reason == "arrivals":
        early = doubt.results[0]
        head_start = early.facts.time_text(early.facts.head_start)
        evidence = f"With {quoted(early.name)}, the clock started only after tasks had been arriving for {head_start}"
        yield Sentence(evidence, Priority.EVIDENCE)
        yield Sentence("Use publish_first for all of the strategies or for none", Priority.CAUSE)


def unseen_text(results: Sequence[Result]) -> str:
    """Return why strategies whose commands acknowledge early aren't ranked."""
    return f"The lab can't rank {names(results)}, because it can't tell when the work ended or whether any was lost"


def _all_alike(measure: Measure, results: Sequence[Result], everyone: str) -> str:
    """Return a clause with the values of results that tie on a measure: both of two, or else their range."""
    if len(results) == len(set(map(measure.text, results))) == 2:
        if measure is TOTAL_TIME or isinstance(measure, Count):
            return listed([f"{quoted(result.name)} {measure.clause(result)}" for result in results])
        return f"{measure.noun} was {_named_values(measure, results)}"
    value = _shared_value(measure, results)
    if measure is TOTAL_TIME:
        return f"{everyone} took {value}"
    if isinstance(measure, Count):
        highest = max(map(measure.value, results))
        tasks = f"{value} {'task' if highest == 1 else 'tasks'}"
        return f"{everyone} {measure.template.format(tasks) if highest else measure.if_none}"
    return f"{measure.noun} was {value} with {everyone}"


def _shared_value(measure: Measure, results: Sequence[Result]) -> str:
    """Return a value that is true of all these results: "about 2.0 s", or "between 5.8 s and 6.0 s"."""
    low = measure.text(min(results, key=measure.value))
    high = measure.text(max(results, key=measure.value))
    if low != high:
        return f"between {low} and {high}"
    return f"about {low}" if len(results) > 1 else low


def _named_values(measure: Measure, results: Sequence[Result]) -> str:
    return listed([f"{measure.text(result)} with {quoted(result.name)}" for result in results])


def _is_reassuring(verdict: Verdict) -> bool:
    """Return True if the question was whether tasks get lost, and the records are whole enough to answer no."""
    if verdict.incomplete or about_text(verdict.results, "command"):
        return False  # work that a command loses after its ack leaves no trace
    return verdict.focus == "safety" and not any(result.facts.counts.problems for result in verdict.results)
