"""Do work in a thread that any other thread can cancel or wait for, and keep its result or its error."""

import threading
from collections.abc import Callable
from dataclasses import dataclass, field

from labkit.base.log import logger
from labkit.errors import CancelledError, LabError


@dataclass(eq=False)
class BackgroundJob[Result]:
    """One run of some work, in a daemon thread. It ends with a ``result`` or an ``error``, and then calls ``on_end``.

    Any exception becomes a ``LabError``. For an unexpected one, ``failure`` says what happened, with the exception in
    place of ``{error}``, and ``advice`` says what to do. To run the work again, create another job.
    """

    name: str
    on_end: Callable[[BackgroundJob[Result]], object]
    failure: str
    advice: str = ""
    result: Result | None = field(default=None, init=False)
    error: LabError | None = field(default=None, init=False)
    cancel_reason: str = field(default="", init=False)
    ended: bool = field(default=False, init=False)
    _interrupt: Callable[[], object] | None = field(default=None, init=False)
    _thread: threading.Thread | None = field(default=None, init=False)

    def start[*Args](self, work: Callable[[*Args], Result], *args: *Args) -> None:
        """Call ``work(*args)`` in the job's thread, and return immediately."""
        self._thread = threading.Thread(target=self._run, args=[work, *args], name=self.name, daemon=True)
        self._thread.start()

    def cancel(self, reason: str = "Stopped.", *, timeout: float = 0) -> None:
        """Ask the work to stop, even before it starts, and wait up to ``timeout`` seconds. The first reason is kept."""
        self.cancel_reason = self.cancel_reason or reason
        if (interrupt := self._interrupt) is not None:
            interrupt()
        self.wait(timeout)

    def wait(self, timeout: float | None = None) -> None:
        """Wait up to ``timeout`` seconds for ``on_end`` to return. In the job's own thread, return immediately."""
        thread = self._thread
        if thread is not None and thread.is_alive() and thread is not threading.current_thread():
            thread.join(timeout)

    def raise_if_cancelled(self) -> None:
        """Raise CancelledError with the reason, if the job has been cancelled."""
        if self.cancel_reason:
            raise CancelledError(self.cancel_reason)

    def on_cancel(self, interrupt: Callable[[], object]) -> None:
        """Make ``cancel`` call ``interrupt`` until the work ends. Raise CancelledError if it's too late for that."""
        self._interrupt = interrupt
        self.raise_if_cancelled()

    def _run[*Args](self, work: Callable[[*Args], Result], *args: *Args) -> None:
        try:
            self.result = work(*args)
        except CancelledError as error:
            # A copy, because the traceback would keep the work's generators, and any processes behind them, running.
            self.error = CancelledError(error.what)
        except LabError as error:
            self.error = error
        except Exception as error:  # nobody would see a traceback
            logger.debug("The job %r failed", self.name, exc_info=True)
            self.error = LabError(self.failure.format(error=repr(error)), do=self.advice)
            self.error.__cause__ = error
        finally:
            self._interrupt = None
            self.ended = True
            self.on_end(self)
