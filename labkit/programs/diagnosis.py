"""Explain what is wrong with a broken program, from what it printed and from what the probe inside it reported.

A mistake is only named when there is evidence of it. Time alone is never evidence, because a task can take any time.
"""

import ast
import functools
import math
import os
import re
import sys
import time
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import NamedTuple

from labkit.base.log import ignoring
from labkit.brokers.guest_password import login_advice
from labkit.clients.connection_classes import blocking_advice
from labkit.programs.callback_code import CallbackCode
from labkit.programs.mismatched_declaration import mismatch_advice
from labkit.programs.probe import sitecustomize
from labkit.programs.probe.threads import Activity
from labkit.programs.probe_reports import ProbeReports, Report
from labkit.programs.tracebacks import Traceback, last_traceback

# Seconds for which a program may move on from its messages before the lab mentions the ack
FIRST_ACK_TIME = 3.0
ACK_ADVICE = (
    "RabbitMQ keeps a message until the worker calls channel.basic_ack(method.delivery_tag), and requeues it if the"
    " worker disconnects first."
)
SYNTAX_ERRORS = ("SyntaxError", "IndentationError", "TabError")
_MISSING_QUEUE = re.compile(r"NOT_FOUND - no queue '(.*?)' in vhost")
# RabbitMQ closes a connection with these after it has accepted the login
_REFUSED_COMMAND = re.compile(
    r"NOT_IMPLEMENTED|COMMAND_INVALID|INTERNAL_ERROR|CHANNEL_ERROR|reuse consumer tag"
)
_CONNECTION_ERRORS = re.compile(r"Connection|Connector|Probable|Authentication|Incompatible|gaierror")
_CONNECTION_WORDS = re.compile(
    r"ECONNREFUSED|ACCESS.REFUSED|NOT.ALLOWED|connection refused|ConnectException|AMQPConnectionError"
    r"|(could not|couldn't|cannot|can't|failed to|unable to) (connect|establish)",
    re.IGNORECASE,
)


class Diagnosis(NamedTuple):
    """What is wrong with a program, and the evidence or the fix. Only a ``fatal`` finding ends a wait."""

    what: str
    do: str
    fatal: bool = True


