"""Run a panel's experiment in the background, in a lab of its own.

That lab has its own virtual host and record, so a run never touches the queues, workers or taps of the lesson. It
stops when the lesson's experiment ends: when another section starts, a cell is interrupted, or the lab is closed.
"""

import threading
from collections.abc import Callable
from contextlib import nullcontext

from labkit.base.log import logger
from labkit.errors import CancelledError, LabError, UsageError
from labkit.lab import Lab, open_labs
from labkit.live import Watch, display
from labkit.panels.experiment import Measurement, PanelExperiment, Values

STOP_TIMEOUT = 120.0  # seconds; a broker that is restarting has to come back first
STOPPED = "The run was stopped before it finished."
DISPLACED = "The run was stopped because another cell ended the experiment. Press Run to start again."

_broker_lock = threading.Lock()  # one run at a time, since a run may restart the broker


class Runner(threading.Thread):
    """One run. It ends with either a ``result`` or a ``problem`` (a sentence), and then calls ``on_end``."""

    def __init__(
        self,
        lesson_lab: Lab,
        experiment: PanelExperiment,
        values: Values,
        screen: display.EmbeddedView | None = None,
        on_end: Callable[[Runner], object] = lambda _: None,
    ) -> None:
        super().__init__(name="try it", daemon=True)
        self.values = values
        self.result: Measurement | None = None
        self.problem = ""
        self._lesson = lesson_lab.lesson
        self._experiment = experiment
        self._screen = screen
        self._on_end = on_end
        self._lab: Lab | None = None
        self._stop_reason = ""
        self._cleaned_up = threading.Event()

    def cancel(self, reason: str = STOPPED) -> None:
        """Ask the run to stop, and return immediately."""
        self._stop_reason = self._stop_reason or reason
        if (lab := self._lab) is not None:
            lab.cancel()

    def _make_way(self) -> None:
        """Stop the run, and wait until the broker is free for whatever comes next."""
        self.cancel(DISPLACED)
        self._cleaned_up.wait(STOP_TIMEOUT)

    def run(self) -> None:
        try:
            with _broker_lock:
                self.result = self._perform()
        except CancelledError:
            self.problem = self._stop_reason or STOPPED
        except LabError as error:
            self.problem = self._stop_reason or str(error)
        except Exception as error:  # a bug must not leave the panel running forever
            logger.debug("The panel's experiment failed", exc_info=True)
            self.problem = f"The run failed unexpectedly ({error!r}). Press Run to try again."
        finally:
            self._lab = None
            self._cleaned_up.set()
            self._on_end(self)

    def _perform(self) -> Measurement:
        lesson_lab = self._open_lesson_lab()
        lesson_lab.at_end(self._make_way)
        with Lab(
            f"{self._lesson}-try-it",
            broker=lesson_lab.broker,
            seconds_per_dot=lesson_lab.seconds_per_dot,
            progress=False,
            on_progress=logger.debug,
        ) as lab:
            open_labs.discard(lab)  # only this thread may end its experiment or delete its queues
            self._lab = lab
            if self._stop_reason:
                raise CancelledError(self._stop_reason)
            with nullcontext() if self._screen is None else Watch(lab, faults=[], screen=self._screen):
                return self._experiment.perform(lab, **self.values)

    def _open_lesson_lab(self) -> Lab:
        """Return the lesson's lab, which is a new one if the set-up cell has run again."""
        for lab in open_labs.labs():
            if isinstance(lab, Lab) and lab.lesson == self._lesson:
                return lab
        raise UsageError("The lab is closed.", do="Run this cell again to reopen the panel.")
