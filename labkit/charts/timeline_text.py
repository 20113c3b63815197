"""Describe a run in words: the title of its timeline, and the sentences that say everything the timeline shows."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace

from labkit.base.words import called, listed, natural, plural, some
from labkit.charts.chart_input import value_range
from labkit.charts.trouble_text import crash_word, early_ack_note, pause_word, period, trouble
from labkit.ledger import Kind, Outcome
from labkit.ledger.evidence import Evidence
from labkit.ledger.lab_actions import Action
from labkit.results.explanation import scaler_causes
from labkit.results.intervention_text import lab_did
from labkit.results.phrases import capitalized
from labkit.results.run import warning
from labkit.results.run_history import RunHistory

MOST_NAMED = 4  # workers, or events, that a sentence names one by one
MOST_TASKS = 12  # task numbers in a sentence
LOOP_DELIVERIES = 9  # a task that was delivered this often goes into the title


def title(history: RunHistory, *, brief: bool = False) -> str:
    """Return the most important thing that happened; ``brief`` suits a heading above one of several runs."""
    counts = history.facts.counts
    crashed = list(dict(history.crashes))
    if counts.lost:
        return _loss_title(history, crashed)
    if counts.unpublished:
        return capitalized(f"{_share_was(counts.unpublished, counts.total)} never published")
    if history.downtimes:
        return _outage_title(history)
    if history.closures:
        return _clauses(_closures_title(history), _repeats(history))
    if loop_endings := [deed for deed in history.interventions if deed.action is Action.END_LOOP]:
        looped = [
            f"task {history.ledger.label(task_id)} was delivered {times:,} times"
            for task_id, times in history.facts.repeated_deliveries.most_common(1)
        ]
        return _clauses(capitalized(lab_did(loop_endings)), *looped)
    if crashed:
        return _crash_title(history, crashed, brief)
    if deeds := _lab_caused(history, [(name, at) for name, at, _ in history.lost_connections]):
        return _clauses(capitalized(deeds), _repeats(history))
    if names := list(dict.fromkeys(name for name, *_ in history.lost_connections)):
        if len(names) > 1:
            return _clauses(f"{len(names)} workers lost their connections", _repeats(history))
        return _clauses(f"{called(names[0])}'s connection dropped", _repeats(history))
    if history.scaler_kills:
        return _scaler_title(history)
    if len({name for name, _ in history.left}) == 1:
        name, at = history.left[-1]
        if after := _redelivered(history.redelivered_since(at)):
            stopped = capitalized(_lab_caused(history, [(name, at)])) or f"{called(name)} stopped"
            return f"{stopped}, and {after}"
    for task_id, times in history.facts.repeated_deliveries.most_common(1):
        if times >= LOOP_DELIVERIES:
            if deeds := lab_did(history.causes_of(Kind.STOPPED)):
                return f"Task {history.ledger.label(task_id)} was delivered {times:,} times, and {deeds}"
            completed = _tasks_were(counts.done) if counts.done else "no task was"
            return f"Task {history.ledger.label(task_id)} was delivered {times:,} times, and {completed} completed"
    return _title_without_trouble(history, brief)


def _clauses(first: str, *more: str) -> str:
    """Join the clauses that aren't empty: "a; b"."""
    return "; ".join(filter(None, [first, *more]))


def _tasks_were(count: int) -> str:
    return plural(count, "task was", "tasks were")


def _share_was(count: int, total: int) -> str:
    """Return a subject with its verb: "2 of 6 tasks were", "all 6 tasks were"."""
    if count == total:
        return "the only task was" if total == 1 else f"all {total:,} tasks were"
    return f"{count:,} of {total:,} tasks {'was' if count == 1 else 'were'}"


def _lab_caused(history: RunHistory, disconnects: Sequence[tuple[str, float]]) -> str:
    """Return what the lab did, if it caused all of these disconnects; otherwise ""."""
    causes = [history.cause(name, at) for name, at in disconnects]
    if not causes or not all(causes):
        return ""
    return lab_did([*filter(None, causes), *history.unseen_kills])


def _who_crashed(history: RunHistory, crashed: Sequence[str]) -> str:
    if deeds := _lab_caused(history, history.crashes):
        return capitalized(deeds)
    who = called(crashed[0]) if len(crashed) == 1 else plural(len(crashed), "worker")
    return f"{who} {crash_word(history, crashed[0])}"


def _outage(history: RunHistory) -> str:
    causes = history.causes_of(Kind.BROKER_DOWN)
    if len(causes) == len(history.downtimes):
        return capitalized(lab_did(causes))
    return f"The broker was down for {history.facts.time_text(history.downtime)}"


