"""Say what follows a verdict's answer: the harm that was done, the cause, the price and the cost."""

from collections.abc import Callable, Iterator, Sequence

from labkit.base.words import listed, plural
from labkit.results.finding import Finding
from labkit.results.phrases import quoted
from labkit.results.ranking.measures import DUPLICATES, OUT_OF_ORDER, UNDONE, WORKER_SECONDS, Count
from labkit.results.ranking.strategy_result import Result
from labkit.results.ranking.verdict import Verdict
from labkit.results.verdict_causes import failure_causes, scaling_causes, task_failures, timing_causes
from labkit.results.verdict_causes.cause import attributed
from labkit.results.verdict_wording import answer
from labkit.results.verdict_wording.circumstances import about_text, label_caveats, names
from labkit.results.verdict_wording.word_budget import Priority, Sentence

MAX_CLAUSES = 3  # about different strategies in one sentence; the table has the rest


def sentences(verdict: Verdict) -> Iterator[Sentence]:
    """Yield the sentences in the order in which they are read."""
    if verdict.doubt is not None:
        for text in answer.doubt_details(verdict, verdict.doubt):
            yield Sentence(text, Priority.EVIDENCE)
    if verdict.unseen and len(verdict.ranked) > 1:
        yield Sentence(answer.unseen_text(verdict.unseen))
    yield Sentence(_runners_up(verdict), Priority.EVIDENCE)
    yield from _undone(verdict)
    yield _worded(task_failures.of_errors(verdict.results), Priority.REQUIRED)
    yield from _harm(verdict, DUPLICATES, failure_causes.of_duplicates)
    if verdict.focus == "order":
        yield from _harm(verdict, OUT_OF_ORDER, failure_causes.of_disorder)
    yield _worded(_cause(verdict))
    yield Sentence(_price(verdict))
    yield Sentence(_cost(verdict))
    for result in verdict.results:
        priority = Priority.CAUSE if result is verdict.rival else Priority.CONTEXT
        yield _worded(scaling_causes.of_scaling(result), priority)
    if not any(result.facts.lost_broker for result in verdict.results):
        blind_spells = filter(None, map(scaling_causes.of_missing_counts, verdict.results))
        yield _worded(next(blind_spells, None), Priority.REQUIRED)


def _worded(finding: Finding | None, priority: Priority = Priority.CAUSE) -> Sentence:
    return Sentence(finding.text() if finding else "", priority)


def _runners_up(verdict: Verdict) -> str:
    """Return who else did well, if the answer doesn't name them."""
    if verdict.rival is None:
        return ""
    runner_up = verdict.losers[0]
    if len(verdict.winners) > answer.MAX_WINNERS_NAMED:
        everyone = listed([quoted(result.name) for result in verdict.winners])
        return f"The tie is between {everyone}"
    if not verdict.deciding.beats(runner_up, verdict.rival):
        return ""
    return f"{quoted(runner_up.name)} came next, with {verdict.deciding.text(runner_up)}"


def _clauses(verdict: Verdict, results: Sequence[Result], clause_of: Callable[[Result], str]) -> str:
    """Say what happened with the first of these strategies, with those in the headline, and with others that fit."""
    in_headline = [*verdict.winners, *filter(None, [verdict.rival])]
    by_clause: dict[str, list[Result]] = {}
    for result in [results[0], *sorted(results[1:], key=lambda result: not result.is_among(in_headline))]:
        by_clause.setdefault(clause_of(result), []).append(result)
    clauses = []
    for clause, group in by_clause.items():
        subject = names(group) if len(group) == 1 else f"{names(group)} each"
        clauses.append(f"{'Every strategy' if len(group) == len(verdict.results) > 1 else subject} {clause}")
    return "; ".join(clauses[:MAX_CLAUSES])


def _undone(verdict: Verdict) -> Iterator[Sentence]:
    """Yield what became of the tasks that weren't finished, and why."""
    results = verdict.results
    if not verdict.incomplete:
        # Work that a command loses after its ack leaves no trace.
        is_certain = not about_text(results, "command") and not any(
            one.facts.counts.problems for one in results
        )
        if verdict.focus == "safety" and is_certain:
            yield Sentence("No task was lost", Priority.EVIDENCE)
        return
    worst_first = sorted(verdict.incomplete, key=UNDONE.value, reverse=True)
    shortfalls = _clauses(verdict, worst_first, _shortfall)
    if shortfalls != answer.answer(verdict):
        yield Sentence(shortfalls)
    # That the lab itself ended a run is a warning, and not only a cause.
    loops = (attributed(result.name, task_failures.of_loop(result)) for result in worst_first)
    yield _worded(next(filter(None, loops), None), Priority.REQUIRED)
    cut_short = [result for result in worst_first if scaling_causes.of_giving_up(result.facts)]
    cause = failure_causes.of_missing_tasks(cut_short or worst_first)
    yield _worded(cause, Priority.REQUIRED if cut_short else Priority.CAUSE)


