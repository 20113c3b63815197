"""Race dispatch strategies on the same tasks, and print a verdict.

examples:
  labkit compare --scenario flood
  labkit compare --strategy prefetch=2 --strategy polling,interval=1
  labkit compare --strategy prefetch --strategy autoscale,max_workers=4
  labkit compare --workload 5,1,5,1 --fault crash:worker-1@0.3
  labkit compare --workload docs/jobs.csv --workers 8 --save results
  labkit compare --workers 4 --vary utilization=0.5,0.7,0.9
  labkit compare --command "python worker.py {prefetch} {queue}"

For every setting of a strategy or workload, see docs/reference/settings.md.
An impossible combination or an unusable file gives exit status 2.
"""

import argparse
from collections.abc import Sequence
from functools import partial
from pathlib import Path

from labkit.base.progress import say, waiting
from labkit.base.words import listed
from labkit.commands.compare import compare_own_worker, compare_study, long_comparison
from labkit.commands.compare.compare_output import (
    print_catalog,
    print_code,
    print_plan,
    print_results,
    print_saved,
    say_wrapped,
)
from labkit.commands.compare.compare_settings import DEFAULT_WORKLOAD, settings_of
from labkit.commands.compare.reading_options import add_reading, add_speeds
from labkit.commands.shared import arguments
from labkit.commands.shared.invalid_arguments import blaming_arguments
from labkit.errors import UsageError
from labkit.setup import bootstrap
lazy from labkit.compare import Comparison, ComparisonPlan, Race, RaceObserver, Strategy, load_course, save
lazy from labkit.compare.arguments import checked_setup
lazy from labkit.compare.compare import run_comparison
lazy from labkit.compare.prediction import predicted
lazy from labkit.compare.preparation.planning import ANNOUNCED_FROM, plan_comparison
lazy from labkit.compare.preparation.rough_plan import RoughPlan, rough_plan
lazy from labkit.compare.saving import check_folder
lazy from labkit.compare.setup import ComparisonSetup
lazy from labkit.compare.strategies.scaling.strategy import Autoscale
lazy from labkit.lab.open_labs import abandon_if_interrupted
lazy from labkit.tasks.reading.recorded import RecordedWorkload
lazy from labkit.tools.plan.worker_counts import MAX_STAND_INS