def _loss_title(history: RunHistory, crashed: Sequence[str]) -> str:
    counts = history.facts.counts
    lost = f"{_share_was(counts.lost, counts.total)} lost"
    if any(map(history.is_foreign, crashed)):  # the disconnect isn't known to be the cause
        crash = _lab_caused(history, history.crashes) or _who_crashed(history, crashed)
        return f"{capitalized(lost)}, and {crash}"
    if crashed:
        return f"{_who_crashed(history, crashed)}, and {lost}"
    if history.downtimes:
        return f"{_outage(history)}, and {lost}"
    disconnects = history.causes_of(Kind.DISCONNECTED) + history.causes_of(Kind.STOPPED)
    if deeds := lab_did(deed for deed in disconnects if history.records[deed.client].lost):
        return f"{capitalized(deeds)}, and {lost}"
    return capitalized(lost)


def _outage_title(history: RunHistory) -> str:
    repeats = _repeats(history)
    elsewhere = _elsewhere(history)
    if elsewhere or (repeats and history.any_foreign):
        return _clauses(_outage(history), repeats, elsewhere)
    return _clauses(f"{_outage(history)}, but {_nothing_lost(history)}", repeats)


def _crash_title(history: RunHistory, crashed: Sequence[str], brief: bool) -> str:
    who = _who_crashed(history, crashed)
    if any(map(history.is_foreign, crashed)):
        return _clauses(who, _repeats(history), _handed_to(history, crashed))
    if elsewhere := _elsewhere(history):
        return _clauses(who, _repeats(history), elsewhere)
    counts = history.facts.counts
    # Next to other runs, "nothing was lost" would pass a run that stopped early off as a fast one.
    if brief and (stranded := counts.waiting + counts.in_flight):
        return f"{who}, and {_share_was(stranded, counts.total)} left unfinished"
    return _clauses(f"{who}, but nothing was lost", _repeats(history))


def _scaler_title(history: RunHistory) -> str:
    kills = capitalized(scaler_causes.kills(history.facts))
    counts = history.facts.counts
    if stranded := counts.waiting + counts.in_flight:
        return f"{kills}, and {_share_was(stranded, counts.total)} left unfinished"
    return _clauses(kills, _repeats(history))


def _title_without_trouble(history: RunHistory, brief: bool) -> str:
    workers = plural(len(history.workers), "worker")
    elsewhere = _elsewhere(history)
    if not history.spans:
        return _clauses(f"{workers} connected, but no task was started", elsewhere)
    counts = history.facts.counts
    records = [history.records[name] for name in history.workers]
    if not counts.done and all(record.evidence is Evidence.DELIVERIES for record in records):
        received = plural(history.deliveries_to(history.workers), "task")
        return f"{workers} received {received} with auto-ack, so the outcome is unknown"
    if not counts.done and (processed := len(history.facts.times_processed)):
        return f"{_tasks_were(processed)} processed but not acknowledged"
    headline = _work_done(history, brief)
    if failed := history.facts.failed_attempts:
        return f"{headline}; {plural(failed, 'attempt')} failed"
    return _clauses(headline, elsewhere or _still_unacknowledged(history) or _idle(history))


def _still_unacknowledged(history: RunHistory) -> str:
    if count := history.facts.still_unacknowledged:
        return f"{_tasks_were(count)} still unacknowledged at the end"
    return ""


def _work_done(history: RunHistory, brief: bool) -> str:
    """Return how many tasks were done in what time, by the workers that received any."""
    # A task that was processed but not acknowledged doesn't count as done.
    done = max(history.facts.counts.done, len(history.facts.times_processed))
    verb = history.facts.done_word.replace("done", "processed")
    time = history.facts.time_text(history.end)
    active = history.active_workers
    if not done:
        return f"No task was {verb} in {time}"
    if brief:
        return f"{plural(done, 'task')} took {time}"
    if done < len(active):
        return f"{_tasks_were(done)} {verb} in {time}"
    if len(active) == len(history.workers):
        who = plural(len(active), "worker")
    elif len(active) == 1:
        who = called(active[0])
    else:
        who = f"{len(active):,} of {len(history.workers):,} workers"
    return f"{who} {verb} {plural(done, 'task')} in {time}"


def _redelivered(times: Counter[str]) -> str:
    """Return how many tasks were redelivered, and how often if some came back repeatedly; "" if none was."""
    if not times:
        return ""
    clause = f"{_tasks_were(len(times))} redelivered"
    if times.total() == len(times):
        return clause
    often = "twice" if times.total() == 2 else f"{times.total():,} times"
    return f"{clause} {often}" if len(times) == 1 else f"{clause} ({often} in total)"


