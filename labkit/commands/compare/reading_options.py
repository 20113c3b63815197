"""The options that `labkit plan` and `labkit compare` share: how to read a file of tasks, and the workers' speeds."""

import argparse
from pathlib import Path

from labkit.errors import UsageError
lazy from labkit.tasks.reading.recorded import RecordedWorkload

COLUMNS = {
    "arrival": "when a task entered the queue, or 'none'",
    "took": "how long the work took",
    "start": "when the work began",
    "end": "when the work ended",
}
READING_OPTIONS = (
    *COLUMNS,
    "unit",
    "dates",
    "decimal",
    "sheet",
    "key",
    "task_class",
    "priority",
)  # of tasks.read


def add_reading(parser: argparse.ArgumentParser) -> None:
    """Declare the options that say how to read a file."""
    reading = parser.add_argument_group("how to read a file of tasks (detected automatically by default)")
    for name, explanation in COLUMNS.items():
        reading.add_argument(
            f"--{name}", default="", metavar="COLUMN", help=f"the column that says {explanation}"
        )
    for option, name, explanation in (
        ("--key", "key", "a task's customer or account"),
        ("--class", "task_class", "a task's class"),
        ("--priority", "priority", "a task's priority"),
    ):
        reading.add_argument(
            option,
            dest=name,
            default="",
            metavar="COLUMN",
            help=f"the column with {explanation}, or 'none'",
        )
    units = (
        "the unit for numbers that don't have one (s, ms, us, ns, min or h), or the format of values like"
        " 1:23 (m:ss or h:mm)"
    )
    reading.add_argument("--unit", default="", metavar="U", help=units)
    orders = ("day-first", "month-first", "year-first")
    reading.add_argument("--dates", default="", choices=orders, help="how to read dates like 01/02/2026")
    reading.add_argument("--decimal", default="", choices=("point", "comma"), help="the decimal separator")
    reading.add_argument(
        "--sheet", metavar="NAME", help="the workbook's sheet to read (default: the longest)"
    )


def parse_reading(args: argparse.Namespace) -> dict[str, str]:
    """Return the options that were given, as arguments of ``tasks.read``."""
    return {name: value for name in READING_OPTIONS if (value := getattr(args, name))}


def read_workload(path: str | Path, args: argparse.Namespace) -> RecordedWorkload:
    """Return the workload in the file. If it can't be read as it is, the UsageError names command-line options."""
    from labkit import tasks

    try:
        return tasks.read(path, **parse_reading(args))
    except tasks.ReadingError as error:
        raise UsageError(error.what, do=error.on_command_line) from error


def add_speeds(parser: argparse._ActionsContainer, what: str) -> None:
    """Declare ``--speeds``; ``what`` is its help text."""
    parser.add_argument("--speeds", metavar="X,…", help=f"{what}, such as 1,1,1,0.5")


def parse_speeds(text: str | None) -> list[float] | None:
    """Return the speed of each worker; None without the option. UsageError if a value is not a number."""
    try:
        return None if text is None else [float(part) for part in text.split(",")]
    except ValueError as error:
        raise UsageError(
            f"{text!r} is not a valid value for --speeds.",
            do="Use one number per worker, separated by commas, as in 1,1,1,0.5.",
        ) from error
