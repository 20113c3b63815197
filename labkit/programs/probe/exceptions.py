"""Tell what kind of exception a program has raised."""

from __future__ import annotations

import dis
import traceback
from types import ModuleType

import pika.exceptions

# No program raises these on purpose.
BUGS = (NameError, AttributeError, TypeError, ImportError)
# Lessons cause these on purpose, by restarting the broker or cutting a connection.
OUTAGES = (pika.exceptions.AMQPError, ConnectionError)


def describe(error: BaseException) -> str:
    """Return an exception's class and the first line of its message: "ValueError: no address"."""
    name = type(error).__name__
    last_lines = "".join(traceback.format_exception_only(error))
    message = last_lines.partition(f"{name}: ")[2].partition("\n")[0]
    return f"{name}: {message}".removesuffix(": ")


def last_line(error: BaseException) -> int:
    """Return the callback's line on which a normal exit or a lost connection ended it; 0 for any other error."""
    is_exit = isinstance(error, SystemExit) and not error.code
    trace = error.__traceback__.tb_next if error.__traceback__ else None
    return trace.tb_lineno if trace and (is_exit or isinstance(error, OUTAGES)) else 0


def is_deliberate(error: BaseException) -> bool:
    """Return True if the exception comes from a ``raise`` statement."""
    trace = error.__traceback__
    while trace is not None and trace.tb_next is not None:
        trace = trace.tb_next
    return trace is not None and dis.opname[trace.tb_frame.f_code.co_code[trace.tb_lasti]] == "RAISE_VARARGS"


def is_typo(error: BaseException | None) -> bool:
    """Return True for an exception that a misspelled name causes, and that no message can cause."""
    if isinstance(error, AttributeError):
        return isinstance(error.obj, ModuleType)
    return isinstance(error, NameError)
