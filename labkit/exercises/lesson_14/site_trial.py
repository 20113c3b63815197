"""Run a learner's request handler as if it were in web.py, with a real database, and a real publish that can fail."""

import socket
import sqlite3
import sys
from collections.abc import Callable, Iterator, MutableMapping
from contextlib import ExitStack, closing, contextmanager
from enum import Enum
from queue import SimpleQueue
from threading import Lock
from types import FunctionType, ModuleType
from typing import Any

import pika
from flask import Flask
from pika.adapters.thread_safe_connection import Channel
from pika.adapters.utils.connection_workflow import AMQPConnectionWorkflowFailed

from labkit.base.ports import LOOPBACK
from labkit.base.waiting import becomes_true
from labkit.exercises.shared.call_answer import call_function
from labkit.exercises.shared.closed_port import closed_port
from labkit.exercises.shared.harness import POLL_INTERVAL, FunctionTrial

CLICK_TIMEOUT = 15.0  # seconds for one request, including any retries
CONFIRM_TIMEOUT = 10.0  # seconds
CONNECT_TIMEOUT = 3.0  # seconds; macOS and Windows don't refuse a connection immediately
SILENCE_TIMEOUT = 0.05  # seconds to wait for a reply that can't arrive


class Fault(Enum):
    """A reason for a publish to fail. The value is a clause for the feedback."""

    DOWN = "RabbitMQ was unreachable"
    FULL = "The queue was full"
    LOST_CONFIRM = "The confirm was lost"
    SILENT = "RabbitMQ stopped responding"
    UNKNOWN_HOST = "RabbitMQ's host name couldn't be resolved"


class Reports:
    """The functions of the lesson's reports.py, on a database of their own. ``on_query`` runs after each one."""

    def __init__(self, database: sqlite3.Connection, on_query: Callable[[], None]) -> None:
        self._database = database
        self._on_query = on_query

    def query(self, sql: str, *values: object) -> sqlite3.Cursor:
        cursor = self._database.execute(sql, values)
        self._on_query()
        return cursor

    def mark_waiting(self, year: object) -> bool:
        sql = "insert into reports values (?, 'waiting') on conflict (year) do update"
        return self.query(sql + " set status='waiting' where status='failed'", year).rowcount == 1

    def cancel(self, year: object) -> None:
        self.query("update reports set status='failed' where year=? and status='waiting'", year)

    def save(self, year: object, status: str) -> None:
        self.query("replace into reports values (?, ?)", year, status)

    def status(self, year: object) -> str:
        # The row is fetched first, because on_query may change it.
        row = self._database.execute("select status from reports where year=?", (year,)).fetchone()
        self._on_query()
        return str(row[0]) if row else "not ordered"