def _repeats(history: RunHistory) -> str:
    """Return how many tasks were redelivered, and how many of them were, or may have been, processed twice."""
    redelivered = history.facts.times_redelivered
    clause = _redelivered(redelivered)
    if possible := len(history.possible_repeats()):
        count = possible
        repeated = "may have been processed twice"
    elif not history.any_foreign and (certain := len(history.redelivered_duplicates)):
        count = certain
        repeated = f"processed {_how_often(history)}"
        if count < len(redelivered):
            repeated = f"{'was' if count == 1 else 'were'} {repeated}"
    else:
        return clause
    if count == len(redelivered):
        return f"{clause} and {repeated}"
    return f"{clause}, and {count:,} {repeated}"


def _how_often(history: RunHistory) -> str:
    """Return how often the repeated tasks were processed: "twice", or "more than once" if any may have run again."""
    facts = history.facts
    for task_id in facts.done_twice:
        if facts.times_processed.get(task_id, 0) > 2 or facts.times_redelivered.get(task_id, 0) > 1:
            return "more than once"
    return "twice"


def _closures_title(history: RunHistory) -> str:
    """Return what the broker closed."""
    first = history.closures[0]
    count = len(history.closures)
    if len(provoked := history.causes_of(Kind.CHANNEL_CLOSED)) == count:
        return capitalized(lab_did(provoked))
    blocked = [deed for deed in history.causes_of(Kind.DISCONNECTED) if deed.action is Action.SILENCE]
    if count == 1 and first.what == "connection" and [deed.client for deed in blocked] == [first.name]:
        return f"{capitalized(lab_did(blocked))}, and the broker closed it: {first.code_and_reason}"
    if len({closure.code_and_reason for closure in history.closures}) > 1:
        return f"The broker closed {count:,} channels or connections"
    text = capitalized(replace(first, name=called(first.name)).sentence)
    if count == 1:
        return text
    event = text.removesuffix(f": {first.code_and_reason}")
    often = "twice" if count == 2 else f"{count:,} times"
    return f"{event} {often}: {first.code_and_reason}"


def _handed_to(history: RunHistory, crashed: Sequence[str]) -> str:
    """Return how many of the tasks with an unknown outcome had been delivered to these workers, if not all."""
    records = [history.records[name] for name in crashed]
    count = history.deliveries_to(crashed)
    total = history.facts.counts.handed_over
    if count >= total or any(record.evidence is not Evidence.DELIVERIES for record in records):
        return _elsewhere(history)
    whom = called(crashed[0]) if len(crashed) == 1 else "they"
    return f"{whom} had received {count:,} of the {total:,} tasks"


def _elsewhere(history: RunHistory) -> str:
    """Return how many tasks went to clients whose work is not seen; "" if none did."""
    counts = history.facts.counts
    clauses = []
    if counts.done_elsewhere:
        clauses.append(f"other consumers acknowledged {plural(counts.done_elsewhere, 'task')}")
    if counts.handed_over:
        clauses.append(f"the outcome of {plural(counts.handed_over, 'task')} is unknown")
    return "; ".join(clauses)


def _nothing_lost(history: RunHistory) -> str:
    return f"no task {'is known to have been' if history.any_foreign else 'was'} lost"


def _idle(history: RunHistory) -> str:
    """Return which workers had little to do, if others had much more."""
    if (idlest := history.idlest()) is None:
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
        together = len(names) > MOST_NAMED or history.worked_alike(names)
        for group in [names] if together else [[name] for name in names]:
            yield _group_work(history, evidence, group)


def _group_work(history: RunHistory, evidence: Evidence, names: Sequence[str]) -> str:
    """Return a clause about workers that are described together."""
    counts = [history.tasks_of(name) for name in names]
    shares = [history.busy_shares[name] for name in names]
    who = f"{len(names)} workers" if len(names) > MOST_NAMED else listed([called(name) for name in names])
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
    if history.facts.conditions.any_pool(names) and evidence is not Evidence.DELIVERIES:
        verb, state = (
            ("processed", "busy") if evidence is Evidence.WORK else ("acknowledged", "holding tasks")
        )
        if len(names) > 1:
            return f"{who} {verb} {tasks}, and their slots were {state} {time}"
        slots = plural(history.facts.conditions.slots_of(names[0]), "slot")
        return f"{who} {verb} {tasks} in {slots}, which were {state} {time}"
    if evidence is Evidence.WORK:
        return f"{who} processed {tasks} and {was} busy {time}"
    if evidence is Evidence.ANSWERS:
        return f"{who} acknowledged {tasks} and {was} holding tasks {time}"
    return f"{who} received {tasks} with auto-ack"


