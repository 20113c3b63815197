"""Say why a program has not done all of its tasks, from what the wire and its output show."""

from collections.abc import Sequence

from labkit.base.words import plural
from labkit.tap import amqp_events
from labkit.tap.proxied_connection import UNKNOWN_TAG
from labkit.tools.judge.running.tapped_program import TappedProgram
from labkit.tools.judge.running.task_log import TaskDelivery, TriedTask
from labkit.tools.judge.running.trial_runner import TrialRunner
from labkit.tools.judge.verdicts import TrialResult, failed, not_shown, warning

AUTOMATIC = (
    "The worker uses automatic acknowledgement, so RabbitMQ deletes each task as soon as it is delivered"
)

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
            raise DecidedError(not_shown("The judge never saw the worker processing a task"))
    raise DecidedError(why_unfinished(runner))


def too_quick(runner: TrialRunner) -> TrialResult:
    return not_shown("All the tasks finished too quickly for this trial", runner.source.advice_on_tasks())


def rejected_good_task(runner: TrialRunner, subject: str, do: str) -> TrialResult:
    """Return the result for a worker that rejected a good task after a fault. ``subject`` begins the sentence."""
    what = f"{subject} rejected the unfinished task"
    if runner.has_dead_letter_exchange:
        return warning(f"{what}. The task isn't lost, but it was dead-lettered instead of being retried", do)
    if runner.declaration() or runner.queue.user_knows:
        return failed(f"{what}. The queue has no dead-letter exchange, so the task is lost", do)
    what = f"{what}. That task is lost unless your queue has a dead-letter exchange"
    return warning(what, f"{do} Use --queue to tell the judge how the queue is declared.")


def why_unfinished(
    runner: TrialRunner, topic: str = "ack", tasks: Sequence[TriedTask] | None = None
) -> TrialResult:
    """Return why the good ``tasks`` (default: all of this trial) were not acknowledged.

    ``topic`` is the advice for a program that is still running but has stopped consuming.
    """
    return _Diagnosis(runner, topic, runner.log.tasks if tasks is None else tasks).result()


class _Diagnosis:
    """The possible causes of unfinished tasks. Each check returns a result if its cause applies, or else None."""

    def __init__(self, runner: TrialRunner, topic: str, tasks: Sequence[TriedTask]) -> None:
        self._runner = runner
        self._topic = topic
        self._tasks = tasks
        self._undone = [task for task in self._tasks if not task.acknowledged]
        noun = "task" if len(tasks) == len(runner.log.tasks) else "good task"
        self._not_done = _count_unfinished(len(self._undone), len(tasks), noun)
        self._expected = [program for program in runner.programs if not program.stopped_by_judge]
        self._program = (self._expected or runner.programs)[0]

    def result(self) -> TrialResult:
        """Return the first cause that applies. The earlier causes also produce the symptoms of the later ones."""
        checks = (
            self._auto_ack,
            self._endless_redelivery,
            self._worker_exited,
            self._channel_closed,
            self._queue_deleted,
            self._delivery_limit_reached,
            self._still_retrying,
            self._task_recognized,
            self._never_acknowledged,
            self._task_rejected,
        )
        for check in checks:
            if result := check():
                return result
        what = f"The worker is still running but has stopped consuming, so {self._not_done}"
        return failed(self._with_output(what), self._advice(self._topic))

    def _with_output(self, what: str) -> str:
        return f"{what}. {self._program.last_output}"

    def _advice(self, topic: str) -> str:
        return self._runner.advise(topic, self._program)

    def _auto_ack(self) -> TrialResult | None:
        if not any(delivery.automatic for delivery in self._runner.log.deliveries()):
            return None
        return failed(AUTOMATIC, self._runner.advise("automatic"))

    def _endless_redelivery(self) -> TrialResult | None:
        endless = next((task for task in self._tasks if task.endless), None)
        if endless is None:
            return None
        dead_lettered = any(delivery.answer == "reject" for delivery in endless.deliveries)
        what = (
            f"The worker never completes {endless.task}, which loops forever"
            f" ({len(endless.deliveries)} deliveries so far). {self._runner.programs[0].last_output}"
        )
        return failed(what, self._runner.advise("cycle" if dead_lettered else "reject"))

    def _worker_exited(self) -> TrialResult | None:
        if self._runner.supervised:
            return None
        exited = next((program for program in self._expected if program.ended), None)
        if exited is None:
            return None
        what = f"The worker exited, and {self._not_done}. {exited.last_output}"
        return failed(what, self._runner.advise("error" if self._topic == "ack" else self._topic, exited))

    def _channel_closed(self) -> TrialResult | None:
        for closure in self._program.wire.all(amqp_events.ChannelClosed):
            if _TAG_OF_THE_JUDGE not in closure.text:
                what = f"RabbitMQ closed the worker's channel ({closure.code} {closure.text}), and {self._not_done}"
                return failed(what, self._advice("refused"))
        return None

    def _queue_deleted(self) -> TrialResult | None:
        queue = self._runner.declaration()
        # A private queue is deleted with its connection, and a non-durable one when the broker restarts.
        if queue is None or (queue.durable and not queue.private) or self._runner.queue.ready_count():
            return None
        what = f"RabbitMQ deleted the queue along with its tasks, so {self._not_done}"
        return failed(what, self._advice("queue"))

    def _delivery_limit_reached(self) -> TrialResult | None:
        for task in self._undone:
            counted = any(delivery.earlier_deliveries for delivery in task.deliveries)
            if counted and not task.finished and self._runner.given_up(task):
                deliveries = plural(len(task.deliveries), "delivery", "deliveries")
                what = f"RabbitMQ gave up on {task.task} after {deliveries}"
                return failed(self._with_output(what), self._advice("limit"))
        return None

    def _still_retrying(self) -> TrialResult | None:
        retried = next((task for task in self._undone if task.attempts > 1), None)
        if retried is None:
            return None
        what = f"After {retried.attempts} attempts, the worker was still retrying {retried.task}"
        return not_shown(self._with_output(what), self._runner.source.advice_on_tasks())

    def _task_recognized(self) -> TrialResult | None:
        undone = self._undone
        if not undone or not all(task.task.repeated and (task.held or task.rejected) for task in undone):
            return None
        what = (
            f"The worker didn't complete {undone[0].task}, possibly because it had seen the same task before"
        )
        return not_shown(self._with_output(what), self._runner.source.advice_on_tasks())

    def _never_acknowledged(self) -> TrialResult | None:
        held = [task for task in self._tasks if task.held]
        if not held:
            return None
        what = f"The worker is holding {plural(len(held), 'task')}"
        if not any(delivery.answer == "ack" for delivery in self._runner.log.deliveries(self._program.wire)):
            return failed(self._with_output(f"{what} and hasn't acknowledged anything"), self._advice("ack"))
        what = f"{what}. It has acknowledged other tasks, but not {held[0].task}"
        return failed(self._with_output(what), self._advice("error"))

    def _task_rejected(self) -> TrialResult | None:
        rejected = next((task for task in self._tasks if task.rejected), None)
        if rejected is None:
            return None
        what = f"The worker rejected {rejected.task}"
        return failed(self._with_output(what), "Find out why the worker can't process this task.")


def _count_unfinished(count: int, total: int, noun: str) -> str:
    """Return a clause such as "2 of the 5 tasks were not completed"."""
    if count == total:
        return (
            f"the {noun} was not completed" if total == 1 else f"none of the {total} {noun}s were completed"
        )
    return f"{count} of the {plural(total, noun)} {'was' if count == 1 else 'were'} not completed"
