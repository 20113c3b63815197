"""Decide when each trial runs: as many as possible at the same time, and those that disturb others one by one."""

from __future__ import annotations

import os
import threading
from collections.abc import Callable, Iterator, Mapping, Sequence
from concurrent.futures import Future, ThreadPoolExecutor, as_completed, wait

from labkit.errors import LabError
from labkit.judge.ack_timing import AckTiming, measure_ack_timing, result_given_timing
from labkit.judge.evidence import acknowledged_undone, counts
from labkit.judge.judgement import Finding
from labkit.judge.task_log import TriedTask
from labkit.judge.trial_runner import IncompleteEvidenceError, NothingTriedError, TrialRunner
from labkit.judge.trials import TIMING, TRIALS
from labkit.judge.unfinished import DecidedError
from labkit.judge.verdicts import TrialResult, not_shown

PARALLEL_TRIALS = max(4, 3 * (os.cpu_count() or 1))  # they mostly wait
ATTEMPTS = 3  # of a trial that shows nothing: this machine may be very busy

MakeRunner = Callable[[str], TrialRunner]
# The name of a trial, its result, its evidence, and the tasks that were acknowledged without the work
TrialRecord = tuple[str, TrialResult, dict[str, int], list[TriedTask]]


def run_trials(
    names: Sequence[str], make_runner: MakeRunner, cancelled: threading.Event
) -> Iterator[Finding]:
    """Run these trials, each with the runner that ``make_runner(name)`` returns, and yield the finding of each.

    The first one is always that of the timing, which decides what all others are worth. They begin when the program has
    answered its first task on time, or else after that trial. Raises NotConsumingError if the program does not consume
    there. When this is interrupted, ``cancelled`` is set, and the trials end.
    """
    others = [name for name in names if name != TIMING]
    together = [name for name in others if not TRIALS[name].disturbs]
    begun: list[Future[TrialRecord]] = []
    with ThreadPoolExecutor(PARALLEL_TRIALS, "trial") as pool:

        def begin(group: Sequence[str]) -> list[Future[TrialRecord]]:
            return [pool.submit(_run_trial, name, make_runner) for name in group]

        try:
            timing, evidence, one_queue = _measure(make_runner, lambda: begun.extend(begin(together)))
            if begun and not timing.exact:  # the other programs may have disturbed it
                wait(begun)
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
    return Finding(TRIALS[name].title, result.verdict, result.what, evidence or {}, result.do, name=name)


def _measure(
    make_runner: MakeRunner, begin_others: Callable[[], None]
) -> tuple[AckTiming, dict[str, int], bool]:
    """Return the program's timing, the evidence for it, and True if all trials must use one queue in turn."""

    def on_time() -> None:
        # Other trials would use up the user's tasks, and a program may remember them.
        if not (runner.queue.is_only_one or runner.source.from_user):
            begin_others()

    try:
        with make_runner(TIMING) as runner:
            return measure_ack_timing(runner, on_time), counts(runner.log.tasks), runner.queue.is_only_one
    except IncompleteEvidenceError as error:  # no other trial can pass without this one
        return AckTiming(not_shown(error.what, error.do), decides_all=True), {}, False
    except LabError as error:  # of the broker: it says nothing of the program
        return AckTiming(not_shown(error.what, error.do)), {}, False


def _findings(trials: Sequence[Future[TrialRecord]], timing: AckTiming) -> Iterator[Finding]:
    for name, result, evidence, undone in (trial.result() for trial in as_completed(trials)):
        yield finding(name, result_given_timing(result, timing, undone), evidence)


def _run_trial(name: str, make_runner: MakeRunner) -> TrialRecord:
    """Run one trial; an error that prevents it becomes its result."""
    for _ in range(ATTEMPTS):
        evidence: dict[str, int] = {}
        try:
            with make_runner(name) as runner:
                try:
                    result = TRIALS[name].run(runner)
                except DecidedError as decided:
                    result = decided.result
                finally:
                    evidence = counts(runner.log.tasks)
                # In this trial a program may know a task, and acknowledge it without work: that is its own result.
                undone = [] if name == "repeated" else acknowledged_undone(runner.log.tasks)
                return name, result, evidence, undone
        except IncompleteEvidenceError as error:
            return name, not_shown(error.what, error.do), {}, []
        except (NothingTriedError, LabError) as error:
            result = not_shown(error.what, error.do)
            if isinstance(error, LabError):  # of the broker: it says nothing of the program
                break
    return name, result, evidence, []
