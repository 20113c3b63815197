"""Check and adapt the settings of ``labkit compare`` when the workers run the user's own command."""

import argparse
from dataclasses import replace

from labkit.errors import UsageError
lazy from labkit.compare import ComparisonPlan
lazy from labkit.compare.racing.worker_kinds import check_plan, warning_sentences
lazy from labkit.compare.setup import ComparisonSetup
lazy from labkit.tasks.patterns import pattern_of
lazy from labkit.tasks.poisson_arrivals import POISSON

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


def warnings(plan: ComparisonPlan) -> list[str]:
    """Return a sentence about each setting that won't take effect. Raise UsageError if the plan can't run."""
    try:
        # ``pace_notice`` covers the pace.
        return warning_sentences(plan, check_plan(replace(plan, pace=0.0)))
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


def for_race(setup: ComparisonSetup, estimate: float) -> ComparisonSetup:
    """Return the setup for a race with a command, which is expected to take ``estimate`` seconds."""
    setup = replace(setup, timeout=EXTRA_RUN_TIME + 3 * estimate)
    pattern = pattern_of(setup.workload)
    # The lab's own workers need the pace, and so do arrivals that are fitted to a utilization.
    if setup.worker_kind != "command" or (pattern is not None and pattern.name == POISSON):
        return setup
    # Without a pace, the results claim no ideal time, which would rest on an assumption.
    return replace(setup, workload=setup.tasks, pace=0)
