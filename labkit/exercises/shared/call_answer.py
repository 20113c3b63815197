"""Call a function that a learner wrote, and end it if it waits or loops forever."""

import ctypes
import threading
from collections.abc import Callable
from typing import Any

from labkit.base.words import brief
from labkit.exercises.shared.exercise import NotAttempted, Wrong, expect
from labkit.exercises.shared.learner_errors import describe_error

#: How long a learner's function may take, in seconds.
ANSWER_TIMEOUT = 5.0


class _TimeoutReached(BaseException):
    """Raised in a learner's function that does not end; its own ``except Exception`` does not catch it."""


class Call(threading.Thread):
    """A learner's function that runs in a thread of its own.

    ``value`` is what it returned, ``error`` what it raised. ``then`` is called after that, in the same thread.
    """

    def __init__(
        self, function: Callable[..., object], *arguments: object, then: Callable[[], object] = lambda: None
    ) -> None:
        super().__init__(name="learner's function", daemon=True)
        self.function, self.returned, self._then = function, False, then
        self.value: Any = None
        self.error: BaseException | None = None
        self._arguments = arguments
        self.start()

    def run(self) -> None:
        try:
            self.value = self.function(*self._arguments)
            self.returned = True
            self._then()
        except _TimeoutReached:
            pass
        except BaseException as error:
            self.error = error

    @property
    def ended(self) -> bool:
        """Return True if neither the function nor ``then`` is running."""
        return not self.is_alive()

    def end(self, tries: int = 3, wait: float = 0.2) -> None:
        """End a function that still runs Python code; one that sleeps forever stays as an idle thread."""
        for _ in range(tries):
            if self.ended:
                return
            ctypes.pythonapi.PyThreadState_SetAsyncExc(
                ctypes.c_ulong(self.ident or 0), ctypes.py_object(_TimeoutReached)
            )
            self.join(wait)

    def raise_error(self) -> None:
        """Raise Wrong, with the learner's own line, if the function has raised an error."""
        error = self.error
        if isinstance(error, Wrong | NotAttempted):
            raise error
        if error is not None:
            raise Wrong(f"{self.label} raised {describe_error(self.function, error)}") from error

    @property
    def label(self) -> str:
        """Return the function's name for a sentence: "share(…)"."""
        return f"{getattr(self.function, '__name__', 'your function')}(…)"


def call_function(
    function: Callable[..., object], *arguments: object, timeout: float = ANSWER_TIMEOUT
) -> Any:
    """Call a learner's function with the given arguments, and return its result.

    Raises:
        Wrong: If it isn't callable, raises an exception, or takes longer than ``timeout`` seconds.
        NotAttempted: If it returns ``...``.
    """
    expect(callable(function), f"Expected a function, got {brief(function)}. Leave out the parentheses.")
    call = Call(function, *arguments)
    call.join(timeout)
    if not call.ended:
        call.end()
        raise Wrong(
            f"{call.label} still hadn't returned after {timeout:g} seconds. It may be blocked or stuck in a loop."
        )
    call.raise_error()
    if call.value is ...:
        raise NotAttempted
    return call.value
