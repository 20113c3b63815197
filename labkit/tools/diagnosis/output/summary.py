"""Describe a watch in words and tables, the answer first. ``rendering`` turns these into text or HTML."""

import shlex
from collections import Counter
from collections.abc import Sequence
from typing import NamedTuple, get_args

from labkit.base.words import called, natural, plural, some
from labkit.loads.load import Load
from labkit.tools.diagnosis.measuring.balance import MessageBalance
from labkit.tools.diagnosis.measuring.evidence import QueueEvidence, whole_seconds
from labkit.tools.diagnosis.measuring.readings import WorkerReading, one_line
from labkit.tools.diagnosis.queue_watch import DELETED, QueueWatch, clients_of
from labkit.tools.diagnosis.sampler import QueueSampler
from labkit.tools.diagnosis.symptoms.diagnosis import NOT_COUNTED, Health
from labkit.tools.diagnosis.symptoms.findings import SHARED_PROBLEMS, QueueFinding, importance
from labkit.tools.diagnosis.symptoms.uneven_symptoms import in_words, is_among_single_active

WORKER_HEADS = ("Worker", "Unacked", "Prefetch", "Delivered", "Acked", "Redelivered")
QUEUE_HEADS = ("Queue", "State", "Workers", "Ready", "Unacked", "Published", "Acked")
STATES: dict[Health, str] = {
    "warning": "warning",
    "unsure": "inconclusive",
    "unchecked": "not checked",
    "healthy": "healthy",
    "delaying": "delay queue",
    "idle": "idle",
}
MARKERS = {"warning": "[!] ", "unsure": "[?] "}
NEEDS_ATTENTION = ("warning", "unsure")
MAX_ROWS = 20  # workers, or queues that need no attention
MAX_QUEUE_ROWS = 100  # if they all have a warning
MAX_DETAILED = 10  # queues whose findings, balance and workers are shown in full
MAX_NAME_LENGTH = 40  # characters
MAX_LISTED = 3  # in a note


class Heading(NamedTuple):
    """The start of the section about a queue."""

    text: str


class Table(NamedTuple):
    """Rows of cells. The first column has names, and the others are aligned on the right."""

    heads: Sequence[str]
    rows: Sequence[Sequence[str]]
    watch: QueueWatch | None = None  # if the rows are its workers
    workers: Sequence[str] = ()  # their full names


Block = Heading | Table | QueueFinding | str


def introduction(sampler: QueueSampler) -> str:
    """Return what is being watched, and how old its numbers are."""
    api = sampler.api
    reader = sampler.reader
    what = "the chosen queues" if reader.names else "every queue"
    if reader.is_single:
        what = f"queue {reader.exact[0]!r}"
    where = "" if reader.vhost is None else f" in the virtual host {api.vhost!r}"
    lag = "up to 10 s" if sampler.has_slow_statistics else "1 to 2 s"
    return (
        f"Watching {what}{where} at {api.url}. The API's numbers lag by {lag}, and the totals count from the start of"
        " this watch."
    )


def label(watch: QueueWatch, sampler: QueueSampler) -> str:
    """Return the queue's name, with its virtual host if that isn't implied."""
    is_implied = sampler.reader.vhost is not None or watch.vhost == "/"
    return one_line(watch.queue if is_implied else f"{watch.queue} in {watch.vhost}")


def by_urgency(sampler: QueueSampler) -> list[QueueWatch]:
    """Return the watches, those that need attention first."""

    def urgency(watch: QueueWatch) -> tuple[object, ...]:
        findings = own_findings(watch)
        worst = [importance(finding) for finding in findings[:1] if not finding.is_over]
        return get_args(Health).index(watch.verdict.health), not worst, worst, natural(label(watch, sampler))

    # Clients create and delete reply queues all the time.
    watches = [
        watch
        for watch in sampler.watches.values()
        if watch.problem != DELETED or watch.findings or watch.queue in sampler.reader.exact
    ]
    return sorted(watches, key=urgency)


def own_findings(watch: QueueWatch) -> list[QueueFinding]:
    """Return the findings that are about this queue, rather than its broker or its virtual host."""
    return [finding for finding in watch.findings if finding.problem not in SHARED_PROBLEMS]


