"""Run independent simulations in other processes, to use all cores."""

import contextlib
import importlib.util
import pickle
import signal
import threading
import time
import warnings
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures.process import BrokenProcessPool
from typing import Any

lazy import joblib

from labkit.base.log import logger

ALL_CORES = -1
PROCESS_ERRORS = (pickle.PicklingError, BrokenProcessPool, OSError)
CANCEL_DELAY = 0.2  # seconds; joblib prints a traceback if jobs are canceled before it has queued them


def usable_cores() -> int:
    """Return how many processes can run side by side. That's 1 in the small package, which has no joblib."""
    if importlib.util.find_spec("joblib") is None:
        return 1
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")  # joblib warns if this process isn't allowed to start others
        return int(joblib.effective_n_jobs(ALL_CORES))


@contextlib.contextmanager
def in_processes[Outcome](
    function: Callable[..., Outcome], jobs: Iterable[Iterable[Any]], processes: int
) -> Iterator[Iterator[Outcome]]:
    """Start calling the function with each job's arguments, and yield an iterator over the results, in order.

    The results end early if a job can't be sent to another process or if a process dies, so the caller has to do any
    remaining jobs. Leaving the block cancels the jobs that aren't finished.
    """
    calls = (joblib.delayed(function)(*arguments) for arguments in jobs)
    try:
        with _interrupts_ignored():
            results = joblib.Parallel(n_jobs=processes, return_as="generator")(calls)
    except PROCESS_ERRORS:
        logger.debug("Other processes can't be started, so the simulations run here", exc_info=True)
        yield iter(())
        return
    try:
        yield _until_failure(results)
    except BaseException:
        time.sleep(CANCEL_DELAY)
        raise
    finally:
        with warnings.catch_warnings():
            warnings.simplefilter("ignore")  # joblib warns about the unused results of canceled jobs
            results.close()


@contextlib.contextmanager
def _interrupts_ignored() -> Iterator[None]:
    """Make the processes that start in this block ignore Ctrl-C, at which each would print its own traceback."""
    handler = signal.getsignal(signal.SIGINT)
    if handler is None or threading.current_thread() is not threading.main_thread():
        yield
        return
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    try:
        yield
    finally:
        signal.signal(signal.SIGINT, handler)


def _until_failure[Outcome](results: Iterable[Outcome]) -> Iterator[Outcome]:
    try:
        # Not "yield from", which would pass on close() and so cancel the jobs with a warning.
        for result in results:  # noqa: UP028
            yield result
    except PROCESS_ERRORS:
        logger.debug("A simulation can't run in another process, so the rest run here", exc_info=True)
