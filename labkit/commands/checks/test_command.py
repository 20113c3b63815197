"""Install what the tests need and run them.

Without arguments, this runs the quick tests, which check the five core lessons
on your broker in under two minutes. --unit runs ruff, import-linter and every
test that needs no broker, browser or installation, on all cores, except for
those marked slow. --all runs every notebook from top to bottom, the other
tests, and the type checks and linters. --night adds the tests that take too
long for everyday use: 100 storms of random failures, a class of 30 learners,
and the lessons on RabbitMQ 3.10 and (with Docker) on other versions.

If the computer was too busy to decide a check, that test is repeated once on
its own. A test that has failed is never repeated.

An installed package has no test suite, so there the command takes no arguments.
It runs the core lessons with their self-checks instead.

All other arguments are passed to pytest. Tests that you select with a path, -k
or -m run one at a time; add `-n 4` to run them in four processes, each with its
own broker. RabbitMQ and Chromium are only installed and started if those tests
need them. On a remote broker, all tests run in a single process. If the
variable CI is set, --yes is implied.

With --brokers, the notebooks and the tests that need a broker run once on each
broker that you list, and a table shows the results. Each broker has its own
ports and files, and is deleted afterward. You can list:
  node        a private node with the default RabbitMQ
  3.10        the image rabbitmq:3.10-management if Docker is running; without
              Docker, or with LABKIT_BROKER=node, a private node with that
              release series from conda-forge
  4.3+quorum  only the lessons, with quorum as the default queue type
  4.3+strict  only the lessons, on a broker that refuses transient queues
  4.3+user    only the lessons, by URL as a user with limited permissions

examples:
  labkit test --unit
  labkit test tests/ledger -x
"""

import argparse
import importlib
import re
import sys
from collections.abc import Sequence

from labkit.commands.shared import arguments
from labkit.errors import SetupError, UsageError
from labkit.setup import bootstrap, consent, system_packages
lazy from labkit.commands.checks.lesson_check import check_core_lessons

TESTS = bootstrap.ROOT / "tests"
BROKER = re.compile(r"(node|\d+(\.\d+)*)(\+(quorum|strict|user))*")


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments of ``labkit test``; those of pytest are passed on unchanged."""
    parser.formatter_class = argparse.RawDescriptionHelpFormatter
    parser.usage = "labkit test [-h] [--unit | --all | --night] [--yes] [--brokers B,…] [pytest arguments …]"
    parser.add_argument(
        "--unit",
        action="store_true",
        help="run the linters and the fast tests that need no broker or browser",
    )
    parser.add_argument(
        "--all", action="store_true", help="run everything, including type checks and linters"
    )
    parser.add_argument(
        "--night", action="store_true", help="run everything, including the tests that take hours"
    )
    parser.add_argument("--yes", action="store_true", help="install anything that's missing without asking")
    arguments.add_option(
        parser,
        "--brokers B,…",
        "run the broker tests on each of these brokers, as in node,3.10,4.3",
        _brokers,
    )


def run(args: argparse.Namespace) -> int:
    """Return pytest's exit status; in CI (``CI`` is set) a missing broker or browser is a failure.

    With ``--brokers`` it is 0 if every one of them was available and no test failed on it, else 1.
    """
    args.yes = args.yes or consent.in_ci()
    if not TESTS.is_dir():
        return _check_installation(args)
    if args.unit and (args.all or args.night or args.brokers):
        raise UsageError(
            "--unit can't be combined with --all, --night or --brokers.", do="Run them separately."
        )
    also = [bootstrap.TEST_REQUIREMENTS, bootstrap.CLASS_REQUIREMENTS, bootstrap.SITE_REQUIREMENTS]
    bootstrap.ensure_environment(args.argv, also=also, beside=lambda: _install_programs(args))
    sys.path.insert(0, str(TESTS))
    return importlib.import_module("run_tests").run(args)


def _check_installation(args: argparse.Namespace) -> int:
    if args.unit or args.all or args.night or args.brokers or args.pytest:
        raise SetupError(
            "These arguments need the test suite, which isn't part of the installed package.",
            do="Run the command without arguments to check the core lessons, or run it in a clone of the repository.",
        )
    arguments.ensure_environment(args)
    return check_core_lessons(yes=args.yes)


def _brokers(text: str) -> list[str]:
    """Split ``node,4.3+quorum``; each name once."""
    names = [name.strip() for name in text.split(",")]
    if wrong := [name for name in names if not BROKER.fullmatch(name)]:
        raise argparse.ArgumentTypeError(
            f"{wrong[0]!r} is not a valid broker; use node or a version such as 4.3,"
            " optionally followed by +quorum, +strict or +user"
        )
    return list(dict.fromkeys(names))


def selects_tests(pytest_arguments: Sequence[str]) -> bool:
    """Return True if these arguments say which tests run, and not only how."""
    paths = (word.partition("::")[0] for word in pytest_arguments if not word.startswith("-"))
    has_filter = any(word[:2] in ("-k", "-m") for word in pytest_arguments)
    return has_filter or any(path.startswith("tests") or (bootstrap.ROOT / path).exists() for path in paths)


def _install_programs(args: argparse.Namespace) -> None:
    # What a selection of tests needs is only known once pytest is installed.
    if args.unit or selects_tests(args.pytest):
        return
    if not args.brokers:
        arguments.install_rabbitmq(args.yes, for_new_nodes=True)
    if (args.all or args.night) and system_packages.browser() is None:
        system_packages.install_browser(yes=args.yes)
