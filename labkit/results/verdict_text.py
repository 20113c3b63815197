"""Put a verdict into words: a headline, and the sentences that back it up.

Everything is in the past tense, which agrees with singular and plural names alike ("polling", "reserved workers").
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence

from labkit.results import circumstances
from labkit.results.circumstances import names, quoted
from labkit.results.measures import DUPLICATES, TOTAL_TIME, Count, Measure, median_wait
from labkit.results.strategy_result import Result
from labkit.results.verdict import TradeOff, Verdict
from labkit.words import listed, plural

MAX_IN_HEADLINE = 2  # strategies that are named in one clause
MAX_LISTED = 3  # strategies behind the winner; with more, the table says it better
MIN_RATIO = 1.2  # a smaller factor isn't worth stating


def headline(verdict: Verdict) -> str:
    """Return the finding in one sentence, without a period, so that it can be a title."""
    return next(_findings(verdict))


def text(verdict: Verdict) -> str:
    """Return the headline, the rest of the findings, and the circumstances."""
    sentences = [f"{finding}." for finding in _findings(verdict)]
    if verdict.results:
        sentences += circumstances.sentences(verdict.results)
    return " ".join(sentences)


def _findings(verdict: Verdict) -> Iterator[str]:
    """Yield the findings, the most important one first: missing tasks always come before speed."""
    if not any(result.total for result in verdict.results):
        yield "There were no tasks to compare"
        return
    if verdict.incomplete:
        yield from _losses(verdict)
    if verdict.unfair:
        yield "This wasn't a fair comparison, because the runs didn't all experience the same faults"
    elif len(verdict.complete) == 1:
        yield from _single(verdict)
    elif verdict.trade_off:
        yield from _trade_off(verdict, verdict.trade_off)
    elif verdict.complete:
        yield from _ranking(verdict)
    duplicating = [result for result in verdict.results if result.done_twice]
    if duplicating and verdict.deciding is not DUPLICATES:
        yield _clauses(duplicating, DUPLICATES.clause)


def _clauses(results: Sequence[Result], clause_of: Callable[[Result], str]) -> str:
    """Say something about each strategy, once for all of those about which it is the same."""
    by_clause: dict[str, list[Result]] = {}
    for result in results:
        by_clause.setdefault(clause_of(result), []).append(result)
    return "; ".join(
        f"{names(group)} {'each ' if len(group) > 1 else ''}{clause}" for clause, group in by_clause.items()
    )


def _losses(verdict: Verdict) -> Iterator[str]:
    shortfalls = [f"{quoted(result.name)} {_shortfall(result)}" for result in verdict.incomplete]
    if len(verdict.results) == 1:
        yield shortfalls[0]
        return
    if not verdict.complete:
        unseen = any(result.run.counts.handed_over for result in verdict.results)
        yield f"No strategy {'is known to have ' if unseen else ''}finished every task"
    elif len(shortfalls) == 1:
        others = names(verdict.complete) if len(verdict.complete) == 1 else "the others"
        yield f"{shortfalls[0]}; {others} finished them all"
        return
    elif len(verdict.complete) <= MAX_IN_HEADLINE:
        yield f"Only {names(verdict.complete)} finished every task"
    else:
        yield f"Only {len(verdict.complete)} of the {len(verdict.results)} strategies finished every task"
    yield _clauses(verdict.incomplete, _shortfall)


def _shortfall(result: Result) -> str:
    """Return what became of the tasks that a strategy didn't finish."""
    tasks = plural(result.total, "task")
    missing = result.total - result.done
    if result.lost == missing:
        return f"lost {result.lost:,} of {tasks}"
    if result.stranded == missing:
        return f"left {result.stranded:,} of {tasks} stranded"
    if result.lost + result.stranded == missing:
        return f"lost {result.lost:,} of {tasks} and left {result.stranded:,} stranded"
    if result.run.counts.handed_over == missing:
        return f"left the outcome of {missing:,} of {tasks} unknown"
    losses = f" and lost {result.lost:,}" if result.lost else ""
    return f"finished only {result.done:,} of {tasks}{losses}"


