"""Put a verdict into words: a headline, and as many of the findings behind it as fit in 80 words."""

from collections.abc import Callable, Iterator, Sequence

from labkit.base.words import plural
from labkit.results.phrases import SIMULATED, capitalized, quoted
from labkit.results.ranking.measures import DUPLICATES, TOTAL_TIME, WORKER_SECONDS, Count, Measure
from labkit.results.ranking.strategy_result import Result
from labkit.results.ranking.verdict import TradeOff, Verdict
from labkit.results.run_facts.notes import is_routine
from labkit.results.run_facts.scaling import NO_PROGRESS
from labkit.results.verdict_causes import failure_causes, scaling_causes
from labkit.results.verdict_wording import circumstances, ranking_text
from labkit.results.verdict_wording.answer import Lead, answer_of, large_gap
from labkit.results.verdict_wording.circumstances import names
from labkit.results.verdict_wording.ranking_text import CANNOT_TELL, TIE, TRADE_OFF, worded
from labkit.results.verdict_wording.word_budget import Priority, Sentence, ended, within_budget

MAX_CLAUSES = 2  # about different strategies in one sentence; the table has the rest
MAX_CAVEAT_WORDS = 35  # before the headline; longer caveats are summarized
MAX_NOTES = 2  # of the runner's; with more, the verdict would have no room for a cause
MORE_NOTES = "See the notes under the full table"


def headline(verdict: Verdict) -> str:
    """Return the main finding, after any caveats about the labels and any outage, and without a final period."""
    return " ".join([*_caveats(verdict), _main_finding(verdict)])


def title(verdict: Verdict) -> str:
    """Return the headline for a chart, which has room for only a short form of the caveats."""
    return f"{circumstances.label_warning(verdict.results)} {_main_finding(verdict)}".lstrip()


def text(verdict: Verdict) -> str:
    """Return the whole verdict. It exceeds 80 words only if its answer and its warnings alone do."""
    return " ".join(_chosen(verdict))


def details(verdict: Verdict) -> str:
    """Return the verdict without its headline."""
    return " ".join(_chosen(verdict)[1:])


def notes(verdict: Verdict) -> list[str]:
    """Return the sentences about how the comparison ran that the verdict leaves to the full table."""
    results = verdict.results
    if not any(result.total for result in results):
        return []
    sentences = circumstances.label_caveats(results)
    sentences += [sentence.text for sentence in circumstances.sentences(verdict)]
    if len(results) > 1:
        sentences.append(circumstances.about_text(results, "in_turn"))
    sentences += circumstances.recorded_notes(results)
    shown = [*_caveats(verdict), *_chosen(verdict)]
    return [note for note in dict.fromkeys(map(ended, filter(None, sentences))) if note not in shown]


def _chosen(verdict: Verdict) -> list[str]:
    """Return the sentences of the verdict, the headline first."""
    results = verdict.results
    first = Sentence(f"{headline(verdict)}.")
    if not any(result.total for result in results):
        return [first.text]
    recorded = [note for note in circumstances.recorded_notes(results) if not is_routine(note)]
    sentences = [first, *_findings(verdict)[1:], *circumstances.sentences(verdict)]
    sentences += [Sentence(note, Priority.NOTE) for note in recorded[:MAX_NOTES]]
    chosen = within_budget(sentences)
    has_all_caveats = _caveats(verdict) == circumstances.label_caveats(results)
    if has_all_caveats and all(ended(note) in chosen for note in recorded):
        return chosen
    return within_budget([*sentences, Sentence(MORE_NOTES)])


def _caveats(verdict: Verdict) -> list[str]:
    """Return the caveats about the labels, or a summary and the first caveat if they would crowd out the answer."""
    caveats = circumstances.label_caveats(verdict.results)
    if len(caveats) > 1 and len(" ".join(caveats).split()) > MAX_CAVEAT_WORDS:
        return [circumstances.label_warning(verdict.results), caveats[0]]
    return caveats


