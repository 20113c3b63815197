"""Observe a pika program from the inside, and report its work and its mistakes to the lab.

The broker can't tell a forgotten ack from a long task, and pika hides exceptions in callbacks unless logging is
configured. So the lab makes Python load this module before the program starts. It doesn't change what the program does
or prints. It appends lines of JSON to a file: ``work_recorder`` turns those about deliveries into events, and
``diagnosis`` decides what the others mean. It doesn't import labkit, which may not be on the program's path.
"""

from __future__ import annotations

import atexit
import builtins
import contextlib
import dis
import functools
import gc
import importlib.machinery
import importlib.util
import inspect
import io
import json
import linecache
import os
import sys
import threading
import time
import traceback
import uuid
from collections import Counter
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from types import FrameType, ModuleType, TracebackType
from typing import Any

import pika
import pika.channel
from pika.adapters import blocking_connection, thread_safe_connection

REPORT_VARIABLE = "LABKIT_PROBE_REPORT"
WORK_VARIABLE = "LABKIT_PROBE_WORK"  # set if the lab wants reports about every delivery
NOT_FOUND = 404
MAX_REJECTION_REPORTS = 200
MAX_REMEMBERED_ANSWERS = 1000
POSITION_INTERVAL = 1.0  # seconds between two looks at where the threads are
SLOW_CALL = 0.09  # seconds, which is more than a callback needs to pass its message on
THREAD_NAME = "labkit probe"
UNLIMITED = sys.maxsize
# No program raises these on purpose.
BUGS = (NameError, AttributeError, TypeError, ImportError)
# Lessons cause these on purpose, by restarting the broker or cutting a connection.
OUTAGES = (pika.exceptions.AMQPError, ConnectionError)


@dataclass
class Call:
    """A running call of a consumer's callback."""

    channel: Any
    consumer: str
    tag: int
    is_answered: bool
    auto_ack: bool
    has_published: bool = False


