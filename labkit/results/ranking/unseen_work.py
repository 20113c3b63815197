"""Tell whether a user's command acknowledges tasks before it processes them, so that the lab never saw the work."""

from collections.abc import Iterable, Mapping, Sequence
from itertools import pairwise

from labkit.ledger import Span
from labkit.results.ranking.strategy_result import Result
from labkit.results.run_facts.facts import RunFacts
from labkit.tasks import Task

EARLY_ACK_SHARE = 0.1  # of the time that a worker needs for as much work later on
MIN_TASK_SECONDS = 0.05  # with shorter tasks, an early ack can't be told from noise
INSTANT_ACK = 0.01  # seconds that a round trip through the tap can take without any work


def is_unseen(result: Result) -> bool:
    """Return True if the run's times and losses are unknown, because its command seems to acknowledge early."""
    return bool(result.facts.conditions.command) and result.facts.once(_run_acks_early)


def all_ack_early(attempts: Iterable[Span], tasks: Iterable[Task]) -> bool:
    """Return True if every worker with several tasks seems to acknowledge before the work, and there is one."""
    costs = {task.id: task.cost for task in tasks}
    by_worker: dict[str, list[Span]] = {}
    for attempt in sorted(attempts, key=lambda attempt: attempt.ended):
        if attempt.how in ("acknowledged", "held") and costs.get(attempt.task_id):
            by_worker.setdefault(attempt.worker, []).append(attempt)
    findings = [_acks_early(own, costs) for own in by_worker.values() if len(own) > 1]
    return bool(findings) and all(findings)


def _run_acks_early(facts: RunFacts) -> bool:
    return all_ack_early(facts.attempts, facts.tasks)


def _acks_early(attempts: Sequence[Span], costs: Mapping[str, float]) -> bool:
    """Return True if all acks were instant, or if the first was and each later one waited for the previous task."""
    first, *later = attempts
    seconds = sum(
        attempt.ended - max(attempt.delivered, previous.ended) for previous, attempt in pairwise(attempts)
    )
    if (seconds + first.ended - first.delivered) / len(attempts) < INSTANT_ACK:
        return True
    expected = costs[first.task_id] * seconds / sum(costs[attempt.task_id] for attempt in later)
    return expected >= MIN_TASK_SECONDS and first.ended - first.delivered < EARLY_ACK_SHARE * expected
