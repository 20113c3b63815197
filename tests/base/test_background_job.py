"""A background job ends with a result or an error, whenever it is cancelled."""

import threading
import weakref

import pytest

from labkit.base.background_job import BackgroundJob
from labkit.errors import CancelledError, LabError, UsageError

TIMEOUT = 30  # seconds


@pytest.fixture
def endings():
    """The result and the error that ``on_end`` saw, for each call."""
    return []


@pytest.fixture
def new_job(endings):
    def on_end(job):
        endings.append((job.result, job.error))

    return lambda: BackgroundJob("sums", on_end, "The sum failed ({error}).", advice="Try again.")


def finish(job, work, *args):
    job.start(work, *args)
    job.wait(TIMEOUT)
    assert job.ended


def test_the_work_runs_in_a_daemon_thread_and_its_result_is_reported_once(new_job, endings):
    def work(first, second):
        thread = threading.current_thread()
        return first + second, thread.name, thread.daemon

    finish(new_job(), work, 2, 3)
    assert endings == [((5, "sums", True), None)]


def test_work_that_is_cancelled_before_it_starts_stops_at_its_first_check(new_job, endings):
    job = new_job()
    job.cancel("Too early.", timeout=TIMEOUT)
    assert not job.ended
    finish(job, job.on_cancel, lambda: None)
    assert isinstance(job.error, CancelledError) and str(job.error) == "Too early."
    assert endings == [(None, job.error)]


def test_cancelling_interrupts_the_work_waits_for_it_and_keeps_the_first_reason(new_job, endings):
    job = new_job()
    started, interrupted, cleaned_up = threading.Event(), threading.Event(), threading.Event()

    def work():
        job.on_cancel(interrupted.set)
        started.set()
        cleaned_up.wait(TIMEOUT)
        job.raise_if_cancelled()

    job.start(work)
    assert started.wait(TIMEOUT) and not interrupted.is_set()
    job.cancel("First.")
    assert interrupted.is_set() and not job.ended and endings == []
    cleaned_up.set()
    job.cancel("Second.", timeout=TIMEOUT)
    assert [str(error) for _, error in endings] == ["First."]


def test_cancelling_after_the_end_interrupts_nothing_and_keeps_the_result(new_job, endings):
    job = new_job()
    interrupted = threading.Event()

    def work():
        job.on_cancel(interrupted.set)
        return 7

    finish(job, work)
    job.cancel(timeout=TIMEOUT)
    assert not interrupted.is_set() and (job.result, job.error) == (7, None) and len(endings) == 1


def test_a_generator_that_cancelled_work_was_reading_is_closed_before_the_end_is_reported(new_job, endings):
    job = new_job()

    def simulations():
        try:
            yield from range(3)
        finally:
            endings.append("closed")

    def work():
        points = simulations()
        for _ in points:
            job.raise_if_cancelled()

    job.cancel()
    finish(job, work)
    assert endings == ["closed", (None, job.error)]


def test_a_job_can_cancel_itself_without_waiting_for_itself(new_job):
    job = new_job()
    finish(job, lambda: job.cancel(timeout=TIMEOUT))
    assert (job.cancel_reason, job.error) == ("Stopped.", None)


def fail(error):
    raise error


def test_a_lab_error_is_kept_as_it_is(new_job, endings):
    error = UsageError("No such queue.")
    finish(new_job(), fail, error)
    assert endings == [(None, error)]


def test_any_other_exception_becomes_a_lab_error_with_advice(new_job):
    job = new_job()
    bug = KeyError("{x}")
    finish(job, fail, bug)
    assert type(job.error) is LabError and job.error.__cause__ is bug
    assert (job.error.what, job.error.do) == ("The sum failed (KeyError('{x}')).", "Try again.")


def test_the_next_job_can_wait_for_a_cancelled_one_and_does_not_keep_it_in_memory(new_job, endings):
    first, second = new_job(), new_job()

    def work(previous):
        previous.wait(TIMEOUT)
        second.raise_if_cancelled()
        return 2

    first.cancel()
    first.start(first.raise_if_cancelled)
    finish(second, work, first)
    assert [(result, str(error or "")) for result, error in endings] == [(None, "Stopped."), (2, "")]

    reference = weakref.ref(first)
    del first
    assert reference() is None
