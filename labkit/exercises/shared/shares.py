"""Describe how a run's tasks were shared among its workers, in the words that the lessons' predictions use."""

from labkit.base.words import plural
from labkit.results.one_run.run import Run

MAX_TASKS_LISTED = 24


def delivery_counts(run: Run) -> dict[str, int]:
    """Return how many tasks RabbitMQ delivered to each worker."""
    return {name: len(run.ledger.delivered_to(name)) for name in run.workers}


def how_many_each(run: Run) -> str:
    """Return each worker's number of tasks, such as "Ada 20, Ben none" or "10 each"."""
    counts = delivery_counts(run)
    distinct = set(counts.values())
    if len(counts) > 1 and len(distinct) == 1:
        return f"{distinct.pop() or 'none'} each"
    return ", ".join(f"{name} {count or 'none'}" for name, count in counts.items()) or "no worker took part"


def who_got_which(run: Run) -> str:
    """Return each worker's task numbers, such as "Ada 1 3, Ben 2 4"; for a long run, only how many there were."""
    counts = delivery_counts(run)
    if sum(counts.values()) > MAX_TASKS_LISTED:
        return ", ".join(f"{name} {plural(count, 'task')}" for name, count in counts.items())
    shares = []
    for name in run.workers:
        labels = [run.ledger.label(task) for task in run.ledger.delivered_to(name)]
        shares.append(f"{name} {' '.join(labels) or 'none'}")
    return ", ".join(shares) or "no worker took part"