def spans_queues(finding: QueueFinding) -> bool:
    """Return True if each of a worker's queues has this same finding."""
    return finding.problem == "hoarding" and is_among_single_active(finding)


def _joint_findings(watches: Sequence[QueueWatch]) -> list[QueueFinding]:
    """Return each finding that spans a worker's queues once."""
    findings: dict[tuple[str, tuple[str, ...]], QueueFinding] = {}
    for watch in watches:
        for finding in filter(spans_queues, watch.findings):
            key = (watch.vhost, finding.workers)
            findings[key] = min(findings.get(key, finding), finding, key=importance)
    return sorted(findings.values(), key=importance)


def _separate_findings(watch: QueueWatch) -> list[QueueFinding]:
    """Return the findings that a report on several queues lists under this one."""
    return [finding for finding in own_findings(watch) if not spans_queues(finding)]


def shared_findings(sampler: QueueSampler) -> list[QueueFinding]:
    """Return each finding about the broker or a virtual host once."""
    findings: dict[tuple[str, str], QueueFinding] = {}
    for watch in sampler.watches.values():
        for finding in watch.findings:
            if finding.problem in SHARED_PROBLEMS:
                key = (finding.problem, watch.vhost if finding.problem == "unroutable" else "")
                findings[key] = min(findings.get(key, finding), finding, key=importance)
    return sorted(findings.values(), key=importance)


def blocks(sampler: QueueSampler, max_rows: int = MAX_ROWS) -> list[Block]:
    """Return the report on a watch as it stands."""
    if sampler.reader.is_single:
        watch = sampler.watch
        return [status(sampler), *queue_blocks(watch, watch.findings, max_rows), *notes(sampler)]
    watches = by_urgency(sampler)
    urgent = [watch for watch in watches if watch.verdict.health in NEEDS_ATTENTION]
    with_findings = [watch for watch in urgent if any(not each.is_over for each in _separate_findings(watch))]
    warnings = sum(watch.verdict.health == "warning" for watch in watches)
    shown = watches[: max(min(warnings, MAX_QUEUE_ROWS), max_rows)]
    shared = shared_findings(sampler)
    report: list[Block] = [status(sampler), *(finding for finding in shared if finding.warning)]
    report += _joint_findings(watches)
    if shown:
        report.append(Table(QUEUE_HEADS, [_queue_row(watch, sampler) for watch in shown]))
    if len(shown) < len(watches):
        report.append(f"The table shows the {len(shown):,} most urgent of {len(watches):,} queues.")
    report += [finding for finding in shared if not finding.warning]
    in_use = [watch for watch in watches if watch in with_findings or not _is_incidental(watch)]
    examples = {watch for group in _by_problem(with_findings) for watch in group[:MAX_LISTED]}
    detailed = [watch for watch in with_findings if watch in examples][:MAX_DETAILED]
    for watch in in_use if len(in_use) <= MAX_LISTED else detailed:
        report += [Heading(label(watch, sampler)), *queue_blocks(watch, _separate_findings(watch), max_rows)]
    if others := [watch for watch in with_findings if watch not in detailed]:
        report.append(Heading("More findings"))
        for first, *similar in _by_problem(others):
            names = some([label(watch, sampler) for watch in similar], MAX_LISTED)
            report.append(
                f"{label(first, sampler)}: {_separate_findings(first)[0].sentence}"
                + (names and f" Similar: {names}.")
            )
        report.append("For their details, choose these queues with --queue, or use --json.")
    return report + notes(sampler)


def status(sampler: QueueSampler) -> str:
    """Return one line on the state of the queue, or of all queues."""
    after = f"After {whole_seconds(sampler.seconds)}"
    if sampler.failure:
        return f"{after}: no data. {sampler.failure.what}"
    if not sampler.reader.is_single:
        counts = Counter(watch.verdict.health for watch in by_urgency(sampler))
        parts = [f"{STATES[health]}: {counts[health]:,}" for health in STATES if counts[health]]
        text = f"{after}: {plural(counts.total(), 'queue')}" + (f" ({', '.join(parts)})" if parts else "")
        shared = sum(not finding.is_over for finding in shared_findings(sampler))
        return text + (
            f", and {plural(shared, 'finding')} about the broker or a virtual host." if shared else "."
        )
    watch = sampler.watch
    if not watch.readings:
        return f"{after}: no data. {watch.problem}"
    now = watch.readings[-1]
    workers = plural(len(now.workers), "worker")
    if now.queue is None or not now.queue.reported:
        return f"{after}: {workers}."
    return f"{after}: {workers}, {now.queue.ready:,} ready, {now.queue.unacknowledged:,} unacknowledged."


