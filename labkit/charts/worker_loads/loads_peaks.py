"""Word the workers' peak loads, without claiming that the API saw a peak that it may have missed."""

from labkit.base.words import plural
from labkit.loads.curve import Peak

NOTHING_HELD = "RabbitMQ never reported a worker holding a task"


def amount(peak: Peak, noun: str) -> str:
    """Return a peak in words, such as "3 tasks" or "at least 3 tasks"."""
    count = plural(peak.at_least, noun)
    return count if peak.is_exact else f"at least {count}"


def in_range(peak: Peak) -> str:
    """Return both ends of a peak that isn't known exactly, such as "4 or 5 tasks", if they are close."""
    if peak.at_most is None or peak.at_most > 2 * peak.at_least:
        return amount(peak, "task")
    if peak.at_most == peak.at_least + 1:
        return f"{peak.at_least:,} or {peak.at_most:,} tasks"
    return f"between {peak.at_least:,} and {peak.at_most:,} tasks"


def of_workers(peak: Peak, is_whole: bool) -> str:
    """Return a title about the highest load of any worker, or only its unacknowledged part unless it ``is_whole``."""
    if not peak.at_least:
        return NOTHING_HELD
    if peak.is_exact:
        tasks = plural(peak.at_least, "task" if is_whole else "unacknowledged task")
        return f"No worker held more than {tasks} at a time"
    return f"The highest load on one worker was {in_range(peak) if is_whole else amount(peak, 'task')}"
