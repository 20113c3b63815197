"""Observe a pika program from the inside, and report its work and its mistakes to the lab.

The broker can't tell a forgotten ack from a long task, and pika hides exceptions in callbacks unless logging is
configured. The probe doesn't change what the program does or prints. It appends lines of JSON to a file:
``work_recorder`` turns those about deliveries into events, and ``diagnosis`` decides what the others mean.
"""

from __future__ import annotations

import _thread
import atexit
import builtins
import functools
import inspect
import io
import json
import os
import sys
import threading
import time
import traceback
import uuid
from collections import Counter
from collections.abc import Callable, Iterator
from concurrent.futures import Future
from dataclasses import dataclass, field
from pathlib import Path
from types import TracebackType
from typing import Any

import pika
import pika.channel
from pika.adapters import blocking_connection, select_connection, thread_safe_connection

from . import exceptions, threads
from .exceptions import BUGS, OUTAGES
from .holdings import Holdings, answered_tag
from .idleness import Idleness
from .sitecustomize import MAX_REJECTION_REPORTS

NOT_FOUND = 404
MAX_REMEMBERED_ANSWERS = 1000
POSITION_INTERVAL = 0.2  # seconds between two looks at where the threads are
SLOW_CALL = 0.09  # seconds, which is more than a callback needs to pass its message on
FULL_BUFFER_LOOKS = 3  # in a row
CORE_CLASSES = (pika.channel.Channel, select_connection.IOLoop)
UNLIMITED = sys.maxsize


