"""A program that runs a learner's ``do`` for the checker, and can pause before each call that ``do`` makes.

The checker copies this file and runs it as ``python stepping_program.py PORT FILE FOLDER LOCK_TIMEOUT``, so it can't
import labkit. It receives orders and sends reports over a loopback connection, as one line of JSON each.
"""

import functools
import gc
import importlib.util
import json
import os
import smtplib
import socket
import sqlite3
import sys
from collections.abc import Callable
from pathlib import Path
from types import FrameType
from typing import Any, TextIO

SQL_METHODS = ("execute", "executemany", "executescript", "commit")
# Pillow calls this function after it has created a picture's file, and before it has written anything.
PNG_WRITER = ("PIL.PngImagePlugin", "_save")


class Stepper:
    """Processes the orders that arrive on ``stream`` with the function ``do`` in ``file``."""

    def __init__(self, stream: TextIO, file: Path) -> None:
        self._stream = stream
        self._file = file

    def serve(self) -> None:
        """Process orders until the checker disconnects."""
        while line := self._stream.readline():
            error = self._process(**json.loads(line))
            # A connection that do() left open keeps its locks until it's collected.
            gc.collect()
            self._report("failed" if error else "finished", error)

    @functools.cached_property
    def _do(self) -> Callable[[str, object], object]:
        spec = importlib.util.spec_from_file_location(self._file.stem, self._file)
        assert spec and spec.loader
        module = importlib.util.module_from_spec(spec)
        sys.modules[spec.name] = module
        spec.loader.exec_module(module)
        do: Callable[[str, object], object] = module.do
        return do

    def _process(self, order_id: str, order: object, stepping: bool) -> str:
        """Process one order, and return its error or an empty string."""
        try:
            do = self._do
            sys.setprofile(self._on_event if stepping else None)
            do(order_id, order)
        except Exception as error:
            return f"{type(error).__name__}: {error}"
        finally:
            sys.setprofile(None)
        return ""

    def _on_event(self, frame: FrameType, event: str, function: Any) -> None:
        if event == "c_call":
            owner = getattr(function, "__self__", None)
            if isinstance(owner, sqlite3.Connection | sqlite3.Cursor) and function.__name__ in SQL_METHODS:
                self._pause("statement", frame)
            elif self._is_learners(frame):
                self._pause("call", frame)
        elif event == "call" and frame.f_back:
            if frame.f_code is smtplib.SMTP.sendmail.__code__:
                self._pause("email", frame)
            elif (frame.f_globals.get("__name__"), frame.f_code.co_name) == PNG_WRITER:
                self._pause("call", frame)
            elif self._is_learners(frame.f_back):
                self._pause("call", frame.f_back)

    def _is_learners(self, frame: FrameType) -> bool:
        return Path(frame.f_code.co_filename).parent == self._file.parent

    def _pause(self, kind: str, frame: FrameType | None) -> None:
        """Report the line of the learner's file that is running, and wait until the checker replies."""
        while frame and frame.f_code.co_filename != str(self._file):
            frame = frame.f_back
        self._report(kind, f"at line {frame.f_lineno}" if frame else "halfway")
        self._stream.readline()

    def _report(self, kind: str, detail: str) -> None:
        print(json.dumps([kind, detail]), file=self._stream, flush=True)


def limit_lock_timeout(seconds: float) -> None:
    """Make SQLite report a locked database after this time, whatever timeout the learner has asked for."""
    connect = sqlite3.connect

    def connect_with_limit(*arguments: Any, **options: Any) -> sqlite3.Connection:
        connection: sqlite3.Connection = connect(*arguments, **options)
        connection.execute(f"pragma busy_timeout = {seconds * 1000:.0f}")
        return connection

    vars(sqlite3)["connect"] = connect_with_limit


def main(port: str, name: str, learners_folder: str, lock_timeout: str) -> None:
    """Serve the checker that is listening on this port."""
    file = Path(name)
    os.chdir(file.parent)
    sys.path[:0] = [str(file.parent), learners_folder]
    sys.dont_write_bytecode = True
    if lock_timeout:
        limit_lock_timeout(float(lock_timeout))
    with socket.create_connection(("127.0.0.1", int(port))) as connection:
        Stepper(connection.makefile("rw", encoding="utf-8"), file).serve()


if __name__ == "__main__":
    main(*sys.argv[1:])