def verdict_text(watch: QueueWatch) -> str:
    """Return the verdict, after a word or two that sum it up unless it's a finding."""
    health, sentence = watch.verdict
    if any(sentence == finding.sentence for finding in watch.findings):
        return sentence
    return f"{STATES[health].capitalize()}. {sentence}"


def queue_blocks(
    watch: QueueWatch, findings: Sequence[QueueFinding], max_rows: int = MAX_ROWS
) -> list[Block]:
    """Return the verdict, the findings, the balance and the workers of one queue."""
    now = watch.readings[-1] if watch.readings else None
    report: list[Block] = [*findings]
    stated = [*findings, *filter(spans_queues, watch.findings)]
    if not any(watch.verdict.sentence == finding.sentence for finding in stated):
        report.insert(0, verdict_text(watch))
    is_stream = bool(now and now.queue and now.queue.type == "stream")
    is_reported = any(each.problem == "hoarding" and each.last_seen is None for each in findings)
    uneven = None if is_stream or is_reported else watch.uneven_load
    if uneven and (measured := in_words(uneven, watch.readings)):
        report.append(f"{measured}.")
    is_shared = any(is_shared for _, is_shared in clients_of(watch).values())
    if watch.balance and not is_stream:
        report += _balance_blocks(watch.balance, is_shared=is_shared)
    loads = list(watch.workers.values())
    if len(loads) > max_rows:
        loads.sort(key=lambda load: (load.stale, -load.unacknowledged, -load.delivered))
    evidence = QueueEvidence(watch.readings) if watch.readings else None
    rows = [_worker_row(load, evidence) for load in loads[:max_rows]]
    if rows:
        report.append(Table(WORKER_HEADS, rows, watch, [load.worker for load in loads[:max_rows]]))
    if len(loads) > max_rows:
        report.append(f"The table shows the busiest {max_rows} of {len(loads):,} workers.")
    if any(row[2] == "unknown" for row in rows):
        report.append(
            "This version of RabbitMQ doesn't report a prefetch limit that is set for a whole channel."
        )
    if now and any(worker.shared for worker in now.workers.values()):
        report.append(
            "* This worker consumes from several queues on one channel. RabbitMQ counts by channel, so its counts"
            " include the other queues and can't be separated. Its prefetch count is for this queue alone."
        )
    if now and now.unlisted:
        report.append(
            f"The API has no numbers for {now.unlisted:,} of {plural(now.consumers, 'consumer')}. Such consumers have"
            " only just subscribed, belong to another user, or use another protocol than AMQP 0-9-1."
        )
    if watch.gaps:
        periods = [f"from {whole_seconds(start)} to {whole_seconds(end)}" for start, end in watch.gaps]
        report.append(f"There is no data {some(periods, MAX_LISTED)}, so the workers' totals may be too low.")
    return report


def notes(sampler: QueueSampler) -> list[str]:
    """Return what the user's permissions or the consumers' protocols keep the watch from checking."""
    user = sampler.api.username
    sentences = []
    uncounted = [
        repr(label(watch, sampler))
        for watch in sampler.watches.values()
        if watch.readings and QueueEvidence(watch.readings).has_uncounted_consumers
    ]
    if uncounted and not (sampler.reader.is_single and sampler.watch.verdict.health == "unchecked"):
        sentences.append(f"The balance can't be checked for {some(uncounted, MAX_LISTED)}. {NOT_COUNTED}.")
    if not sampler.reader.access.is_monitor:
        sentences.append(f"User {user} needs the 'monitoring' tag to see alarms and other users' channels.")
    if hidden := sampler.reader.hidden:
        grant = shlex.join(["rabbitmqctl", "set_permissions", "-p", hidden[0], user, "^$", "^$", "^$"])
        sentences.append(
            f"User {user} has no permissions in {some(list(map(repr, hidden)), MAX_LISTED)}, so RabbitMQ hides the"
            f" queues there, and shows only their workers. This shows them, but no message: {grant}"
        )
    return sentences


