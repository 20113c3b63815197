"""Validate arguments when they are passed, with a sentence that names them, and not later inside a thread.

Each function takes the name of the argument (``what``) and its value, and returns the value. Use what is returned: it
converts NumPy's numbers to Python's, since JSON and pika accept no others. An invalid value raises UsageError with the
name as its ``field``.
"""

import difflib
import functools
import inspect
import math
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from numbers import Integral, Real
from typing import Any, cast
from urllib.parse import SplitResult, urlsplit

from labkit.base.words import brief
from labkit.errors import UnknownSettingError, UsageError

LONGEST_NAME = 255  # bytes: what AMQP allows for the name of a queue, a consumer or a connection
MOST_WORKERS = 1000  # at the same time: each is a thread and a connection


def refused(what: str, value: object, do: str) -> UsageError:
    """Return the error for an invalid value; ``do`` says which values are valid."""
    return UsageError(f"{what} can't be {brief(value)}.", do=do, field=what)


def text(what: str, value: object) -> str:
    """Check a name that is sent by AMQP."""
    if not isinstance(value, str) or not value:
        raise refused(what, value, "Use a non-empty string.")
    try:
        long = len(value.encode()) > LONGEST_NAME
    except UnicodeEncodeError:  # a surrogate, for example from a file name that is not UTF-8
        raise refused(what, value, "Use a string that can be encoded as UTF-8.") from None
    if long:
        short = f"{what} is longer than {LONGEST_NAME} bytes: {value[:20]}…"
        raise UsageError(short, do="Use a shorter name.", field=what)
    return value


def encodable(value: str) -> str:
    """Return the string with its lone surrogates escaped, so that it can be printed, drawn and sent as UTF-8.

    Use it for strings that cannot be refused: fields of other clients' JSON, file names, and error messages.
    """
    return value if value.isascii() else value.encode("utf-8", "backslashreplace").decode()


def error_text(error: BaseException) -> str:
    """Return an error's message as a string that can be encoded, even if the error's ``__str__`` fails."""
    try:
        return encodable(str(error))
    except Exception:
        return f"<unprintable {type(error).__name__}>"


def is_number(value: Any) -> bool:
    """Return True for a finite number; True and False do not count."""
    number = isinstance(value, Real) and not isinstance(value, bool)
    return number and float("-inf") < value < float("inf")


def is_whole(value: object) -> bool:
    """Return True for an integer, also of NumPy's; True and False do not count."""
    return isinstance(value, Integral) and not isinstance(value, bool)


def number(
    what: str, value: Any, *, above: float | None = None, most: float | None = None, unit: str = ""
) -> float:
    """Check a finite number: at least 0, or more than ``above``; and at most ``most``."""
    least = 0 if above is None else above
    # The checks below are slow, and this runs for every task of a workload.
    if type(value) is float and least < value < (math.inf if most is None else most):
        return value
    good = is_number(value) and (value > least if above is not None else value >= least)
    if not good or (most is not None and value > most):
        limits = _describe_range(above, most)
        raise refused(what, value, f"Use a value {limits} {unit}." if unit else f"Use a number {limits}.")
    return int(value) if is_whole(value) else float(value)


def _describe_range(above: float | None, maximum: float | None) -> str:
    """Return the phrase that completes "Use a number …"."""
    if above is None:
        return "of at least 0" if maximum is None else f"from 0 to {maximum:,.12g}"
    if maximum is None:
        return f"greater than {above:g}"
    return f"greater than {above:g} and at most {maximum:,.12g}"


def seconds(what: str, value: object) -> float:
    """Check a time in seconds."""
    return number(what, value, unit="seconds")


def whole(what: str, value: Any, least: int | None = None, most: int | None = None) -> int:
    """Check an integer, from ``least`` to ``most`` if these are given."""
    if not is_whole(value) or (least is not None and value < least) or (most is not None and value > most):
        limits = (
            "" if least is None else f" of at least {least}" if most is None else f" from {least} to {most}"
        )
        raise refused(what, value, f"Use a whole number{limits}.")
    return int(value)