class Site:
    """The surroundings of the learner's handler.

    Attributes:
        reports: The checker's own view of the database.
        queue: The queue that stands in for "reports".
        fault: What makes every publish fail, if anything.
        on_step: Called in the handler's thread after each of its queries and publishes.
        errors: What ``publish`` has raised.
        has_published: Whether a message has been sent to the queue. Reset it before a click.
    """

    def __init__(self, trial: FunctionTrial, database: sqlite3.Connection) -> None:
        database.execute("create table reports (year int primary key, status)")
        self.trial = trial
        self.reports = Reports(database, lambda: None)
        self.learners_reports = Reports(database, lambda: self.on_step())
        self.app = Flask(__name__)
        self.app.logger.disabled = True
        self.queue = trial.queue("reports")
        self._full_queue = trial.queue("full", x_max_length=0, x_overflow="reject-publish")
        self._other_queue = trial.queue("other")
        self._one_publish = Lock()
        self._link: tuple[pika.Connection, Channel] | None = None
        self._answers: SimpleQueue[str] = SimpleQueue()
        self.fault: Fault | None = None
        self.on_step: Callable[[], None] = lambda: None
        self.errors: list[Exception] = []
        self.has_published = False

    def click(self, year: int) -> int | Exception:
        """Return the HTTP status of the handler's response, or the error that it raised.

        Raises:
            Wrong: If the handler exits or doesn't return.
        """

        def respond() -> Any:
            try:
                return self.trial.function(year)
            except Exception as error:
                # Flask turns abort() into a response, and raises any other error again.
                return self.app.handle_user_exception(error)

        def order_report() -> int | Exception:
            with self.app.test_request_context(f"/reports/{year}", method="POST"):
                try:
                    return self.app.make_response(respond()).status_code
                except Exception as error:
                    return error

        result: int | Exception = call_function(order_report, timeout=CLICK_TIMEOUT)
        return result

    def publish(self, queue: str, task_id: str) -> None:
        """Publish and wait for the confirm. For each fault, raise the same error as the lesson's publisher.py."""
        try:
            with self._one_publish:
                self._publish(self.queue if queue == "reports" else self._other_queue, task_id)
        except Exception as error:
            self.errors.append(error)
            raise
        finally:
            self.on_step()

    def _publish(self, queue: str, task_id: str) -> None:
        if self.fault is Fault.UNKNOWN_HOST:
            # This is pika's error for a failed lookup. A real one would leave the machine, and can take seconds.
            raise AMQPConnectionWorkflowFailed([socket.gaierror(socket.EAI_NONAME, "unknown host")])
        if self.fault is Fault.DOWN:
            with closed_port() as port:
                pika.Connection(pika.ConnectionParameters(LOOPBACK, port, socket_timeout=CONNECT_TIMEOUT))
        connection, channel = self._open_channel()
        if self.fault is Fault.SILENT:
            self.trial.tap.silence()
            try:
                channel.queue_declare(queue, passive=True, timeout=SILENCE_TIMEOUT)
            finally:
                self.trial.tap.cut()
                becomes_true(lambda: connection.is_closed, CONFIRM_TIMEOUT)
        elif self.fault is Fault.LOST_CONFIRM:
            self.trial.tap.swallow_confirm()
        elif self.fault is Fault.FULL:
            queue = self._full_queue
        channel.basic_publish("", queue, task_id, pika.BasicProperties(message_id=task_id))
        self.has_published = queue == self.queue
        becomes_true(
            lambda: not self._answers.empty() or connection.is_closed, CONFIRM_TIMEOUT, poll=POLL_INTERVAL
        )
        answer = self._answers.get_nowait()
        if answer != "Basic.Ack":
            raise RuntimeError(f"RabbitMQ answered {answer}")

    def _open_channel(self) -> tuple[pika.Connection, Channel]:
        """Return a connection and its channel in confirm mode. They are reused, which keeps the check quick."""
        if self._link is None or self._link[0].is_closed:
            connection = pika.Connection(self.trial.tap.parameters)
            self.trial.program.connections.append(connection)
            channel = connection.channel()
            channel.confirm_delivery(lambda frame: self._answers.put(frame.method.NAME))
            self._link = connection, channel
        return self._link


@contextmanager
def site_around(handler: Callable[..., object], namespace: dict[str, Any]) -> Iterator[Site]:
    """Yield a site whose ``app``, ``reports`` and ``publish`` replace those in the handler's global ``namespace``."""
    with ExitStack() as stack:
        trial = stack.enter_context(FunctionTrial(handler))
        database = sqlite3.connect(":memory:", isolation_level=None, check_same_thread=False)
        site = Site(trial, stack.enter_context(closing(database)))
        modules = {"reports": site.learners_reports, "publisher": site}
        names = {"app": site.app, "reports": site.learners_reports, "publish": site.publish}
        # The learner may have imported the real modules, or some of their functions, under any name.
        for name, value in list(namespace.items()):
            if isinstance(value, ModuleType) and value.__name__ in modules:
                names[name] = modules[value.__name__]
            elif isinstance(value, FunctionType) and value.__module__ in modules:
                names[name] = getattr(modules[value.__module__], value.__name__, value)
        stack.enter_context(_replacing(namespace, names))
        stack.enter_context(_replacing(sys.modules, modules))
        yield site


@contextmanager
def _replacing(target: MutableMapping[str, Any], entries: dict[str, Any]) -> Iterator[None]:
    # Unlike mock.patch.dict, this leaves all other entries alone, including modules that are imported meanwhile.
    originals = {name: target[name] for name in entries if name in target}
    target.update(entries)
    try:
        yield
    finally:
        for name in entries.keys() - originals.keys():
            target.pop(name, None)
        target.update(originals)
