"""Run the selected steps under Wine, and print a summary."""

from collections.abc import Iterator, Sequence

from labkit.base import file_lock
from labkit.base.paths import ROOT, state_directory
from labkit.base.progress import say
from labkit.errors import SetupError
from labkit.setup import provide_rabbitmq
from wine import (
    checkout_copy,
    first_start,
    limits,
    outcome,
    pytest_report,
    selection,
    socket_owners,
    windows_lab,
)
from wine.outcome import Outcome
from wine.prefix import PYTHON_VERSION, install_wine
from wine.selection import Selection
from wine.windows_lab import WindowsLab

LESSON_TEST = "tests/wine/lesson_cores.py::test_the_core_runs"


def run(arguments: Sequence[str], *, yes: bool) -> int:
    """Run the steps that the arguments select. Return 0 if all of them passed, and 1 otherwise."""
    selected = selection.parse(arguments)
    install_wine(yes=yes)
    if provide_rabbitmq.is_needed(None):
        provide_rabbitmq.provide(yes=yes)
    folder = state_directory() / "wine"
    with (
        file_lock.locked(folder.with_suffix(".lock"), "running under Wine"),
        windows_lab.running(folder) as lab,
    ):
        title = _describe(lab)
        checkout_copy.update(ROOT, lab.checkout, fresh=selected.start)
        outcomes = list(_run_steps(lab, selected))
    say(f"\n{title}\n\n{outcome.summary(outcomes)}\n\n{limits.NOT_COVERED}")
    return outcome.exit_status(outcomes)


def _describe(lab: WindowsLab) -> str:
    wine = lab.prefix.wine_version()
    rabbitmq = lab.broker.status().rabbitmq_version
    return f"Windows Python {PYTHON_VERSION} under Wine {wine}, with RabbitMQ {rabbitmq} on Linux"


def _run_steps(lab: WindowsLab, selected: Selection) -> Iterator[Outcome]:
    if selected.start:
        yield from _run_starts(lab)
    if selected.tests or selected.lessons:
        _set_up_tests(lab)
    if selected.tests:
        say("\n=== The tests ===")
        yield pytest_report.outcome_of_tests(*lab.test(selected.pytest_arguments))
    if selected.lessons:
        say("\n=== The core of each lesson ===")
        yield from _run_lessons(lab, selected)


def _run_starts(lab: WindowsLab) -> Iterator[Outcome]:
    say("\n=== The first start, in a fresh copy of the checkout ===")
    yield first_start.check(lab.labkit("--no-browser"), lab.prefix, lab.checkout)
    say("\n=== A start without RabbitMQ or Docker ===")
    yield first_start.check_without_broker(lab.labkit("--no-browser", with_broker=False), lab.prefix)


def _set_up_tests(lab: WindowsLab) -> None:
    say("\n=== Setting up the tests ===")
    if lab.labkit("test", "--version").wait() != 0:
        raise SetupError("The tests could not be set up under Wine.", do="See the output above.")
    socket_owners.add_to(lab.checkout / ".venv")


def _run_lessons(lab: WindowsLab, selected: Selection) -> Iterator[Outcome]:
    cases, _ = lab.test(["--verbose", *(f"{LESSON_TEST}[{name}]" for name in selected.lessons)])
    for name in selected.lessons:
        yield pytest_report.outcome_of_lesson(cases, name)
    if selected.all_lessons:
        for name, reason in limits.LESSONS.items():
            yield Outcome(f"lesson {name}", "not run", reason)
