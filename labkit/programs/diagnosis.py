"""Explain what is wrong with a broken program, from what it printed and from what the probe inside it reported.

A mistake is only named when there is evidence of it. Time alone is never evidence, because a task can take any time.
The script's code is only used to rule things out, such as a later ack.
The probe is ``labkit.programs.probe.sitecustomize``.
"""

from __future__ import annotations

import ast
import functools
import os
import re
import sys
from collections.abc import Mapping
from pathlib import Path
from typing import NamedTuple

from labkit.base.log import ignoring
from labkit.brokers.guest_password import login_advice
from labkit.clients.connection_classes import blocking_advice
from labkit.programs.callback_code import ANSWERS, CallbackCode, without_unused_functions
from labkit.programs.mismatched_declaration import mismatch_advice
from labkit.programs.probe import sitecustomize
from labkit.programs.probe_reports import ProbeReports, Report
from labkit.programs.tracebacks import Traceback, last_traceback

SYNTAX_ERRORS = ("SyntaxError", "IndentationError", "TabError")
_MISSING_QUEUE = re.compile(r"NOT_FOUND - no queue '(.*?)' in vhost")
# RabbitMQ closes a connection with these after it has accepted the login
_REFUSED_COMMAND = re.compile(
    r"NOT_IMPLEMENTED|COMMAND_INVALID|INTERNAL_ERROR|CHANNEL_ERROR|reuse consumer tag"
)
_RECEIVES = re.compile(r"consume\b|basic_get")
_DISPATCHES = re.compile(r"start_consuming|process_data_events|(?<!time)\.sleep\b|\.consume\(")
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
    """One running copy of a Python script with the probe inside. ``queue`` is where it should subscribe, if known.

    Attributes:
        shows_work: True if the probe reports every delivery, and a task is over when its callback returns.
    """

    def __init__(self, script: Path, report_file: Path, queue: str | None, *, tapped: bool) -> None:
        self.name = script.name
        self.reports = ProbeReports(report_file)
        self._queue = queue
        self._report_count = -1
        self._diagnosis: Diagnosis | None = None
        self._source = script.read_text(encoding="utf-8-sig", errors="replace")
        self._tree = ast.Module([], [])
        with ignoring(SyntaxError, ValueError):  # Python itself reports it when the program starts
            self._tree = without_unused_functions(ast.parse(self._source))
        self.code = CallbackCode(self._tree)
        # A helper module may subscribe too, or hand a task to a thread.
        packages = _imported_packages(self._tree)
        has_helpers = any(path.stem in packages for path in script.absolute().parent.iterdir())
        self.shows_work = tapped and self.code.shows_work and not has_helpers

    def environment(self, variables: Mapping[str, str]) -> dict[str, str]:
        """Return the environment ``variables`` plus those that load the probe."""
        folders = [str(Path(sitecustomize.__file__).resolve().parent), variables.get("PYTHONPATH", "")]
        return {
            **variables,
            "PYTHONPATH": os.pathsep.join(filter(None, folders)),
            sitecustomize.REPORT_VARIABLE: str(self.reports.file),
            sitecustomize.WORK_VARIABLE: "1" if self.shows_work else "",
        }

    @functools.cached_property
    def _code_text(self) -> str:
        return ast.unparse(self._tree)  # without comments

    @property
    def polls(self) -> bool:
        """True if the script has called ``basic_get``, and has never subscribed."""
        self.reports.read()
        return "polled" in self.reports.first and not self.reports.queues

    @property
    def hands_off(self) -> bool:
        """True if a callback has been seen to leave its message's work to other code or a later call."""
        reports = self.reports.first
        returns_at_once = "returned after auto-ack" in reports and "slow call" not in reports
        return self.code.hands_off and ("late answer" in reports or returns_at_once)

    @functools.cached_property
    def _is_self_contained(self) -> bool:
        return _imported_packages(self._tree) <= {"pika", *sys.stdlib_module_names}

    @functools.cached_property
    def strings(self) -> str | None:
        """The script's string literals, one per line; None if it has helper modules, which may print anything."""
        if not self._is_self_contained:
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
        count = len(reports) + len(self.reports.queues)
        # This is polled, and reading the code takes a while.
        if count != self._report_count:
            self._report_count = count
            self._diagnosis = self._explain(reports)
        return self._diagnosis

    def _explain(self, reports: Mapping[str, Report]) -> Diagnosis | None:
        if (report := reports.get("missing queue")) and self._queue not in (None, report["queue"]):
            return _missing_queue(self.name, report["queue"], self._queue, self._quote(report))
        if report := reports.get("exception"):
            return self._exception(report)
        if (report := reports.get("crash")) and (traceback := last_traceback(report["traceback"])):
            return _crash(self.name, traceback)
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
        if (report := reports.get("unanswered")) and not self._may_answer_later(report["function"]):
            return self.forgotten_ack()
        if report := reports.get("subscribed"):
            return self._wrong_subscription(report)
        if (
            self._queue
            and self._tree.body
            and self._is_self_contained
            and not _RECEIVES.search(self._code_text)
        ):
            return Diagnosis(
                f"{self.name} never subscribes to a queue.",
                f"Call channel.basic_consume({self._queue!r}, work) before the program starts waiting.",
            )
        if self._queue and (prompt := self._prompt_before_subscribing()):
            return Diagnosis(
                f"{self.name} waits for input before it subscribes, so it never receives a message.",
                f"Move this line below basic_consume:{self._quote({'file': self.name, 'line': prompt})}",
            )
        return None

    def forgotten_ack(self) -> Diagnosis:
        """Return the diagnosis for a script whose probe has reported an unanswered message."""
        function = self.reports.first["unanswered"]["function"]
        callback = f"{function}()" if function.isidentifier() else "its callback"
        return Diagnosis(
            f"{self.name} returned from {callback} without acknowledging a message.",
            "RabbitMQ keeps a message until the worker calls channel.basic_ack(method.delivery_tag), and"
            " requeues it if the worker disconnects first.",
        )

    def _prompt_before_subscribing(self) -> int:
        """Return the line of a top-level ``input()`` that comes before every subscription, or 0 if there is none."""
        for statement in self._tree.body:
            code = ast.unparse(statement)
            if _RECEIVES.search(code) or not self._is_self_contained:
                break
            if code.startswith("input("):
                return statement.lineno
        return 0

    def _exception(self, report: Report) -> Diagnosis:
        traceback = last_traceback(report["traceback"]) or Traceback("an exception", report["traceback"])
        consequence = " before acknowledging the message" if report["held"] else ""
        what = f"{self.name} raised {traceback.short_name} in {report['function']}(){consequence}."
        return Diagnosis(what, with_advice(traceback))

    def _wrong_subscription(self, report: Report) -> Diagnosis | None:
        if self._queue not in (None, *self.reports.queues) and self._subscribes_once():
            return Diagnosis(
                f"{self.name} consumes from the queue {report['queue']!r}, but this experiment uses"
                f" {self._queue!r}.",
                f"It subscribed here:{self._quote(report)}",
            )
        if report["function"] and report["is_coroutine"]:
            return Diagnosis(
                f"{self.name} defines {report['function']}() with async def, but pika never awaits a callback.",
                "None of the function's code runs. Remove the word async, or use an asyncio client such as aio-pika.",
            )
        if report["blocking"] and self._is_self_contained and not _DISPATCHES.search(self._code_text):
            return Diagnosis(
                f"{self.name} uses a BlockingConnection, but never calls channel.start_consuming().",
                "A BlockingConnection has no background thread, so it needs that call to run your callback.",
            )
        return None

    def _subscribes_once(self) -> bool:
        """Return True unless the script has several subscriptions, or one in code that it may run for each queue."""
        blocks = (
            node
            for node in ast.walk(self._tree)
            if isinstance(node, ast.For | ast.ListComp | ast.FunctionDef)
        )
        varies = any(re.search(r"basic_consume\((?!(queue=)?')", ast.unparse(block)) for block in blocks)
        return self._code_text.count("basic_consume(") == 1 and not varies

    def _may_answer_later(self, function: str) -> bool:
        """Return True if a message can still be acknowledged after its callback has returned.

        That is how batched acks and thread pools work. It's ruled out if the script has no helper modules and its only
        acks are direct calls in the callback, each for the callback's own message.
        """
        callback = self._function(function)
        if callback is None or not self._is_self_contained:
            return True
        scopes = (ast.FunctionDef, ast.Lambda)
        inner_scopes = [node for node in ast.walk(callback) if isinstance(node, scopes) and node != callback]
        deferred = {node for scope in inner_scopes for node in ast.walk(scope)}
        harmless: set[ast.AST] = set()
        for node in set(ast.walk(callback)) - deferred:
            if isinstance(node, ast.Expr):  # ``channel.basic_ack`` without parentheses does nothing
                harmless.add(node.value)
            elif isinstance(node, ast.Call) and _answers_own_message(node):
                harmless.add(node.func)
        return any(_is_answer(node) and node not in harmless for node in ast.walk(self._tree))

    def _function(self, name: str) -> ast.FunctionDef | None:
        functions = (node for node in ast.walk(self._tree) if isinstance(node, ast.FunctionDef))
        return next((function for function in functions if function.name == name), None)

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


def _is_answer(node: ast.AST) -> bool:
    return isinstance(node, ast.Attribute) and node.attr in ANSWERS


def _answers_own_message(call: ast.Call) -> bool:
    """Return True for a call like ``basic_ack(method.delivery_tag)``, without ``multiple``."""
    code = ast.unparse(call)
    may_be_multiple = "multiple" in code or (len(call.args) > 1 and "basic_reject" not in code)
    return _is_answer(call.func) and ".delivery_tag" in code and not may_be_multiple


def _imported_packages(tree: ast.AST) -> set[str]:
    modules = []
    for node in ast.walk(tree):
        if isinstance(node, ast.Import):
            modules += [alias.name for alias in node.names]
        elif isinstance(node, ast.ImportFrom):
            modules.append(node.module or "")
    return {module.partition(".")[0] for module in modules}


def _crash(name: str, traceback: Traceback) -> Diagnosis:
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
    return _crash(name, traceback)