def _main_finding(verdict: Verdict) -> str:
    """Return the first finding, and say so if it rests on the model or on acks rather than on observed work."""
    finding = _findings(verdict)[0].text
    if circumstances.about_text(verdict.results, "command") and not _doubts_acks(verdict):
        is_tie = finding.startswith(TIE)
        finding = f"Judging by acks, i{finding[1:]}" if is_tie else f"Judging by acks: {finding}"
    simulated = [result.facts.conditions.simulated for result in verdict.results]
    if not any(simulated):
        return finding
    return f"{SIMULATED if all(simulated) else 'Partly simulated'}: {finding}"


def _doubts_acks(verdict: Verdict) -> bool:
    return verdict.doubt is not None and verdict.doubt.reason == "acks"


def _findings(verdict: Verdict) -> list[Sentence]:
    """Return the findings, the most important one first: an outage, missing tasks, duplicates, and then speed."""
    if not any(result.total for result in verdict.results):
        return [Sentence("There were no tasks to compare")]
    findings = list(_outcomes(verdict))
    outage = circumstances.outage_clause(verdict.results)
    if verdict.unfair and verdict.doubt is not None and verdict.doubt.reason == "outage":
        findings.insert(0, Sentence(f"{outage}, so {CANNOT_TELL}"))
    elif outage:
        findings[0] = Sentence(f"{outage}. {findings[0].text}")
    if verdict.unseen and not _doubts_acks(verdict):
        findings.append(Sentence(ranking_text.unseen_text(verdict.unseen)))
    findings.append(Sentence(_cost(verdict), Priority.PRICE))
    findings += [worded(scaling_causes.of_scaling(result), Priority.CONTEXT) for result in verdict.results]
    if not outage:
        blind_spells = filter(None, map(scaling_causes.of_missing_counts, verdict.results))
        findings.append(worded(next(blind_spells, None), Priority.REQUIRED))
    return findings


def _outcomes(verdict: Verdict) -> Iterator[Sentence]:
    if verdict.shedding is not None:
        yield from _shedding(verdict, verdict.shedding)
        return
    if verdict.incomplete:
        yield from _losses(verdict)
        # That the lab itself ended a run is a warning, and not only a cause.
        cut_short = [result for result in verdict.incomplete if scaling_causes.of_giving_up(result.facts)]
        priority = Priority.REQUIRED if cut_short else Priority.CAUSE
        yield worded(failure_causes.of_missing_tasks(cut_short or verdict.incomplete), priority)
    if any(result.done_twice for result in verdict.results):
        yield from _with_duplicates(verdict)
    else:
        yield from ranking_text.sentences(verdict)


def _clauses(results: Sequence[Result], clause_of: Callable[[Result], str]) -> str:
    """Say something about the first and the last of these strategies, and about any others of which it's true."""
    by_clause: dict[str, list[Result]] = {}
    for result in results:
        by_clause.setdefault(clause_of(result), []).append(result)
    clauses = [
        f"{names(group)} {'each ' if len(group) > 1 else ''}{clause}" for clause, group in by_clause.items()
    ]
    return "; ".join(clauses if len(clauses) <= MAX_CLAUSES else [clauses[0], clauses[-1]])


# --- missing tasks ---------------------------------------------------------------------------


def _losses(verdict: Verdict) -> Iterator[Sentence]:
    worst_first = sorted(verdict.incomplete, key=lambda result: -result.missing)
    shortfalls = _clauses(worst_first, _shortfall)
    complete = verdict.complete
    if len(verdict.results) == 1:
        yield Sentence(shortfalls)
        return
    # Nobody knows whether a command that acknowledges early finished its tasks.
    if verdict.unseen and complete:
        yield Sentence(shortfalls)
        return
    if len(verdict.incomplete) == 1 and complete:
        others = names(complete) if len(complete) == 1 else "the others"
        yield Sentence(f"{shortfalls}; {others} finished them all")
        return
    if not complete:
        is_unknown = verdict.unseen or any(result.facts.counts.handed_over for result in verdict.results)
        yield Sentence(f"No strategy {'is known to have ' if is_unknown else ''}finished every task")
    elif len(complete) <= ranking_text.MAX_WINNERS_NAMED:
        yield Sentence(f"Only {names(complete)} finished every task")
    else:
        yield Sentence(f"Only {len(complete)} of the {len(verdict.results)} strategies finished every task")
    yield Sentence(shortfalls, Priority.EVIDENCE)


