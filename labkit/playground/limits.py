"""The largest race that the playground runs, and the errors for a larger one."""

import math

import numpy as np

from labkit.base.words import duration, listed
from labkit.compare import ComparisonPlan
from labkit.compare.preparation.failure_handling import max_delay
from labkit.compare.preparation.planning import MIN_SPED_UP
from labkit.compare.preparation.rough_plan import RoughPlan
from labkit.compare.strategies.scaling.strategy import Autoscale
from labkit.errors import UsageError
from labkit.playground.workload import COSTS, FILE, SPEED_UP, Workload
from labkit.tasks import WORKLOADS
from labkit.tasks.workloads import SECONDS

MAX_WORKERS = 64
MAX_RUN_SECONDS = 600.0  # estimated, for one strategy
SUGGESTED_RUN_SECONDS = 60.0  # what a run that is too long takes with the suggested settings
MIN_DOT = 0.001  # seconds; shorter tasks mostly measure the speed of this machine
MAX_REPLAYED_TASKS = 2000  # after every keystroke; a larger file is first judged by a sample


class TooLargeError(UsageError):
    """The race would take too long or have too many workers, but the model may be able to simulate it."""


def check_length(plan: ComparisonPlan | RoughPlan, workload: Workload) -> None:
    """Raise TooLargeError if a run would take too long. It suggests settings that would make the run short."""
    if isinstance(plan, RoughPlan):
        seconds = plan.run_seconds
        length = f"at least {duration(int(seconds))}"
        outcome = f"at least {duration(SUGGESTED_RUN_SECONDS)}"
        plan = plan.sample
    else:
        seconds = max(entry.seconds for entry in plan.entries)
        length = duration(math.ceil(seconds))
        outcome = f"about {duration(SUGGESTED_RUN_SECONDS)}"
    if seconds <= MAX_RUN_SECONDS:
        return
    what = f"A run would take {length}, and the limit is {duration(MAX_RUN_SECONDS)}."
    factor = seconds / SUGGESTED_RUN_SECONDS
    if workload.name == FILE:
        speed_up = float(f"{factor * workload.speed_up:.2g}")
        typical_task = float(np.median(workload.recorded().seconds)) / factor
        if typical_task < MIN_SPED_UP or speed_up > plan.max_speed_up:
            raise TooLargeError(what, do="For a race, upload a shorter period.", field="workload")
        do = f"With a speedup of {speed_up:g}, a race would take {outcome}."
        raise TooLargeError(what, do=do, field=SPEED_UP)
    shorter = {name: value / factor for name, value in workload.options.items() if name in SECONDS and value}
    if plan.pace:
        shorter = {"1 dot": plan.pace / factor, **shorter}
    if plan.latency > plan.pace:
        raise TooLargeError(
            what, do="For a race, reduce the latency or the number of tasks.", field="latency"
        )
    if min(shorter.values(), default=0.0) < MIN_DOT:
        do = "For a race, use fewer tasks or faster workers."
    else:
        scale = listed([f"{name} = {value:.2g} s" for name, value in shorter.items()])
        do = f"With {scale}, a race would take {outcome}."
    raise TooLargeError(what, do=do, field=_size_setting(workload))


def check_first_worker(plan: ComparisonPlan) -> None:
    """Raise UsageError if a run would take too long because it has to wait for a scaler's first worker."""
    for entry in plan.entries:
        strategy = entry.strategy
        if not isinstance(strategy, Autoscale) or strategy.min_workers:
            continue
        # The API has no counts yet at the first poll.
        wait = strategy.interval + strategy.startup
        if wait + entry.seconds > MAX_RUN_SECONDS:
            raise strategy.impossible(
                f"would wait {duration(wait)} for its first worker, so a run would exceed the limit of"
                f" {duration(MAX_RUN_SECONDS)}",
                do="Shorten its startup or interval, or raise min_workers.",
            )


def check_failure_delays(plan: ComparisonPlan) -> None:
    """Raise UsageError if a run could take too long because of its retry delays or the fault "fail"."""
    if not plan.setup.has_failures:
        return
    limit = f"so a run could exceed the limit of {duration(MAX_RUN_SECONDS)}"
    outage = sum(fault.seconds or 0.0 for fault in plan.faults)
    if outage > MAX_RUN_SECONDS:
        raise UsageError(
            f"Every task would fail for {duration(outage)}, {limit}.",
            do="Shorten the fault.",
            field="scheduled_faults",
        )
    for entry in plan.entries:
        delay = max_delay(entry.layout, faults=())
        if entry.seconds + delay > MAX_RUN_SECONDS:
            raise entry.strategy.impossible(
                f"can keep retrying a task for {duration(delay)}, {limit}",
                do="Shorten its retry delays, or allow fewer attempts.",
            )


def _size_setting(workload: Workload) -> str:
    """Return the name of the setting or option that makes this workload shorter."""
    if workload.name in WORKLOADS:
        return "count"
    return COSTS if workload.name == COSTS else "seconds_per_dot"
