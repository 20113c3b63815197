"""Describe a run in words: the title of its timeline, and the sentences that say everything the timeline shows."""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace

from labkit.base.words import MAX_NAMED, called, listed, natural, plural, some
from labkit.charts.drawing.chart_input import value_range
from labkit.charts.drawing.trouble_text import early_ack_note, pause_word, period, trouble
from labkit.ledger import Outcome
from labkit.ledger.evidence import Evidence
from labkit.results.explanation import scaler
from labkit.results.explanation.account import account_of
from labkit.results.explanation.ending import HANDLED, Account, Place
from labkit.results.one_run.run import warning
from labkit.results.phrases import capitalized
from labkit.results.run_facts.run_history import RunHistory

TITLE_OF_SEVERAL = "Tasks on each worker over time"
MAX_TASKS = 12  # task numbers in a sentence


def title(history: RunHistory, *, brief: bool = False) -> str:
    """Return how the run ended. ``brief`` suits a heading above one of several runs, and leaves out the repeats."""
    account = history.facts.once(account_of)
    if brief:
        account = Account(account.ending, account.disturbances)
    headline = account.headline()
    if account.repeats() and not history.scaler_kills:
        return headline
    is_disrupted = any(disturbance.is_disruption for disturbance in account.disturbances)
    remark = "" if is_disrupted else _remark(history, account)
    return f"{headline}; {remark}" if remark else headline


def _remark(history: RunHistory, account: Account) -> str:
    """Return what stands out in the timeline of a run without crashes or outages, or ""."""
    if history.scaler_kills:
        return scaler.kills(history.facts)
    if history.closures:
        first = history.closures[0]
        return replace(first, name=called(first.name)).sentence
    if not account.ending.is_complete:
        return ""
    if failed := history.facts.failed_attempts:
        return f"{plural(failed, 'attempt')} failed"
    return _idle(history)


def _idle(history: RunHistory) -> str:
    """Return which workers had little to do, if others had much more."""
    if not history.spans or (idlest := history.idlest()) is None:
        return ""
    names, share = idlest
    idle = [called(name) for name in names]
    active = history.active_workers
    if unused := [called(name) for name in history.workers if name not in active]:
        return f"{some(unused, 3)} received no tasks"
    if history.facts.scaling is not None:
        return ""  # a share of the time would seem to include the time in which they weren't running
    if history.facts.conditions.any_pool(names):
        return f"the slots of {some(idle, 3)} were {'empty' if history.any_foreign else 'idle'} {share:.0%} of the time"
    if history.any_foreign:
        return f"{some(idle, 3)} held no tasks {share:.0%} of the time"
    return f"{some(idle, 3)} {'was' if len(idle) == 1 else 'were'} idle {share:.0%} of the time"


def sentence(history: RunHistory) -> str:
    """Return everything that the timeline shows."""
    if not history.workers:
        parts = [
            "No worker was connected.",
            *trouble(history, history.end),
            *_closures(history),
            *_outcomes(history),
        ]
        return " ".join([*parts, *warnings(history)])
    parts = [f"In {history.facts.time_text(history.end)}, {'; '.join(_work(history))}."]
    parts += [*_parallel_tasks(history), *_trouble(history), *_outcomes(history), *warnings(history)]
    return " ".join(parts)


def warnings(history: RunHistory) -> Iterator[str]:
    """Yield why the record is not the whole story, if it isn't."""
    if text := warning(history.facts.counts):
        yield text


def _work(history: RunHistory) -> Iterator[str]:
    """Yield which workers did how much, and for how much of the time."""
    for evidence in (Evidence.WORK, Evidence.ANSWERS, Evidence.DELIVERIES):
        names = [name for name in history.workers if history.records[name].evidence is evidence]
        together = len(names) > MAX_NAMED or history.worked_alike(names)
        for group in [names] if together else [[name] for name in names]:
            yield _group_work(history, evidence, group)