def boolean(what: str, value: object) -> bool:
    """Check True or False."""
    if not isinstance(value, bool):
        raise refused(what, value, "Use True or False.")
    return value


def mapping(what: str, value: object) -> Mapping[Any, Any]:
    """Check a dictionary."""
    if not isinstance(value, Mapping):
        raise refused(what, value, "Use a dictionary.")
    return value


def function(what: str, value: object) -> Callable[..., Any]:
    """Check a function, or another object that can be called."""
    if not callable(value):
        raise refused(what, value, "Use a function.")
    return value


def one_of(what: str, value: Any, known: Collection[str]) -> str:
    """Check that the value is one of the ``known`` strings."""
    if not isinstance(value, str) or value not in known:
        raise refused(what, value, f"Use one of these: {', '.join(known)}.")
    return value


def prefetch(value: Any) -> int | None:
    """Check a prefetch count, or None for no limit."""
    if value is None:
        return None
    if not is_whole(value) or not 1 <= value <= 65535:
        raise refused("prefetch", value, "Use a whole number from 1 to 65535, or None for no limit.")
    return int(value)


def workers(value: Any) -> list[float]:
    """Check a number of workers, or a list of their speeds (1 is normal). Return the speed of each worker."""
    if isinstance(value, Integral):
        value = [1.0] * whole("The number of workers", value, 1, MOST_WORKERS)
    if not isinstance(value, Collection) or isinstance(value, str | bytes | Mapping) or not len(value):
        raise refused("workers", value, "Pass the number of workers, or a list of their speeds.")
    return [float(number("A worker's speed", speed, above=0)) for speed in value]


def setting_names(owner: str, names: Iterable[str], known: Collection[str], noun: str = "setting") -> None:
    """Raise UnknownSettingError for the first name that ``owner`` does not know, and suggest the closest one."""
    for name in names:
        if name not in known:
            closest = difflib.get_close_matches(name, known, n=1)
            do = f"Did you mean {closest[0]!r}?" if closest else f"Use one of these: {', '.join(known)}."
            raise UnknownSettingError(f"{owner} has no {noun} {name!r}.", do=do, field=name)


def split_url(url: str, schemes: Sequence[str]) -> SplitResult | None:
    """Return the parts of a URL; None if it's invalid, or if part of its password could be taken for the host."""
    try:
        parts = urlsplit(url)
        # An unescaped "/", "?" or "#" in a password ends the host early, and leaves the "@" behind it.
        is_cut = "@" in parts.path + parts.query + parts.fragment
        if parts.scheme in schemes and parts.hostname and not is_cut and parts.port != 0:
            return parts
    except ValueError:  # its text may quote part of the password, so it isn't logged
        return None
    return None


def known_settings[Function: Callable[..., Any]](
    *passed_to: Callable[..., object],
) -> Callable[[Function], Function]:
    """Decorate a function or a class, so that a misspelled keyword argument raises UnknownSettingError.

    ``passed_to`` are the functions and classes that receive its ``**settings``; their keywords are valid too.
    """

    def decorate(target: Any) -> Any:
        if inspect.isfunction(target):
            return check_calls(target, target.__qualname__.removesuffix(".__init__"))
        target.__init__ = check_calls(target.__init__, target.__name__)
        return target

    def check_calls(function: Function, owner: str) -> Function:
        known = dict.fromkeys(_keywords(function))
        for receiver in passed_to:
            known |= dict.fromkeys(_keywords(receiver))

        @functools.wraps(function)
        def call(*arguments: Any, **settings: Any) -> Any:
            setting_names(owner, settings, known)
            return function(*arguments, **settings)

        return cast(Function, call)

    return decorate


def _keywords(receiver: Callable[..., object]) -> list[str]:
    """Return the names of a function's or a class's arguments.

    ``inspect.signature`` would evaluate the annotations, and with them any lazy imports.
    """
    function = inspect.unwrap(receiver.__init__ if inspect.isclass(receiver) else receiver)
    code = function.__code__
    return [name for name in inspect.getargs(code).args[code.co_posonlyargcount :] if name != "self"]
