"""Describe outages, disconnects and pauses, in the words that timelines and backlog charts share."""

from collections.abc import Iterator

from labkit.base.words import some
from labkit.ledger import Kind
from labkit.results.explanation import scaler
from labkit.results.explanation.intervention_text import EXIT_WORDS, Disturbance, Mishap, by_the_lab, lab_did
from labkit.results.phrases import capitalized
from labkit.results.run_facts.run_history import RunHistory

MAX_EVENTS = 6  # in a sentence


def crash_label(history: RunHistory, worker: str, at: float) -> str:
    """Return what the mark of a crash stands for."""
    if cause := history.cause(worker, at):
        return by_the_lab(cause)
    return "disconnected unexpectedly" if history.is_foreign(worker) else "crash"


def exit_word(history: RunHistory, worker: str, at: float) -> str:
    """Return one word for the mark of a crash: "killed" or "stopped" if the lab did that, and otherwise "crashed"."""
    cause = history.cause(worker, at)
    if cause is None:
        return "crashed"
    return EXIT_WORDS.get(cause.action, "crashed")


def pause_word(history: RunHistory, worker: str) -> str:
    """Return "paused" for a worker of the lab, and "frozen" for a process that was suspended."""
    return "frozen" if history.records[worker].is_process else "paused"


def period(history: RunHistory, start: float, end: float) -> str:
    """Return a period in the workload's own units: "from 1.0 s to 2.5 s"."""
    return f"from {history.facts.time_text(start)} to {history.facts.time_text(end)}"


def disconnects(history: RunHistory, end: float) -> list[tuple[float, str, str]]:
    """Return when workers disconnected, how, and why if that is worth a word, for a chart that ends at ``end``."""

    def described(name: str, at: float, mishap: Mishap, why: str = "") -> tuple[float, str, str]:
        if cause := history.cause(name, at):
            return at, lab_did([cause]), ""
        return at, Disturbance(mishap, [name]).brief(), why

    events = [
        described(name, at, Mishap.VANISHED if history.is_foreign(name) else Mishap.CRASHED)
        for name, at in history.crashes
    ]
    events += [described(name, at, Mishap.LEFT) for name, at in history.left_before(end)]
    events += [described(name, at, Mishap.DROPPED, f" ({why})") for name, at, why in history.lost_connections]
    events += [(kill.time, lab_did([kill]), "") for kill in history.unseen_kills]
    return sorted(events)


def trouble(history: RunHistory, end: float) -> Iterator[str]:
    """Yield what the lab did, when the broker was down, and when workers disconnected, in a sentence each."""
    effects = (None, Kind.CHANNEL_CLOSED, Kind.BROKER_DOWN)
    causes = [deed for effect in effects for deed in history.causes_of(effect)]
    if deeds := lab_did(deed for deed in causes if deed not in history.unseen_kills):
        yield f"{capitalized(deeds)}."
    for down, up in history.downtimes:
        yield f"The broker was down {period(history, down, up)}."
    if history.scaler_kills:
        yield f"{capitalized(scaler.kills(history.facts))}."
    time_text = history.facts.time_text
    if found := [f"{what} at {time_text(at)}{why}" for at, what, why in disconnects(history, end)]:
        sentence = f"{some(found, MAX_EVENTS)}."
        # A worker's name keeps its spelling.
        yield capitalized(sentence) if sentence.startswith("the lab ") else sentence


def early_ack_note(history: RunHistory, worker: str) -> str:
    """Return what to note beside the bars of a worker that acknowledges before it works; "" for any other."""
    if (held := history.early_acks.get(worker)) is None:
        return ""
    after = history.facts.time_text(max(0.001, held))
    return f"acknowledges {after} after delivery, so the bars may not show the actual work"