class Probe:
    """Wraps the methods of pika's channels that subscribe, publish and answer a delivery."""

    def __init__(self, report_file: Path, reports_work: bool) -> None:
        self._report_file = report_file
        self._work_limit = UNLIMITED if reports_work else 0
        self._reported: Counter[str] = Counter()
        self._lock = threading.RLock()
        self._calls: dict[int, Call] = {}  # by thread
        self._answers: dict[
            tuple[Any, int], str
        ] = {}  # the latest methods that were called, by channel and tag
        self._unlimited_channel: Any = None  # the last one that subscribed without a prefetch limit
        self._limited_channel: Any = None
        self._unused_limit = 0  # the prefetch count of that channel, until it has a consumer
        self._unanswered: set[tuple[Any, int]] = (
            set()
        )  # by channel and tag, after their callbacks have returned
        self._has_crashed = False
        self._publish_count = 0
        self._publishing_channel: Any = None

    def install(self) -> None:
        """Start observing this process."""
        channel_classes: list[Any] = [thread_safe_connection.Channel, blocking_connection.BlockingChannel]
        for channel_class in channel_classes:
            channel_class.basic_consume = self._wrap_consume(channel_class.basic_consume)
            channel_class.basic_qos = self._wrap_qos(channel_class.basic_qos)
            channel_class.basic_publish = self._wrap_publish(channel_class.basic_publish)
            for name in ("basic_ack", "basic_nack", "basic_reject"):
                setattr(channel_class, name, self._wrap_answer(getattr(channel_class, name)))
        # Every connection class uses this channel underneath.
        core_channel: Any = pika.channel.Channel
        core_channel.basic_get = self._wrap_to_report("polled", core_channel.basic_get)
        core_channel.basic_consume = self._wrap_core_consume(core_channel.basic_consume)
        connection: Any = blocking_connection.BlockingConnection
        connection.call_later = self._wrap_to_report("timer", connection.call_later)
        builtins.print = _in_one_piece(print)
        sys.excepthook = functools.partial(self._on_crash, sys.excepthook)
        atexit.register(self._on_exit)

    def _report(self, kind: str, limit: int = 1, /, **details: object) -> None:
        if self._reported[kind] >= limit:
            return
        self._reported[kind] += 1
        line = json.dumps({"kind": kind, **details}) + "\n"
        try:
            with self._lock, self._report_file.open("ab", buffering=0) as file:
                file.write(line.encode())
        except OSError:  # the lab has removed the folder: the experiment is over
            return

    def _report_work(self, kind: str, call: Call, **details: object) -> None:
        # Since Python 3.10, all processes on a machine share this clock.
        now = time.perf_counter()
        self._report(kind, self._work_limit, consumer=call.consumer, tag=call.tag, time=now, **details)

    def _wrap_to_report(self, kind: str, method: Callable[..., Any]) -> Callable[..., Any]:
        @functools.wraps(method)
        def reporting(*args: Any, **kwargs: Any) -> Any:
            self._report(kind)
            return method(*args, **kwargs)

        return reporting

    def _wrap_core_consume(self, consume: Callable[..., Any]) -> Callable[..., Any]:
        @functools.wraps(consume)
        def basic_consume(channel: Any, queue: str, *args: Any, **kwargs: Any) -> Any:
            self._report("consuming", UNLIMITED, queue=str(queue))
            return consume(channel, queue, *args, **kwargs)

        return basic_consume

    def _wrap_consume(self, consume: Callable[..., Any]) -> Callable[..., Any]:
        @functools.wraps(consume)
        def basic_consume(
            channel: Any,
            queue: str,
            on_message_callback: Any,
            auto_ack: bool = False,
            exclusive: bool = False,
            consumer_tag: str | None = None,
            *args: Any,
            **kwargs: Any,
        ) -> Any:
            callback = on_message_callback
            function = ""
            if getattr(callback, "__module__", None) == "__main__" and hasattr(callback, "__code__"):
                function = callback.__name__
            if function or (self._work_limit and callable(callback)):
                callback = self._wrap_callback(callback, function or "the callback", auto_ack)
                # The tap recognizes the consumer by its tag, which pika would choose in the same way, but too late.
                consumer_tag = consumer_tag or f"ctag{channel.channel_number}.{uuid.uuid4().hex}"
                self._report("subscribing", self._work_limit, consumer=consumer_tag)
            place = _calling_line()
            try:
                tag = consume(channel, queue, callback, auto_ack, exclusive, consumer_tag, *args, **kwargs)
            except pika.exceptions.ChannelClosedByBroker as error:
                if error.reply_code == NOT_FOUND:
                    self._report("missing queue", queue=str(queue), **place)
                raise
            if not self._reported["subscribed"]:
                threading.Thread(target=self._report_positions, name=THREAD_NAME, daemon=True).start()
            self._note_subscription(channel)
            is_blocking = isinstance(channel, blocking_connection.BlockingChannel)
            self._report(
                "subscribed",
                queue=str(queue),
                blocking=is_blocking,
                function=function,
                is_coroutine=inspect.iscoroutinefunction(on_message_callback),
                **place,
            )
            return tag

        return basic_consume

    def _note_subscription(self, channel: Any) -> None:
        if channel is self._limited_channel:
            self._unlimited_channel = None
            self._unused_limit = 0
            return
        self._unlimited_channel = channel
        if self._unused_limit and self._limited_channel.is_open:
            self._report("prefetch elsewhere", count=self._unused_limit)

    def _wrap_qos(self, qos: Callable[..., Any]) -> Callable[..., Any]:
        @functools.wraps(qos)
        def basic_qos(channel: Any, *args: Any, **kwargs: Any) -> Any:
            result = qos(channel, *args, **kwargs)
            settings = (
                dict(zip(("prefetch_size", "prefetch_count", "global_qos"), args, strict=False)) | kwargs
            )
            count = settings.get("prefetch_count")
            if count == 0:
                self._report("zero prefetch")
            if count and channel is self._unlimited_channel and not settings.get("global_qos"):
                self._report("late prefetch", count=count)
            self._limited_channel = channel if count else None
            self._unused_limit = 0 if channel is self._unlimited_channel else count or 0
            return result

        return basic_qos

    def _wrap_publish(self, publish: Callable[..., Any]) -> Callable[..., Any]:
        @functools.wraps(publish)
        def basic_publish(channel: Any, *args: Any, **kwargs: Any) -> Any:
            if call := self._calls.get(threading.get_ident()):
                call.has_published = True
            result = publish(channel, *args, **kwargs)
            self._publish_count += 1
            self._publishing_channel = channel
            self._report("published")
            return result

        return basic_publish

    def _wrap_callback(self, callback: Callable[..., Any], name: str, auto_ack: bool) -> Callable[..., Any]:
        def on_message(channel: Any, method: Any, properties: Any, body: bytes) -> None:
            call = Call(
                channel,
                method.consumer_tag,
                method.delivery_tag,
                is_answered=bool(auto_ack),
                auto_ack=auto_ack,
            )
            thread = threading.get_ident()
            self._calls[thread] = call
            self._report("called")
            self._report_work("started", call)
            began = time.perf_counter()
            try:
                callback(channel, method, properties, body)
            except BaseException as error:
                # In the main thread, SystemExit and KeyboardInterrupt end the program. Elsewhere, pika catches them.
                if isinstance(error, Exception) or threading.current_thread() is not threading.main_thread():
                    self._report_exception(call, name, error)
                else:
                    self._report_work("left", call, last_line=_last_line(error))
                if error.__traceback__ is not None:  # keep this wrapper out of what the program logs
                    error.__traceback__ = error.__traceback__.tb_next
                raise
            else:
                self._report_work("ended", call, error="", published=call.has_published)
                self._note_return(call, name, time.perf_counter() - began)
            finally:
                self._calls.pop(thread, None)

        return on_message

    def _note_return(self, call: Call, function: str, seconds: float) -> None:
        if seconds > SLOW_CALL:
            self._report("slow call")
        if call.auto_ack:
            self._report("returned after auto-ack")
        with self._lock:
            if not call.is_answered and call.channel.is_open:
                self._unanswered.add((call.channel, call.tag))
                self._report("unanswered", function=function)

    def _note_late_answer(self, channel: Any, tag: int, multiple: bool) -> None:
        answered = self._unanswered & {(channel, tag)}
        if multiple:
            limit = tag or UNLIMITED
            answered = {(own, held) for own, held in self._unanswered if own is channel and held <= limit}
        if answered:
            self._unanswered -= answered
            self._report("late answer")

    def _report_exception(self, call: Call, function: str, error: BaseException) -> None:
        is_outage = isinstance(error, OUTAGES)
        is_held = not call.is_answered and call.channel.is_open
        if isinstance(error, BUGS) or (is_held and not is_outage):
            self._report("exception", function=function, traceback=traceback.format_exc(), held=is_held)
        self._report_work(
            "ended", call, error=_describe(error), outage=is_outage, last_line=_last_line(error)
        )

    def _wrap_answer(self, answer: Callable[..., Any]) -> Callable[..., Any]:
        @functools.wraps(answer)
        def basic_answer(channel: Any, *args: Any, **kwargs: Any) -> Any:
            tag = args[0] if args else kwargs.get("delivery_tag", 0)
            multiple = args[1] if len(args) > 1 else kwargs.get("multiple", False)
            multiple = multiple and answer.__name__ != "basic_reject"
            if _is_typo(sys.exc_info()[1]):  # ``except Exception`` would reject every message because of it
                self._report("caught typo", traceback=traceback.format_exc())
            if isinstance(tag, int) and (tag or multiple):
                self._note_answer(answer.__name__, channel, tag, multiple)
                self._report_answer(answer.__name__)
            else:
                self._report("bad tag", call=answer.__name__, **_calling_line())
            return answer(channel, *args, **kwargs)

        return basic_answer

    def _note_answer(self, method: str, channel: Any, tag: int, multiple: bool) -> None:
        """Report an answer before pika sends it, so that the lab has the report when the answer passes its tap."""
        with self._lock:
            if tag and (earlier := self._answers.get((channel, tag))):
                self._report("second answer", first=earlier, second=method, tag=tag)
            self._answers[channel, tag] = method
            if len(self._answers) > MAX_REMEMBERED_ANSWERS:
                del self._answers[next(iter(self._answers))]
            self._note_late_answer(channel, tag, multiple)
        for thread, call in self._calls.copy().items():
            is_covered = tag == call.tag or (multiple and not 0 < tag < call.tag)
            # RabbitMQ refuses such an answer, but it still shows where the callback's work ends.
            is_needless = call.channel is channel and tag == call.tag and call.auto_ack
            if is_needless:
                self._report("answer after auto-ack", call=method)
            elif call.channel is not channel or not is_covered or call.is_answered:
                continue
            call.is_answered = True
            if thread == threading.get_ident():
                error = sys.exc_info()[1]
                self._report_work(
                    "answered",
                    call,
                    is_ack=method == "basic_ack",
                    error="" if error is None else _describe(error),
                    lines=_script_lines(sys._getframe()),
                    published=call.has_published,
                )
            elif not is_needless:
                self._report("late answer")

    def _report_positions(self) -> None:
        """Keep reporting which lines of the script are running: those of callbacks, or else those of all threads."""
        reported: dict[str, object] = {}
        while True:
            time.sleep(POSITION_INTERVAL)
            with current_frames() as frames:
                threads = [thread for thread in self._calls.copy() if thread in frames] or frames
                lines = sorted({line for thread in threads for line in _script_lines(frames[thread])[:1]})
                is_idle = self._is_idle(frames.get(threading.main_thread().ident or 0))
            has_unanswered = any(channel.is_open for channel, _ in self._unanswered.copy())
            position: dict[str, object] = {
                "lines": lines,
                "is_idle": is_idle,
                "has_unanswered": has_unanswered,
            }
            if position != reported:
                self._report("position", UNLIMITED, **position)
                reported = position

    def _is_idle(self, main_frame: FrameType | None) -> bool:
        """Return True if none of the program's code can run until the next delivery: it has no thread or timer."""
        others = (thread for thread in threading.enumerate() if thread is not threading.main_thread())
        has_threads = any(not thread.name.startswith(("pika-", THREAD_NAME)) for thread in others)
        return not (self._calls or self._reported["timer"] or has_threads) and _is_waiting(main_frame)

    def _report_answer(self, call: str) -> None:
        if call == "basic_ack":
            self._report("acknowledged")
        else:
            self._report("own rejection")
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
        self._has_crashed = True
        if isinstance(error, BUGS):
            self._report("crash", traceback="".join(traceback.format_exception(error)))
        excepthook(error_class, error, trace)

    def _on_exit(self) -> None:
        if self._publish_count and self._publishing_channel.is_open:
            self._report("left open", publishes=self._publish_count, pid=os.getpid())
        if not self._has_crashed:
            self._report("exiting")


