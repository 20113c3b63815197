"""Run a panel's experiment in the background, in a lab of its own.

That lab has its own virtual host and record, so a run never touches the queues, workers or taps of the lesson. It
stops when the lesson's experiment ends: when another section starts, a cell is interrupted, or the lab is closed.
"""

import threading
from collections.abc import Callable
from contextlib import nullcontext

from labkit.base.background_job import BackgroundJob
from labkit.base.log import logger
from labkit.errors import LabError, UsageError
from labkit.lab import Lab, open_labs
from labkit.live import Watch, display
from labkit.panels.experiment import Measurement, PanelExperiment, Values

STOP_TIMEOUT = 120.0  # seconds; a broker that is restarting has to come back first
STOPPED = "The run was stopped before it finished."
DISPLACED = "The run was stopped because another cell ended the experiment. Press Run to start again."

_broker_lock = threading.Lock()  # one run at a time, since a run may restart the broker


def start_run(
    lesson: str,
    experiment: PanelExperiment,
    values: Values,
    screen: display.EmbeddedView | None = None,
    on_end: Callable[[BackgroundJob[Measurement]], object] = lambda _: None,
) -> BackgroundJob[Measurement]:
    """Start the experiment with these values, and return its job immediately."""
    job = BackgroundJob("try it", on_end, "The run failed unexpectedly ({error}). Press Run to try again.")
    cleaned_up = threading.Event()  # set before on_end, which may take a while to draw charts

    def make_way() -> None:
        """Stop the run, and wait until the broker is free for whatever comes next."""
        job.cancel(DISPLACED)
        cleaned_up.wait(STOP_TIMEOUT)

    def perform() -> Measurement:
        try:
            with _broker_lock, _own_lab(lesson, make_way) as lab:
                open_labs.discard(lab)  # only this thread may end its experiment or delete its queues
                job.on_cancel(lab.cancel)
                with nullcontext() if screen is None else Watch(lab, faults=[], screen=screen):
                    return experiment.perform(lab, **values)
        except LabError:
            job.raise_if_cancelled()  # why it was stopped says more than what broke as a result
            raise
        finally:
            cleaned_up.set()

    job.start(perform)
    return job


def _own_lab(lesson: str, make_way: Callable[[], None]) -> Lab:
    """Open a lab next to the lesson's, which is a new one if the set-up cell has run again."""
    for lab in open_labs.labs():
        if isinstance(lab, Lab) and lab.lesson == lesson:
            lab.at_end(make_way)
            return Lab(
                f"{lesson}-try-it",
                broker=lab.broker,
                seconds_per_dot=lab.seconds_per_dot,
                progress=False,
                on_progress=logger.debug,
            )
    raise UsageError("The lab is closed.", do="Run this cell again to reopen the panel.")
