"""Print the plans, results and listings of ``labkit compare``."""

import argparse
import shutil
import textwrap
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path

from labkit.base.progress import say
from labkit.base.words import listed, plural
lazy from labkit.commands.compare.strategy_option import parse_strategies
lazy from labkit.compare import SCENARIOS, Comparison, ComparisonPlan
lazy from labkit.compare.scenarios import scenario_of
lazy from labkit.compare.strategies.strategy import named_strategies


def print_plan(plan: ComparisonPlan, *, details: bool = False) -> None:
    """Print what is about to be compared; with ``details``, also how. The verdict covers that as well."""
    say_wrapped(f"{plan.title}: {plan.description}")
    if not details:
        return
    # A scenario's own description already mentions its faults.
    if plan.faults and all(plan.description != scenario.description for scenario in SCENARIOS.values()):
        own_faults = [fault.faster(1 / plan.speed_up) for fault in plan.faults]
        introduction = "In each run" if plan.speed_up == 1 else "In each run, in the workload's own time"
        say_wrapped(f"{introduction}, {listed([str(fault) for fault in own_faults])}.")
    if plan.races:
        say_wrapped(f"The {len(plan.strategies)} strategies run at the same time, on separate queues.")
    elif plan.in_turn:
        say_wrapped(plan.in_turn)


def print_results(comparison: Comparison, *, details: bool = False) -> None:
    """Print the verdict and its key rows; with ``details``, the whole table and the meaning of each row."""
    from labkit.results.comparisons.comparison_layout import summary

    width = shutil.get_terminal_size().columns
    if not details:
        hint = "Add --details to see every measure and what it means."
        say(f"\n{summary(comparison.verdict, width, hint)}")
        return
    say(f"\n{comparison.table(width)}")
    say("\nWhat the rows mean:")
    for heading, meaning in comparison.meanings.items():
        say_wrapped(f"  {heading}: {meaning}", indent=4)


def print_saved(paths: Sequence[Path], *, details: bool = False, say: Callable[[str], object] = say) -> None:
    """Print the folder in which these files were saved; with ``details``, every file."""
    if details:
        say("\n".join(["", "Saved:", *(f"  {path}" for path in paths)]))
    else:
        say(f"Saved {plural(len(paths), 'file')} in {paths[0].parent}")


def print_catalog() -> None:
    """Print the strategies and scenarios, including those of the course."""
    say("Strategies (--strategy NAME):")
    _print_entries({name: strategy.summary for name, strategy in named_strategies().items()})
    say("\nScenarios (--scenario NAME):")
    _print_entries(
        {name: f"{scenario.title}: {scenario.description}" for name, scenario in SCENARIOS.items()}
    )


def _print_entries(summaries: Mapping[str, str]) -> None:
    width = max(map(len, summaries))
    for name, summary in summaries.items():
        say_wrapped(f"  {name:<{width}}  {summary}", indent=width + 4)


def print_code(args: argparse.Namespace) -> None:
    """Print the pika code of the strategies, with everything else as comments, so that the output is valid Python."""
    strategies = parse_strategies(filter(None, [args.code, *(args.strategy or ())]))
    if not strategies:
        strategies = list(
            scenario_of(args.scenario).strategies if args.scenario else named_strategies().values()
        )
    listings = []
    for strategy in strategies:
        heading = f"{strategy.label}: {strategy.summary}" if strategy.summary else strategy.label
        comment = textwrap.fill(heading, 79, initial_indent="# ", subsequent_indent="# ")
        listings.append(f"{comment}\n\n{strategy.pika_code().rstrip()}")
    say("\n\n\n".join(listings))


def say_wrapped(text: str, indent: int = 0) -> None:
    """Print a paragraph that fits the terminal; lines after the first are indented."""
    say(wrapped(text, indent))


def wrapped(text: str, indent: int = 0) -> str:
    """Return a paragraph that fits the terminal; lines after the first are indented."""
    width = max(shutil.get_terminal_size().columns, 2 * indent)
    return textwrap.fill(text, width, subsequent_indent=" " * indent, break_on_hyphens=False)