def _group_work(history: RunHistory, evidence: Evidence, names: Sequence[str]) -> str:
    """Return a clause about workers that are described together."""
    counts = [history.tasks_of(name) for name in names]
    shares = [history.busy_shares[name] for name in names]
    who = f"{len(names)} workers" if len(names) > MAX_NAMED else listed([called(name) for name in names])
    tasks = plural(max(counts), "task")
    if min(counts) != max(counts):
        tasks = f"{min(counts):,} to {max(counts):,} tasks"
    if not any(counts):
        tasks = "no tasks"
    elif len(names) > 1:
        tasks += " each"
    time = f"{value_range(shares, '.0%')} of the time"
    if history.facts.scaling is not None:
        time += " while connected"
    was = "was" if len(names) == 1 else "were"
    if not any(counts) and not any(shares) and evidence is Evidence.WORK:
        return f"{who} {was} idle"
    processed = HANDLED if any(history.records[name].probed for name in names) else "processed"
    if history.facts.conditions.any_pool(names) and evidence is not Evidence.DELIVERIES:
        verb, state = (processed, "busy") if evidence is Evidence.WORK else ("acknowledged", "holding tasks")
        if len(names) > 1:
            return f"{who} {verb} {tasks}, and their slots were {state} {time}"
        slots = plural(history.facts.conditions.slots_of(names[0]), "slot")
        return f"{who} {verb} {tasks} in {slots}, which were {state} {time}"
    if evidence is Evidence.WORK:
        return f"{who} {processed} {tasks} and {was} busy {time}"
    if evidence is Evidence.ANSWERS:
        return f"{who} acknowledged {tasks} and {was} holding tasks {time}"
    return f"{who} received {tasks} with auto-ack"


def _parallel_tasks(history: RunHistory) -> Iterator[str]:
    """Yield how many tasks foreign workers did in parallel, as far as their answers show it."""
    records = [history.records[name] for name in history.workers]
    several = [record for record in records if record.foreign and not record.lanes and record.most_held > 1]
    for record in several[:MAX_NAMED]:
        least = record.least_parallel
        known = f" and worked on at least {least} in parallel" if least > 1 else ""
        yield f"{called(record.name)} held up to {record.most_held:,} tasks at a time{known}."
    if several:
        yield "The lab can't tell exactly how many tasks were in progress at the same time."


def _trouble(history: RunHistory) -> Iterator[str]:
    """Yield what went wrong with the workers and the broker, a sentence for each kind."""
    for name in list(history.early_acks)[:MAX_NAMED]:
        yield f"{called(name)} {early_ack_note(history, name)}."
    yield from trouble(history, history.end)
    for gap in history.blind_spots[:MAX_NAMED]:
        yield (
            f"{called(gap.worker)} was disconnected {period(history, gap.start, gap.end)} while holding"
            f" {plural(len(gap.task_ids), 'task')}, and may have kept working."
        )
    if history.paused:
        pauses = [
            f"{called(name)} was {pause_word(history, name)} {period(history, start, end)}"
            for name, start, end in history.paused
        ]
        yield f"{some(pauses, MAX_NAMED)}."
    yield from _closures(history)
    for queue in history.ledger.circular_queues():
        yield f"The queue {queue} dead-letters into itself, so every task that is rejected from it is redelivered."


def _closures(history: RunHistory) -> Iterator[str]:
    """Yield what the broker closed, with its reason."""
    for closure in history.closures[:MAX_NAMED]:
        event = replace(closure, name=called(closure.name)).sentence
        yield f"At {history.facts.time_text(closure.time)}, {event}."
    if (more := len(history.closures) - MAX_NAMED) > 0:
        yield f"It closed {plural(more, 'more channel or connection', 'more channels or connections')}."


def _outcomes(history: RunHistory) -> Iterator[str]:
    """Yield where the tasks ended up, and which of them weren't simply done once."""
    facts = history.facts
    account = facts.once(account_of)
    yield f"{capitalized(account.ending.text())}."
    if history.lost:
        yield f"{_named_tasks_were(history, history.lost)} {Place.LOST.value}."
    yield from unobserved(history)
    if redelivered := facts.times_redelivered:
        unsure = facts.may_have_repeated_work
        caveat = ", and the lab can't tell whether the work had already been done" if unsure else ""
        yield f"{_named_tasks_were(history, redelivered)} redelivered{caveat}."
    if account.done_twice.number:
        yield f"{capitalized(account.repeats())}."
    if failed := facts.failed_attempts:
        yield f"{plural(failed, 'attempt')} failed."
    if rejected := facts.foreign_rejections:
        yield f"{plural(rejected, 'delivery was', 'deliveries were')} rejected."


def unobserved(history: RunHistory) -> Iterator[str]:
    """Yield which tasks went to clients that the lab did not observe, a sentence each."""
    for outcome in (Outcome.DONE_ELSEWHERE, Outcome.HANDED_OVER):
        if task_ids := history.ledger.task_ids(outcome):
            yield f"{_named_tasks_were(history, task_ids)} {Place.of(outcome).value}."


def _named_tasks_were(history: RunHistory, task_ids: Iterable[str]) -> str:
    """Return the start of a sentence: "Task 3 was", "Tasks 4 and 6 were"."""
    labels = sorted(map(history.ledger.label, task_ids), key=natural)
    return f"Task {labels[0]} was" if len(labels) == 1 else f"Tasks {some(labels, MAX_TASKS)} were"
