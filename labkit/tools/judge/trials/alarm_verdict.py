"""Say what a memory alarm did to a worker and its tasks. ``alarm_trial`` collects the evidence."""

from labkit.base.words import duration, plural
from labkit.tools.judge.observing.unfinished import why_unfinished
from labkit.tools.judge.running.task_log import TAKEN_BACK, TaskDelivery, TriedTask
from labkit.tools.judge.running.trial_runner import TrialRunner
from labkit.tools.judge.trials.blocked_connections import BlockedConnections
from labkit.tools.judge.verdicts import TrialResult, Verdict, left_out, not_shown, passed, warning

NOTHING_PUBLISHED = (
    "An alarm only blocks connections that publish, and the worker published nothing during the alarm"
)
HOW_TO_PUBLISH = (
    "If your worker publishes retries, give it a task that it retries, with --failing-args, --failing-sender, or"
    ' "fails": true in the --tasks file.'
)


def crashed_on(failing: TriedTask) -> bool:
    """Return True if the worker exited while it held the failing task, without publishing anything in that time."""
    return any(
        delivery.wire.ended and delivery.answer in ("", TAKEN_BACK) and not delivery.publishes
        for delivery in failing.deliveries[:1]
    )


def never_blocked(runner: TrialRunner, failing: TriedTask, good: list[TriedTask]) -> TrialResult:
    """Return the result for a worker that the alarm didn't affect."""
    if not any(history.deliveries for history in (failing, *good)):
        return not_shown("The worker didn't pick up any tasks during the alarm")
    if crashed_on(failing):
        what = f"{NOTHING_PUBLISHED}. It exited while it was holding a failing task. {runner.last_output}"
        return left_out(what, runner.advise("error"))
    return left_out(NOTHING_PUBLISHED, HOW_TO_PUBLISH)


def after_blocking(
    runner: TrialRunner,
    connections: BlockedConnections,
    blocked_for: float,
    failing: TriedTask,
    good: list[TriedTask],
) -> TrialResult:
    """Return the result for a worker that was ``blocked_for`` so many seconds, and has had the time to recover."""
    completed = all(history.acknowledged for history in good)
    # These two workers would have the same problem without an alarm.
    if crashed_on(failing):
        what = "The worker exited while it was holding a failing task, so the judge can't tell what the alarm did"
        return not_shown(what, runner.advise("error"))
    if failing.endless and not completed:
        what = "The worker keeps retrying a failing task, so the judge can't tell what the alarm did"
        return not_shown(what, runner.advise("reject"))
    blocking = _blocking(connections, blocked_for)
    if not completed:
        result = why_unfinished(runner, tasks=good)
        do = runner.advise("alarm") if result.verdict is Verdict.FAILED else result.do
        return TrialResult(result.verdict, f"{blocking}. {result.what}", do)
    problems = _duplicates([failing, *good])
    if not problems and any(blocked.has_published for blocked in connections.abandoned()):
        problems.append("The worker couldn't know whether RabbitMQ would store what it had published")
    if problems:
        return warning(". ".join([blocking, *problems]), runner.advise("alarm"))
    result = passed(f"{blocking}. Every good task was completed, and no task was duplicated")
    if any(delivery.copies for delivery in failing.deliveries):
        return result
    return result.adding("The worker didn't republish the failing task, so retries weren't tested")


def _blocking(connections: BlockedConnections, blocked_for: float) -> str:
    """Return which connection RabbitMQ blocked, and what the worker did with it."""
    connection = (connections.abandoned() or connections.all())[0]
    purpose = "consuming" if connection.consumes else "publishing"
    blocked = f"RabbitMQ blocked the worker's {purpose} connection"
    if connection.dropped and not 0 < connection.replaced < connection.dropped:
        return (
            f"{blocked}, and the worker dropped it after {duration(connection.dropped - connection.blocked)}"
        )
    if connection.replaced:
        return (
            f"{blocked}. After {duration(connection.replaced - connection.blocked)}, the worker resubscribed on a new"
            " connection while the old one was still open"
        )
    return f"{blocked} for {duration(blocked_for)}"


def _duplicates(tasks: list[TriedTask]) -> list[str]:
    """Return a sentence for each way in which a task can run more often than the worker intended."""
    sentences = []
    if held := sum(
        any(delivery.held and delivery.copies for delivery in history.deliveries[:1]) for history in tasks
    ):
        sentences.append(
            f"The worker republished {plural(held, 'task')} but never acknowledged the original, so both can run"
        )
    returned = [deliveries for history in tasks if (deliveries := _returned_deliveries(history))]
    copied = sum(any(delivery.copies for delivery in deliveries) for deliveries in returned)
    if copied:
        sentences.append(
            f"RabbitMQ redelivered {plural(copied, 'task')} that the worker had already republished, so both the"
            " original and the copy can run"
        )
    if others := len(returned) - copied:
        sentences.append(
            f"RabbitMQ redelivered {plural(others, 'task')} that the worker may already have run"
        )
    copies = max((delivery.copies for history in tasks for delivery in history.deliveries), default=0)
    if copies > 1:
        sentences.append(f"The worker published {copies} copies of one task, and each copy can run")
    return sentences


def _returned_deliveries(history: TriedTask) -> list[TaskDelivery]:
    """Return the deliveries after which RabbitMQ redelivered the task, except for a failing task's normal retries."""
    deliveries = list(history.deliveries)
    returned: list[TaskDelivery] = []
    for position, delivery in enumerate(deliveries):
        if not delivery.redelivered or not position:
            continue
        earlier = [before for before in deliveries[:position] if before not in returned]
        # If no delivery was given back, RabbitMQ never read the last acknowledgement.
        given_back = [before for before in earlier if before.answer in (TAKEN_BACK, "requeue")]
        returned.append((given_back or earlier)[-1])
    if not history.task.fails:
        return returned
    return [delivery for delivery in returned if delivery.copies or delivery.answer != "requeue"]