class ProbedScript:
    """One running copy of a Python script with the probe inside. ``queue`` is where it should subscribe, if known."""

    def __init__(self, script: Path, report_file: Path, queue: str | None, *, tapped: bool) -> None:
        self.name = script.name
        self.reports = ProbeReports(report_file)
        self.queue = queue
        self.is_tapped = tapped
        self._evidence: object = None
        self._diagnosis: Diagnosis | None = None
        self._source = script.read_text(encoding="utf-8-sig", errors="replace")
        self._tree = ast.Module([], [])
        with ignoring(SyntaxError, ValueError):  # Python itself reports it when the program starts
            self._tree = ast.parse(self._source)
        self.code = CallbackCode(self._tree)

    def environment(self, variables: Mapping[str, str]) -> dict[str, str]:
        """Return the environment ``variables`` plus those that load the probe."""
        folders = [str(Path(sitecustomize.__file__).resolve().parent), variables.get("PYTHONPATH", "")]
        return {
            **variables,
            "PYTHONPATH": os.pathsep.join(filter(None, folders)),
            sitecustomize.REPORT_VARIABLE: str(self.reports.file),
            sitecustomize.WORK_VARIABLE: "1" if self.is_tapped else "",
        }

    @property
    def shows_work(self) -> bool:
        """True if the probe reports the program's deliveries, and a task is over when its callback returns."""
        self.reports.read()
        return (
            self.is_tapped and "subscribed" in self.reports.first and "handed off" not in self.reports.first
        )

    @property
    def has_begun(self) -> bool:
        """True if the script has got to work: RabbitMQ has accepted its request for messages, or it has published."""
        self.reports.read()
        return "receiving" in self.reports.first or "published" in self.reports.first

    @property
    def is_blocking(self) -> bool:
        """True if the script has passed a callback to a channel of a ``BlockingConnection``."""
        return bool(self.reports.first.get("subscribed", {}).get("adapter") == "blocking_connection")

    @property
    def polls(self) -> bool:
        """True if the script has called ``basic_get``, and has never subscribed."""
        self.reports.read()
        return "polled" in self.reports.first and not self.reports.queues

    @functools.cached_property
    def strings(self) -> str | None:
        """The script's string literals, one per line; None if it has helper modules, which may print anything."""
        if not _imported_packages(self._tree) <= {"pika", *sys.stdlib_module_names}:
            return None
        return "\n".join(str(node.value) for node in ast.walk(self._tree) if isinstance(node, ast.Constant))

    def position(self) -> str:
        """Return the lines that the script is running, each on a new line; "" if the probe hasn't said."""
        self.reports.read()
        return "".join(self._quote({"file": self.name, "line": line}) for line in self.reports.lines)

    def diagnose(self) -> Diagnosis | None:
        """Return the script's mistake, or None if there is no evidence of one so far."""
        self.reports.read()
        reports = self.reports.first.copy()
        evidence = (len(reports), len(self.reports.queues), self.reports.idle, self.reports.unanswered)
        # This is polled, and reading a traceback takes a while.
        if evidence != self._evidence:
            self._evidence = evidence
            self._diagnosis = self._explain(reports)
        return self._diagnosis

    def remarks(self) -> Iterator[Diagnosis]:
        """Yield what is worth a warning, although the script may yet finish its tasks."""
        reports = self.reports.first
        if report := reports.get("buffer full"):
            yield Diagnosis(
                f"{self.name} has filled pika's buffer of {report['size']:,} deliveries.",
                "While the buffer is full, pika sends neither acks nor heartbeats. Set a lower limit before you"
                " subscribe, as in channel.basic_qos(prefetch_count=1). It has no effect with auto_ack=True.",
            )
        moved_on_at = reports.get("unanswered", {}).get("time", math.inf)
        if "answer" not in reports and time.time() - moved_on_at > FIRST_ACK_TIME and not self.diagnose():
            yield self._missing_ack()

    def _missing_ack(self) -> Diagnosis:
        return Diagnosis(f"{self.name} has moved on from a message without acknowledging it.", ACK_ADVICE)

    def _explain(self, reports: Mapping[str, Report]) -> Diagnosis | None:
        if (report := reports.get("missing queue")) and self.queue not in (None, report["queue"]):
            return _missing_queue(self.name, report["queue"], self.queue, self._quote(report))
        if report := reports.get("exception"):
            return self._exception(report)
        if (report := reports.get("crash")) and (traceback := last_traceback(report["traceback"])):
            return crashed(self.name, traceback)
        if (report := reports.get("thread crash")) and (traceback := last_traceback(report["traceback"])):
            return crashed(f"A thread of {self.name}", traceback)
        if report := reports.get("bug in pool"):
            return self._failure_in_pool(report)
        if report := reports.get("other process"):
            return Diagnosis(
                f"{self.name} uses its connection in a child process, but an ack can't come from another process.",
                "A child process only has a copy of the connection. Acknowledge in the parent, after the child has"
                f" finished, or use a thread instead.{self._quote(report)}",
            )
        if (report := reports.get("caught typo")) and (traceback := last_traceback(report["traceback"])):
            what = f"{self.name} raised {traceback.short_name}, which its except clause treated as a failed task."
            return Diagnosis(what, traceback.text)
        if report := reports.get("bad tag"):
            return Diagnosis(
                f"{self.name} calls {report['call']} without a valid delivery tag.",
                f"Pass the message's delivery tag: channel.{report['call']}(method.delivery_tag)."
                f"{self._quote(report)}",
            )
        if report := reports.get("answer after auto-ack"):
            return Diagnosis(
                f"{self.name} subscribed with auto_ack=True, but also called {report['call']}.",
                f"Each delivery can only be answered once. Remove either auto_ack=True or {report['call']}.",
            )
        if report := reports.get("second answer"):
            return Diagnosis(
                f"{self.name} called {report['second']} for a message that it had already answered.",
                "Each delivery can only be answered once.",
            )
        if (report := reports.get("subscribed")) and report["function"] and report["is_coroutine"]:
            return Diagnosis(
                f"{self.name} defines {report['function']}() with async def, but pika never awaits a callback.",
                "None of the function's code runs. Remove the word async, or use an asyncio client such as aio-pika.",
            )
        return self._explain_idleness(reports) if self.reports.idle else None

    def _explain_idleness(self, reports: Mapping[str, Report]) -> Diagnosis | None:
        """Return why a script whose threads are all waiting won't get any further; None if it only lacks messages."""
        subscription = reports.get("subscribed", {})
        queues = list(self.reports.queues)
        if self.is_blocking and Activity.RECEIVING.value not in self.reports.idle:
            return Diagnosis(
                f"{self.name} uses a BlockingConnection, but is waiting outside of channel.start_consuming().",
                "A BlockingConnection has no background thread, so it needs that call to run your callback.",
            )
        if self.reports.unanswered:
            report = reports.get("error in pool")
            return self._missing_ack() if report is None else self._failure_in_pool(report)
        if self.queue and queues and self.queue not in queues:
            return Diagnosis(
                f"{self.name} consumes from the queue {queues[0]!r}, but this experiment uses {self.queue!r}.",
                f"It subscribed here:{self._quote(subscription)}" if subscription else "",
            )
        if self.queue and not (queues or self.polls) and self.reports.idle == [Activity.WAITING.value]:
            return Diagnosis(
                f"{self.name} is waiting, but hasn't subscribed to a queue.",
                f"Call channel.basic_consume({self.queue!r}, work) before this line:{self.position()}",
            )
        return None

    def _failure_in_pool(self, report: Report) -> Diagnosis:
        traceback = last_traceback(report["traceback"]) or Traceback("an exception", report["traceback"])
        return Diagnosis(
            f"{self.name} raised {traceback.short_name} in a pool.",
            f"{with_advice(traceback)}\n\nA pool doesn't print an exception, but keeps it in the task's future.",
        )

    def _exception(self, report: Report) -> Diagnosis:
        traceback = last_traceback(report["traceback"]) or Traceback("an exception", report["traceback"])
        consequence = " before acknowledging the message" if report["held"] else ""
        what = f"{self.name} raised {traceback.short_name} in {report['function']}(){consequence}."
        if "aborted" in self.reports.first:
            what += " That made pika drop the connection."
        return Diagnosis(what, with_advice(traceback))

    def _quote(self, report: Report) -> str:
        """Return the line of the script that a report is about, on a new line; "" if it's in another file."""
        lines = self._source.splitlines()
        if Path(report["file"]).name != self.name or report["line"] > len(lines):
            return ""
        return f"\n  {self.name}, line {report['line']}: {lines[report['line'] - 1].strip()}"