def _single(verdict: Verdict) -> Iterator[str]:
    """Yield the numbers of the only strategy that finished every task."""
    result = verdict.complete[0]
    details = [measure for measure in verdict.measures if measure not in (TOTAL_TIME, DUPLICATES)]
    if details:
        yield f"{quoted(result.name)} {details[0].clause(result)}, and {TOTAL_TIME.clause(result)} overall"
    else:
        yield f"{quoted(result.name)} finished {plural(result.total, 'task')} in {TOTAL_TIME.text(result)}"


def _ranking(verdict: Verdict) -> Iterator[str]:
    """Yield who won, or that everyone tied."""
    measure = verdict.deciding
    if measure is None:
        yield from _tie(verdict)
        return
    best = min(verdict.winners, key=measure.value)
    worst = max(verdict.complete, key=measure.value)
    yield _win(verdict, measure, best, worst)
    if measure is TOTAL_TIME and measure.value(worst) >= MIN_RATIO * measure.value(best) > 0:
        yield f"That's {measure.value(worst) / measure.value(best):.1f} times as long"
    yield from _behind(verdict, measure, best, worst)
    if len(verdict.winners) > MAX_IN_HEADLINE:
        yield f"The tie is between {names(verdict.winners)}"
    if measure is not TOTAL_TIME and len(TOTAL_TIME.leaders(verdict.complete)) == len(verdict.complete):
        yield f"{_capitalized(_all_alike(TOTAL_TIME, verdict.complete, _everyone(verdict)))} overall"
    yield from _runners_up(verdict, measure, best)
    yield from _side_effect(verdict, best, worst)


def _behind(verdict: Verdict, measure: Measure, best: Result, worst: Result) -> Iterator[str]:
    """Yield the values of the losing strategies that the headline doesn't name."""
    behind = [result for result in verdict.complete if measure.beats(best, result)]
    if measure is TOTAL_TIME or isinstance(measure, Count):
        others = [result for result in behind if result is not worst]
        if 0 < len(others) <= MAX_LISTED:
            yield listed([f"{quoted(result.name)} {measure.clause(result)}" for result in others])
    elif 1 < len(behind) <= MAX_LISTED:
        values = listed([f"{measure.text(result)} with {quoted(result.name)}" for result in behind])
        yield f"By comparison, the result was {values}"
    else:
        yield f"By comparison, the result was {measure.text(worst)} with {quoted(worst.name)}"


def _win(verdict: Verdict, measure: Measure, best: Result, worst: Result) -> str:
    winners = _subject(verdict.winners)
    last = f"{quoted(worst.name)} {measure.clause(worst)}"
    if measure is TOTAL_TIME and len(verdict.winners) > 1:
        finding = f"{winners} tied for first at about {measure.text(best)}; {last}"
    elif measure is TOTAL_TIME:
        finding = f"{winners} finished first, in {measure.text(best)}; {last}"
    elif isinstance(measure, Count):
        finding = f"{winners} {measure.clause(best)}; {last}"
    elif best is verdict.results[0]:
        # The first strategy is the baseline, and a baseline doesn't "cut" anything.
        finding = f"{winners} kept {measure.noun} to {measure.text(best)} instead of {measure.text(worst)}"
    else:
        finding = f"{winners} {_gain(measure, best, worst)}"
    if verdict.incomplete:
        return f"Among those that finished, {finding}"
    return f"Nothing was lost. {finding}" if _is_reassuring(verdict) else finding


def _tie(verdict: Verdict) -> Iterator[str]:
    # If tasks arrive over time, their waits say more than a total time that is mostly pauses.
    measure = verdict.measures[-1] if verdict.focus in ("time", "safety") else verdict.measures[0]
    alike = _all_alike(measure, verdict.complete, _everyone(verdict))
    if verdict.incomplete:
        yield _capitalized(alike)
    elif _is_reassuring(verdict):
        yield f"It's a tie: nothing was lost, and {alike}"
    else:
        yield f"It's a tie: {alike}"
    if measure is not TOTAL_TIME:
        yield f"{_all_alike(TOTAL_TIME, verdict.complete, 'They')} overall"