def _parallel_tasks(history: RunHistory) -> Iterator[str]:
    """Yield how many tasks foreign workers did in parallel, as far as their answers show it."""
    records = [history.records[name] for name in history.workers]
    several = [record for record in records if record.foreign and not record.lanes and record.most_held > 1]
    for record in several[:MOST_NAMED]:
        least = record.least_parallel
        known = f" and worked on at least {least} in parallel" if least > 1 else ""
        yield f"{called(record.name)} held up to {record.most_held:,} tasks at a time{known}."
    if several:
        yield "The lab can't tell exactly how many tasks were in progress at the same time."


def _trouble(history: RunHistory) -> Iterator[str]:
    """Yield what went wrong with the workers and the broker, a sentence for each kind."""
    for name in list(history.early_acks)[:MOST_NAMED]:
        yield f"{called(name)} {early_ack_note(history, name)}."
    yield from trouble(history, history.end)
    for gap in history.blind_spots[:MOST_NAMED]:
        yield (
            f"{called(gap.worker)} was disconnected {period(history, gap.start, gap.end)} while holding"
            f" {plural(len(gap.task_ids), 'task')}, and may have kept working."
        )
    if history.paused:
        pauses = [
            f"{called(name)} was {pause_word(history, name)} by the lab {period(history, start, end)}"
            for name, start, end in history.paused
        ]
        yield f"{some(pauses, MOST_NAMED)}."
    yield from _closures(history)
    for queue in history.ledger.circular_queues():
        yield f"The queue {queue} dead-letters into itself, so every task that is rejected from it is redelivered."


def _closures(history: RunHistory) -> Iterator[str]:
    """Yield what the broker closed, with its reason."""
    for closure in history.closures[:MOST_NAMED]:
        event = replace(closure, name=called(closure.name)).sentence
        yield f"At {history.facts.time_text(closure.time)}, {event}."
    if (more := len(history.closures) - MOST_NAMED) > 0:
        yield f"It closed {plural(more, 'more channel or connection', 'more channels or connections')}."


def _outcomes(history: RunHistory) -> Iterator[str]:
    """Yield what happened to the tasks that weren't simply done once, and whether a failure lost any."""
    facts = history.facts
    counts = facts.counts
    if redelivered := facts.times_redelivered:
        unsure = facts.may_have_repeated_work
        caveat = ", and the lab can't tell whether the work had already been done" if unsure else ""
        yield f"{_named_tasks_were(history, redelivered)} redelivered{caveat}."
    if history.lost:
        yield f"{_named_tasks_were(history, history.lost)} lost."
    elif (history.crashes or history.scaler_kills or history.downtimes) and not counts.handed_over:
        yield f"{_nothing_lost(history).capitalize()}."
    yield from unobserved(history)
    yield from _done_twice(history)
    if failed := history.facts.failed_attempts:
        yield f"{plural(failed, 'attempt')} failed."
    if rejected := facts.foreign_rejections:
        yield f"{plural(rejected, 'delivery was', 'deliveries were')} rejected."
    if unanswered := facts.never_acknowledged:
        yield f"{_tasks_were(unanswered)} delivered but never acknowledged."
    if held := _still_unacknowledged(history):
        yield f"{held}."


def _done_twice(history: RunHistory) -> Iterator[str]:
    """Yield how many tasks were processed twice, or at least acknowledged twice."""
    if proven := history.proven_duplicates:
        yield f"{_tasks_were(proven)} processed {_how_often(history)}."
    if unproven := history.unproven_duplicates:
        verb = "acknowledged or processed" if history.facts.times_processed else "acknowledged"
        yield f"{_tasks_were(unproven)} {verb} twice."


def unobserved(history: RunHistory) -> Iterator[str]:
    """Yield which tasks went to clients that the lab did not observe, a sentence each."""
    if task_ids := history.ledger.task_ids(Outcome.DONE_ELSEWHERE):
        yield f"{_named_tasks_were(history, task_ids)} acknowledged by other consumers."
    if task_ids := history.ledger.task_ids(Outcome.HANDED_OVER):
        yield f"{_named_tasks_were(history, task_ids)} delivered, but the outcome is unknown."


def _named_tasks_were(history: RunHistory, task_ids: Iterable[str]) -> str:
    """Return the start of a sentence: "Task 3 was", "Tasks 4 and 6 were"."""
    labels = sorted(map(history.ledger.label, task_ids), key=natural)
    return f"Task {labels[0]} was" if len(labels) == 1 else f"Tasks {some(labels, MOST_TASKS)} were"
