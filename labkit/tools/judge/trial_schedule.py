"""Decide when each trial runs: as many as possible at the same time, and those that disturb others one by one."""

import os
import threading
from collections.abc import Callable, Generator, Iterator, Mapping, Sequence
from concurrent.futures import Future, ThreadPoolExecutor, as_completed, wait
from dataclasses import replace
from typing import NamedTuple

from labkit.errors import ForeignQueueError, LabError
from labkit.tools.judge.judgement import Finding
from labkit.tools.judge.observing.evidence import acknowledged_undone, counts, sentence_on_duplicates
from labkit.tools.judge.observing.unfinished import DecidedError
from labkit.tools.judge.running.tapped_program import QUOTATION
from labkit.tools.judge.running.task_log import TriedTask
from labkit.tools.judge.running.trial_runner import IncompleteEvidenceError, NothingTriedError, TrialRunner
from labkit.tools.judge.trials.ack_timing import AckTiming, measure_ack_timing, result_given_timing
from labkit.tools.judge.trials.catalog import TIMING, TRIALS
from labkit.tools.judge.verdicts import TrialResult, Verdict, not_shown

PARALLEL_TRIALS = max(4, 3 * (os.cpu_count() or 1))  # they mostly wait
LONGER_TRIALS = ("deadly", "kill", "long")  # these don't wait for a free slot
ATTEMPTS = 3  # of a trial that shows nothing: this machine may be very busy

MakeRunner = Callable[[str], TrialRunner]


class TrialRecord(NamedTuple):
    """A trial's result, before it is known what the worker's acknowledgements are worth.

    ``undone`` are the tasks that were acknowledged without the work, and ``output`` quotes the worker.
    """

    name: str
    result: TrialResult
    evidence: Mapping[str, int] = {}
    undone: Sequence[TriedTask] = ()
    output: str = ""
    advice_on_tasks: str = ""


def run_trials(
    names: Sequence[str], make_runner: MakeRunner, cancelled: threading.Event
) -> Generator[Finding]:
    """Run these trials, each with the runner that ``make_runner(name)`` returns, and yield the finding of each.

    The first one is always that of the timing, which decides what all others are worth. They begin when the program has
    answered its first task on time, or else after that trial. Raises NotConsumingError if the program does not consume
    there. When this is interrupted, ``cancelled`` is set, and the trials end.
    """
    others = [name for name in names if name != TIMING]
    together = [name for name in others if not TRIALS[name].disturbs]
    together.sort(key=lambda name: (not TRIALS[name].slow, name not in LONGER_TRIALS))
    slow = [name for name in together if TRIALS[name].slow]
    begun: list[Future[TrialRecord]] = []
    with ThreadPoolExecutor(PARALLEL_TRIALS + len(slow), "trial") as pool:

        def begin(group: Sequence[str]) -> list[Future[TrialRecord]]:
            return [pool.submit(_run_trial, name, make_runner) for name in group]

        try:
            timing, evidence, one_queue = _measure(make_runner, lambda: begun.extend(begin(together)))
            if begun and not timing.exact:  # the other programs may have disturbed it
                wait(begun[len(slow) :])
                timing, evidence, _ = _measure(make_runner, lambda: None)
            if TIMING in names:
                yield finding(TIMING, timing.result, evidence)
            if timing.decides_all:
                yield from (finding(name, timing.result) for name in others)
                return
            if not one_queue:
                yield from _findings(begun or begin(together), timing)
            for name in others:
                if one_queue or name not in together:
                    yield from _findings(begin([name]), timing)
        except BaseException:  # Ctrl-C as well: the trials then end themselves and their programs
            cancelled.set()
            raise


def finding(name: str, result: TrialResult, evidence: Mapping[str, int] | None = None) -> Finding:
    """Return the result of a trial as a finding, with its last sentence ending in a period."""
    what = f"{result.what.rstrip('. ')}."
    return Finding(TRIALS[name].title, result.verdict, what, evidence or {}, result.do, name=name)


def _measure(
    make_runner: MakeRunner, begin_others: Callable[[], None]
) -> tuple[AckTiming, dict[str, int], bool]:
    """Return the program's timing, the evidence for it, and True if all trials must use one queue in turn."""

    def on_time() -> None:
        # Other trials would use up the user's fixed tasks, and a program may remember them.
        if runner.source.adjustable and not runner.queue.is_only_one:
            begin_others()

    try:
        with make_runner(TIMING) as runner:
            timing = measure_ack_timing(runner, on_time)
            timing = replace(timing, result=_with_output(timing.result, runner.last_output))
            return timing, counts(runner.log.tasks), runner.queue.is_only_one
    except ForeignQueueError:
        raise
    except IncompleteEvidenceError as error:  # no other trial can pass without this one
        return AckTiming(not_shown(error.what, error.do), decides_all=True), {}, False
    except LabError as error:  # of the broker: it says nothing of the program
        return AckTiming(not_shown(error.what, error.do)), {}, False


def _findings(trials: Sequence[Future[TrialRecord]], timing: AckTiming) -> Iterator[Finding]:
    for trial in as_completed(trials):
        record = trial.result()
        result = result_given_timing(record.result, timing, record.undone, record.advice_on_tasks)
        result = _with_output(result, record.output)
        if result.verdict is Verdict.NOT_SHOWN and TRIALS[record.name].optional:
            result = result._replace(verdict=Verdict.LEFT_OUT)
        yield finding(record.name, result, record.evidence)


def _with_output(result: TrialResult, output: str) -> TrialResult:
    """Quote the worker when a trial shows nothing: its output often names the cause."""
    if result.verdict is Verdict.NOT_SHOWN and not QUOTATION.search(result.what):
        return result.adding(output)
    return result


def _run_trial(name: str, make_runner: MakeRunner) -> TrialRecord:
    """Run one trial, again if it tried nothing; an error that prevents it becomes its result."""
    for _ in range(ATTEMPTS):
        try:
            with make_runner(name) as runner:
                try:
                    return _record(name, runner, TRIALS[name].run(runner))
                except DecidedError as decided:
                    return _record(name, runner, decided.result)
                except NothingTriedError as error:
                    record = _record(name, runner, not_shown(error.what, error.do))
        except ForeignQueueError:
            raise
        except LabError as error:  # of the broker or the tap: it says nothing of the program
            return TrialRecord(name, not_shown(error.what, error.do))
    return record


def _record(name: str, runner: TrialRunner, result: TrialResult) -> TrialRecord:
    tasks = runner.log.tasks
    duplicates = sentence_on_duplicates(tasks)
    if result.lost_nothing and duplicates not in result.what:
        result = result.adding(duplicates)
    # In this trial a program may know a task, and acknowledge it without work: that is its own result.
    undone = [] if name == "repeated" else acknowledged_undone(tasks)
    return TrialRecord(
        name, result, counts(tasks), undone, runner.last_output, runner.source.advice_on_tasks()
    )
