"""Say in words what happened in a run: the title and the sentences of a timeline."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace

from labkit.charts.chart_input import value_range
from labkit.charts.run_history import RunHistory
from labkit.ledger import Kind, Outcome, Span
from labkit.ledger.evidence import Evidence
from labkit.ledger.worker_record import done_or_acknowledged
from labkit.results.run import warning
from labkit.words import called, listed, natural, plural, seconds, some

MOST_NAMED = 4  # workers, or events, that a sentence names one by one
MOST_TASKS = 12  # task numbers in a sentence
EQUAL_SHARES = 0.02  # shares of the time that differ by less are called the same
LOOP_DELIVERIES = 9  # of one task, from which on the title speaks of them
IDLE_DIFFERENCE = 0.25  # share of the time that a worker must have worked less than another to be called idle


def title(history: RunHistory) -> str:
    """Return the most important thing that happened."""
    counts, redelivered = history.ledger.counts(), _redelivered(history.spans)
    colon = f": {redelivered}" if redelivered else ""
    crashed = list(dict(history.crashes))
    foreign_crash = any(map(history.is_foreign, crashed))
    who = called(crashed[0]) if len(crashed) == 1 else plural(len(crashed), "worker")
    who += f" {history.crash_word(crashed[0])}" if crashed else ""
    if counts.lost:
        lost = f"{counts.lost:,} of {plural(counts.total, 'task')} lost"
        if foreign_crash:  # that alone loses nothing
            return f"{lost}, and {who}"
        return f"{who}: {lost}" if crashed else lost
    if counts.unpublished:
        verb = "was" if counts.unpublished == 1 else "were"
        return f"{counts.unpublished:,} of {plural(counts.total, 'task')} {verb} never published"
    if history.downtimes:
        down = sum(end - start for start, end in history.downtimes)
        return f"The broker was down for {seconds(down)}, and {_elsewhere(history) or _nothing_lost(history)}"
    if history.closures:
        return f"{_closures_title(history)}{colon}"
    if foreign_crash:
        rest = ", ".join(filter(None, [redelivered, _handed_to(history, crashed)]))
        return f"{who}: {rest}" if rest else who
    if crashed:
        return f"{who}, {_elsewhere(history) or 'nothing lost'}{colon}"
    if names := list(dict.fromkeys(name for name, *_ in history.lost_connections)):
        if len(names) > 1:
            return f"{len(names)} workers lost their connections{colon}"
        return f"{called(names[0])} lost the connection{colon}"
    if len({name for name, _ in history.left}) == 1:
        name, at = history.left[-1]
        if after := _redelivered(span for span in history.spans if span.delivered >= at):
            return f"{called(name)} left: {after}"
    for task_id, times in Counter(span.task_id for span in history.spans).most_common(1):
        if times >= LOOP_DELIVERIES:
            rest = plural(counts.done, "task was", "tasks were") if counts.done else "nothing was"
            return f"Task {history.ledger.label(task_id)} was delivered {times:,} times, and {rest} done"
    return _title_without_trouble(history)


def _title_without_trouble(history: RunHistory) -> str:
    workers, elsewhere = plural(len(history.workers), "worker"), _elsewhere(history)
    elsewhere = f"; {elsewhere}" if elsewhere else ""
    if not history.spans:
        return f"{workers}, no task started{elsewhere}"
    done = history.ledger.counts().done
    if not done and all(history.records[name].evidence is Evidence.DELIVERIES for name in history.workers):
        return f"{workers}{elsewhere}"
    word = done_or_acknowledged(history.records.values())
    tasks = plural(done, "task") + (f" {word}" if word != "done" else "") if done else f"no task {word}"
    failed = sum(span.how == "failed" for span in history.spans)
    rest = f"; {plural(failed, 'attempt')} failed" if failed else elsewhere or _idle(history)
    return f"{workers}, {tasks} in {seconds(history.end)}{rest}"


def _redelivered(spans: Iterable[Span]) -> str:
    """Return how many tasks were redelivered, and how often if that is more; "" if none was."""
    times = Counter(span.task_id for span in spans if span.redelivered)
    often = f", {times.total():,} times" if times.total() > len(times) else ""
    return f"{plural(len(times), 'task')} redelivered{often}" if times else ""


def _closures_title(history: RunHistory) -> str:
    """Return what the broker closed."""
    one, count = history.closures[0], len(history.closures)
    if len({each.code_and_reason for each in history.closures}) > 1:
        return f"The broker closed {count:,} channels or connections"
    text = replace(one, name=called(one.name)).sentence
    return f"{text[0].upper()}{text[1:]}{f' ({count:,} times)' if count > 1 else ''}"


def _handed_to(history: RunHistory, crashed: Sequence[str]) -> str:
    """Return how many of the tasks with an unknown fate had been handed to these workers, if not all."""
    records = [history.records[name] for name in crashed]
    count, every = sum(record.delivered for record in records), history.ledger.counts().handed_over
    if count >= every or any(record.evidence is not Evidence.DELIVERIES for record in records):
        return _elsewhere(history)
    return f"{count:,} of {plural(every, 'task')} had been handed to {'it' if len(crashed) == 1 else 'them'}"


def _elsewhere(history: RunHistory) -> str:
    """Return how many tasks went to clients whose work is not seen; "" if none did."""
    counts = history.ledger.counts()
    parts = [(counts.done_elsewhere, "done elsewhere"), (counts.handed_over, "handed over, fate unknown")]
    return listed([f"{count:,} {what}" for count, what in parts if count])


def _nothing_lost(history: RunHistory) -> str:
    return f"no task {'is known to be' if history.any_foreign else 'was'} lost"


def _idle(history: RunHistory) -> str:
    """Return the workers that idled, if others worked much more."""
    busy = history.busy_shares()
    least = min(busy.values())
    if history.any_foreign or max(busy.values()) - least < IDLE_DIFFERENCE:  # a foreign one may work unseen
        return ""
    idle = [called(name) for name in busy if f"{busy[name]:.0%}" == f"{least:.0%}"]
    return f"; {some(idle, 3)} idle {1 - least:.0%} of the time"


def sentence(history: RunHistory) -> str:
    """Return everything that the timeline shows."""
    if not history.workers:
        return " ".join(
            ["No worker was connected.", *_closures(history), *unobserved(history), *warnings(history)]
        )
    parts = [f"In {seconds(history.end)}: {'; '.join(_work(history))}."]
    parts += [*_parallel_tasks(history), *_trouble(history), *_outcomes(history), *warnings(history)]
    return " ".join(parts)


def warnings(history: RunHistory) -> Iterator[str]:
    """Yield why the record is not the whole story, if it isn't."""
    if text := warning(history.ledger.counts()):
        yield text


