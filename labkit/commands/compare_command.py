"""Race dispatch strategies on the same tasks, and print a verdict.

examples:
  labkit compare --list
  labkit compare --scenario flood
  labkit compare --scenario uneven --strategy prefetch=2 --strategy polling
  labkit compare --workload "5,1,5,1" --fault crash:worker-1@0.3
  labkit compare --workload jobs.csv --workers 8 --save results
  labkit compare --workload jobs.csv --strategy my_file.py:VipLane,prefetch=1
  labkit compare --workload jobs.csv --workers 40 --simulate
  labkit compare --workers 4 --vary utilization=0.3,0.5,0.7,0.8,0.9
  labkit compare --vary spread=0,1,2 --measure wait-p99 --simulate --overhead 0
  labkit compare --workload random --seeds 10
  labkit compare --code priority-queue

To choose a strategy, give a name from --list, some settings, or both, as in
priority-queue,prefetch=5. The settings include prefetch=1, ack=automatic,
queue_type=quorum, publish_first=yes, priorities=10/0, confirms=no, workers=4
and speeds=1/1/0.5, or any other worker setting; 'default' changes nothing.
For your own strategy, name a Python file and a class or variable in it, or just
the file if it defines only one strategy. The command executes that file.

A workload can be a list of task costs in dots ("5,1,5,1" or "12x10 60x0.2"), a
list of durations with a unit ("2s, 500ms", or "12x1.5s" for twelve tasks), a
file with one row per task, or a built-in workload: equal, growing, alternating,
random, bursts, steady or poisson. Put a built-in workload's settings after a
colon, as in alternating:count=20,heavy=8 or poisson:mean=50ms,durations=pareto.
Durations are in ms, s, min or h, and a list can't mix them with dots. All the
tasks in a list arrive at the same time.

The exit status is 2 for an impossible combination or an unusable file, and 1 if
the broker or a run fails. See docs/comparing/strategies.md.
"""

from __future__ import annotations

import argparse
from collections.abc import Mapping
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

from labkit.base.progress import say, waiting
from labkit.commands import arguments, compare_study, long_comparison
from labkit.commands.compare_output import (
    print_catalog,
    print_code,
    print_plan,
    print_results,
    print_saved,
    say_wrapped,
)
from labkit.commands.compare_settings import DEFAULT_WORKLOAD, has_file, settings_of
from labkit.commands.invalid_arguments import blaming_arguments
from labkit.commands.reading_options import add_reading, add_speeds
from labkit.errors import UsageError
from labkit.setup import bootstrap

if TYPE_CHECKING:
    from labkit.compare import Comparison, ComparisonPlan
    from labkit.compare.rough_plan import RoughPlan

MAX_REPLAYED_TASKS = 50_000  # for the estimate; a larger file is first judged by a sample


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments of ``labkit compare``. None has a default, which would override a scenario's value."""
    parser.formatter_class = argparse.RawDescriptionHelpFormatter
    parser.usage = "%(prog)s [--scenario NAME] [--strategy S]... [--workload W] [options]"

    what = parser.add_argument_group("what to compare (a scenario supplies whatever you leave out)")
    option = partial(arguments.add_option, what)
    option("--scenario NAME", "a ready-made set of tasks, workers, faults and strategies; see --list")
    option(
        "--strategy S",
        "a strategy to run; repeat the option to add more (default: round-robin and prefetch)",
        action="append",
    )
    option(
        "--workload W",
        f"a list of costs, a file or a built-in workload (default: {DEFAULT_WORKLOAD} heavy and light tasks)",
    )
    option("--workers N", "the number of workers, unless a strategy sets its own (default: 2)")
    add_speeds(what, "each worker's speed, as an alternative to --workers")
    option(
        "--fault F",
        "a fault to inject, such as crash:worker-1@1.5, stop:worker-1@1, cut:worker-2@1, join@2 or restart-broker@1;"
        " can be repeated. The time is in seconds after the first task (default: 1). Your faults replace the"
        " scenario's, and 'none' removes them all",
        action="append",
    )
    option("--latency TIME", "the one-way delay between the workers and the broker, such as 25ms or 0.025")
    option("--focus F", "what the verdict focuses on: time, finish, class, key, order or safety")
    option(
        "--baseline S",
        "the strategy that the verdict compares the others with: its label, its --strategy value, or its position"
        " counting from 1 (default: the first)",
    )
    option("--seconds-per-dot X", "seconds of work per dot (default: 0.1)", arguments.duration)
    arguments.add_course(parser)

    curves = parser.add_argument_group("curves and chance (the default workload is then poisson)")
    option = partial(arguments.add_option, curves)
    option(
        "--vary NAME=V,V,...",
        "compare at each of these values of utilization, workers, latency, or a numeric setting of the strategies or"
        " the workload, such as choices or spread",
        action="append",
    )
    option(
        "--seeds N",
        "repeat with N random seeds, and name a winner only if the difference is significant (default with --vary:"
        " 10, if there is randomness and the model can simulate it)",
        arguments.positive,
    )
    option(
        "--measure M",
        "what the curves show: wait or finish, with -mean, -median, -p95, -p99 or -max, and optionally a class of"
        " tasks, as in wait-p99 or finish-mean:long",
    )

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
        help="run the strategies at the same time, even if they would interfere with each other",
    )
    option(
        "--speed-up X",
        "speed up the work, the pauses, the fault schedule and the strategies' timers by a factor of X; give all times"
        " as they are before the speed-up",
        arguments.above_zero,
    )
    option(
        "--overhead TIME",
        "what the model adds to each delivery, including its acknowledgement; 0 gives the textbook queue (default:"
        " 0.8ms)",
    )
    option("--repeat N", "run each strategy N times and use its best run", arguments.positive)
    option("--save DIR", "save the runs, the table (CSV) and every chart (PNG and SVG) in this folder", Path)
    how.add_argument("--details", action="store_true", help="print every measure, and what each one means")
    how.add_argument(
        "--yes",
        action="store_true",
        help="run a comparison of ten minutes or more without asking; otherwise, the command offers to simulate it,"
        " or fails if there is no terminal",
    )

    instead = parser.add_argument_group("without a broker").add_mutually_exclusive_group()
    instead.add_argument(
        "--simulate",
        action="store_true",
        help="work out the results with a model of RabbitMQ, for a workload that is too long to race; this can't"
        " be combined with --in-turn, --race, --speed-up, --repeat or faults",
    )
    instead.add_argument("--list", action="store_true", help="list the strategies and scenarios")
    instead.add_argument(
        "--code",
        nargs="?",
        const="",
        metavar="S",
        help="print the plain pika code for strategy S (default: the strategies you selected, or all of them)",
    )
    add_reading(parser)


