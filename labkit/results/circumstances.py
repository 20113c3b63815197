"""Collect what a reader must know to trust a comparison: faults, the reason for running in turn, and doubts."""

from __future__ import annotations

import math
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from labkit.ledger import Kind
from labkit.ledger.evidence import Evidence
from labkit.ledger.worker_record import done_or_acknowledged
from labkit.results.run import Run, warning
from labkit.results.strategy_result import Result
from labkit.words import called, plain, plural, seconds, some

MAX_NAME_LENGTH = 60  # characters of a strategy's name in a sentence
MAX_FAULTS_NAMED = 5
SAME_MOMENT = 0.5  # seconds by which the same fault may differ between runs
STILL_GOING = 0.1  # seconds that a run must outlast a fault; a fault's time is rounded to that
OUTAGES = ("restart broker", "kill broker")
_PAST_TENSE = {
    "crash": "{worker} crashed",
    "pause": "{worker} was paused",
    "resume": "{worker} resumed",
    "slow down": "{worker} slowed down",
    "speed up": "{worker} sped up",
    "join": "{worker} joined",
    "restart broker": "the broker was restarted",
    "kill broker": "the broker was killed",
    "outage": "the broker went down",
}


class FaultRecord(NamedTuple):
    """A fault that really happened, ``after`` seconds into a run."""

    what: str
    worker: str
    after: float

    @property
    def kind(self) -> str:
        """What happened, with one word for every way in which the broker can go down."""
        return "outage" if self.what in OUTAGES else self.what

    @property
    def event(self) -> str:
        """What happened, as a clause: "worker-1 crashed"."""
        template = _PAST_TENSE.get(self.what, "a fault happened")
        return template.format(worker=called(self.worker) or "a worker")

    def matches(self, other: FaultRecord) -> bool:
        """Return True if the other fault is the same one in another run."""
        # A new worker's name depends on the size of the team.
        same_worker = self.worker == other.worker or self.kind == "join"
        return self.kind == other.kind and same_worker and abs(self.after - other.after) <= SAME_MOMENT

    def __str__(self) -> str:
        return f"{self.event} after {self.after:.1f} s"


def quoted(name: str) -> str:
    """Return a strategy's name for a sentence. Without quotes, "no prefetch limit lost 3 tasks" would mislead."""
    return f"“{called(one_line(name), MAX_NAME_LENGTH)}”"


def names(results: Sequence[Result], most: int = 9) -> str:
    """Return the strategies' names as a list in a sentence."""
    return some([quoted(result.name) for result in results], most)


def one_line(text: str) -> str:
    """Return a user's text without line breaks and control characters."""
    return plain(" ".join(text.split()))


def about_text(results: Sequence[Result], field: str) -> str:
    """Return the first string that the runs' ``about`` has in this field; "" if there is none."""
    for result in results:
        text = result.run.about.get(field)
        if isinstance(text, str) and text.strip():
            return one_line(text)
    return ""


def faults_of(run: Run) -> list[FaultRecord]:
    """Return the faults that were injected into a run, and the crashes and outages that only its events show."""
    faults = []
    injected = run.about.get("faults")
    for fault in injected if isinstance(injected, list) else ():
        after = fault.get("after") if isinstance(fault, dict) else None
        if isinstance(after, int | float) and math.isfinite(after):
            faults.append(
                FaultRecord(str(fault.get("what")), one_line(str(fault.get("worker") or "")), after)
            )
    kinds = {fault.kind for fault in faults}
    begin = run.ledger.first_task_time() or 0.0
    if "crash" not in kinds:
        records = run.ledger.worker_records()
        for event in run.ledger.events({Kind.CRASHED}):
            # A foreign worker only disconnects; nobody knows whether it crashed.
            if event.worker and event.time >= begin and not records[event.worker].foreign:
                faults.append(FaultRecord("crash", one_line(event.worker), event.time - begin))
    if "outage" not in kinds:
        for down, up in run.ledger.downtimes():
            if up > begin and not _was_done_before(run, down - begin):
                faults.append(FaultRecord("outage", "", max(0.0, down - begin)))
    return sorted(faults, key=lambda fault: fault.after)


def _was_done_before(run: Run, seconds_in: float) -> bool:
    return run.counts.done == run.counts.total and run.makespan <= seconds_in


def faults_were_unequal(results: Sequence[Result]) -> bool:
    """Return True if a fault hit some runs, and spared another although it was still going.

    After such a fault, a difference between the runs says nothing about their strategies.
    """
    for fault, struck in _faults_with_victims(results):
        spared = [result for result in results if not result.is_among(struck)]
        if any(result.makespan > fault.after + STILL_GOING for result in spared):
            return True
    return False


def _faults_with_victims(results: Sequence[Result]) -> list[tuple[FaultRecord, list[Result]]]:
    """Return each fault once, with the runs that it hit."""
    faults: list[tuple[FaultRecord, list[Result]]] = []
    for result in results:
        for fault in faults_of(result.run):
            for earlier, struck in faults:
                if fault.matches(earlier) and not result.is_among(struck):
                    struck.append(result)
                    break
            else:
                faults.append((fault, [result]))
    return sorted(faults, key=lambda pair: pair[0].after)


def sentences(results: Sequence[Result]) -> Iterator[str]:
    """Yield the circumstances of a comparison, a sentence each."""
    yield from fault_sentences(results)
    struck = [
        result.run for result in results if any(fault.kind == "outage" for fault in faults_of(result.run))
    ]
    downtimes = [down for run in struck if (down := run.ledger.downtime())]
    if downtimes:
        span = seconds(max(downtimes))
        yield f"The broker was down for {span if seconds(min(downtimes)) == span else f'up to {span}'}."
    for result in results:
        if caveat := warning(result.run.counts):
            yield f"{quoted(result.name)}: {caveat}"
    records = [record for result in results for record in result.run.ledger.worker_records().values()]
    if done_or_acknowledged(records) != Evidence.WORK.value:
        yield "If the lab can't observe a worker directly, a task counts as finished once it is acknowledged."
    if short := max((result.too_short for result in results), default=0):
        yield (
            f"{short:,} of {plural(results[0].total, 'task')} took less than 10 ms, so these times say more about"
            " this machine than about the strategies. Use longer tasks."
        )
    speed_up = results[0].run.about.get("speed_up", 1)
    if isinstance(speed_up, int | float) and speed_up > 0 and speed_up != 1:
        yield f"The workload ran at {speed_up:g}× speed, so multiply these times by {speed_up:g} to get the real ones."
    notes = [about_text(results, "in_turn")] if len(results) > 1 else []
    for result in results:
        run_notes = result.run.about.get("notes")
        if isinstance(run_notes, list):
            notes += [one_line(note) for note in run_notes if isinstance(note, str)]
    for note in filter(None, dict.fromkeys(notes)):
        yield note if note.endswith((".", "!", "?")) else f"{note}."


def fault_sentences(results: Sequence[Result]) -> Iterator[str]:
    """Yield which faults happened when, and in which runs."""
    by_place: dict[str, list[str]] = {}
    for fault, struck in _faults_with_victims(results):
        if len(results) == 1:
            place = "During the run"
        elif len(struck) == len(results):
            place = "In both runs" if len(results) == 2 else "In every run"
        else:
            place = f"With {names(struck)}"
        by_place.setdefault(place, []).append(str(fault))
    for place, faults in by_place.items():
        yield f"{place}, {some(faults, MAX_FAULTS_NAMED)}."
