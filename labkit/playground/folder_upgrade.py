"""Upgrade the playground's folder from an earlier release while it loads: settings.json has what its runs lack."""

from labkit.base.log import ignoring
from labkit.compare import Strategy
from labkit.errors import UsageError
from labkit.faults import JOIN
from labkit.playground.settings import Settings
from labkit.results.one_run.run import Run


def name_workload(runs: list[Run], settings: Settings) -> None:
    """Give the runs the title and description that their charts need."""
    if all("title" in run.about for run in runs):
        return
    # The workload's file may be gone.
    with ignoring(UsageError):
        plan = settings.plan()
        for run in runs:
            run.about |= {"title": plan.title, "description": plan.description}


def speeds_and_pace(run: Run, strategy: Strategy, settings: Settings) -> tuple[list[float], float]:
    """Return the initial speed of each worker, and the seconds per dot, or 0 if a command set its own pace."""
    joined = [1.0 for fault in run.facts.conditions.faults if fault.what == JOIN]
    pace = 0.0 if settings.worker_kind == "command" else settings.seconds_per_dot
    return strategy.team(settings.speeds) + joined, pace
