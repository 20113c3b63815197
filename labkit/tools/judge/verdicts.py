"""The verdicts, and what a trial returns: a verdict, what happened, and what to change.

``deploy`` and ``hang`` are skipped rather than inconclusive, so that a lack of evidence there can't break a build.
"""

from enum import Enum
from functools import partial
from typing import NamedTuple


class Verdict(Enum):
    """The outcome of one trial. Each value is the symbol that the judge prints.

    Attributes:
        PASSED: The fault happened during the work, and no task was lost.
        FAILED: Tasks were lost or never completed.
        NOT_SHOWN: The trial was inconclusive, because there wasn't enough evidence either way.
        LEFT_OUT: The trial was skipped, because it isn't possible with this worker, these tasks or this broker.
        WARNING: No task was lost, but the worker could be more robust. This counts as a pass.
    """

    PASSED = "✔"
    FAILED = "✘"
    NOT_SHOWN = "?"
    LEFT_OUT = "–"
    WARNING = "!"


class TrialResult(NamedTuple):
    """A verdict, ``what`` happened, and what to ``do`` about it (may be empty)."""

    verdict: Verdict
    what: str
    do: str = ""

    @property
    def lost_nothing(self) -> bool:
        """True if the trial passed, with or without a warning."""
        return self.verdict in (Verdict.PASSED, Verdict.WARNING)

    def adding(self, sentence: str) -> TrialResult:
        """Return this result with one more sentence about what happened."""
        return self._replace(what=f"{self.what.rstrip('. ')}. {sentence}") if sentence else self


passed = partial(TrialResult, Verdict.PASSED)
warning = partial(TrialResult, Verdict.WARNING)
failed = partial(TrialResult, Verdict.FAILED)
not_shown = partial(TrialResult, Verdict.NOT_SHOWN)
left_out = partial(TrialResult, Verdict.LEFT_OUT)
