"""Read the timing of each task's attempts from a run."""

from labkit.results.one_run.run import Run


def start_times(run: Run) -> dict[str, list[float]]:
    """Return when each attempt started, in seconds, by the task's label."""
    starts: dict[str, list[float]] = {}
    for span in run.ledger.spans():
        starts.setdefault(run.ledger.label(span.task_id), []).append(span.started)
    return starts


def retry_order(run: Run) -> str:
    """Return the tasks that were retried, in the order of their second attempts: "2, 3, 1"."""
    retries = sorted((starts[1], label) for label, starts in start_times(run).items() if len(starts) > 1)
    return ", ".join(label for _, label in retries) or "no task comes back"


def tasks_behind_a_retry(run: Run) -> str:
    """Return whether other tasks started while the first retried task was waiting, worded like an option."""
    attempts = list(start_times(run).values())
    retried = next((starts for starts in attempts if len(starts) > 1), None)
    if retried is None:
        return "no email is retried"
    behind = [starts[0] for starts in attempts if starts[0] > retried[0]]
    if not behind:
        return "there are no emails behind it"
    return "they're sent in the meantime" if min(behind) < retried[-1] else "they wait too"
