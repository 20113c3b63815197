"""Offer the model when ``labkit compare`` would take too long, with commands that the user can paste."""

import argparse
import sys
from collections.abc import Iterable
from dataclasses import replace

from labkit.base.progress import say
from labkit.base.streams import ask
from labkit.base.typed_commands import join_command
from labkit.base.words import listed
from labkit.commands.compare.reading_options import READING_OPTIONS
from labkit.errors import UsageError
lazy from labkit.compare import ComparisonPlan, load_course
lazy from labkit.compare.preparation.rough_plan import RoughPlan

# The options that a simulation has in common with a race, by their names in the parsed arguments
SHARED_OPTIONS = (
    "course",
    "scenario",
    "workload",
    *READING_OPTIONS,
    "strategy",
    "workers",
    "speeds",
    "fault",
    "fail_once",
    "fail_always",
    "latency",
    "focus",
    "deadline",
    "baseline",
    "seconds_per_dot",
    "save",
)
FIND_WORKERS = "To find out how many workers each strategy needs, and get a recommendation:"
INDENT = " " * 4  # lines up with the advice in an error message


def refuse_race_options(args: argparse.Namespace) -> None:
    """Raise UsageError if ``--simulate`` is combined with an option that only applies to a run on a broker."""
    is_given = {
        "--in-turn": args.in_turn is True,
        "--race": args.in_turn is False,
        "--speed-up": args.speed_up is not None,
        "--repeat": args.repeat is not None,
    }
    if options := [option for option, given in is_given.items() if given]:
        raise UsageError(
            f"{listed(options)} can't be combined with --simulate, because nothing runs in real time.",
            do=f"Leave out {listed(options)}, or leave out --simulate to race on the broker.",
        )


def prefers_model(plan: ComparisonPlan | RoughPlan, args: argparse.Namespace, *, is_file: bool) -> bool:
    """Ask what to do about a long comparison. Return True to simulate it, and False to run it anyway.

    Raises:
        UsageError: The user wants neither, or nobody can answer. The error lists the ways forward.
    """
    obstacle = "The model can't simulate your command." if _has_command(plan, args) else _obstacle(plan)
    notice = " ".join(filter(None, [estimate(plan, args), obstacle]))
    advice = _advice(plan, args, is_file=is_file, can_simulate=not obstacle)
    if not sys.stdin.isatty():
        raise UsageError(notice, do=advice)
    if obstacle:
        answer = ask(f"{notice} Start it? [y/N] ")
    else:
        say(notice)
        answer = ask("Simulate it instead (s), start it anyway (y), or cancel (n)? [s/y/N] ")
    if answer in ("y", "yes"):
        return False
    if answer in ("s", "simulate") and not obstacle:
        return True
    raise UsageError("The comparison wasn't started.", do=advice)


def estimate(plan: ComparisonPlan | RoughPlan, args: argparse.Namespace) -> str:
    """Return how long the race takes. For a command, suggest no speed-up, because it keeps its own pace."""
    if isinstance(plan, ComparisonPlan) and _has_command(plan, args):
        return str(replace(plan, max_speed_up=plan.speed_up))
    return str(plan)


def _has_command(plan: ComparisonPlan | RoughPlan, args: argparse.Namespace) -> bool:
    return bool(args.worker_command) or any(strategy.command for strategy in plan.strategies)


def can_plan(args: argparse.Namespace) -> bool:
    """Return False if one of the strategies comes from a course, because ``plan`` doesn't load courses."""
    names = {text.partition(",")[0].strip() for text in args.strategy or ()}
    return names.isdisjoint(load_course().strategies)


def plan_command(args: argparse.Namespace) -> str:
    """Return the ``plan`` command for the same file and strategies; for all strategies if none were chosen."""
    # A file name that starts with a dash would be taken for an option.
    file = f"./{args.workload}" if args.workload.startswith("-") else args.workload
    strategies = _options(args, ["strategy"]) or ["--strategy", "all"]
    focus = [] if args.focus == "safety" else _options(args, ["focus"])
    return _command("plan", file, *_options(args, READING_OPTIONS), *strategies, *focus)


def _obstacle(plan: ComparisonPlan | RoughPlan) -> str:
    """Return a sentence about why the model can't take over; "" if it can."""
    try:
        plan.check_model()
    except UsageError as error:
        return f"Simulating it isn't an option. {error.what}"
    return ""


def _advice(
    plan: ComparisonPlan | RoughPlan, args: argparse.Namespace, *, is_file: bool, can_simulate: bool
) -> str:
    lines = []
    if can_simulate:
        simulate = _command("compare", *_options(args, SHARED_OPTIONS), "--simulate")
        lines += ["To simulate it instead, without a broker:", f"  {simulate}"]
    if can_simulate and is_file and can_plan(args):
        lines += [FIND_WORKERS, f"  {plan_command(args)}"]
    anyway = "To run it on the broker anyway, add --yes."
    if _has_command(plan, args):
        anyway += " To shorten it, use fewer tasks."
    elif isinstance(plan, ComparisonPlan) and plan.suggested_speed_up is not None:
        anyway += f" To shorten it, use --speed-up {plan.suggested_speed_up:.12g}."
    return f"\n{INDENT}".join([*lines, anyway])


def _options(args: argparse.Namespace, names: Iterable[str]) -> list[str]:
    """Return the words that repeat these options, leaving out any that weren't given."""
    words = []
    for name in names:
        option = "--class" if name == "task_class" else f"--{name.replace('_', '-')}"
        given = getattr(args, name)
        if given in (None, ""):
            continue
        for value in map(str, given if isinstance(given, list) else [given]):
            words += [f"{option}={value}"] if value.startswith("-") else [option, value]
    return words


def _command(*words: str) -> str:
    return f"python3 -m labkit {join_command(words)}"