def _balance_blocks(balance: MessageBalance, *, is_shared: bool) -> list[Block]:
    """Return the balance, compared with the workers' counts unless those are shared with other queues."""
    left = balance.left_otherwise
    rows = [
        ["Ready or held at the start", f"{balance.start:,}", ""],
        ["+ published", f"{balance.published:,}", ""],
    ]
    if balance.arrived_otherwise:
        rows.append(
            ["+ arrived in another way", f"{balance.arrived_otherwise:,}", f"±{balance.uncounted.margin:,}"]
        )
    rows.append(["- acknowledged", f"{balance.acknowledged:,}", ""])
    if balance.automatic:
        rows.append(["- acknowledged automatically", f"{balance.automatic:,}", ""])
    name = "- left in another way" if left.is_likely else "- unexplained, within the lag"
    rows.append([name, f"{left.value:,}", f"±{left.margin:,}"])
    rows.append(["= ready or held at the end", f"{balance.ready + balance.held:,}", ""])
    text = f"Returned and redelivered: {balance.redelivered:,}."
    own = (balance.workers_acknowledged, balance.workers_held)
    if not is_shared and own != (balance.acknowledged, balance.held):
        text += (
            f" The listed workers report {plural(own[0], 'acknowledgement')} and {own[1]:,} held, while the queue"
            f" reports {balance.acknowledged:,} and {balance.held:,}. The two are sampled at different times, and"
            " clients that poll or stay only briefly aren't listed."
        )
    elif not is_shared and any(own):
        text += " The listed workers' counts add up to the queue's."
    return [Table((f"Balance over {whole_seconds(balance.seconds)}", "Messages", "Lag"), rows), text]


def _by_problem(watches: Sequence[QueueWatch]) -> list[list[QueueWatch]]:
    """Group the watches by their top finding and its most likely cause, keeping their order."""
    groups: dict[tuple[str, bool, str], list[QueueWatch]] = {}
    for watch in watches:
        finding = _separate_findings(watch)[0]
        groups.setdefault((finding.problem, finding.warning, finding.causes[0].check), []).append(watch)
    return list(groups.values())


def _is_incidental(watch: QueueWatch) -> bool:
    """Return True if it's a temporary queue, or one that nothing uses."""
    now = watch.readings[-1] if watch.readings else None
    if now is None or (now.queue and now.queue.private):
        return True
    return watch.verdict.health == "idle" and not now.consumers


def _queue_row(watch: QueueWatch, sampler: QueueSampler) -> list[str]:
    balance = watch.balance
    health = watch.verdict.health
    workers = f"{len(watch.readings[-1].workers):,}" if watch.readings else "?"
    counts = [balance.ready, balance.held, balance.published, balance.finished] if balance else []
    cells = [f"{count:,}" for count in counts] or ["?"] * 4
    queue = watch.readings[-1].queue if watch.readings else None
    if not balance and queue and queue.reported:
        cells[:2] = f"{queue.ready:,}", f"{queue.unacknowledged:,}"
    return [label(watch, sampler), MARKERS.get(health, "") + STATES[health], workers, *cells]


def _worker_row(load: Load, evidence: QueueEvidence | None) -> list[str]:
    name = called(load.worker, MAX_NAME_LENGTH)
    totals = [f"{load.delivered:,}", f"{load.acknowledged:,}", f"{load.redelivered:,}"]
    worker = evidence.now.workers.get(load.worker) if evidence else None
    if worker is None or evidence is None:
        return [name, "gone" if load.stale else "?", "", *totals]
    if worker.shared:
        name += " *"
    if worker.standby:
        name += " (standby)" if worker.subscribed else " (canceled)"
    if worker.automatic and not load.unacknowledged:
        return [name, "auto", "", totals[0], "auto", totals[2]]
    if load.late:
        return [name, "?", _prefetch(worker, evidence), *(totals if load.delivered else "???")]
    return [name, f"{load.unacknowledged:,}", _prefetch(worker, evidence), *totals]


def _prefetch(worker: WorkerReading, evidence: QueueEvidence) -> str:
    if worker.load.prefetch or not worker.subscribed:
        return f"{worker.load.prefetch:,}" if worker.subscribed else ""
    return "none" if evidence.has_no_limit(worker) or worker.automatic else "unknown"