def _work(history: RunHistory) -> Iterator[str]:
    """Yield which workers did how much, and for how much of the time."""
    records, shares = [history.records[name] for name in history.workers], history.busy_shares()
    finished = Counter(span.worker for span in history.spans if span.how == "finished")
    for evidence, did, how in (
        (Evidence.WORK, "did", "busy"),
        (Evidence.ANSWERS, "acknowledged", "holding tasks"),
        (Evidence.DELIVERIES, "was handed", "acknowledged automatically"),
    ):
        names = [record.name for record in records if record.evidence is evidence]
        counts, groups = {}, [[name] for name in names]
        for name in names:
            record = history.records[name]
            seen = record.delivered if evidence is Evidence.DELIVERIES else record.done
            counts[name] = finished[name] if evidence is Evidence.WORK else seen
        busy = [shares[name] for name in names]
        if len(names) > MOST_NAMED or (
            len(set(counts.values())) == 1 and max(busy) - min(busy) < EQUAL_SHARES
        ):
            groups = [names]
        for group in groups:
            low, high = min(counts[name] for name in group), max(counts[name] for name in group)
            tasks = plural(high, "task") if low == high else f"{low:,} to {high:,} tasks"
            whom = listed([called(name) for name in group])
            whom = f"{len(group)} workers" if len(group) > MOST_NAMED else whom
            time = f" {value_range([shares[name] for name in group], '.0%')} of the time"
            time = "" if evidence is Evidence.DELIVERIES else time
            yield f"{whom} {did} {tasks}{' each' if len(group) > 1 else ''}, {how}{time}"


