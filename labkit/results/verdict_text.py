"""Put a verdict into words: a headline, and the sentences that back it up.

Everything is in the past tense, which agrees with singular and plural names alike ("polling", "reserved workers").
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from itertools import product

from labkit.base.words import listed, plural
from labkit.results import circumstances, failure_causes, scaling_causes, timing_causes
from labkit.results.chance import clear_lead, is_random, may_be_chance
from labkit.results.circumstances import Audience, names
from labkit.results.doubts import Doubt, time_without_broker
from labkit.results.finding import Finding
from labkit.results.measures import DUPLICATES, TOTAL_TIME, WORKER_SECONDS, Count, Measure, largest_cost
from labkit.results.phrases import SIMULATED, capitalized, quoted
from labkit.results.scaling import NO_PROGRESS
from labkit.results.strategy_result import Result
from labkit.results.verdict import TradeOff, Verdict

MAX_IN_HEADLINE = 2  # strategies that are named in one clause
LARGE_GAP = 1.25  # the ratio between two times from which a title mentions them along with duplicates
MAY_BE_CHANCE = "; the difference may be chance"
CANNOT_TELL = "the lab can't tell which strategy is better"
NOTHING_LOST = "Nothing was lost. "
TIE = "It's a tie"
NOT_THE_SETTINGS = "Check the warning before you use this result to judge the labeled settings."


def headline(verdict: Verdict) -> str:
    """Return the main finding, after any caveats about the labels and any outage, and without a final period."""
    return " ".join([*circumstances.label_caveats(verdict.results), _main_finding(verdict)])


def title(verdict: Verdict) -> str:
    """Return the headline for a chart, which has room for only a short form of the caveats."""
    return f"{circumstances.label_warning(verdict.results)} {_main_finding(verdict)}".lstrip()


def _main_finding(verdict: Verdict) -> str:
    return _labeled(verdict, next(_findings(verdict)))


def text(verdict: Verdict, audience: Audience = "programmer") -> str:
    """Return the headline, the rest of the findings, and the circumstances."""
    sentences = [f"{finding}." for finding in dict.fromkeys(_findings(verdict)) if finding]
    if any(result.total for result in verdict.results):
        sentences[1:1] = circumstances.outage_sentences(verdict.results)
        sentences += circumstances.sentences(verdict, audience)
    caveats = circumstances.label_caveats(verdict.results)
    if caveats:
        sentences.insert(1, NOT_THE_SETTINGS)
    return " ".join([*caveats, _labeled(verdict, " ".join(sentences))])


def _labeled(verdict: Verdict, text: str) -> str:
    """Start the text by saying so if it rests on the model or on a command's acks, rather than on observed work."""
    simulated = [result.facts.conditions.simulated for result in verdict.results]
    if circumstances.about_text(verdict.results, "command"):
        is_tie = text.startswith(TIE)
        text = f"Judging by acks, {text[0].lower()}{text[1:]}" if is_tie else f"Judging by acks: {text}"
    if not any(simulated):
        return text
    return f"{SIMULATED if all(simulated) else 'Partly simulated'}: {text}"


def _findings(verdict: Verdict) -> Iterator[str]:
    """Yield the findings, the most important one first: an outage, missing tasks, duplicates, and then speed."""
    if not any(result.total for result in verdict.results):
        yield "There were no tasks to compare"
        return
    outcomes = _outcomes(verdict)
    outage = circumstances.outage_clause(verdict.results)
    if verdict.unfair and verdict.doubt is not None and verdict.doubt.reason == "outage":
        yield f"{outage}, so {CANNOT_TELL}"
    elif outage:
        yield f"{outage}. {next(outcomes)}"
    yield from outcomes
    yield _cheaper_rival(verdict)
    yield from map(_worded, map(scaling_causes.of_scaling, verdict.results))
    if not outage:
        yield from map(_worded, map(scaling_causes.of_missing_counts, verdict.results))


def _worded(cause: Finding | None) -> str:
    return cause.text() if cause else ""


def _outcomes(verdict: Verdict) -> Iterator[str]:
    if verdict.shedding is not None:
        yield from _shedding(verdict, verdict.shedding)
        return
    if verdict.incomplete:
        yield from _losses(verdict)
        yield _worded(failure_causes.of_missing_tasks(verdict.incomplete))
    if any(result.done_twice for result in verdict.results):
        yield from _with_duplicates(verdict)
    else:
        yield from _ranking(verdict)


