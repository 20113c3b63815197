"""Find out for which of pika's two kinds of connection a learner's function is written.

``pika.Connection`` (since pika 1.5) runs callbacks in threads of its own, while a function may wait.
``pika.BlockingConnection`` runs them while the program waits in one of its methods.
"""

import dis
import inspect
import sys
from collections.abc import Callable, Iterator
from types import CodeType, FunctionType
from typing import Any

from pika.adapters import thread_safe_connection as threaded
from pika.adapters.blocking_connection import BlockingChannel, BlockingConnection

_BLOCKING, _THREADED = (
    {name for kind in kinds for name in dir(kind) if not name.startswith("_")}
    for kinds in ((BlockingChannel, BlockingConnection), (threaded.Channel, threaded.Connection))
)
# Names that only a BlockingConnection and its channels have; only their basic_publish raises the two errors.
BLOCKING_ONLY = (_BLOCKING - _THREADED) | {"BlockingConnection", "NackError", "UnroutableError"}
# Attributes and globals. Local variables don't count, and the opcodes for those change between Python versions.
NAME_LOOKUPS = ("LOAD_ATTR", "LOAD_METHOD", "LOAD_SUPER_ATTR", "LOAD_GLOBAL", "LOAD_NAME")
IGNORED_OPCODES = (
    "PUSH_NULL",
    "PRECALL",
    "CACHE",
)  # between loading a method and calling it without arguments


def is_for_blocking(function: Callable[..., object]) -> bool:
    """Return True if the function, or one that it calls, uses a method that only a BlockingConnection has.

    All other functions work on a ``pika.Connection`` as well.
    """
    return any(
        _needs_blocking(code) for each in _called_functions(function) for code in code_objects(each.__code__)
    )


def _needs_blocking(code: CodeType) -> bool:
    steps = [step for step in dis.get_instructions(code) if step.opname not in IGNORED_OPCODES]
    for before, step, after in zip([None, *steps], steps, [*steps[1:], None]):  # noqa: B905
        if step.opname not in NAME_LOOKUPS:
            continue
        if before is not None and before.argval in sys.stdlib_module_names:
            continue  # time.sleep is not a method of a connection
        if step.argval in BLOCKING_ONLY:
            return True
        if step.argval == "confirm_delivery" and after is not None and after.opname.startswith("CALL"):
            return True  # without a callback
    return False


def code_objects(code: CodeType) -> Iterator[CodeType]:
    """Yield the code of a function and of the functions inside it."""
    yield code
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield from code_objects(constant)


def _called_functions(function: Any) -> list[FunctionType]:
    """Return the function, and the functions of the same notebook or file that it may call."""
    found: list[FunctionType] = []
    left = [inspect.unwrap(getattr(function, "__func__", function))]
    while left:
        each = left.pop()
        if not isinstance(each, FunctionType) or each in found:
            continue
        if found and each.__globals__ is not found[0].__globals__:
            continue  # it belongs to a library
        found.append(each)
        left += [each.__globals__.get(name) for code in code_objects(each.__code__) for name in code.co_names]
        left += inspect.getclosurevars(each).nonlocals.values()
    return found