def _in_one_piece(plain_print: Callable[..., None]) -> Callable[..., None]:
    """Return a ``print`` that writes to standard output only once per call.

    The program's output is unbuffered, so Python would write each argument separately. Another thread's text could then
    land in the middle of a line that a lesson is waiting for.
    """

    @functools.wraps(plain_print)
    def print_whole(*values: object, **options: Any) -> None:
        if "file" in options:
            plain_print(*values, **options)
            return
        text = io.StringIO()
        plain_print(*values, file=text, **options)
        plain_print(text.getvalue(), end="", flush=options.get("flush", False))

    return print_whole


@contextlib.contextmanager
def current_frames() -> Iterator[dict[int, FrameType]]:
    """Yield the innermost frame of each thread, by thread ID. The frames are only safe to use within the block.

    Before Python 3.12, a garbage collection can begin in the middle of ``sys._current_frames`` or ``frame.f_back``, and
    freeze or crash the process: https://github.com/python/cpython/issues/106883
    """
    was_enabled = gc.isenabled()
    frames: dict[int, FrameType] = {}
    try:
        gc.disable()
        frames = sys._current_frames()
        yield frames
    finally:
        frames.clear()
        if was_enabled:
            gc.enable()


def _describe(error: BaseException) -> str:
    """Return an exception's class and the first line of its message: "ValueError: no address"."""
    name = type(error).__name__
    last_lines = "".join(traceback.format_exception_only(error))
    message = last_lines.partition(f"{name}: ")[2].partition("\n")[0]
    return f"{name}: {message}".removesuffix(": ")