def _ranking(verdict: Verdict) -> Iterator[str]:
    if verdict.doubt is not None:
        yield from _doubt(verdict, verdict.doubt)
    elif verdict.trade_off is not None:
        yield from _trade_off(verdict, verdict.trade_off)
    elif len(verdict.complete) == 1:
        yield _single(verdict)
    elif len(verdict.winners) < len(verdict.complete):
        yield from _win(verdict)
    elif verdict.complete:
        yield from _tie(verdict)


def _clauses(results: Sequence[Result], clause_of: Callable[[Result], str]) -> str:
    """Say something about each strategy, once for all of those about which it is the same."""
    by_clause: dict[str, list[Result]] = {}
    for result in results:
        by_clause.setdefault(clause_of(result), []).append(result)
    return "; ".join(
        f"{names(group)} {'each ' if len(group) > 1 else ''}{clause}" for clause, group in by_clause.items()
    )


# --- missing tasks ---------------------------------------------------------------------------


def _losses(verdict: Verdict) -> Iterator[str]:
    shortfalls = _clauses(verdict.incomplete, _shortfall)
    if len(verdict.results) == 1:
        yield shortfalls
        return
    if not verdict.complete:
        unseen = any(result.facts.counts.handed_over for result in verdict.results)
        yield f"No strategy {'is known to have ' if unseen else ''}finished every task"
    elif len(verdict.incomplete) == 1:
        others = names(verdict.complete) if len(verdict.complete) == 1 else "the others"
        yield f"{shortfalls}; {others} finished them all"
        return
    elif len(verdict.complete) <= MAX_IN_HEADLINE:
        yield f"Only {names(verdict.complete)} finished every task"
    else:
        yield f"Only {len(verdict.complete)} of the {len(verdict.results)} strategies finished every task"
    yield shortfalls


def _shedding(verdict: Verdict, trade_off: TradeOff) -> Iterator[str]:
    leader, rival, gain, _ = trade_off
    yield f"{quoted(leader.name)} {_gain(verdict, gain, leader, rival)}, but {_shortfall(leader)}"
    yield "That's a trade-off, so there's no overall winner"
    yield _clauses(
        [
            result
            for result in verdict.results
            if result is not leader and (result.missing or result is not rival)
        ],
        lambda result: (
            f"{_shortfall(result)} and {gain.clause(result)}" if result.missing else gain.clause(result)
        ),
    )


def _shortfall(result: Result) -> str:
    """Return what became of the tasks that a strategy didn't finish."""
    tasks = plural(result.total, "task")
    if result.facts.scaling is not None and result.facts.scaling.gave_up == NO_PROGRESS:
        return f"kept removing busy workers, so {result.missing:,} of {tasks} never finished"
    if result.lost == result.missing:
        return f"{'dropped' if result.sheds_load else 'lost'} {result.lost:,} of {tasks}"
    if result.stranded == result.missing:
        return f"left {result.stranded:,} of {tasks} stranded"
    if result.lost + result.stranded == result.missing:
        return f"lost {result.lost:,} of {tasks} and left {result.stranded:,} stranded"
    if result.facts.counts.handed_over == result.missing:
        return f"left the outcome of {result.missing:,} of {tasks} unknown"
    losses = f" and lost {result.lost:,}" if result.lost else ""
    return f"finished only {result.done:,} of {tasks}{losses}"


# --- duplicates ------------------------------------------------------------------------------


def _with_duplicates(verdict: Verdict) -> Iterator[str]:
    """Yield who processed tasks twice and why, and the ranking. The title mentions any large difference as well."""
    results = sorted(verdict.results, key=lambda result: -result.done_twice)
    is_alike = len(results) > 1 and results[0].done_twice == results[-1].done_twice
    counts = (
        f"every strategy {DUPLICATES.clause(results[0])}"
        if is_alike
        else _clauses(results, DUPLICATES.clause)
    )
    details = [capitalized(counts), _worded(failure_causes.of_duplicates(results[0]))]
    ranking = list(_ranking(verdict))
    gap = _large_gap(verdict)
    if gap is None:
        yield from [*details, *ranking]
        return
    measure, best, worst = gap
    who = (
        "every strategy"
        if results[-1].done_twice
        else names([result for result in results if result.done_twice])
    )
    amount = "a duplicate" if results[0].done_twice == 1 else "duplicates"
    summary = counts if is_alike else f"{who} had {amount}"
    if is_alike:
        del details[0]
    winner = verdict.baseline_first(verdict.winners)[:1]
    loser = [
        result for result in verdict.baseline_first(verdict.results) if not result.is_among(verdict.winners)
    ][:1]
    if best.is_among(winner) and worst.is_among(loser) and verdict.advantage(best, worst) is measure:
        # The ranking begins with this very gap.
        yield from [f"{ranking[0].removeprefix(NOTHING_LOST)}; {summary}", *ranking[1:], *details]
        return
    gap_text = (
        f"{quoted(worst.name)} {measure.clause(worst)}, versus {measure.text(best)} with {quoted(best.name)}"
    )
    yield f"{gap_text}; {summary}"
    yield from [_cause(verdict, measure, best, worst), *details, *ranking]