MAX_REPLAYED_TASKS = 50_000  # for the estimate; a larger file is first judged by a sample


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments of ``labkit compare``. None has a default, which would override a scenario's value."""
    parser.formatter_class = argparse.RawDescriptionHelpFormatter
    parser.usage = "%(prog)s [options]"

    what = parser.add_argument_group("what to compare (a scenario supplies whatever you leave out)")
    option = partial(arguments.add_option, what)
    option("--scenario NAME", "a ready-made comparison from --list")
    option(
        "--strategy S",
        "a name from --list, settings, or both; or FILE.py:CLASS, which runs that file. Repeat it to add more"
        " (default: round-robin and prefetch)",
        action="append",
    )
    option(
        "--workload W",
        'a file of tasks, durations such as "2s,12x500ms", costs in dots, or a built-in workload such as'
        f" equal:count=20 (default: {DEFAULT_WORKLOAD})",
    )
    option("--workers N", "the number of workers (default: 2)")
    what.add_argument(
        "--command",
        dest="worker_command",
        metavar="CMD",
        help="run your own worker, with each strategy's {prefetch} (0 for no limit) and {queue} filled in",
    )
    add_speeds(what, "one speed per worker")
    option(
        "--fault F",
        "a fault such as crash:worker-1@1.5, join@2, fail:3s@1 or restart-broker@1, or 'none'; can be repeated",
        action="append",
    )
    option("--fail-once P", "the share of tasks that fail once, such as 10%%", arguments.share)
    option("--fail-always P", "the share of tasks that always fail", arguments.share)
    option("--latency TIME", "the one-way delay to the broker, such as 25ms")
    option("--focus F", "judge by time, finish, class, key, order or safety")
    option("--deadline TIME", "judge by the share of tasks that finish within this time, such as 2s")
    option("--baseline S", "the strategy to compare against (default: the first)")
    option("--seconds-per-dot X", "seconds of work per dot (default: 0.1)", arguments.duration)
    arguments.add_course(parser)

    curves = parser.add_argument_group("curves and chance (the default workload is then poisson)")
    option = partial(arguments.add_option, curves)
    option("--vary NAME=V,V,...", "vary utilization, workers, latency or another number", action="append")
    option("--seeds N", "repeat with N random seeds, to rule out luck", arguments.positive)
    option("--measure M", "what to plot, such as wait-p99 or finish-mean:long")

    how = parser.add_argument_group("how to run it")
    option = partial(arguments.add_option, how)
    turns = how.add_mutually_exclusive_group()
    turns.add_argument(
        "--in-turn", action="store_const", const=True, help="run the strategies one after another"
    )
    turns.add_argument(
        "--race",
        dest="in_turn",
        action="store_const",
        const=False,
        help="run them side by side, even if they would interfere",
    )
    option("--speed-up X", "run the tasks, faults and timers X times as fast", arguments.above_zero)
    option("--overhead TIME", "what the model adds to each delivery (default: 0.8ms)")
    option("--repeat N", "run each strategy N times and use its best run", arguments.positive)
    option("--save DIR", "save the runs, the table (CSV) and the charts", Path)
    how.add_argument("--details", action="store_true", help="print every measure, and what each one means")
    how.add_argument("--yes", action="store_true", help="don't ask before a race of ten minutes or more")

    instead = parser.add_argument_group("without a broker").add_mutually_exclusive_group()
    instead.add_argument(
        "--simulate", action="store_true", help="work out the results with a model of RabbitMQ"
    )
    instead.add_argument("--list", action="store_true", help="list the strategies and scenarios")
    instead.add_argument(
        "--code", nargs="?", const="", metavar="S", help="print the strategies, or only S, as plain pika code"
    )
    add_reading(parser)


def run(args: argparse.Namespace) -> int:
    """Compare the strategies, print the table, and save the results if ``--save`` is given."""
    bootstrap.ensure_environment(args.argv)
    load_course()
    if args.list:
        print_catalog()
        return 0
    if args.code is not None:
        with blaming_arguments():
            if args.worker_command is not None:
                compare_own_worker.refuse_options(args)
            print_code(args)
        return 0
    with blaming_arguments():
        if args.simulate:
            long_comparison.refuse_race_options(args)
        settings = settings_of(args)
        strategies = settings["strategies"]
        _refuse_options_for_scaling(args, strategies)
        _refuse_unused_options(args)
        has_command = args.worker_command is not None or any(strategy.command for strategy in strategies)
        if has_command:
            compare_own_worker.refuse_options(args)
    if args.vary or args.seeds:
        compare_study.run(args, settings)
        return 0
    with blaming_arguments():
        setup = checked_setup(**settings, simulated=args.simulate)
    if args.simulate:
        _simulate(args, setup)
    else:
        _race_or_simulate(args, setup, has_command=has_command)
    return 0


def _refuse_options_for_scaling(args: argparse.Namespace, strategies: Sequence[Strategy]) -> None:
    """Raise UsageError if a strategy uses autoscaling, and options for the model or for curves are given."""
    names = ("simulate", "overhead", "vary", "seeds", "measure")
    options = [f"--{name}" for name in names if getattr(args, name)]
    for strategy in strategies:
        if options and isinstance(strategy, Autoscale):
            do = f"Leave out {listed(options)} to race it on the broker."
            if args.vary:
                do += " To try several values, add a strategy for each, such as --strategy autoscale,grace=5."
            raise strategy.impossible(
                f"uses autoscaling, which can't be combined with {listed(options, 'or')}", do=do
            )


def _refuse_unused_options(args: argparse.Namespace) -> None:
    if args.vary or args.seeds:
        return
    if args.measure is not None:
        do = "Add --vary utilization=0.5,0.7,0.9 for a curve, or --seeds 10 for a single point."
        raise UsageError("--measure applies only together with --vary or --seeds.", do=do)
    if args.overhead is not None and not args.simulate:
        raise UsageError("--overhead applies only to the model, not to a real broker.", do="Add --simulate.")


