"""Look at a queue's symptoms together, so that one incident is one finding, and its causes fit the whole watch."""

from collections.abc import Sequence
from dataclasses import replace

from labkit.tools.diagnosis.measuring.evidence import QueueEvidence
from labkit.tools.diagnosis.measuring.readings import MAX_LAG, QueueReading
from labkit.tools.diagnosis.measuring.windows import SUSTAINED, has_drained, queue_counts, throughout
from labkit.tools.diagnosis.symptoms import (
    causes,
    flow_symptoms,
    loss_symptoms,
    uneven_symptoms,
    worker_symptoms,
)
from labkit.tools.diagnosis.symptoms.findings import MAX_CAUSES, Problem, QueueFinding

Findings = dict[Problem, QueueFinding]

SILENCE: Problem = "not-acknowledging"
UNEVEN: Problem = "hoarding"
BACKLOG: Problem = "too-few-workers"
RETURNS: Problem = "redelivery-loop"


def message_findings(evidence: QueueEvidence, statistics_age: float) -> list[QueueFinding | None]:
    """Return what is happening to the messages."""
    # Many symptoms rest on the queue's counts of deliveries and acknowledgements.
    is_counted = not evidence.has_uncounted_consumers
    symptoms = [loss_symptoms.dropped(evidence), loss_symptoms.rejected(evidence)]
    if is_counted:
        symptoms += [flow_symptoms.redelivered(evidence), worker_symptoms.stranded(evidence)]
    if any(worker.blocked for worker in evidence.now.workers.values()):
        return symptoms
    standstill = flow_symptoms.standstill(evidence) if is_counted else None
    is_circulating = standstill is not None and _is_circulating(evidence)
    symptoms += [
        flow_symptoms.no_workers(evidence),
        standstill if standstill and not is_circulating else worker_symptoms.silent_workers(evidence),
        uneven_symptoms.uneven(evidence, statistics_age),
        flow_symptoms.falling_behind(evidence) if is_counted else None,
        worker_symptoms.republishing(evidence),
        worker_symptoms.prefetched_priorities(evidence),
        flow_symptoms.stopped_arriving(evidence),
    ]
    found = {finding.problem: finding for finding in symptoms if finding}
    if is_circulating:
        _join(found, "rejected" if "rejected" in found else RETURNS, SILENCE)
    _join_symptoms(found, evidence)
    return list(found.values()) if found or not is_counted else [worker_symptoms.long_held(evidence)]


def _join_symptoms(found: Findings, evidence: QueueEvidence) -> None:
    silence = found.get(SILENCE)
    uneven = found.get(UNEVEN)
    if evidence.vanished and RETURNS in found and not found[RETURNS].warning:
        _join(found, "no-workers" if "no-workers" in found else BACKLOG, RETURNS)
    # Workers that keep leaving and coming back are absent in between.
    if (
        RETURNS in found
        and found[RETURNS].warning
        and "no-workers" in found
        and not found["no-workers"].warning
    ):
        _join(found, RETURNS, "no-workers")
    if uneven and (not silence or set(silence.workers) & set(uneven.workers)):
        if silence and not _is_long_task(silence, evidence):
            _join(found, SILENCE, UNEVEN)
        else:
            _join(found, UNEVEN, SILENCE)
    # Whatever holds a queue up gives it a backlog, and leaves it with more than its siblings.
    is_among_queues = uneven is not None and uneven_symptoms.is_among_queues(uneven)
    if is_among_queues and evidence.vanished:
        _join(found, BACKLOG, UNEVEN)
    obstacles: tuple[Problem, ...] = ("no-workers", SILENCE, RETURNS, "rejected", "dropped")
    for problem in obstacles:
        if problem in found and (found[problem].warning or problem == "no-workers"):
            _join(found, problem, BACKLOG)
            if is_among_queues:
                _join(found, problem, UNEVEN)
    has_spare = any(reading.held_by(name) <= 1 for reading in evidence.window for name in reading.workers)
    if not evidence.now.ready:
        _join(found, SILENCE, BACKLOG)
    if is_among_queues or (has_spare and not evidence.now.ready):
        _join(found, UNEVEN, BACKLOG)
    if BACKLOG in found and UNEVEN not in found and uneven_symptoms.is_among_single_active(found[BACKLOG]):
        found[UNEVEN] = uneven_symptoms.as_uneven(found.pop(BACKLOG), evidence)


def _join(found: Findings, problem: Problem, effect: Problem) -> None:
    """If there is a finding about the problem, make it cover the effect, whether that shows now or did earlier."""
    if problem not in found:
        return
    root = replace(found[problem], covers=tuple(dict.fromkeys((*found[problem].covers, effect))))
    if symptom := found.pop(effect, None):
        # Sharing the load better helps, whatever made it uneven.
        possible = (*root.causes[: MAX_CAUSES - 1], symptom.causes[0]) if effect == UNEVEN else root.causes
        root = replace(
            root,
            evidence=f"{root.evidence} {symptom.title}.",
            causes=causes.best(*possible),
            # A scheduled job's backlog grows as it should while the job is away.
            warning=root.warning or (symptom.warning and problem != "no-workers"),
        )
    found[problem] = root


def _is_long_task(silence: QueueFinding, evidence: QueueEvidence) -> bool:
    """Return True if the silent workers kept up until a short while ago, and their messages have piled up since."""
    before = evidence.since(silence.size + MAX_LAG)
    kept_up = {
        name
        for reading in before
        for name, worker in reading.workers.items()
        if worker.has_acknowledged and reading.held_by(name) <= 1
    }
    return not silence.warning and silence.size < SUSTAINED and kept_up.issuperset(silence.workers)


def in_hindsight(finding: QueueFinding, readings: Sequence[QueueReading]) -> QueueFinding:
    """Return a finding that has ended without the causes that the readings since then contradict."""
    if finding.last_seen is None:
        return finding
    later = [reading for reading in readings if reading.time >= finding.last_seen]
    publishes = {reading.queue.published for reading in later if reading.queue}
    if finding.problem == "stopped-arriving" and len(publishes) > 1:
        return replace(finding, causes=())
    if causes.SKIPPED_ACK not in finding.causes:
        return finding
    workers = throughout(later)
    names = finding.workers or later[0].workers
    if not names or not all(has_drained(workers.get(name, ())) for name in names):
        return finding
    # The workers have acknowledged what they held. A task that outlasted a warning was still too long.
    contradicted = [causes.SKIPPED_ACK] if finding.warning else [causes.SKIPPED_ACK, causes.HANGS]
    return replace(finding, causes=tuple(cause for cause in finding.causes if cause not in contradicted))


def _is_circulating(evidence: QueueEvidence) -> bool:
    """Return True if workers have lately been getting messages without holding more, so they're letting some go."""
    recent = evidence.since(max(MAX_LAG, evidence.pauses[-1] / 2))
    earlier = queue_counts(recent[0])
    now = queue_counts(recent[-1])
    return now.delivered - earlier.delivered > 2 * max(0, now.unacknowledged - earlier.unacknowledged)