def _large_gap(verdict: Verdict) -> tuple[Measure, Result, Result] | None:
    """Return a measure with the best and the worst result on it, if a title mustn't hide the gap between them."""
    if verdict.incomplete or verdict.doubt:
        return None
    for measure in verdict.measures:
        best = min(verdict.results, key=measure.value)
        worst = max(verdict.results, key=measure.value)
        is_large = measure.value(worst) >= LARGE_GAP * measure.value(best) and measure.beats(best, worst)
        if is_large and measure is not DUPLICATES and not may_be_chance(best, worst, [measure]):
            return measure, best, worst
    return None


# --- the ranking -----------------------------------------------------------------------------


def _single(verdict: Verdict) -> str:
    """Return the numbers of the only strategy that finished every task."""
    result = verdict.complete[0]
    details = [measure for measure in verdict.measures if measure not in (TOTAL_TIME, DUPLICATES)]
    if details:
        return f"{quoted(result.name)} {details[0].clause(result)}, and {TOTAL_TIME.clause(result)} overall"
    return f"{quoted(result.name)} finished {plural(result.total, 'task')} in {TOTAL_TIME.text(result)}"


def _win(verdict: Verdict) -> Iterator[str]:
    """Yield who won, compared with the baseline. If the baseline won or didn't finish, the next strategy stands in."""
    winners = verdict.baseline_first(verdict.winners)
    losers = [result for result in verdict.baseline_first(verdict.complete) if not result.is_among(winners)]
    for loser, best in product(losers, winners):
        if measure := verdict.advantage(best, loser):
            if is_random([best, loser]):
                measure = clear_lead(best, loser, verdict.measures) or measure
            yield from _win_against(verdict, measure, best, loser)
            return
    # Ties aren't transitive, so the losers may have beaten each other without losing to a winner.
    yield f"Only {names(winners)} avoided losing to another strategy on any measure"


def _win_against(verdict: Verdict, measure: Measure, best: Result, loser: Result) -> Iterator[str]:
    winners = verdict.winners
    subject = names(winners) if len(winners) <= MAX_IN_HEADLINE else f"{len(winners)} strategies"
    value = _shared_value(measure, winners)
    if measure is DUPLICATES:
        finding = f"{subject} did best, with {'fewer' if best.done_twice else 'no'} duplicates"
    elif measure is TOTAL_TIME:
        place = "tied for first, taking" if len(winners) > 1 else "finished first, in"
        # A strategy that was slightly faster may have lost on another measure.
        if min(map(measure.value, verdict.complete)) < min(map(measure.value, winners)):
            place = "did best overall, taking"
        finding = f"{subject} {place} {value}; {quoted(loser.name)} {measure.clause(loser)}"
    else:
        finding = f"{subject} {_gain(verdict, measure, best, loser, value)}"
    if close := circumstances.close_rivals(verdict):
        finding += MAY_BE_CHANCE if loser.is_among(close) else f"; the lead over {names(close)} may be chance"
    if verdict.incomplete:
        yield f"Among those that finished, {finding}"
    else:
        yield NOTHING_LOST + finding if _is_reassuring(verdict) else finding
    yield _cause(verdict, measure, best, loser)
    yield _cost(verdict, best, loser)
    if len(winners) > MAX_IN_HEADLINE:
        yield f"The tie is between {names(winners)}"
    if measure is not TOTAL_TIME and _all_tie(TOTAL_TIME, verdict.complete):
        yield f"{capitalized(_all_alike(TOTAL_TIME, verdict.complete, _everyone(verdict)))} overall"
    yield _others(verdict, measure, best, [*winners, loser])


def _gain(verdict: Verdict, measure: Measure, better: Result, worse: Result, value: str = "") -> str:
    """Return how one strategy did better than another. Only the baseline's value is ever the one that was "cut"."""
    if isinstance(measure, Count):
        return f"{measure.clause(better)}, while {quoted(worse.name)} {measure.clause(worse)}"
    value = value or measure.text(better)
    before = f"{measure.text(worse)} with {quoted(worse.name)}"
    if worse is verdict.baseline:
        return f"cut {measure.noun} from {before} to {value}"
    return f"kept {measure.noun} to {value}, versus {before}"


