"""Say why a program has not done all of its tasks, from what the wire and its output show."""

from __future__ import annotations

from collections.abc import Sequence

from labkit.judge.tapped_program import TappedProgram
from labkit.judge.task_log import TaskDelivery, TriedTask
from labkit.judge.trial_runner import TrialRunner
from labkit.judge.verdicts import TrialResult, failed, not_shown, warning
from labkit.tap import amqp_events
from labkit.tap.proxied_connection import UNKNOWN_TAG
from labkit.words import plural

AUTOMATIC = "it uses automatic acknowledgement: RabbitMQ forgets its tasks as soon as it has sent them"

# The judge has a channel closed by acknowledging this tag; RabbitMQ names it in the reason.
_TAG_OF_THE_JUDGE = str(UNKNOWN_TAG)


class DecidedError(Exception):
    """Raised to end a trial with this ``result``."""

    def __init__(self, result: TrialResult) -> None:
        super().__init__(result.what)
        self.result = result


def expect_done(runner: TrialRunner, tasks: Sequence[TriedTask] | None = None, topic: str = "ack") -> None:
    """Wait until these tasks (default: all) are done. Raises DecidedError, with the reason, if they are not."""
    if not runner.finish(tasks):
        raise DecidedError(why_unfinished(runner, topic))


def expect_held_task(runner: TrialRunner) -> tuple[TappedProgram, TaskDelivery]:
    """Return a program that is at work, with its task. Raises DecidedError if there is none, so no fault can strike."""
    if held := runner.wait_for_held_task():
        return held
    tasks = runner.log.tasks
    automatic = any(delivery.automatic for delivery in runner.log.deliveries())
    if not automatic and not any(program.ended for program in runner.programs):
        if all(task.acknowledged for task in tasks):
            raise DecidedError(too_quick(runner))
        if not all(task.finished for task in tasks):
            raise DecidedError(not_shown("it was never seen at work on a task"))
    raise DecidedError(why_unfinished(runner))


def too_quick(runner: TrialRunner) -> TrialResult:
    return not_shown("all tasks were done before anything could be tried", runner.source.advice_on_tasks())


def rejected_good_task(runner: TrialRunner, subject: str, do: str) -> TrialResult:
    """Return the result for a worker that rejected a good task after a fault. ``subject`` begins the sentence."""
    what = f"{subject} rejected the unfinished task"
    if runner.has_dead_letter_exchange:
        return warning(f"{what}. It isn't lost, but it was dead-lettered instead of being tried again", do)
    if runner.declaration() or runner.queue.user_knows:
        return failed(f"{what}, and its queue has no dead-letter exchange: the task is lost", do)
    what = f"{what}. That task is lost unless your queue has a dead-letter exchange"
    return warning(what, f"{do} Use --queue to tell the judge how the queue is declared.")


def why_unfinished(runner: TrialRunner, topic: str = "ack") -> TrialResult:
    """Return why tasks of this trial were not acknowledged.

    ``topic`` is the advice for a program that is still running but does not consume any more.
    """
    tasks = runner.log.tasks
    if any(delivery.automatic for delivery in runner.log.deliveries()):
        return failed(AUTOMATIC, runner.advise("automatic"))
    undone = [task for task in tasks if not task.acknowledged]
    if endless := next((task for task in tasks if task.endless), None):
        came_back = any(delivery.answer == "reject" for delivery in endless.deliveries)
        what = f"{endless.task} is never done, and goes round without an end: {len(endless.deliveries)} deliveries"
        return failed(
            f"{what}. {runner.programs[0].last_output}", runner.advise("cycle" if came_back else "reject")
        )
    not_done = f"{plural(len(undone), 'task')} of {len(tasks)} were not done"
    expected = [program for program in runner.programs if not program.stopped_by_judge]
    if not runner.supervised and (ended := [program for program in expected if program.ended]):
        what = f"{ended[0].name} ended, and {not_done}. {ended[0].last_output}"
        return failed(what, runner.advise("error" if topic == "ack" else topic, ended[0]))
    program = (expected or runner.programs)[0]
    closed = program.wire.all(amqp_events.ChannelClosed)
    if refused := [each for each in closed if _TAG_OF_THE_JUDGE not in each.text]:
        what = f"RabbitMQ closed its channel: {refused[0].code} {refused[0].text}"
        return failed(f"{what}. {not_done}", runner.advise("refused", program))
    queue = runner.declaration()  # one that goes with the connection of its program, or with the broker
    if queue is not None and (queue.private or not queue.durable) and not runner.queue.ready_count():
        what = f"RabbitMQ deleted its queue with the tasks in it: {not_done}"
        return failed(what, runner.advise("queue", program))
    counted = [task for task in undone if any(delivery.earlier_deliveries for delivery in task.deliveries)]
    if lost := next((task for task in counted if not task.finished and runner.given_up(task)), None):
        what = f"RabbitMQ gave up {lost.task} after {plural(len(lost.deliveries), 'delivery', 'deliveries')}"
        return failed(f"{what}. {program.last_output}", runner.advise("limit", program))
    if tried := next((task for task in undone if task.attempts > 1), None):
        what = f"after {tried.attempts} attempts it was still trying {tried.task}. {program.last_output}"
        return not_shown(what, runner.source.advice_on_tasks())
    if undone and all(task.task.repeated and (task.held or task.rejected) for task in undone):
        what = f"it did not do {undone[0].task}, which was there before: it may remember it. {program.last_output}"
        return not_shown(what, runner.source.advice_on_tasks())
    if held := [task for task in tasks if task.held]:
        what = f"{program.name} holds {plural(len(held), 'task')} and does not acknowledge. {program.last_output}"
        if not any(delivery.answer == "ack" for delivery in runner.log.deliveries(program.wire)):
            return failed(what, runner.advise("ack", program))
        what = f"{what} It has acknowledged others, but not {held[0].task}"
        return failed(what, runner.advise("error", program))
    if rejected := [task for task in tasks if task.rejected]:
        what = f"{program.name} rejected {rejected[0].task}. {program.last_output}"
        return failed(what, "Find out why it cannot do this task.")
    what = f"{program.name} is still running and does not consume any more: {not_done}. {program.last_output}"
    return failed(what, runner.advise(topic, program))
