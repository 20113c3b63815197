"""Read the outcomes of the tests and lessons from pytest's JUnit report."""

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from xml.etree import ElementTree

from wine.limits import SKIP_PREFIX
from wine.outcome import Outcome

NO_BROKER = (
    "There is no broker to test with"  # needs.py skips with this, but here it means that the setup broke
)


@dataclass(frozen=True)
class Case:
    """One test in the report."""

    name: str
    result: str  # "passed", "failed" or "skipped"
    message: str
    seconds: float


def read(report: Path) -> list[Case]:
    """Return the tests in a report, or none if pytest didn't get to write it."""
    if not report.exists():
        return []
    return [_case(element) for element in ElementTree.parse(report).iter("testcase")]


def _case(element: ElementTree.Element) -> Case:
    name = element.get("name", "")
    seconds = float(element.get("time", 0))
    for tag in ("failure", "error", "skipped"):
        problem = element.find(tag)
        if problem is not None:
            message = problem.get("message", "").partition("\n")[0]
            skipped = tag == "skipped" and NO_BROKER not in message
            return Case(name, "skipped" if skipped else "failed", message, seconds)
    return Case(name, "passed", "", seconds)


def outcome_of_tests(cases: Sequence[Case], status: int) -> Outcome:
    """Return one outcome for all tests. It is a failure unless pytest succeeded and at least one test passed."""
    counts = Counter(case.result for case in cases)
    limited = sum(case.message.startswith(SKIP_PREFIX) for case in cases)
    details = f"{counts['passed']} passed, {counts['failed']} failed, {counts['skipped']} skipped"
    if limited:
        details += f" ({limited} because of Wine)"
    if status and not counts["failed"]:
        details += f"; exit status {status}"
    succeeded = status == 0 and counts["passed"] > 0 and counts["failed"] == 0
    return Outcome("tests", "passed" if succeeded else "FAILED", details)


def outcome_of_lesson(cases: Sequence[Case], lesson: str) -> Outcome:
    """Return the outcome of one lesson. A lesson that was skipped or never ran counts as failed."""
    step = f"lesson {lesson}"
    own = [case for case in cases if case.name.endswith(f"[{lesson}]")]
    if not own:
        return Outcome(step, "FAILED", "pytest reported no result")
    for case in own:  # an error during teardown is an entry of its own
        if case.result != "passed":
            return Outcome(step, "FAILED", case.message)
    return Outcome(step, "passed", f"{own[0].seconds:.0f} s")
