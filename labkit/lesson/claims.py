"""Check what a lesson claims against what was measured."""

import html
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from labkit.base.machine_load import TOO_BUSY
from labkit.base.notebook import in_notebook
from labkit.base.words import brief, listed, plural
from labkit.errors import LabError, UsageError
from labkit.lab import Lab
from labkit.lesson import changes
from labkit.lesson.cards import Passage, bullets, folded, paragraph
from labkit.lesson.changed_card import explanations, show_changed

TRIED = ("3.10", "3.13", "4.0", "4.2", "4.3")  # versions of RabbitMQ that docs/setup/installing.md lists
AS_DESCRIBED = "Your results match what this section describes."
# The key in an output's metadata that says how many checks passed, and on which version of RabbitMQ.
CHECKS_KEY = "labkit_checks"
Truth = bool | tuple[Any, Any]  # whether a statement holds, or (measured, expected)


@dataclass(frozen=True)
class Timed:
    """The truth of a statement that depends on real time, and that a busy computer can therefore make false."""

    truth: Truth


Claims = dict[str, Truth | Timed]  # by statement


def tested_versions(version: str) -> str:
    """Return a sentence that lists the RabbitMQ versions on which the lessons have been tested.

    Args:
        version: The broker's version, such as "4.2.1". The sentence points out if that series is not on the list.
    """
    series = ".".join(version.split(".")[:2])
    exception = "" if series in TRIED else f", but not on {series}"
    return f"The lessons have been tested on RabbitMQ {listed(TRIED)}{exception}."


class ClaimError(LabError, AssertionError):
    """Raised when one of a lesson's statements turns out to be false on this broker.

    Attributes:
        sentence: The statement that is false.
        found: The value that was measured.
        expected: The value that the lesson expected.
    """

    def __init__(self, sentence: str, found: object, expected: object, version: str) -> None:
        self.sentence, self.found, self.expected = sentence, found, expected
        super().__init__(
            f"The lesson expected the following, but it didn't happen: {sentence}."
            f" Expected {brief(expected, 400)}, but got {brief(found, 400)}.",
            do="Run this section again from the top. If the error persists, please report it and mention"
            f" RabbitMQ {version}. {tested_versions(version)}",
        )


def claims(lab: Lab, statements: Mapping[str, Truth | Timed]) -> None:
    """Check a lesson's statements against the measurements.

    If they are all true, this shows one line, or nothing in a cell that has already shown an outcome.

    Args:
        lab: The lab that ran the experiment.
        statements: Maps each statement either to True or False, or to a ``(measured, expected)`` pair.

    Raises:
        ClaimError: If a statement is false, unless the learner has changed the experiment, or the statement
            depends on real time and the computer was too busy to tell.
        UsageError: If there are no statements.
    """
    version = ".".join(map(str, lab.version))
    if not statements:
        raise UsageError(
            "There are no statements to check.", do='Pass at least one: {"nothing is lost": lost == []}.'
        )
    if changes.report_pause():
        return
    outcome = changes.current
    if outcome.adapted:  # the statements are about the lab's version of the experiment, not the teacher's
        changes.explain_runs()
        return
    passed = []
    failed = []
    for sentence, claim in statements.items():
        truth = claim.truth if isinstance(claim, Timed) else claim
        found, expected = truth if isinstance(truth, tuple) else (truth, True)
        if found == expected:
            passed.append(sentence)
        elif outcome.changes or (isinstance(claim, Timed) and outcome.was_busy()):
            failed.append(sentence)
        else:
            raise ClaimError(sentence, found, expected, version)
    if not outcome.changes:
        _show_original(passed, failed, version)
    elif not outcome.reported:
        _show_changed(passed, failed)
    outcome.reported = True


def _show_original(passed: list[str], undecided: list[str], version: str) -> None:
    if undecided:
        advice = "Close other programs and run this section again."
        line = _expandable(f"For {plural(len(undecided), 'timing check')}, {TOO_BUSY}. {advice}", undecided)
    elif changes.current.reported and in_notebook():
        # An empty output still carries the metadata, which tells a report that the checks ran.
        line = Passage("", "")
    else:
        line = _expandable(AS_DESCRIBED, passed)
    if not in_notebook():
        print(line.text)
        return
    from IPython.display import display

    metadata = {CHECKS_KEY: {"passed": len(passed), "rabbitmq": version}}
    display({"text/html": line.markup, "text/plain": line.text}, raw=True, metadata=metadata)


def _expandable(summary: str, sentences: list[str]) -> Passage:
    heading = f"<summary style='cursor:pointer'>{html.escape(summary)}</summary>"
    markup = f"<details style='opacity:.85; margin:.2em 0'>{heading}{bullets(sentences).markup}</details>"
    return Passage(summary, markup)


def _show_changed(passed: list[str], failed: list[str]) -> None:
    """Explain the learner's runs, and say how their results compare with the original experiment's."""
    outcome = changes.current
    comparison = []
    if failed:
        # A statement can fail just because it expects the original's numbers, so its opposite needn't be true.
        comparison.append(paragraph("Your results above are different. In the original experiment:"))
        comparison.append(bullets(failed))
    if passed:
        comparison.append(paragraph("In both your version and the original:"))
        comparison.append(bullets(passed))
    if outcome.runs:
        markup = "".join(passage.markup for passage in comparison)
        original = folded("neutral", "Compared with the original experiment", markup)
        show_changed(outcome.changes, explanations(outcome.runs), original)
    else:
        show_changed(outcome.changes, comparison)