def _shortfall(result: Result) -> str:
    tasks = plural(result.total, "task")
    fates = {
        "dropped {}" if result.sheds_load else "lost {}": result.lost,
        "dead-lettered {}": result.dead_lettered,
        "kept requeuing {}": result.looping,
        "left {} stranded": result.stranded - result.looping,
        "left the outcome of {} unknown": result.facts.counts.handed_over,
    }
    if sum(fates.values()) != result.missing:
        losses = f" and lost {result.lost:,}" if result.lost else ""
        return f"finished only {result.done:,} of {tasks}{losses}"
    clauses: list[str] = []
    for fate, count in fates.items():
        if count:
            clauses.append(fate.format(f"{count:,}" if clauses else f"{count:,} of {tasks}"))
    return listed(clauses)


def _harm(verdict: Verdict, count: Count, cause_of: Callable[[Result], Finding | None]) -> Iterator[Sentence]:
    """Yield which strategies did tasks twice or out of order, unless the answer says so, and why."""
    affected = sorted(filter(count.value, verdict.results), key=count.value, reverse=True)
    what = count.heading.lower()
    if not affected:
        if count in verdict.measures and verdict.winners and not verdict.incomplete and not verdict.unseen:
            yield Sentence(f"No task was {what}", Priority.EVIDENCE)
        return
    if count is not verdict.deciding or verdict.rival is None:
        text = _clauses(verdict, affected, lambda result: f"had {count.phrase(count.text(result))}")
        yield Sentence(text, gist=f"Some tasks were {what}")
    yield _worded(cause_of(affected[0]))


def _cause(verdict: Verdict) -> Finding | None:
    """Return why the rival took longer, or why nobody could be faster."""
    measure = verdict.deciding
    if not verdict.winners or measure.quantity not in ("total", "finish"):
        return None
    if verdict.rival is not None:
        best = min(verdict.winners, key=measure.value)
        return timing_causes.of_difference(measure, best, verdict.rival)
    # Strategies that didn't run as labeled may tie only because they ran alike.
    if len(verdict.winners) == 1 or label_caveats(verdict.results) or verdict.price:
        return None
    return timing_causes.of_tie(measure, verdict.winners)


def _price(verdict: Verdict) -> str:
    if verdict.price is None:
        return ""
    measure, other, winner = verdict.price
    text = (
        f"With {quoted(winner.name)}, however, {measure.noun} was {measure.text(winner)}, versus"
        f" {measure.text(other)} with {quoted(other.name)}"
    )
    return f"{text}, which finished fewer tasks" if other.missing > winner.missing else text


def _cost(verdict: Verdict) -> str:
    """Return the cost of the cheapest winner, next to that of a cheaper strategy, another winner or the rival."""
    if not verdict.teams_differ or not verdict.winners or len(verdict.ranked) < 2:
        return ""
    winner, *other_winners = sorted(verdict.winners, key=WORKER_SECONDS.value)
    bill = f"{quoted(winner.name)} used {WORKER_SECONDS.phrase(WORKER_SECONDS.text(winner))}"
    peers = [result for result in verdict.ranked if result.missing <= winner.missing]
    peers = [result for result in peers if verdict.deciding.amount(result) is not None]
    cheaper = [result for result in peers if WORKER_SECONDS.beats(result, winner)]
    # Between tied winners, the cost is the answer.
    if cheaper and not other_winners:
        other = min(cheaper, key=lambda result: [measure.value(result) for measure in verdict.measures])
        # A good time would hide that the cheaper strategy lost on an earlier measure.
        number = next(measure for measure in verdict.measures if not other.is_among(verdict.after(measure)))
        return (
            f"{bill}; {quoted(other.name)} used only {WORKER_SECONDS.text(other)}, with"
            f" {number.phrase(number.text(other))}"
        )
    rival = other_winners[-1] if other_winners else verdict.rival or winner
    return f"{bill}, versus {WORKER_SECONDS.text(rival)} with {quoted(rival.name)}"