def _trade_off(verdict: Verdict, trade_off: TradeOff) -> Iterator[str]:
    leader, rival, gain, cost = trade_off
    baseline = verdict.baseline_first(verdict.complete)[0]
    named = [leader, rival]
    # A trade-off between tie-breakers is a detail next to a lead on what the comparison is about.
    lead = verdict.advantage(leader, baseline)
    if gain.breaks_ties and lead and not lead.breaks_ties and not isinstance(lead, Count):
        alike = _all_alike(lead, named, names(named))
        finding = f"{alike}, versus {lead.text(baseline)} with {quoted(baseline.name)}"
        yield capitalized(finding) + (
            MAY_BE_CHANCE if may_be_chance(leader, baseline, verdict.measures) else ""
        )
        yield _cause(verdict, lead, leader, baseline)
        named.append(baseline)
        baseline = rival
    drawback = (
        f"{cost.clause(leader)}{' overall' if cost is TOTAL_TIME else ''} instead of {cost.text(rival)}"
    )
    reference = baseline if gain.beats(leader, baseline) and not isinstance(gain, Count) else rival
    conclusion = "That's a trade-off, so there's no overall winner"
    if gain is DUPLICATES:
        advantage = "had fewer duplicates" if leader.done_twice else gain.clause(leader)
    else:
        advantage = (
            gain.clause(leader) if isinstance(gain, Count) else _gain(verdict, gain, leader, reference)
        )
    if isinstance(gain, Count) or rival is not reference:
        drawback += f" with {quoted(rival.name)}"
        if gain is not DUPLICATES:
            conclusion = f"That's a trade-off with no overall winner, because {quoted(rival.name)} {gain.clause(rival)}"
    caveat = MAY_BE_CHANCE if circumstances.close_rivals(verdict) else ""
    yield f"{quoted(leader.name)} {advantage}, but {drawback}{caveat}"
    yield conclusion
    yield _cause(verdict, gain, leader, reference)
    yield _others(verdict, gain, leader, [*named, reference])
    yield _cost(verdict, leader, reference, stated=cost if reference is rival else None)


def _tie(verdict: Verdict) -> Iterator[str]:
    timings = [measure for measure in verdict.measures if measure is not DUPLICATES]
    # If tasks arrive over time, their waits say more than a total time that is mostly pauses.
    measure = timings[-1] if timings[0] is TOTAL_TIME else timings[0]
    alike = _all_alike(measure, verdict.complete, _everyone(verdict))
    if verdict.incomplete:
        yield capitalized(alike)
    else:
        yield f"{TIE}: {'nothing was lost, and ' if _is_reassuring(verdict) else ''}{alike}"
    if measure is not TOTAL_TIME:
        yield f"{_all_alike(TOTAL_TIME, verdict.complete, 'They')} overall"
    # Strategies that didn't run as labeled may tie only because they ran alike.
    if not verdict.incomplete and not circumstances.label_caveats(verdict.results):
        yield _worded(timing_causes.of_tie(verdict.baseline_first(verdict.complete)))


def _doubt(verdict: Verdict, doubt: Doubt) -> Iterator[str]:
    reason, results, measure = doubt
    if reason == "outage":
        yield from _outage_doubt(verdict, doubt)
        return
    if measure is None:
        because = {
            "faults": "the runs didn't all experience the same faults",
            "workloads": "the runs didn't have the same workload",
            "arrivals": "their total times and waits aren't comparable",
        }[reason]
        yield capitalized(f"{CANNOT_TELL}, because {because}")
        if reason == "arrivals":
            early, late = results
            yield (
                f"With {quoted(early.name)}, the clock started only after tasks had been arriving for"
                f" {early.facts.time_text(early.facts.head_start)}, while {quoted(late.name)} had to wait for them"
            )
            yield "Use publish_first for all of the strategies or for none"
        return
    finding = {
        "speed-up": "it's too close to tell at this speed-up",
        "busy": f"{CANNOT_TELL}, because this computer was busy",
        "chance": f"{CANNOT_TELL}, because the same settings gave different results",
    }[reason]
    yield (
        capitalized(finding)
        if len(results) == len(verdict.results)
        else f"Between {names(results)}, {finding}"
    )
    values = _named_values(measure, results)
    if reason == "chance":
        yield f"{capitalized(measure.noun)} was {values}"
        yield "Try more tasks, or several rounds with repeat"
    else:
        resolution = results[0].facts.time_text(measure.resolution(results))
        yield f"{capitalized(measure.noun)} was {values}, but these times may be off by up to {resolution}"
        yield "Try a lower speed-up" if reason == "speed-up" else "Try again when the load is lower"
    yield _others(verdict, measure, results[0], results)