def _script_lines(frame: FrameType | None) -> list[int]:
    """Return the script's lines on a thread's stack, innermost first, up to the call of a consumer's callback."""
    lines = []
    while frame is not None and not (frame.f_globals is globals() and frame.f_code.co_name == "on_message"):
        if frame.f_globals.get("__name__") == "__main__" and frame.f_lineno:
            lines.append(frame.f_lineno)
        frame = frame.f_back
    return lines


def _is_waiting(frame: FrameType | None) -> bool:
    """Return True if a thread is waiting in ``start_consuming()`` or ``input()``."""
    if frame is not None and linecache.getline(frame.f_code.co_filename, frame.f_lineno).lstrip().startswith(
        "input("
    ):
        return True
    while frame is not None:
        package = frame.f_globals.get("__name__", "").partition(".")[0]
        if package != "pika" and package not in sys.stdlib_module_names:
            return False
        if frame.f_code.co_name == "start_consuming":
            return True
        frame = frame.f_back
    return False


def _last_line(error: BaseException) -> int:
    """Return the callback's line on which a normal exit or a lost connection ended it; 0 for any other error."""
    is_exit = isinstance(error, SystemExit) and not error.code
    trace = error.__traceback__.tb_next if error.__traceback__ else None
    return trace.tb_lineno if trace and (is_exit or isinstance(error, OUTAGES)) else 0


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
    Probe(Path(os.environ.pop(REPORT_VARIABLE)), bool(os.environ.pop(WORK_VARIABLE, ""))).install()
    folder, _, other_folders = os.environ.pop("PYTHONPATH").partition(os.pathsep)
    if other_folders:
        os.environ["PYTHONPATH"] = other_folders
    sys.path.remove(folder)
    shadowed = importlib.machinery.PathFinder.find_spec("sitecustomize")
    if shadowed is not None and shadowed.loader is not None:
        shadowed.loader.exec_module(importlib.util.module_from_spec(shadowed))


if __name__ == "sitecustomize" and REPORT_VARIABLE in os.environ:
    _start()