def _all_alike(measure: Measure, results: Sequence[Result], everyone: str) -> str:
    """Return a clause saying that these results tie on a measure."""
    typical = sorted(results, key=measure.value)[(len(results) - 1) // 2]
    if measure is TOTAL_TIME:
        return f"{everyone} took about {measure.text(typical)}"
    if isinstance(measure, Count):
        about = measure.template.format(f"about {plural(int(measure.value(typical)), 'task')}")
        return f"{everyone} {about if measure.value(typical) else measure.if_none}"
    return f"{measure.noun} was about {measure.text(typical)} with {everyone}"


def _trade_off(verdict: Verdict, trade_off: TradeOff) -> Iterator[str]:
    leader, rival, gain, cost = trade_off
    yield f"{quoted(leader.name)} {_gain(gain, leader, rival)}, but {_cost(cost, leader, rival)}"
    if isinstance(gain, Count):
        yield f"That's a trade-off: {quoted(rival.name)} {cost.clause(rival)}, but {gain.clause(rival)}"
    else:
        yield f"That's a trade-off against {quoted(rival.name)}, so there's no overall winner"
    yield from _side_effect(verdict, leader, rival)
    yield from _runners_up(verdict, gain, leader)
    equals = [
        result
        for result in verdict.complete
        if result is not leader and not any(_differ(measure, result, leader) for measure in verdict.measures)
    ]
    if equals:
        yield f"{names(equals)} did about the same as {quoted(leader.name)}"
    compromises = [
        result for result in verdict.complete if gain.beats(result, rival) and cost.beats(result, leader)
    ]
    if compromises:
        middle = min(compromises, key=gain.value)
        yield f"In between, {quoted(middle.name)} {gain.clause(middle)} and {cost.clause(middle)}"
    behind = [result for result in verdict.complete if gain.beats(rival, result)]
    if behind:
        yield _clauses(behind[:MAX_LISTED], gain.clause)


def _differ(measure: Measure, result: Result, other: Result) -> bool:
    return measure.beats(result, other) or measure.beats(other, result)


def _gain(measure: Measure, better: Result, worse: Result) -> str:
    if isinstance(measure, Count) and not measure.value(better):
        return measure.if_none
    return f"cut {measure.noun} from {measure.text(worse)} to {measure.text(better)}"


def _cost(measure: Measure, worse: Result, better: Result) -> str:
    if measure is TOTAL_TIME:
        return f"took {measure.text(worse)} overall instead of {measure.text(better)}"
    return f"raised {measure.noun} from {measure.text(better)} to {measure.text(worse)}"


def _runners_up(verdict: Verdict, measure: Measure, best: Result) -> Iterator[str]:
    """Yield the strategies that matched the best one on this measure, but lost to it on another."""
    matched = f"matched {quoted(best.name)} on {measure.noun}"
    if isinstance(measure, Count) and not measure.value(best):
        matched = f"also {measure.if_none}"
    by_weakness: dict[Measure, list[Result]] = {}
    for result in verdict.complete:
        weaknesses = [other for other in verdict.measures if other.beats(best, result)]
        if weaknesses and not _differ(measure, result, best):
            by_weakness.setdefault(weaknesses[-1], []).append(result)
    for weakness, results in by_weakness.items():
        drawback = weakness.clause(results[0]) if len(results) == 1 else f"did worse on {weakness.noun}"
        yield f"{names(results)} {matched}, but {drawback}"


def _side_effect(verdict: Verdict, best: Result, baseline: Result) -> Iterator[str]:
    """Yield how much longer the remaining tasks waited, because serving one group sooner delays another."""
    if not verdict.groups:
        return
    measure = median_wait(verdict.groups[1])
    if measure.beats(baseline, best):
        times = f"{measure.text(best)} instead of {measure.text(baseline)}"
        yield f"With {quoted(best.name)}, {measure.noun} was longer: {times}"


def _is_reassuring(verdict: Verdict) -> bool:
    """Return True if the question was whether tasks get lost, and the records are whole enough to answer no."""
    return verdict.focus == "safety" and not any(result.run.counts.problems for result in verdict.results)


def _subject(results: Sequence[Result]) -> str:
    return names(results) if len(results) <= MAX_IN_HEADLINE else f"{len(results)} strategies"


def _everyone(verdict: Verdict) -> str:
    if verdict.incomplete:
        return names(verdict.complete)
    return "both strategies" if len(verdict.complete) == 2 else f"all {len(verdict.complete)} strategies"


def _capitalized(clause: str) -> str:
    return clause[:1].upper() + clause[1:]