def with_advice(traceback: Traceback) -> str:
    """Return a traceback's text, followed by the fix if the lab knows it."""
    advice = blocking_advice(traceback.text) or login_advice(traceback.text)
    if "prefetch_size!=0" in traceback.text:
        advice = (
            "The first argument of basic_qos is prefetch_size, a limit in bytes that RabbitMQ doesn't support."
            " Name the argument instead: channel.basic_qos(prefetch_count=1)."
        )
    if re.search(r"positional arguments? but 4 were given", traceback.text):
        advice = "pika always calls the callback with four arguments: channel, method, properties and body."
    advice = mismatch_advice(traceback.text) or advice
    return f"{traceback.text}\n\n{advice}".rstrip()


def _imported_packages(tree: ast.AST) -> set[str]:
    modules = []
    for node in ast.walk(tree):
        if isinstance(node, ast.Import):
            modules += [alias.name for alias in node.names]
        elif isinstance(node, ast.ImportFrom):
            modules.append(node.module or "")
    return {module.partition(".")[0] for module in modules}


def crashed(name: str, traceback: Traceback) -> Diagnosis:
    """Return the diagnosis for a program or a thread that an exception has ended."""
    return Diagnosis(f"{name} crashed with {traceback.short_name}.", with_advice(traceback))


def _missing_queue(name: str, missing: str, expected: str | None, evidence: str) -> Diagnosis:
    if expected in (None, missing):
        fix = "Declare it first with queue_declare."
    else:
        fix = f"This experiment uses the queue {expected!r}."
    return Diagnosis(f"{name} uses the queue {missing!r}, which doesn't exist.", fix + evidence)


def failed_to_connect(output: str) -> bool:
    """Return True if a program's output says that it couldn't connect or log in to a broker."""
    if traceback := last_traceback(output):
        if _REFUSED_COMMAND.search(traceback.text):
            return False
        return bool(_CONNECTION_ERRORS.search(traceback.short_name))
    return bool(_CONNECTION_WORDS.search(output))


def diagnose_output(name: str, output: str, queue: str | None) -> Diagnosis | None:
    """Explain the traceback that the program ``name`` printed before it exited; None if there is no traceback."""
    traceback = last_traceback(output)
    if traceback is None:
        return None
    if traceback.error_name in SYNTAX_ERRORS:
        return Diagnosis(f"{name} has a syntax error.", traceback.text)
    if missing := _MISSING_QUEUE.search(traceback.text):
        return _missing_queue(name, missing[1], queue, f"\n{traceback.text}")
    return crashed(name, traceback)
