"""Check what a lesson claims against what was measured, and print one line if all of it is true."""

from __future__ import annotations

import html
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from labkit.errors import LabError, UsageError
from labkit.lab import Lab
from labkit.lesson import changes
from labkit.machine_load import TOO_BUSY, was_busy
from labkit.notebook import show
from labkit.words import brief, listed, plural

TRIED = ("3.10", "4.0", "4.2", "4.3")  # versions of RabbitMQ on which all lessons were run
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
    """Check a lesson's statements against the measurements, and show the result as one expandable line.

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
    outcome = changes.current
    items = ""
    true_count = 0
    undecided_count = 0
    for sentence, claim in statements.items():
        truth = claim.truth if isinstance(claim, Timed) else claim
        found, expected = truth if isinstance(truth, tuple) else (truth, True)
        if found == expected:
            true_count += 1
            items += f"<li>✔ {html.escape(sentence)}</li>"
        elif outcome.changes:
            items += f"<li>Not this time: {html.escape(sentence)}</li>"
        elif isinstance(claim, Timed) and was_busy(outcome.loads):
            undecided_count += 1
            items += f"<li>Too busy to tell: {html.escape(sentence)}</li>"
        else:
            raise ClaimError(sentence, found, expected, version)
    if outcome.changes:
        summary = f"Checks from the original experiment that still pass: {true_count} of {len(statements)}"
        if not outcome.reported:
            summary = f"You {listed(outcome.changes)}. {summary}"
    else:
        summary = f"✔ {plural(true_count, 'check')} passed on RabbitMQ {version}"
    if undecided_count:
        passed = f"{summary}. " if true_count else ""
        summary = (
            f"{passed}For {plural(undecided_count, 'timing check')}, {TOO_BUSY}."
            " Close other programs and run this section again."
        )
    outcome.reported = True
    heading = f"<summary style='cursor:pointer'>{html.escape(summary)}</summary>"
    show(
        summary,
        f"<details style='opacity:.85; margin:.2em 0'>{heading}<ul style='margin:.3em 0'>{items}</ul></details>",
    )
