"""The command line: ``python3 -m labkit SUBCOMMAND``, and its exit status.

Nothing heavy is imported before a subcommand runs, so that ``--help`` answers at once and on a bare Python.
"""

import argparse
import importlib.util
import itertools
import os
import signal
import sys
import textwrap
from collections.abc import Sequence
from pathlib import Path
from types import ModuleType

from labkit import __version__
from labkit.base.log import ignoring
from labkit.base.lost_interrupts import keep_interrupts
from labkit.base.paths import INSTALLED
from labkit.base.streams import prepare_output
from labkit.base.typed_commands import as_typed
from labkit.base.words import plain
from labkit.commands import help_text
from labkit.commands.shared.invalid_arguments import InvalidArgumentsError
from labkit.errors import LabError, SetupError
from labkit.setup import course_folder

COMMANDS_BY_READER = {
    "for learners": {
        "start": "set up the lab and open the first lesson (the default command)",
        "editor": "set up the lab for VS Code or another editor",
        "reset": "get a fresh copy of a lesson, and keep yours as a backup",
        "broker": "start, stop, restart, kill or inspect the lab's RabbitMQ",
        "send": "publish messages from this terminal",
        "worker": "process messages in this terminal",
        "shell": "open a shell that uses the lab's Python and broker",
        "join": "join a class from your own copy of the lab",
        "report": "save lessons as web pages that you can read, print or hand in",
        "doctor": "check this machine for problems and explain how to fix them",
        "test": "check that the lessons work here, or run any of the other tests",
    },
    "for anyone comparing strategies": {
        "compare": "race several dispatch strategies on the same tasks",
        "playground": "compare strategies in your browser, without writing code",
    },
    "for teachers": {
        "class": "host a class, with a shared broker and a JupyterLab per learner",
        "course": "create or check your own course of adapted and new lessons",
        "site": "run the lessons and build a website of the course and manual",
    },
    "for engineers with their own system": {
        "loads": "chart your workers' load on any broker, and diagnose problems",
        "metrics": "print the queues, workers and counters, with any alerts",
        "tap": "watch the traffic of any AMQP program, and inject faults",
        "judge": "test your own worker program under real faults",
        "plan": "find the prefetch count and number of workers that you need",
    },
    "for contributors": {
        "bench": "benchmark the lab against plain pika and other clients",
    },
}
COMMANDS = {name: summary for group in COMMANDS_BY_READER.values() for name, summary in group.items()}
COMMANDS_BY_FOLDER = {
    "broker": ("broker",),
    "checks": ("bench", "doctor", "test"),
    "compare": ("compare", "playground"),
    "lessons": ("editor", "report", "reset", "shell", "start"),
    "send_and_worker": ("send", "worker"),
    "tap": ("tap",),
    "teaching": ("class", "course", "join", "site"),
    "tools": ("judge", "loads", "metrics", "plan"),
}
HELP_WIDTH = 78  # columns
EXIT_STATUS = (
    "Unless a command says otherwise, its exit status is 0 if it succeeded, 1 if it failed, 2 if its arguments are"
    " invalid, and 130 if it was interrupted with Ctrl-C."
)

TEST_FLAGS = ("-h", "--help", "--yes", "--unit", "--all", "--night")
WITHOUT_JUPYTER = ("broker", "doctor", "judge", "loads", "metrics", "plan", "send", "shell", "tap", "worker")


class Terminated(KeyboardInterrupt):
    """This process received SIGTERM or SIGHUP, which are handled like Ctrl-C."""


def main(argv: Sequence[str] | None = None) -> int:
    """Run one command and return its exit status: 0, 1 (a LabError), 2 (usage), 3 (broker down), 130 (Ctrl-C)."""
    argv = list(sys.argv[1:] if argv is None else argv)
    if not argv or (argv[0].startswith("-") and argv[0] not in ("-h", "--help", "--version")):
        argv = ["start", *argv]
    for name in ("SIGTERM", "SIGHUP"):
        number = getattr(signal, name, None)
        if number and signal.getsignal(number) is signal.SIG_DFL:  # under nohup SIGHUP stays ignored
            signal.signal(number, _interrupt)
    keep_interrupts()
    _make_absolute("LABKIT_HOME", "LABKIT_RABBITMQ_HOME", course_folder.COURSE_VARIABLE)
    prepare_output()
    try:
        args = _parse(argv)
        args.argv = argv
        _require_packages(args.command)
        if getattr(args, "course", None):
            _use_course(args.course)
        return _import_command(args.command).run(args)
    except LabError as error:
        message = [f"labkit: {error.what}", *([f"  → {error.do}"] if error.do else [])]
        print(*(plain(as_typed(line)) for line in message), sep="\n", file=sys.stderr)
        return 2 if isinstance(error, InvalidArgumentsError) else 1
    except KeyboardInterrupt as error:
        print("Interrupted.", file=sys.stderr)
        return 128 + (error.args[0] if isinstance(error, Terminated) else signal.SIGINT)
    except BrokenPipeError:  # the reader of our output went away, as `| head` does
        sys.stdout = None
        return 0


