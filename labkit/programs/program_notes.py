"""Describe what an experiment's programs did that the ledger has no event for. Their output is never quoted."""

from collections import defaultdict
from collections.abc import Iterator, Mapping

from labkit.base.words import listed, plural
from labkit.ledger import Kind, Ledger
from labkit.programs.diagnosis import ProbedScript
from labkit.programs.probe_reports import Report
from labkit.programs.program import Program
from labkit.programs.tracebacks import last_traceback, without_pika_log
from labkit.programs.work_recorder import WorkRecorder

# Seconds after subscribing in which a program hasn't waited for anything, if it got a message and if it got none
AT_ONCE = 0.05
SOON = 2.0
_NEVER_ACKNOWLEDGED = (
    "{who} waited for more messages without acknowledging what RabbitMQ had already delivered"
)
_KEEP_RUNNING = (
    "`basic_consume` doesn't wait for messages, so it takes a call such as `{call}` to keep {who} running"
)
_FULL_BUFFER = (
    "In {who}, pika's buffer reached its limit of {size} deliveries; while it's full, pika sends neither acks nor"
    " heartbeats, which manual acks with a lower `prefetch_count` would prevent"
)
_REJECTED_BY_PIKA = (
    "The rejections from {who} came from pika itself, which returns the messages in its buffer"
    " when a consumer stops"
)


def program_notes(
    scripts: Mapping[str, tuple[Program, ProbedScript]], work: WorkRecorder, ledger: Ledger
) -> Iterator[str]:
    """Yield sentences for the run's explanation, and add the messages that never left a producer to the ledger.

    ``scripts`` has the probed programs by name.
    """
    if not (scripts or work.results):
        return
    by_note: defaultdict[str, list[str]] = defaultdict(list)
    rejecting = {event.worker for event in ledger.events({Kind.REQUEUED}) if not event.note}
    for name, (program, script) in scripts.items():
        first = script.reports.first
        subscription = ledger.routing.subscriptions.get(name)
        if program.exit_code == 0 and not program.signaled and (note := _reason_for_exit(script)):
            by_note[note].append(name)
        if note := _hidden_error(program, script):
            by_note[note].append(name)
        if script.reports.unanswered and program.state == "running":
            by_note[_NEVER_ACKNOWLEDGED].append(name)
        if report := first.get("buffer full"):
            by_note[_FULL_BUFFER.replace("{size}", f"{report['size']:,}")].append(name)
        if name in rejecting and "consuming" in first and "own rejection" not in first:
            by_note[_REJECTED_BY_PIKA].append(name)
        if "zero prefetch" in first and subscription and not subscription.prefetch:
            by_note["{who} set `prefetch_count=0`, which means no limit"].append(name)
        if "left open" in first and "consuming" not in first:
            yield from _unsent(name, first["left open"], work, ledger)
    for note, names in by_note.items():
        yield note.format(who=listed(names))
    for queue, count in work.results.copy().items():
        yield f"The queue `{queue}` also received {plural(count, 'message')} from the worker program"


def _hidden_error(program: Program, script: ProbedScript) -> str:
    """Return a note on an exception that neither ended the program nor is in the record of a task; or ""."""
    reports = script.reports.first
    for kind in ("thread crash", "bug in pool", "error in pool"):
        if kind in reports and (traceback := last_traceback(reports[kind]["traceback"])):
            place = "thread" if kind == "thread crash" else "pool"
            return f"A {place} in {{who}} raised `{traceback.short_name}`"
    if "exit in thread" in reports:
        return "`sys.exit` didn't end {who}, because pika runs the callback in another thread"
    if script.shows_work or program.exit_code or "receiving" not in reports:
        return ""
    if report := reports.get("ack despite error"):
        return f"{{who}} sent an ack while handling `{report['name']}`"
    if traceback := last_traceback("\n".join(without_pika_log(program.output))):
        return f"{{who}} printed a traceback of `{traceback.short_name}`"
    return ""


def _reason_for_exit(script: ProbedScript) -> str:
    """Return a note on how a worker that has exited by itself could keep running; "" if the probe saw no reason."""
    reports = script.reports.first
    ending = reports.get("exiting")
    if ending is None:
        return ""
    if script.polls and script.queue and ending["found_nothing"]:
        return (
            "For {who}, the last `basic_get` found the queue empty, and that call doesn't wait for a message"
        )
    if ending["seconds"] is None or ending["seconds"] > (AT_ONCE if "called" in reports else SOON):
        return ""
    if reports["subscribed"]["adapter"] == "thread_safe_connection":
        return _KEEP_RUNNING.replace("{call}", "input()")
    if script.is_blocking and "called" not in reports:
        return _KEEP_RUNNING.replace("{call}", "channel.start_consuming()")
    return ""


def _unsent(name: str, report: Report, work: WorkRecorder, ledger: Ledger) -> Iterator[str]:
    calls = report["publishes"]
    seen = work.publishes[report["pid"]]
    # A message from an unidentified process may be this program's.
    if seen >= calls or work.publishes[None]:
        return
    # If the tap saw nothing, the program may have connected to RabbitMQ directly.
    if seen:
        for number in range(seen + 1, calls + 1):
            ledger.record(Kind.UNPUBLISHED, f"{name}-{number}")
    yield (
        f"{name} passed {plural(calls, 'message')} to `basic_publish` and exited without closing its connection;"
        f" the lab saw {f'only {seen:,}' if seen else 'none'} leave the program"
    )
