"""Measure how long the judge takes to give its full verdict on a good worker."""

import time
from statistics import median

from labkit.base.paths import FILES
from labkit.bench.results import Measure, Section
from labkit.errors import LabError
from labkit.judge import Verdict, judge
from labkit.lab import Lab
from labkit.tools.judge.trials.catalog import DEFAULT_TRIALS

WORKER = FILES / "notebooks" / "production" / "worker.py"
MAX_ROUNDS = 3
MAX_SECONDS = 60
QUICK_TRIALS = ("works",)


def measure(lab: Lab, scale: float, rounds: int) -> Section:
    """Return the seconds for the default trials of the production worker; a ``scale`` below 1 runs only one trial.

    Raises LabError if the worker doesn't pass, because the time would then be that of another verdict.
    """
    trials = QUICK_TRIALS if scale < 1 else DEFAULT_TRIALS
    seconds = []
    for _ in range(min(rounds, MAX_ROUNDS)):
        began = time.perf_counter()
        judgement = judge(WORKER, trials, broker=lab.broker, on_progress=lambda _: None)
        seconds.append(time.perf_counter() - began)
        if not judgement.passed:
            raise LabError(judgement.sentence, do=f"Run `python3 -m labkit judge {WORKER}` to see why.")
    ran = sum(finding.verdict is not Verdict.LEFT_OUT for finding in judgement.findings)
    limit = MAX_SECONDS if ran == len(DEFAULT_TRIALS) else None
    return Section(
        [Measure(f"{ran} of {len(DEFAULT_TRIALS)} trials", median(seconds), "s", limit)], judgement.sentence
    )