def _shedding(verdict: Verdict, trade_off: TradeOff) -> Iterator[Sentence]:
    leader, rival, gain, _ = trade_off
    advantage = ranking_text.gain_text(verdict, Lead(gain, leader, rival))
    yield Sentence(f"{quoted(leader.name)} {advantage}, but {_shortfall(leader)}")
    yield Sentence(f"{TRADE_OFF}: {quoted(rival.name)} {_shortfall(rival)}" if rival.missing else TRADE_OFF)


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


def _with_duplicates(verdict: Verdict) -> Iterator[Sentence]:
    """Yield who processed tasks twice and why, and the ranking. The title mentions any large difference as well."""
    results = sorted(verdict.results, key=lambda result: -result.done_twice)
    is_alike = len(results) > 1 and results[0].done_twice == results[-1].done_twice
    counts = _clauses(results, DUPLICATES.clause)
    if is_alike:
        counts = f"every strategy {DUPLICATES.clause(results[0])}"
    details = [
        Sentence(capitalized(counts), Priority.EVIDENCE),
        worded(failure_causes.of_duplicates(results[0])),
    ]
    ranking = list(ranking_text.sentences(verdict))
    gap = large_gap(verdict)
    if gap is None:
        yield from [*details, *ranking]
        return
    if is_alike:
        summary = counts
        del details[0]
    else:
        affected = [result for result in results if result.done_twice]
        who = "every strategy" if len(affected) == len(results) else names(affected)
        summary = f"{who} had {'a duplicate' if results[0].done_twice == 1 else 'duplicates'}"
    measure, best, worst = gap
    lead = answer_of(verdict).lead
    if verdict.winners and lead and lead.measure is measure and lead.better is best and lead.worse is worst:
        # The ranking begins with this very gap.
        yield from [Sentence(f"{ranking[0].text}; {summary}"), *ranking[1:], *details]
        return
    yield Sentence(
        f"{quoted(worst.name)} {measure.clause(worst)}, versus {measure.text(best)} with {quoted(best.name)}; {summary}"
    )
    yield from [ranking_text.cause(verdict, gap), *details, *ranking]


# --- the cost of the workers -----------------------------------------------------------------


def _cost(verdict: Verdict) -> str:
    """Return the cost and the wait of a scaler next to a fixed team's, or else those of a cheaper strategy."""
    if pair := verdict.scaler_and_fixed_team:
        scaled, fixed = pair
        return f"{quoted(scaled.name)} {_cost_and_time(scaled, fixed, verdict.tail_wait)}"
    if verdict.cheaper_rival is None:
        return ""
    leader, rival = verdict.cheaper_rival
    measure = verdict.advantage(leader, rival)
    if measure is None or isinstance(measure, Count):
        measure = TOTAL_TIME
    bill = _cost_and_time(rival, leader, measure)
    lead = answer_of(verdict).lead
    if lead is not None and lead.better is leader and lead.worse is rival:
        # The ranking has their times.
        bill = (
            f"{WORKER_SECONDS.clause(rival)}, versus {WORKER_SECONDS.text(leader)} with {quoted(leader.name)}"
        )
    return f"{quoted(rival.name)} was cheaper: it {bill}"


def _cost_and_time(result: Result, other: Result, measure: Measure) -> str:
    return (
        f"{WORKER_SECONDS.clause(result)} and {measure.clause(result)}, versus {WORKER_SECONDS.text(other)}"
        f" worker-seconds and {measure.text(other)} with {quoted(other.name)}"
    )
