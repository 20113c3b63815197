"""Lesson 03, manual acknowledgement: what its experiments measure, its questions, and exercises on workers that crash.

Each check lets the learner's worker consume from a queue, cuts its connection in the middle, and starts it again. Then
it looks at what was done, and at what is left in the queue.
"""

from collections import Counter
from collections.abc import Iterable, Mapping

import pika

from labkit.base.log import ignoring
from labkit.base.words import listed, plural
from labkit.exercises.shared.exercise import Function, Wrong, expect
from labkit.exercises.shared.texts import Texts
from labkit.exercises.shared.worker_trial import WorkerTrial, try_worker
from labkit.lab import Lab
from labkit.programs.program import Program
from labkit.results.one_run.run import Run
from labkit.tap import amqp_events

texts = Texts("lesson_03")
before, pager = texts.questions("before", "pager")


def redelivered(run: Run) -> list[str]:
    """Return the ids of the tasks that RabbitMQ redelivered, each only once."""
    numbers = {delivery.task for delivery in run.ledger.deliveries() if delivery.redelivered}
    return [run.ledger.task_id(number) for number in sorted(numbers)]


def emails_sent(run: Run, workers: Iterable[Program]) -> dict[str, int]:
    """Return how many times the workers processed each task of the run, by the task's label.

    For a worker whose work isn't in the record, this counts the lines in which it printed "sent".
    """
    seen = {name for name, record in run.facts.records.items() if not record.work_hidden}
    lines = Counter(
        line for worker in workers if worker.name not in seen for line in worker.output.splitlines()
    )
    processed = run.facts.times_processed
    return {task.label: processed[task.id] + lines[f"sent {task.body!r}"] for task in run.facts.tasks}


def describe_emails(sent: Mapping[str, int]) -> str:
    """Return the total of ``emails_sent`` and what is wrong with it: "5 emails: 1 duplicate"."""
    missing = sum(times == 0 for times in sent.values())
    duplicates = sum(times - 1 for times in sent.values() if times > 1)
    problems = []
    if missing:
        problems.append(f"{missing} missing")
    if duplicates:
        problems.append(plural(duplicates, "duplicate"))
    return f"{plural(sum(sent.values()), 'email')}: {listed(problems) or 'one per task'}"


def wait_until_done_or_closed(lab: Lab, connection: pika.Connection) -> None:
    """Wait until every published task has been acknowledged, or the worker's connection has closed."""

    def over() -> bool:
        counts = lab.ledger.counts()
        return connection.is_closed or counts.done == counts.published

    lab.wait(over, "the worker to acknowledge its tasks")


def _with_failure_warning(feedback: str, answer: Function, *more: object) -> str:
    """Return the feedback for a correct answer, with a warning if it deletes a task whose work raises an exception.

    This doesn't affect the grade, because the exercises are only about crashes.
    """
    body = b"task 1"
    trial = WorkerTrial(answer, [body], {body: (RuntimeError("the work failed"), 1)}, ())
    # A correct answer may let the exception escape, which the trial reports as a mistake.
    with trial, ignoring(Wrong):
        trial.run(more, crash_at="")
    verdicts = {answered.verdict for answered in trial.last_wire.all(amqp_events.Answered)}
    if trial.done or verdicts.isdisjoint({"ack", "reject"}):
        return feedback
    if "ack" in verdicts:
        warning = (
            "your worker acknowledged the message anyway, so RabbitMQ deleted a task that was never done."
            " Acknowledge only after the work has succeeded."
        )
    else:
        warning = (
            "your worker rejected the message without requeuing it, so RabbitMQ deleted a task that was never done."
            " That's right only if a retry would fail too."
        )
    return (
        f"{feedback}\nBut be careful: when the checker made the work raise an exception, {warning}"
        " Lesson 05a shows how to handle a task that fails."
    )


@texts.exercise
def keep(answer: Function) -> str:
    report = try_worker(answer, [b"task %d" % number for number in range(1, 7)], crash_at="work")
    missing = report.never()
    cause = "RabbitMQ deleted those messages before the work was done."
    if len(report.done) == 5:
        cause = "That message was acknowledged too early."
    expect(not missing, f"Your worker crashed during its third task, and {missing}. {cause}")
    report.expect_nothing_left()
    feedback = (
        "Your worker crashed during its third task and restarted. All six tasks were done, and the queue is"
        " empty."
    )
    return _with_failure_warning(feedback, answer)


@texts.exercise
def settle(answer: Function) -> str:
    ping = b"ping"  # asks for no work
    report = try_worker(
        answer, [b"task 1", ping, b"task 2", ping, b"task 3", b"task 4", ping], crash_at="work"
    )
    missing = report.never(except_for=ping)
    expect(
        not missing,
        f"Your worker crashed during its third task, and {missing}. A worker that acknowledges a message before"
        " the work is done can lose tasks.",
    )
    expect(not report.attempts_at(ping), "A ping is not a task, so don't call do(…) for it.")
    report.expect_nothing_left()
    feedback = "The pings are acknowledged too, so nothing went back to the queue when your worker exited."
    return _with_failure_warning(feedback, answer)


@texts.exercise
def once(answer: Function) -> str:
    for crash_at, when in (
        ("ack", "between sending its third email and acknowledging it"),
        ("work", "before its third email had gone out"),
    ):
        sent: set[str] = set()
        report = try_worker(answer, [b"Your order is on its way."] * 6, sent, crash_at=crash_at)
        missing = report.never("sent")
        expect(
            not missing,
            f"Your worker crashed {when}, and {missing}. Keep in mind that the emails all have the same text but go to"
            " different customers, and that a redelivered email may not have been sent yet.",
        )
        twice = [message_id for message_id, times in report.done.items() if times > 1]
        problem = f"Your worker crashed {when}, and {listed(twice)} {'was' if len(twice) == 1 else 'were'} sent twice."
        if not sent:
            problem += (
                " Your function didn't add anything to the set 'sent', and the function's own variables don't"
                " survive a crash."
            )
        expect(not twice, problem)
        report.expect_nothing_left()
    feedback = "Your worker survived both crashes, and each of the six customers got exactly one email."
    return _with_failure_warning(feedback, answer, set())
