"""The verdicts, and what a trial returns: a verdict, what happened, and what to change."""

from __future__ import annotations

from enum import Enum
from functools import partial
from typing import NamedTuple


class Verdict(Enum):
    """What a trial has shown of a program.

    ``WARNING`` means that no task was lost but the worker could be more robust, ``NOT_SHOWN`` that the evidence is
    not enough for a verdict, and ``LEFT_OUT`` that the trial is not possible here.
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