def _outage_doubt(verdict: Verdict, doubt: Doubt) -> Iterator[str]:
    _, results, measure = doubt
    if measure is None:
        yield "Run the comparison again, or schedule a broker fault to test an outage on purpose"
        return
    sooner, later = results
    delay = later.facts.time_text(time_without_broker(later) - time_without_broker(sooner))
    yield f"Between {names(results)}, {CANNOT_TELL}"
    yield (
        f"{capitalized(measure.noun)} was {measure.text(sooner)} with {quoted(sooner.name)} and"
        f" {measure.text(later)} with {quoted(later.name)}, whose workers went {delay} longer without the broker"
    )
    yield _others(verdict, measure, sooner, results)


def _cause(verdict: Verdict, measure: Measure, better: Result, worse: Result) -> str:
    """Return why one strategy did worse; "" if that's unclear, or if missing tasks or duplicates are the reason."""
    if verdict.incomplete or measure is DUPLICATES:
        return ""
    if isinstance(measure, Count):
        return _worded(failure_causes.of_disorder(worse))
    return _worded(timing_causes.of_difference(measure, better, worse))


def _others(verdict: Verdict, measure: Measure, best: Result, named: Sequence[Result]) -> str:
    """Return how each strategy that the verdict hasn't named yet differs from the one that did best on a measure."""

    def difference(result: Result) -> str:
        weakness = verdict.advantage(best, result)
        strength = verdict.advantage(result, best)
        if weakness and strength and strength.breaks_ties and not weakness.breaks_ties:
            strength = None
        if weakness is None and strength is None:
            return f"didn't clearly differ from {quoted(best.name)}"
        # The verdict begins with the number of duplicates.
        clauses = [
            other.clause(result) for other in (weakness, strength) if other and other is not DUPLICATES
        ]
        if weakness is None or not clauses or not _all_tie(measure, [best, result]):
            return listed(clauses) or TOTAL_TIME.clause(result)
        if isinstance(measure, Count) and not measure.value(result):
            return f"also {measure.if_none}, but {clauses[0]}"
        drawback = f"{clauses[0]} instead of {weakness.text(best)}"
        if measure.value(result) > measure.value(best) and measure.text(result) != measure.text(best):
            return f"came close on {measure.noun}, but {drawback}"
        return f"{measure.clause(result)}, but {drawback}"

    return _clauses([result for result in verdict.complete if not result.is_among(named)], difference)


def _cost(verdict: Verdict, best: Result, reference: Result, stated: Measure | None = None) -> str:
    """Return the largest cost of choosing ``best``; "" if there is none, or if it has already been ``stated``."""
    cost = largest_cost(best, reference, verdict.groups)
    if cost is None or (stated is not None and cost.noun == stated.noun):
        return ""
    if circumstances.label_caveats([best, reference]):
        return f"However, {cost.noun} was {_named_values(cost, [best, reference])}"
    return (
        f"Going from {quoted(reference.name)} to {quoted(best.name)} came at a cost: {cost.noun} rose from"
        f" {cost.text(reference)} to {cost.text(best)}"
    )


def _cheaper_rival(verdict: Verdict) -> str:
    """Return the costs and the times of a leader and of a cheaper strategy; "" if there is no such pair."""
    if (pair := verdict.cheaper_rival) is None:
        return ""
    leader, rival = pair
    measure = verdict.advantage(leader, rival)
    if measure is None or isinstance(measure, Count):
        measure = TOTAL_TIME
    return (
        f"{quoted(rival.name)} was cheaper: it {WORKER_SECONDS.clause(rival)} and {measure.clause(rival)}, while"
        f" {quoted(leader.name)} {WORKER_SECONDS.clause(leader)} and {measure.clause(leader)}"
    )


def _all_tie(measure: Measure, results: Sequence[Result]) -> bool:
    return not any(measure.seems_to_beat(result, other) for result in results for other in results)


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
    if circumstances.about_text(verdict.results, "command"):
        return False  # work that a command loses after its ack leaves no trace
    return verdict.focus == "safety" and not any(result.facts.counts.problems for result in verdict.results)


def _everyone(verdict: Verdict) -> str:
    if verdict.incomplete:
        return names(verdict.complete)
    return "both strategies" if len(verdict.complete) == 2 else f"all {len(verdict.complete)} strategies"
