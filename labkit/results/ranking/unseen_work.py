"""Tell whether a comparison never saw the work of a user's command, because all of its workers acknowledge early."""

from collections import Counter
from collections.abc import Iterable

from labkit.ledger import Span
from labkit.ledger.early_acks import early_acks
from labkit.results.ranking.strategy_result import Result
from labkit.results.run_facts.facts import RunFacts
from labkit.tasks import Task


def is_unseen(result: Result) -> bool:
    """Return True if the run's times and losses are unknown, because its command seems to acknowledge early."""
    return bool(result.facts.conditions.command) and result.facts.once(_run_acks_early)


def is_rankable(result: Result) -> bool:
    """Return False if the lab doesn't know whether some of the run's work was done."""
    return not result.facts.counts.handed_over and not (result.complete and is_unseen(result))


def all_ack_early(attempts: Iterable[Span], tasks: Iterable[Task]) -> bool:
    """Return True if every worker with several tasks seems to acknowledge before the work, and there is one."""
    costs = {task.id: task.cost for task in tasks if task.cost}
    acked = [span for span in attempts if span.how in ("acknowledged", "held") and span.task_id in costs]
    workers = {worker for worker, count in Counter(span.worker for span in acked).items() if count > 1}
    return bool(workers) and workers <= early_acks(acked, costs).keys()


def _run_acks_early(facts: RunFacts) -> bool:
    return all_ack_early(facts.attempts, facts.tasks)
