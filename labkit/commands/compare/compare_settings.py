"""Turn the options of ``labkit compare`` into the arguments of ``compare``."""

import argparse
import re
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from labkit.base.log import ignoring
from labkit.base.words import called, listed
from labkit.commands.compare.compare_output import say_wrapped
from labkit.commands.compare.reading_options import parse_speeds, read_workload
from labkit.errors import UsageError
lazy from labkit.commands.compare.fault_option import parse_faults, parse_latency
lazy from labkit.commands.compare.strategy_option import parse_strategies
lazy from labkit.compare import Strategy
lazy from labkit.compare.arguments import defaults_of
lazy from labkit.tasks.typed_costs import looks_like_costs
lazy from labkit.tasks.typed_durations import parse_duration

DEFAULT_WORKLOAD = "alternating"
MAX_TITLE_LENGTH = 40  # characters


def settings_of(args: argparse.Namespace) -> dict[str, Any]:
    """Return the options that were given, as arguments of ``checked_setup``."""
    strategies = parse_strategies(args.strategy) if args.strategy else defaults_of(args.scenario).strategies
    settings = {
        "scenario": args.scenario,
        "strategies": strategies,
        "baseline": None if args.baseline is None else _baseline(args, strategies),
        "workers": _workers(args.workers),
        "speeds": parse_speeds(args.speeds),
        "faults": parse_faults(args.fault) if args.fault else None,
        "fail_once": args.fail_once,
        "fail_always": args.fail_always,
        "latency": None if args.latency is None else parse_latency(args.latency),
        "overhead": None if args.overhead is None else parse_duration(args.overhead, "--overhead"),
        "focus": args.focus,
        "deadline": None if args.deadline is None else parse_duration(args.deadline, "--deadline"),
        "seconds_per_dot": args.seconds_per_dot,
        "in_turn": args.in_turn,
        "speed_up": args.speed_up,
        "repeat": args.repeat,
        "worker_kind": None if args.worker_command is None else "command",
        "command": args.worker_command,
        **_workload_settings(args),
    }
    return {name: value for name, value in settings.items() if value is not None}


def _baseline(args: argparse.Namespace, strategies: Sequence[Strategy]) -> int | str:
    """Return ``--baseline`` as an argument of ``compare``, which counts from 0 and doesn't read strategy files."""
    text: str = args.baseline
    if text in (args.strategy or ()):
        return args.strategy.index(text)
    if not text.isdecimal():
        return text
    if any(strategy.label == text for strategy in strategies):
        return text
    positions = [str(number) for number in range(1, len(strategies) + 1)]
    if text not in positions:
        raise UsageError(
            f"There is no strategy at position {called(text)} to use as the baseline.",
            do=f"Use {listed(positions, 'or')}, or a strategy's label.",
        )
    return positions.index(text)


def _workload_settings(args: argparse.Namespace) -> dict[str, Any]:
    """Return the workload and its title; nothing if the scenario's own tasks are used."""
    from labkit import tasks

    text = args.workload
    if has_file(args):
        return _file_settings(args)
    if args.key or args.task_class or args.priority:
        raise UsageError(
            "--key, --class and --priority refer to columns in a file, but the workload isn't a file.",
            do="Add --workload FILE. A strategy's settings go after its name: --strategy NAME,SETTING=VALUE.",
        )
    if text is None and args.scenario is not None:
        return {}
    if text is None:
        text = DEFAULT_WORKLOAD
    kind = "Costs" if looks_like_costs(text) else "Workload"
    title = " ".join([kind, *text.split()])
    if len(title) > MAX_TITLE_LENGTH:
        title = called(title.partition(":")[0], MAX_TITLE_LENGTH)
    pace = args.seconds_per_dot or defaults_of(args.scenario).seconds_per_dot
    return {"workload": tasks.from_text(text, seconds_per_dot=pace), "title": title}


def has_file(args: argparse.Namespace) -> bool:
    """Return True if ``--workload`` names a file."""
    return args.workload is not None and _is_file_name(args.workload)


def _is_file_name(text: str) -> bool:
    """Return True for an existing file, and for text that looks like a file name rather than costs or a workload."""
    # A long list of costs is too long for a file name.
    with ignoring(OSError):
        if Path(text).is_file():
            return True
    return bool(re.search(r"[/\\]|\.[A-Za-z]\w*$", text))


def _file_settings(args: argparse.Namespace) -> dict[str, Any]:
    workload = read_workload(args.workload, args)
    say_wrapped(f"{workload.understood}.")
    for caveat in workload.caveats:
        say_wrapped(caveat.text("command line"))
    return {"workload": workload, "title": Path(args.workload).name}


def _workers(text: str | None) -> int | None:
    try:
        return None if text is None else int(text)
    except ValueError as error:
        raise UsageError(
            f"--workers must be a whole number, not {text!r}.",
            do="To set each worker's speed, use --speeds 1,1,2.",
        ) from error