@dataclass
class Call:
    """A running call of a consumer's callback."""

    channel: Any
    consumer: str
    tag: int
    is_answered: bool
    auto_ack: bool
    has_published: bool = False
    began: float = field(default_factory=time.perf_counter)
    thread_count: int = field(default_factory=threading.active_count)  # including pika's

    @property
    def is_quick(self) -> bool:
        """True if the call hasn't taken longer than it takes to pass a message on."""
        return time.perf_counter() - self.began < SLOW_CALL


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
        self._holdings = Holdings(self._report_request)
        self._idleness = Idleness()
        self._subscribed_at: float | None = None  # with a callback
        self._pid = os.getpid()
        self._receiving_pid = 0
        self._has_crashed = False
        self._publish_count = 0
        self._publishing_channel: Any = None

    def install(self) -> None:
        """Start observing this process."""
        self._holdings.install()
        wrappers = {
            "basic_consume": self._wrap_consume,
            "basic_qos": self._wrap_qos,
            "basic_publish": self._wrap_publish,
            "basic_ack": self._wrap_answer,
            "basic_nack": self._wrap_answer,
            "basic_reject": self._wrap_answer,
        }
        blocking = blocking_connection.BlockingChannel
        for name, wrap in wrappers.items():
            for channel_class in (thread_safe_connection.Channel, blocking, pika.channel.Channel):
                _observe(channel_class, name, wrap)
        for channel_class in (thread_safe_connection.Channel, blocking):
            _observe(channel_class, "basic_get", self._wrap_get)
        _observe(blocking, "consume", self._wrap_generator)
        for loop_class in (blocking_connection.BlockingConnection, select_connection.IOLoop):
            _observe(loop_class, "call_later", self._wrap_timer)
            _observe(loop_class, "add_callback_threadsafe", self._wrap_threadsafe)
        _observe(Future, "set_exception", self._wrap_failed_future)
        builtins.print = _in_one_piece(print)
        sys.excepthook = functools.partial(self._on_crash, sys.excepthook)
        threading.excepthook = functools.partial(self._on_thread_crash, threading.excepthook)
        atexit.register(self._on_exit)
        if hasattr(os, "register_at_fork"):
            # Otherwise a child could inherit a lock that the probe's thread holds.
            os.register_at_fork(after_in_child=self._renew_lock)
        # A program that lists or joins its threads doesn't find this one.
        _thread.start_new_thread(self._report_positions, ())

    def _renew_lock(self) -> None:
        self._lock = threading.RLock()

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

    def _report_request(self, kind: str, queue: str) -> None:
        self._receiving_pid = os.getpid()
        self._report(kind, UNLIMITED if kind == "consuming" else 1, queue=queue)

    def _wrap_timer(self, call_later: Callable[..., Any]) -> Callable[..., Any]:
        def timing(loop: Any, delay: float, callback: Any) -> Any:
            timer = call_later(loop, delay, callback)
            self._idleness.note_timer(delay)
            return timer

        return timing

    def _wrap_threadsafe(self, add_callback: Callable[..., Any]) -> Callable[..., Any]:
        def adding(loop: Any, callback: Any) -> Any:
            self._check_process()
            return add_callback(loop, callback)

        return adding

    def _check_process(self) -> None:
        """Report it if a forked process uses its copy of the connection on which its parent receives messages."""
        if self._receiving_pid not in (0, os.getpid()):
            self._report("other process", **threads.calling_line())

    def _wrap_get(self, get: Callable[..., Any]) -> Callable[..., Any]:
        def basic_get(channel: Any, queue: str, *args: Any, **kwargs: Any) -> Any:
            self._note_next_fetch()
            delivery = get(channel, queue, *args, **kwargs)
            self._report("receiving")
            self._idleness.note_fetch(queue, is_empty=delivery[0] is None)
            return delivery

        return basic_get

    def _wrap_generator(self, consume: Callable[..., Any]) -> Callable[..., Any]:
        def generate(channel: Any, queue: str, *args: Any, **kwargs: Any) -> Iterator[Any]:
            for delivery in consume(channel, queue, *args, **kwargs):
                self._idleness.note_fetch(queue, is_empty=delivery[0] is None)
                yield delivery
                if delivery[0] is not None:
                    self._note_next_fetch()

        return generate

    def _note_next_fetch(self) -> None:
        if self._reported["unanswered"] or self._reported["answer"]:
            return
        if self._holdings.unanswered and not self._idleness.has_helpers():
            self._report("unanswered", time=time.time())

    def _wrap_failed_future(self, set_exception: Callable[..., Any]) -> Callable[..., Any]:
        def failing(future: Any, exception: Any) -> Any:
            if isinstance(exception, Exception) and not isinstance(exception, OUTAGES):
                kind = "bug in pool" if exceptions.is_typo(exception) else "error in pool"
                self._report(kind, traceback="".join(traceback.format_exception(exception)))
            return set_exception(future, exception)

        return failing

    def _wrap_consume(self, consume: Callable[..., Any]) -> Callable[..., Any]:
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
            if callable(callback):
                callback = self._wrap_callback(callback, function or "the callback", auto_ack)
                # The tap recognizes the consumer by its tag, which pika would choose in the same way, but too late.
                consumer_tag = consumer_tag or f"ctag{channel.channel_number}.{uuid.uuid4().hex}"
                self._report("subscribing", self._work_limit, consumer=consumer_tag)
            place = threads.calling_line()
            try:
                tag = consume(channel, queue, callback, auto_ack, exclusive, consumer_tag, *args, **kwargs)
            except pika.exceptions.ChannelClosedByBroker as error:
                if error.reply_code == NOT_FOUND:
                    self._report("missing queue", queue=str(queue), **place)
                raise
            self._subscribed_at = time.monotonic()
            self._note_subscription(channel)
            self._report(
                "subscribed",
                queue=str(queue),
                adapter=type(channel).__module__.rpartition(".")[2],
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
            method_references = sys.getrefcount(method)
            body_references = sys.getrefcount(body)
            try:
                callback(channel, method, properties, body)
            except BaseException as error:
                # In the main thread, SystemExit and KeyboardInterrupt end the program. Elsewhere, pika catches them.
                if isinstance(error, Exception) or threading.current_thread() is not threading.main_thread():
                    self._report_exception(call, name, error)
                else:
                    self._report_work("left", call, last_line=exceptions.last_line(error))
                if error.__traceback__ is not None:  # keep this wrapper out of what the program logs
                    error.__traceback__ = error.__traceback__.tb_next
                raise
            else:
                self._note_return(
                    call,
                    kept_method=sys.getrefcount(method) > method_references,
                    kept_body=sys.getrefcount(body) > body_references,
                )
            finally:
                self._calls.pop(thread, None)

        return on_message

    def _note_return(self, call: Call, *, kept_method: bool, kept_body: bool) -> None:
        """Report the end of a task, unless the callback may only have passed its message on."""
        is_held = not call.is_answered and call.channel.is_open
        if self._work_limit or (is_held and not self._reported["handed off"]):
            if self._may_have_passed_on(call, is_held, kept_method, kept_body):
                self._lose_sight()
            elif is_held:
                self._report("unanswered", time=time.time())
        self._report_work("ended", call, error="", published=call.has_published)

    def _may_have_passed_on(self, call: Call, is_held: bool, kept_method: bool, kept_body: bool) -> bool:
        if self._may_have_delegated(call) or (is_held and (kept_method or self._idleness.has_helpers())):
            return True
        if not call.is_quick:
            return False
        return kept_method or kept_body or ((is_held or call.auto_ack) and self._idleness.main_may_work())

    def _may_have_delegated(self, call: Call) -> bool:
        """Return True if the program has helpers, and the call was quick or has left a new thread running."""
        may_have_helpers = call.is_quick or threading.active_count() > call.thread_count
        return may_have_helpers and self._idleness.has_helpers()

    def _lose_sight(self) -> None:
        """Leave the tasks to the tap from now on, because a callback's end may not be the end of its task."""
        self._work_limit = 0
        self._report("handed off")

    def _report_exception(self, call: Call, function: str, error: BaseException) -> None:
        if isinstance(call.channel, pika.channel.Channel):
            self._report("aborted")  # a SelectConnection drops its socket, but the program goes on
        elif isinstance(error, SystemExit):
            self._report("exit in thread")
        is_outage = isinstance(error, OUTAGES)
        is_held = not call.is_answered and call.channel.is_open
        if isinstance(error, BUGS) or self._reported["aborted"] or (is_held and not is_outage):
            self._report("exception", function=function, traceback=traceback.format_exc(), held=is_held)
        self._report_work(
            "ended",
            call,
            error=exceptions.describe(error),
            outage=is_outage,
            last_line=exceptions.last_line(error),
        )

    def _wrap_answer(self, answer: Callable[..., Any]) -> Callable[..., Any]:
        def basic_answer(channel: Any, *args: Any, **kwargs: Any) -> Any:
            tag, multiple = answered_tag(answer.__name__, args, kwargs)
            self._check_process()
            self._report("answer")
            if exceptions.is_typo(
                sys.exc_info()[1]
            ):  # ``except Exception`` would reject every message because of it
                self._report("caught typo", traceback=traceback.format_exc())
            if isinstance(tag, int) and (tag or multiple):
                self._note_answer(answer.__name__, channel, tag, multiple)
                self._report_answer(answer.__name__)
            else:
                self._report("bad tag", call=answer.__name__, **threads.calling_line())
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
        for thread, call in self._calls.copy().items():
            is_covered = tag == call.tag or (multiple and not 0 < tag < call.tag)
            # RabbitMQ refuses such an answer, but it still shows where the callback's work ends.
            is_needless = call.channel is channel and tag == call.tag and call.auto_ack
            if is_needless:
                self._report("answer after auto-ack", call=method)
            elif call.channel is not channel or not is_covered or call.is_answered:
                continue
            call.is_answered = True
            if not self._work_limit:
                continue
            # The lab can only tell what follows an answer in the callback's thread and in the script itself.
            if (
                thread != threading.get_ident()
                or self._may_have_delegated(call)
                or threads.is_in_other_module()
            ):
                self._lose_sight()
            else:
                error = sys.exc_info()[1]
                self._report_work(
                    "answered",
                    call,
                    is_ack=method == "basic_ack",
                    error="" if error is None else exceptions.describe(error),
                    lines=threads.script_lines(sys._getframe()),
                    published=call.has_published,
                )

    def _report_positions(self) -> None:
        """Keep reporting which lines of the script are running, and whether all of its threads are waiting."""
        reported: dict[str, object] = {}
        changes_when_idle = None
        full_looks = 0
        while True:
            time.sleep(POSITION_INTERVAL)
            changes = self._holdings.changes
            with threads.current_frames() as frames:
                busy = [thread for thread in self._calls.copy() if thread in frames] or frames
                lines = sorted({line for thread in busy for line in threads.script_lines(frames[thread])[:1]})
                unanswered = self._holdings.unanswered
                activities = (
                    set() if self._calls else self._idleness.activities(frames, owes_answers=unanswered > 0)
                )
                buffer_size = threads.full_buffer_size(frames)
            full_looks = full_looks + 1 if buffer_size else 0
            if full_looks == FULL_BUFFER_LOOKS:
                self._report("buffer full", size=buffer_size)
            # A single look could fall between a delivery and the start of its work.
            is_idle = bool(activities) and changes == changes_when_idle
            changes_when_idle = changes if activities else None
            position: dict[str, object] = {
                "lines": lines,
                "idle": sorted(activity.value for activity in activities) if is_idle else [],
                "unanswered": unanswered if is_idle else 0,
            }
            if position != reported:
                self._report("position", UNLIMITED, **position)
                reported = position

    def _report_answer(self, call: str) -> None:
        if call == "basic_ack":
            self._report("acknowledged")
            if isinstance(error := sys.exc_info()[1], Exception):
                self._report("ack despite error", name=type(error).__name__)
        else:
            self._report("own rejection")
        if self._reported["acknowledged"]:
            return
        error = sys.exc_info()[1]
        is_bug = isinstance(error, BUGS) and not exceptions.is_deliberate(error)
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
        has_begun = self._receiving_pid or self._publish_count
        if isinstance(error, BUGS) or (has_begun and isinstance(error, Exception)):
            text = "".join(traceback.format_exception(error))
            self._report("outage" if isinstance(error, OUTAGES) else "crash", traceback=text, is_main=True)
        excepthook(error_class, error, trace)

    def _on_thread_crash(self, excepthook: Callable[..., object], crash: threading.ExceptHookArgs) -> None:
        if isinstance(crash.exc_value, Exception):
            text = "".join(traceback.format_exception(crash.exc_value))
            self._report(
                "outage" if isinstance(crash.exc_value, OUTAGES) else "thread crash",
                traceback=text,
                is_main=False,
            )
        excepthook(crash)

    def _on_exit(self) -> None:
        if self._publish_count and self._publishing_channel.is_open:
            self._report("left open", publishes=self._publish_count, pid=os.getpid())
        if not self._has_crashed and os.getpid() == self._pid:
            seconds = None if self._subscribed_at is None else time.monotonic() - self._subscribed_at
            self._report("exiting", seconds=seconds, found_nothing=self._idleness.found_nothing)


def _observe(owner: type, name: str, wrap: Callable[[Callable[..., Any]], Callable[..., Any]]) -> None:
    """Wrap a method for the program's calls. pika's adapters call those of the core classes underneath."""
    method = getattr(owner, name)
    wrapped = functools.wraps(method)(wrap(method))

    @functools.wraps(method)
    def observed(*args: Any, **kwargs: Any) -> Any:
        caller = sys._getframe(1)
        # The I/O loop calls what a program has scheduled, which may be ``partial(channel.basic_ack, tag)``.
        is_adapter = (
            threads.module_of(caller).startswith("pika.") and caller.f_code.co_name != "process_timeouts"
        )
        return (method if is_adapter else wrapped)(*args, **kwargs)

    setattr(owner, name, observed if owner in CORE_CLASSES else wrapped)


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
