"""Observe a learner's pika program from the inside, and report its mistakes to the lab.

The broker can't tell a forgotten ack from a long task, and pika hides exceptions in callbacks unless logging is
configured. So the lab makes Python load this module before the program starts. It doesn't change what the program does
or prints. It appends a line of JSON to a file for the first events of each kind, and ``labkit.programs.diagnosis`` decides
what the events mean. It doesn't import labkit, which may not be on the program's path.
"""

from __future__ import annotations

import atexit
import dis
import functools
import importlib.machinery
import importlib.util
import json
import os
import sys
import threading
import time
import traceback
from collections import Counter
from collections.abc import Callable
from pathlib import Path
from types import ModuleType, TracebackType
from typing import Any

import pika
from pika.adapters import blocking_connection, thread_safe_connection

REPORT_VARIABLE = "LABKIT_PROBE_REPORT"
NOT_FOUND = 404
EARLY_EXIT_TIME = 1.0  # seconds after subscribing, within which a worker can't have meant to exit
MAX_TASK_REPORTS = 100_000
MAX_REJECTION_REPORTS = 200
BODY_KEY_LENGTH = 100  # bytes
# No program raises these on purpose.
BUGS = (NameError, AttributeError, TypeError, ImportError)
# Lessons cause these on purpose, by restarting the broker or cutting a connection.
OUTAGES = (pika.exceptions.AMQPError, ConnectionError)


class Probe:
    """Wraps the methods of pika's channels that subscribe and that answer a delivery."""

    def __init__(self, report_file: Path) -> None:
        self._report_file = report_file
        self._reported: Counter[str] = Counter()
        self._lock = threading.RLock()
        self._unanswered: set[tuple[int, int]] = set()  # channel id and delivery tag of running callbacks
        self._subscribed_at: float | None = None
        self._has_answered = False

    def install(self) -> None:
        """Start observing this process."""
        channel_classes: list[Any] = [thread_safe_connection.Channel, blocking_connection.BlockingChannel]
        for channel_class in channel_classes:
            channel_class.basic_consume = self._wrap_consume(channel_class.basic_consume)
            for name in ("basic_ack", "basic_nack", "basic_reject"):
                setattr(channel_class, name, self._wrap_answer(getattr(channel_class, name)))
        sys.excepthook = functools.partial(self._on_crash, sys.excepthook)
        atexit.register(self._on_exit)

    def _report(self, kind: str, limit: int = 1, /, **details: object) -> None:
        if self._reported[kind] >= limit:
            return
        self._reported[kind] += 1
        try:
            with self._lock, self._report_file.open("a", encoding="utf-8") as file:
                file.write(json.dumps({"kind": kind, **details}) + "\n")
        except OSError:  # the lab has removed the folder: the experiment is over
            return

    def _wrap_consume(self, consume: Callable[..., Any]) -> Callable[..., Any]:
        @functools.wraps(consume)
        def basic_consume(
            channel: Any,
            queue: str,
            on_message_callback: Any,
            auto_ack: bool = False,
            *args: Any,
            **kwargs: Any,
        ) -> Any:
            callback = on_message_callback
            function = ""
            if getattr(callback, "__module__", None) == "__main__" and hasattr(callback, "__code__"):
                function = callback.__name__
                callback = self._wrap_callback(callback, auto_ack)
            place = _calling_line()
            try:
                consumer_tag = consume(channel, queue, callback, auto_ack, *args, **kwargs)
            except pika.exceptions.ChannelClosedByBroker as error:
                if error.reply_code == NOT_FOUND:
                    self._report("missing queue", queue=str(queue), **place)
                raise
            self._subscribed_at = time.monotonic()
            self._report("subscribed", queue=str(queue), auto_ack=bool(auto_ack), function=function, **place)
            return consumer_tag

        return basic_consume

    def _wrap_callback(self, callback: Callable[..., Any], auto_ack: bool) -> Callable[..., Any]:
        # Without auto_ack, the acks show how the work is going.
        limit = MAX_TASK_REPORTS if auto_ack else 1

        def on_message(channel: Any, method: Any, properties: Any, body: bytes) -> None:
            delivery = id(channel), method.delivery_tag
            if not auto_ack:
                self._unanswered.add(delivery)
            self._report("started", limit, body=body_key(body))
            try:
                callback(channel, method, properties, body)
            except Exception as error:
                self._report("ended", limit, body=body_key(body), error=type(error).__name__)
                unanswered = delivery in self._unanswered and channel.is_open
                if isinstance(error, BUGS) or (unanswered and not isinstance(error, OUTAGES)):
                    text = traceback.format_exc()
                    self._report("exception", function=callback.__name__, traceback=text, held=unanswered)
                if error.__traceback__ is not None:  # keep this wrapper out of what the program logs
                    error.__traceback__ = error.__traceback__.tb_next
                raise
            else:
                self._report("ended", limit, body=body_key(body), error="")
                if delivery in self._unanswered and channel.is_open:
                    self._report("unanswered", function=callback.__name__)
            finally:
                self._unanswered.discard(delivery)

        return on_message

    def _wrap_answer(self, answer: Callable[..., Any]) -> Callable[..., Any]:
        @functools.wraps(answer)
        def basic_answer(channel: Any, *args: Any, **kwargs: Any) -> Any:
            tag = args[0] if args else kwargs.get("delivery_tag", 0)
            multiple = args[1] if len(args) > 1 else kwargs.get("multiple", False)
            if _is_typo(sys.exc_info()[1]):  # ``except Exception`` would reject every message because of it
                self._report("caught typo", traceback=traceback.format_exc())
            if isinstance(tag, int) and (tag or multiple):
                self._has_answered = True
                self._unanswered.discard((id(channel), tag))
                self._report_answer(answer.__name__)
            else:
                self._report("bad tag", call=answer.__name__, **_calling_line())
            return answer(channel, *args, **kwargs)

        return basic_answer

    def _report_answer(self, call: str) -> None:
        if call == "basic_ack":
            self._report("acknowledged")
        if self._reported["acknowledged"]:
            return
        error = sys.exc_info()[1]
        is_bug = isinstance(error, BUGS) and not _is_deliberate(error)
        kind = "caught bug" if is_bug else "caught error"
        if error is not None and not self._reported[kind]:
            self._report(kind, traceback=traceback.format_exc())
        self._report("rejected", MAX_REJECTION_REPORTS, time=time.time(), bug=is_bug)

    def _on_crash(
        self,
        excepthook: Callable[..., object],
        error_class: type[BaseException],
        error: BaseException,
        trace: TracebackType | None,
    ) -> None:
        self._subscribed_at = None  # this isn't a clean exit
        if isinstance(error, BUGS):
            self._report("crash", traceback="".join(traceback.format_exception(error)))
        excepthook(error_class, error, trace)

    def _on_exit(self) -> None:
        if self._subscribed_at is None or self._has_answered:
            return
        if time.monotonic() - self._subscribed_at < EARLY_EXIT_TIME:
            self._report("early exit")