def _race_or_simulate(args: argparse.Namespace, setup: ComparisonSetup, *, has_command: bool) -> None:
    """Check, describe and run the race, unless it is so long that the user would rather simulate it."""
    with blaming_arguments():
        plan = _plan(setup)
        sample = plan if isinstance(plan, ComparisonPlan) else plan.sample
        warnings = compare_own_worker.warnings(sample)
        if args.save is not None:  # before a long run, not after it
            check_folder(args.save, [strategy.label for strategy in plan.strategies])
    if isinstance(plan, ComparisonPlan):
        print_plan(plan, details=args.details)
    if plan.shortage:
        say_wrapped(plan.shortage)
    if has_command:
        say_wrapped(compare_own_worker.pace_notice(sample))
    for warning in warnings:
        say_wrapped(f"Warning: {warning}")
    if plan.is_too_long and not args.yes:
        if long_comparison.prefers_model(plan, args, is_file=_has_arrival_file(setup)):
            _simulate(args, setup.for_model())
            return
    elif plan.seconds >= ANNOUNCED_FROM:
        say_wrapped(long_comparison.estimate(plan, args))
    if has_command:
        setup = compare_own_worker.for_race(setup, plan.seconds)
    _race(args, setup, warnings)


def _plan(setup: ComparisonSetup) -> ComparisonPlan | RoughPlan:
    """Return the plan for the race; only a rough one if that is enough to rule out a large file."""
    if len(setup.workload) > MAX_REPLAYED_TASKS:
        rough = rough_plan(setup)
        if rough is not None and rough.is_too_long:
            return rough
    with waiting("Estimating how long the comparison takes"):
        return plan_comparison(setup)


def _race(args: argparse.Namespace, setup: ComparisonSetup, printed_warnings: list[str]) -> None:
    from labkit.lab import Lab

    class BrokerWarnings(RaceObserver):
        """Print the warnings that depend on RabbitMQ's version and plugins."""

        def race_begins(self, race: Race) -> None:
            for warning in compare_own_worker.warnings(race._plan):
                if warning not in printed_warnings:
                    printed_warnings.append(warning)
                    say_wrapped(f"Warning: {warning}")

    with (
        arguments.broker_meanwhile(install=False, quiet=not args.details) as broker,
        Lab("compare", broker=broker, on_progress=say if args.details else arguments.say_if_unusual) as lab,
        # Some arguments can be refused only once RabbitMQ's version and plugins are known.
        blaming_arguments(),
    ):
        # The estimate and any shortage of workers have already been printed.
        comparison = abandon_if_interrupted(run_comparison)(lab, setup, [BrokerWarnings()])
    print_results(comparison, details=args.details)
    _save(comparison, args.save, args.details)


def _simulate(args: argparse.Namespace, setup: ComparisonSetup) -> None:
    with blaming_arguments(), waiting("Simulating"):
        plan = plan_comparison(setup)
        if plan.faults:
            raise UsageError(
                f"The model can't simulate faults, such as {plan.faults[0].what!r}.",
                do="Use --fault none, or leave out --simulate to race on the broker.",
            )
        if args.save is not None:
            check_folder(args.save, [strategy.label for strategy in plan.strategies], simulated=True)
        comparison = predicted(plan)
    if args.simulate:
        say_wrapped(f"{plan.title}: {plan.description}")
    print_results(comparison, details=args.details)
    _save(comparison, args.save, args.details)
    if _has_arrival_file(setup) and long_comparison.can_plan(args):
        say(f"{long_comparison.FIND_WORKERS}\n  {long_comparison.plan_command(args)}")


def _has_arrival_file(setup: ComparisonSetup) -> bool:
    """Return True if the workload is a file on which ``plan`` can compare strategies."""
    return isinstance(setup.workload, RecordedWorkload) and setup.workload.stand_in_share <= MAX_STAND_INS


def _save(comparison: Comparison, folder: Path | None, details: bool) -> None:
    if folder is None:
        return
    with waiting("Saving"):
        paths = save(comparison, folder)
    print_saved(paths, details=details)