def run(args: argparse.Namespace) -> int:
    """Compare the strategies, print the table, and save the results if ``--save`` is given."""
    bootstrap.ensure_environment(args.argv)
    from labkit.compare import load_course

    load_course()
    if args.list:
        print_catalog()
        return 0
    if args.code is not None:
        with blaming_arguments():
            print_code(args)
        return 0
    with blaming_arguments():
        if args.simulate:
            long_comparison.refuse_race_options(args)
        _refuse_unused_options(args)
        settings = settings_of(args)
    if args.vary or args.seeds:
        compare_study.run(args, settings)
    elif args.simulate or _prefers_model(args, settings):
        _simulate(args, settings)
    else:
        _race(args, settings)
    return 0


def _refuse_unused_options(args: argparse.Namespace) -> None:
    if args.vary or args.seeds:
        return
    if args.measure is not None:
        do = "Add --vary utilization=0.5,0.7,0.9 for a curve, or --seeds 10 for a single point."
        raise UsageError("--measure applies only together with --vary or --seeds.", do=do)
    if args.overhead is not None and not args.simulate:
        raise UsageError("--overhead applies only to the model, not to a real broker.", do="Add --simulate.")


def _prefers_model(args: argparse.Namespace, settings: Mapping[str, Any]) -> bool:
    """Check and describe the race. Return True if it is so long that the user would rather simulate it."""
    from labkit.compare import ComparisonPlan, file_names
    from labkit.compare.planning import ANNOUNCED_FROM

    with blaming_arguments():
        plan = _plan(settings)
        if args.save is not None:  # before a long run, not after it
            arguments.create_folder(args.save, file_names(strategy.label for strategy in plan.strategies))
    if isinstance(plan, ComparisonPlan):
        print_plan(plan, details=args.details)
    if plan.shortage:
        say_wrapped(plan.shortage)
    if plan.is_too_long and not args.yes:
        return long_comparison.prefers_model(plan, args, is_file=has_file(args))
    if plan.seconds >= ANNOUNCED_FROM:
        say_wrapped(str(plan))
    return False


def _plan(settings: Mapping[str, Any]) -> ComparisonPlan | RoughPlan:
    """Return the plan for the race; only a rough one if that is enough to rule out a large file."""
    from labkit.compare import plan_comparison
    from labkit.compare.rough_plan import rough_plan
    from labkit.tasks.reading.recorded import RecordedWorkload

    workload = settings.get("workload")
    if isinstance(workload, RecordedWorkload) and len(workload) > MAX_REPLAYED_TASKS:
        rough = rough_plan(**settings)
        if rough is not None and rough.is_too_long:
            return rough
    with waiting("Estimating how long the comparison takes"):
        return plan_comparison(**settings)


def _race(args: argparse.Namespace, settings: Mapping[str, Any]) -> None:
    from labkit.lab import Lab

    with (
        arguments.broker_meanwhile(install=False, quiet=not args.details) as broker,
        Lab("compare", broker=broker, on_progress=say if args.details else arguments.say_if_unusual) as lab,
        # Some arguments can be refused only once RabbitMQ's version and plugins are known.
        blaming_arguments(),
    ):
        # The estimate and any shortage of workers have already been printed.
        comparison = lab.compare(**settings, on_progress=lambda _: None)
    print_results(comparison, details=args.details)
    _save(comparison, args.save, args.details)


def _simulate(args: argparse.Namespace, settings: Mapping[str, Any]) -> None:
    from labkit.compare import file_names, plan_comparison
    from labkit.compare.simulation import predicted

    # These can only be left over from a race that the user has decided against.
    shared = {
        name: value for name, value in settings.items() if name not in ("in_turn", "speed_up", "repeat")
    }
    with blaming_arguments(), waiting("Simulating"):
        plan = plan_comparison(**shared, simulated=True)
        if plan.faults:
            raise UsageError(
                f"The model can't simulate faults, such as {plan.faults[0].what!r}.",
                do="Use --fault none, or leave out --simulate to race on the broker.",
            )
        comparison = predicted(plan)
        if args.save is not None:
            labels = [strategy.label for strategy in plan.strategies]
            arguments.create_folder(args.save, file_names(labels, simulated=True))
    if args.simulate:
        say_wrapped(f"{plan.title}: {plan.description}")
    print_results(comparison, details=args.details)
    _save(comparison, args.save, args.details)
    if has_file(args) and long_comparison.can_plan(args):
        say(f"{long_comparison.FIND_WORKERS}\n  {long_comparison.plan_command(args)}")


def _save(comparison: Comparison, folder: Path | None, details: bool) -> None:
    from labkit.compare import save

    if folder is None:
        return
    with waiting("Saving"):
        paths = save(comparison, folder)
    arguments.remember_files(paths)
    print_saved(paths, details=details)
