"""Check and adapt the settings of ``labkit compare`` when the workers run the user's own command."""

import argparse
from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from labkit.errors import UsageError
lazy from labkit.compare import ComparisonPlan
lazy from labkit.compare.preparation.planning import defaults_of
lazy from labkit.compare.racing.worker_kinds import check_kind, check_plan
lazy from labkit.tasks.patterns import pattern_of
lazy from labkit.tasks.poisson_arrivals import POISSON
lazy from labkit.tasks.reading.recorded import RecordedWorkload

EXTRA_RUN_TIME = 600.0  # seconds that a run may take beyond three times the estimate, which is only a guess


def refuse_options(args: argparse.Namespace) -> None:
    """Raise UsageError for an option that can't be combined with a command."""
    uses_model = "relies on a model of the lab's own workers"
    for option, is_given, reason in (
        ("--simulate", args.simulate, uses_model),
        ("--vary", args.vary, uses_model),
        ("--seeds", args.seeds, uses_model),
        ("--code", args.code is not None, "prints the code for the lab's own workers"),
        ("--speed-up", args.speed_up not in (None, 1), "can't change how fast your program works"),
        ("--race", args.in_turn is False, "works only with the lab's own worker threads"),
    ):
        if is_given:
            do = f"Leave out {option} to run your command on the broker."
            if option == "--vary":
                do += " To try several values, add a strategy for each, such as --strategy prefetch=5."
            raise UsageError(f"Your own command can't be combined with {option}, which {reason}.", do=do)


def commands_of(args: argparse.Namespace, settings: Mapping[str, Any]) -> list[str]:
    """Return the command that each strategy runs, or "" for a strategy that uses the lab's workers."""
    strategies = settings.get("strategies") or defaults_of(args.scenario).strategies
    return [strategy.command or args.worker_command or "" for strategy in strategies]


def warnings(args: argparse.Namespace, plan: ComparisonPlan) -> list[str]:
    """Return a sentence about each setting that won't take effect. Raise UsageError if the plan can't run."""
    kind = "threads" if args.worker_command is None else "command"
    command = args.worker_command or ""
    check_kind(kind, command, plan.strategies)
    try:
        # ``pace_notice`` covers the pace.
        return check_plan(replace(plan, pace=0.0), kind, command)
    except UsageError as error:
        if error.field == "latency":
            error.do = "To run your own command, use --latency 0."
        raise


def pace_notice(plan: ComparisonPlan) -> str:
    """Return the assumption behind the durations and estimates that are printed before the race."""
    return (
        f"These times assume that your command takes {plan.pace:g} s per dot."
        " --seconds-per-dot changes that assumption, but isn't passed to your command."
    )


def race_settings(args: argparse.Namespace, settings: Mapping[str, Any], estimate: float) -> dict[str, Any]:
    """Return the arguments of ``compare`` for a race that is expected to take ``estimate`` seconds."""
    commands = commands_of(args, settings)
    if not any(commands):
        return dict(settings)
    adapted = {
        "seconds_per_dot": defaults_of(args.scenario).seconds_per_dot,
        **settings,
        "command": args.worker_command or "",
        "timeout": EXTRA_RUN_TIME + 3 * estimate,
    }
    workload = settings.get("workload")
    pattern = pattern_of(workload)
    # The lab's own workers need the pace, and so do arrivals that are fitted to a utilization.
    if not all(commands) or (pattern is not None and pattern.name == POISSON):
        return adapted
    if isinstance(workload, RecordedWorkload):
        adapted["workload"] = list(workload.tasks(adapted["seconds_per_dot"]))
    # Without a pace, the results claim no ideal time, which would rest on an assumption.
    adapted["seconds_per_dot"] = 0
    return adapted