def _require_packages(command: str) -> None:
    """Raise SetupError if the command needs a package that labkit/pyproject.toml leaves out."""
    needed = "pandas" if command == "plan" else "" if command in WITHOUT_JUPYTER else "jupyterlab"
    if INSTALLED and needed and importlib.util.find_spec(needed) is None:
        raise SetupError(
            f"`labkit {command}` needs {needed}, which isn't included in the minimal package.",
            do='Install "labkit[plan] @ git+URL#subdirectory=labkit" for `labkit plan`, or git+URL for the full'
            " package.",
        )


def _use_course(folder: Path) -> None:
    """Select a course and say what that means. A command that restarts itself in ``.venv`` says it only once."""
    previous = course_folder.current_course()
    course_folder.select_course(folder)
    if course_folder.current_course() != previous:
        notice = (
            f"Using the course in {folder}. A course is code: it runs on this machine, with your permissions."
        )
        print(plain(notice), file=sys.stderr)


def _make_absolute(*names: str) -> None:
    """Replace relative paths in these environment variables: programs that inherit them run in other folders."""
    for name in names:
        if path := os.environ.get(name):
            with ignoring(RuntimeError):  # ~name of an unknown user
                os.environ[name] = str(Path(path).expanduser().absolute())


def _interrupt(number: int, _frame: object) -> None:
    raise Terminated(number)


def _import_command(name: str) -> ModuleType:
    folder = next(folder for folder, names in COMMANDS_BY_FOLDER.items() if name in names)
    return importlib.import_module(f"labkit.commands.{folder}.{name}_command")


def declare_command(name: str, parser: argparse.ArgumentParser) -> None:
    """Give a parser the description and the arguments of one of the ``COMMANDS``."""
    module = _import_command(name)
    parser.description = module.__doc__
    module.add_arguments(parser)


def _overview() -> str:
    """Return the description in ``labkit --help``. It lists the commands, because argparse can't group them."""
    width = max(map(len, COMMANDS))
    lines = ["See how RabbitMQ work queues behave, in Jupyter notebooks on a real broker."]
    for reader, commands in COMMANDS_BY_READER.items():
        lines += ["", f"{reader}:"]
        lines += [f"  {name:<{width}}  {summary}" for name, summary in commands.items()]
    return "\n".join(lines)


def _parse(argv: list[str]) -> argparse.Namespace:
    parser = help_text.Parser(
        prog="labkit",
        usage="%(prog)s [COMMAND] [options]",
        description=_overview(),
        epilog=textwrap.fill(f"Add --help to a command to see its options. {EXIT_STATUS}", HELP_WIDTH),
        formatter_class=argparse.RawDescriptionHelpFormatter,
        allow_abbrev=False,
    )
    parser.add_argument("--version", action="version", version=f"labkit {__version__}")
    subparsers = parser.add_subparsers(
        prog=parser.prog, dest="command", metavar="COMMAND", required=True, help=argparse.SUPPRESS
    )
    for name in COMMANDS:
        sub = subparsers.add_parser(name, allow_abbrev=False)
        if name == argv[0]:  # importing all of them would take longer than all else here
            declare_command(name, sub)
    if argv[0] != "test":
        return parser.parse_args(argv)
    own, pytest, words = [], [], iter(argv[1:])  # all other arguments go to pytest unchanged
    for word in words:
        if word == "--brokers":
            own += [word, *itertools.islice(words, 1)]
        elif word in TEST_FLAGS or word.startswith("--brokers="):
            own.append(word)
        else:
            pytest.append(word)
    args = parser.parse_args(["test", *own])
    args.pytest = pytest
    return args
