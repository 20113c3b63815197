"""What a watch can find, and a log of what it has found."""

from collections.abc import Callable, Iterable
from dataclasses import dataclass, replace
from typing import Literal

from labkit.tools.diagnosis.measuring.evidence import whole_seconds
from labkit.tools.diagnosis.measuring.windows import WINDOW

Problem = Literal[
    "unavailable",
    "blocked",
    "alarm",
    "deleted",
    "dropped",
    "rejected",
    "redelivery-loop",
    "no-workers",
    "not-acknowledging",
    "stranded",
    "hoarding",
    "priorities",
    "too-few-workers",
    "consumer-leak",
    "republishing",
    "stopped-arriving",
    "leak",
    "unroutable",
    "auto-ack",
    "not-durable",
]

# The most important problem comes first.
LESSONS: dict[Problem, str] = {
    "unavailable": "08_observability.ipynb",
    "blocked": "08_observability.ipynb",
    "alarm": "08_observability.ipynb",
    "deleted": "04_durability.ipynb",
    "dropped": "06_failures_and_retries.ipynb",
    "rejected": "06_failures_and_retries.ipynb",
    "redelivery-loop": "06_failures_and_retries.ipynb",
    "no-workers": "08_observability.ipynb",
    "not-acknowledging": "03_manual_acknowledgement.ipynb",
    "stranded": "03_manual_acknowledgement.ipynb",
    "hoarding": "05_fair_dispatch.ipynb",
    "priorities": "05_fair_dispatch.ipynb",
    "too-few-workers": "13_how_many_workers.ipynb",
    "consumer-leak": "08_observability.ipynb",
    "republishing": "06_failures_and_retries.ipynb",
    "auto-ack": "02_lost_messages.ipynb",
    "stopped-arriving": "08_observability.ipynb",
    "leak": "08_observability.ipynb",
    "unroutable": "08_observability.ipynb",
    "not-durable": "04_durability.ipynb",
}
RANKS = {problem: rank for rank, problem in enumerate(LESSONS)}
# These belong to the broker or a virtual host rather than to one queue.
SHARED_PROBLEMS = ("alarm", "leak", "unroutable")
# These only delay the work, so they need no more attention once they have ended.
DELAYS = ("no-workers", "not-acknowledging", "stranded", "too-few-workers")
LOSSES = ("dropped", "rejected")
MAX_CAUSES = 3


@dataclass(frozen=True)
class Cause:
    """Something that could explain a finding.

    Attributes:
        summary: What may be going on.
        check: How to find out whether it is.
        fix: What to do if so.
    """

    summary: str
    check: str
    fix: str


@dataclass(frozen=True)
class QueueFinding:
    """A symptom that the management API shows, and what may cause it.

    Attributes:
        problem: The kind of problem, such as ``"hoarding"``.
        title: The symptom in one sentence. It's a fact.
        evidence: More of the numbers behind it.
        causes: Up to three causes that fit the evidence, the most likely first.
        workers: The names of the workers that it concerns.
        warning: False if a healthy system could look the same.
        size: How serious it is, for comparison with other findings of the same problem.
        last_seen: None while it still applies. After that, when it last did, in seconds since the watch began.
        is_over: True if it needs no more attention, because it has ended and has done no harm that the API shows.
        covers: Other problems that would be part of the same incident, and so aren't reported separately.
    """

    problem: Problem
    title: str
    evidence: str
    causes: tuple[Cause, ...]
    workers: tuple[str, ...] = ()
    warning: bool = True
    size: float = 0
    last_seen: float | None = None
    is_over: bool = False
    covers: tuple[Problem, ...] = ()

    @property
    def sentence(self) -> str:
        """The title as a sentence, with the time when it last applied if it no longer does."""
        if self.last_seen is None:
            return f"{self.title}."
        return f"As of {whole_seconds(self.last_seen)} into the watch: {self.title}."

    @property
    def fix(self) -> str:
        """The fix for the most likely cause."""
        return self.causes[0].fix

    @property
    def lesson(self) -> str:
        """The file name of the notebook that explains the problem."""
        return LESSONS[self.problem]


def importance(finding: QueueFinding) -> tuple[bool, bool, bool, int]:
    """Return a sort key that puts the finding that needs the most attention first."""
    return finding.is_over, not finding.warning, finding.last_seen is not None, RANKS[finding.problem]


class FindingLog:
    """The latest finding about each problem. A warning stays one for as long as it applies."""

    def __init__(self) -> None:
        self._findings: dict[Problem, QueueFinding] = {}
        self._seen_at: dict[Problem, float] = {}
        # These came back after they were over, so they may do so again. A leak only levels off at a limit.
        self._recurring: set[Problem] = {"leak"}

    @property
    def findings(self) -> list[QueueFinding]:
        """All findings, the most important first."""
        return sorted(self._findings.values(), key=importance)

    def reconsider(self, review: Callable[[QueueFinding], QueueFinding]) -> None:
        """Replace each finding with its review, and withdraw those that have no cause left."""
        self._findings = {each.problem: each for each in map(review, self._findings.values()) if each.causes}

    def update(self, time: float, current: Iterable[QueueFinding], *, watched_since: float) -> None:
        """Record what applies at this time. ``watched_since`` is when the latest unbroken run of readings began."""
        for finding in current:
            earlier = self._findings.get(finding.problem)
            for problem in self._findings.keys() & finding.covers:
                if finding.warning or not self._findings[problem].warning:
                    del self._findings[problem]
            if earlier and earlier.is_over and earlier.last_seen is not None:
                self._recurring.add(finding.problem)
            if earlier and earlier.warning and not finding.warning and finding.problem in LOSSES:
                continue  # what was certain then says more than what is doubtful now
            is_warning = finding.warning or bool(earlier and earlier.warning)
            self._findings[finding.problem] = replace(finding, warning=is_warning)
            self._seen_at[finding.problem] = time
        for problem, finding in self._findings.items():
            seen_at = self._seen_at[problem]
            if seen_at == time:
                continue
            # After a gap, a symptom needs time to show again.
            patience = WINDOW if watched_since <= seen_at else 2 * WINDOW
            # A worker's return shows immediately, so it needs no confirmation.
            has_returned = problem == "no-workers" and watched_since <= seen_at
            has_ended = has_returned or time - max(seen_at, watched_since) >= patience
            is_over = (
                has_ended and problem not in self._recurring and (problem in DELAYS or not finding.warning)
            )
            self._findings[problem] = replace(
                finding,
                last_seen=seen_at,
                is_over=is_over or finding.is_over,
                warning=finding.warning and not is_over,
            )
