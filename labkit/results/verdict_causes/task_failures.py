"""Find what a verdict has to say about failing tasks: a handler's exception, and a requeue loop."""

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass

from labkit.base.words import called, plural
from labkit.ledger import Kind
from labkit.results.explanation.trails import Removal, removals_of
from labkit.results.explanation.wording import as_plain_text
from labkit.results.finding import Finding
from labkit.results.phrases import quoted
from labkit.results.ranking.strategy_result import Result

MAX_ERROR_LENGTH = 140  # characters


@dataclass(frozen=True)
class HandlerError(Finding):
    """The error that most attempts failed with.

    Attributes:
        error: Its type and its message.
        tasks: The most tasks that failed with it in one run.
        other_errors: The number of other errors, including those that differ only in their message.
        strategy: The strategy in whose run it happened, or "" if there were several.
    """

    error: str
    tasks: int
    other_errors: int = 0
    strategy: str = ""

    def text(self) -> str:
        error = called(as_plain_text(self.error), MAX_ERROR_LENGTH)
        text = f"{plural(self.tasks, 'task')} failed with `{error}`"
        if self.strategy:
            text += f" in the run of {quoted(self.strategy)}"
        if self.other_errors:
            text += f" ({plural(self.other_errors, 'other error')} not shown)"
        return text


@dataclass(frozen=True)
class RequeueLoop(Finding):
    """Some ``tasks`` failed and were requeued until the lab ended the run. ``blocked`` others never got their turn."""

    tasks: int
    blocked: int = 0

    def text(self) -> str:
        text = f"{plural(self.tasks, 'task')} kept failing and being requeued"
        if self.blocked:
            text += f", which blocked {plural(self.blocked, 'other task')}"
        return f"{text}, so the lab ended the run"


@dataclass(frozen=True)
class DeliveryLimitReached(Finding):
    """Some ``tasks`` failed and were requeued until a quorum queue gave up on them."""

    tasks: int

    def text(self) -> str:
        return f"{plural(self.tasks, 'task')} kept failing and being requeued, up to the quorum queue's delivery limit"


def of_errors(results: Sequence[Result]) -> HandlerError | None:
    """Return the most common error of the workers' own code, or None if only the lab made attempts fail."""
    # The model's runs have no failures, and turning them into events takes long.
    raced = [result for result in results if not result.facts.conditions.simulated]
    errors = Counter(event.note or "" for result in raced for event in result.facts.errors)
    if not errors:
        return None
    ((error, _),) = errors.most_common(1)
    tasks = {}
    for result in raced:
        if task_ids := {event.task_id for event in result.facts.errors if event.note == error}:
            tasks[result.name] = len(task_ids)
    strategy = next(iter(tasks)) if len(tasks) == 1 < len(results) else ""
    return HandlerError(error, max(tasks.values()), len(errors) - 1, strategy)


def of_loop(result: Result) -> RequeueLoop | DeliveryLimitReached | None:
    """Return how a requeue loop left this run's tasks undone, or None if there was no such loop."""
    if result.looping:
        return RequeueLoop(result.looping, result.stranded - result.looping)
    if not result.failed_attempts:
        return None
    failed = {event.task_id for event in result.facts.ledger.events({Kind.FAILED})}
    dropped = removals_of(result.facts).get(Removal.DELIVERY_LIMIT, [])
    count = sum(trail.task_id in failed for trail in dropped)
    return DeliveryLimitReached(count) if count else None