def _parallel_tasks(history: RunHistory) -> Iterator[str]:
    """Yield how many tasks foreign workers did in parallel, as far as their answers show it."""
    records = [history.records[name] for name in history.workers]
    several = [record for record in records if record.foreign and not record.lanes and record.most_held > 1]
    for record in several[:MOST_NAMED]:
        least = record.least_parallel
        known = f", and worked on at least {least} at once" if least > 1 else ""
        yield f"{called(record.name)} held up to {record.most_held:,} tasks at a time{known}."
    if several:
        yield "How many of them were worked on at once cannot be seen."


def _trouble(history: RunHistory) -> Iterator[str]:
    """Yield what went wrong with the workers and the broker, a sentence for each kind."""
    for name in list(history.early_acks)[:MOST_NAMED]:
        yield f"{called(name)} {history.early_ack_note(name)}."
    yield from history.trouble()
    if history.paused:
        pauses = [
            f"{called(name)} was {history.pause_word(name)} from {seconds(start)} to {seconds(end)}"
            for name, start, end in history.paused
        ]
        yield f"{some(pauses, MOST_NAMED)}."
    yield from _closures(history)
    for queue in history.ledger.circular_queues():
        yield f"{queue} dead-letters into itself: a task that is rejected there is delivered again."


def _closures(history: RunHistory) -> Iterator[str]:
    """Yield what the broker closed, with its reason."""
    for one in history.closures[:MOST_NAMED]:
        yield f"At {seconds(one.time)} {replace(one, name=called(one.name)).sentence}."
    if (more := len(history.closures) - MOST_NAMED) > 0:
        yield f"It closed {more:,} more."


def _outcomes(history: RunHistory) -> Iterator[str]:
    """Yield what happened to tasks beside being done once; and that nothing was lost, if that was to be feared."""
    spans, counts = history.spans, history.ledger.counts()
    if redelivered := {span.task_id: span.delivered for span in spans if span.redelivered}:
        unsure = any(
            span.how in ("back", "unanswered") and span.delivered < redelivered.get(span.task_id, 0.0)
            for span in spans
        )
        unknown = "; whether they had been done before cannot be seen" if unsure else ""
        yield f"Redelivered: {_tasks(history, redelivered)}{unknown}."
    if history.lost:
        yield f"Lost: {_tasks(history, history.lost)}."
    elif (history.crashes or history.downtimes) and not counts.handed_over:
        yield f"{_nothing_lost(history).capitalize()}."
    yield from unobserved(history)
    # Two acknowledgements do not prove that a task was done twice.
    finished = Counter(span.task_id for span in spans if span.how == "finished")
    twice = history.ledger.done_twice() if counts.done_twice else []
    surely = sum(finished[task_id] > 1 or not history.any_foreign for task_id in twice)
    acknowledged = "acknowledged or done" if finished else "acknowledged"
    answers = history.ledger.events({Kind.REJECTED, Kind.DEAD_LETTERED}) if history.any_foreign else ()
    last = {span.task_id: span for span in sorted(spans, key=lambda span: span.delivered)}.values()
    for count, one, several, what in (
        (surely, "task was", "tasks were", "done twice"),
        (len(twice) - surely, "task was", "tasks were", f"{acknowledged} twice"),
        (sum(span.how == "failed" for span in spans), "attempt", "attempts", "failed"),
        (
            sum(event.worker is not None and history.is_foreign(event.worker) for event in answers),
            "delivery was", "deliveries were", "rejected",
        ),
        (sum(span.how == "unanswered" for span in last), "task was", "tasks were", "held and never answered"),
    ):  # fmt: skip
        if count:
            yield f"{plural(count, one, several)} {what}."


def unobserved(history: RunHistory) -> Iterator[str]:
    """Yield which tasks went to clients that the lab did not observe, a sentence each."""
    for outcome, unknown in ((Outcome.DONE_ELSEWHERE, ""), (Outcome.HANDED_OVER, ", fate unknown")):
        if task_ids := history.ledger.task_ids(outcome):
            yield f"{outcome.value.capitalize()}{unknown}: {_tasks(history, task_ids)}."


def _tasks(history: RunHistory, task_ids: Iterable[str]) -> str:
    """Return the names of tasks: "task 3", "tasks 4 and 6"."""
    labels = sorted(map(history.ledger.label, task_ids), key=natural)
    return f"{'task' if len(labels) == 1 else 'tasks'} {some(labels, MOST_TASKS)}"