def body_key(body: bytes) -> str:
    """Return the string that stands for a message's body in the reports."""
    return body[:BODY_KEY_LENGTH].decode("latin-1")


def _is_deliberate(error: BaseException) -> bool:
    """Return True if the exception comes from a ``raise`` statement."""
    trace = error.__traceback__
    while trace is not None and trace.tb_next is not None:
        trace = trace.tb_next
    return trace is not None and dis.opname[trace.tb_frame.f_code.co_code[trace.tb_lasti]] == "RAISE_VARARGS"


def _is_typo(error: BaseException | None) -> bool:
    """Return True for an exception that a misspelled name causes, and that no message can cause."""
    if isinstance(error, AttributeError):
        return isinstance(error.obj, ModuleType)
    return isinstance(error, NameError)


def _calling_line() -> dict[str, object]:
    """Return the file and line number of the code that called one of the wrappers."""
    frame = sys._getframe(2)
    return {"file": frame.f_code.co_filename, "line": frame.f_lineno}


def _start() -> None:
    """Install the probe, hide it from child processes, and load the ``sitecustomize`` that this one shadows."""
    Probe(Path(os.environ.pop(REPORT_VARIABLE))).install()
    folder, _, other_folders = os.environ.pop("PYTHONPATH").partition(os.pathsep)
    if other_folders:
        os.environ["PYTHONPATH"] = other_folders
    sys.path.remove(folder)
    shadowed = importlib.machinery.PathFinder.find_spec("sitecustomize")
    if shadowed is not None and shadowed.loader is not None:
        shadowed.loader.exec_module(importlib.util.module_from_spec(shadowed))


if __name__ == "sitecustomize" and REPORT_VARIABLE in os.environ:
    _start()
