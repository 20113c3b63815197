"""Trials by faults: of the program's connection, its channel, its queue, and the broker."""

from __future__ import annotations

from typing import Any

from labkit.judge.evidence import possible_duplicates
from labkit.judge.tapped_program import TappedProgram
from labkit.judge.task_log import REQUEUED
from labkit.judge.trial_runner import AWAY_TIMEOUT, NotConsumingError, NothingTriedError, TrialRunner
from labkit.judge.unfinished import expect_done, expect_held_task, too_quick, why_unfinished
from labkit.judge.verdicts import TrialResult, failed, left_out, not_shown, passed, warning
from labkit.tap import amqp_events
from labkit.words import seconds as duration

TASK_SECONDS = 0.6  # of a task during which a fault happens
SHUTDOWN_SECONDS = 2.5  # of a task: RabbitMQ takes a while until it closes its connections
SHORT_HEARTBEAT = 1  # seconds, so that the trial is soon over; RabbitMQ's own is 60
LONG_TASK = 5.0  # seconds: RabbitMQ closes a connection after three missed heartbeats
MISSES = 3  # connections that RabbitMQ must close for missed heartbeats
FAULT_TIMEOUT = 5.0  # seconds until a fault must show on the wire


def connection_cut(runner: TrialRunner) -> TrialResult:
    """Reset the TCP connection of a program at work; pass if it connects again and does every task."""
    program = _start_at_work(runner)
    if not program.tap.cut():
        return not_shown("there was no connection to cut")
    result = _reconnected(runner, program, "reconnect", "its connection was cut between two tasks")
    return result._replace(do=runner.advise("twice")) if possible_duplicates(runner.log.tasks) else result


def channel_closed(runner: TrialRunner) -> TrialResult:
    """Have RabbitMQ close the channel of a program at work, as it does after a wrong acknowledgement."""
    program = _start_at_work(runner)
    program.tap.close_channel()
    if not runner.wait_until(lambda: program.wire.all(amqp_events.ChannelClosed), FAULT_TIMEOUT):
        return not_shown("RabbitMQ did not close its channel")
    return _reconnected(runner, program, "closed", "its channel was closed between two tasks")


def broker_restarted(runner: TrialRunner) -> TrialResult:
    """Restart the broker while a program works; pass if it connects again and does every task."""
    broker = runner.queue.broker
    if not broker.can_restart:
        what = f"the broker at {broker.address()} was given by its URL, and may serve others: it is not restarted"
        return left_out(what, "Unset LABKIT_AMQP_URL to try it on a broker of the lab's own.")
    program = _start_at_work(runner, 3, SHUTDOWN_SECONDS)
    broker.restart(say=lambda _: None)
    return _reconnected(runner, program, "reconnect", "the broker was restarted between two tasks")


def queue_deleted(runner: TrialRunner) -> TrialResult:
    """Delete the program's queue and declare it again; pass if the program subscribes again."""
    (program,) = runner.start("Ada")
    expect_done(runner, runner.publish_new(1, 0.2))
    program.tap.silence()  # so that it gets the cancellation when the new queue exists
    try:
        runner.recreate_queue()
    finally:
        program.tap.release()
    expect_done(runner, runner.publish_new(3, 0.2), "cancelled")
    if program.fetches:
        return passed("it fetches each task, and did those of the new queue")
    return passed(f"it {_came_back(runner, 'subscribed')}, and did the tasks of the new queue")


def long_task(runner: TrialRunner) -> TrialResult:
    """Give the program a task longer than three heartbeats; pass if RabbitMQ does not close its connection."""
    settings: dict[str, Any] = {"heartbeat": SHORT_HEARTBEAT}
    (program,) = runner.start("Ada", **settings)
    if (own := program.wire.heartbeat or 0) > SHORT_HEARTBEAT:  # its address may ask for another one
        runner.remove(program)
        try:
            (program,) = runner.start("Ada", **settings, heartbeat_in_url=True)
        except NotConsumingError:
            what = f"it has a heartbeat of its own, {own} s, and does not start with {SHORT_HEARTBEAT} s"
            return not_shown(what)
    heartbeat = program.wire.heartbeat or 0
    # The user may have supplied a task that is long enough for the program's own heartbeat.
    wanted = LONG_TASK if runner.source.adjustable else max(LONG_TASK, 4 * heartbeat)
    (history,) = runner.publish_new(1, wanted)
    seconds = history.task.seconds
    if heartbeat and (seconds is None or seconds <= 3.5 * heartbeat):
        what = f"it agreed on a heartbeat of {heartbeat} s, and no task is known to take longer than three of them"
        return not_shown(what, runner.source.how_to_add(max(LONG_TASK, 4 * heartbeat)))

    def missed() -> int:
        return sum(delivery.answer == REQUEUED for delivery in history.deliveries)

    def decided() -> bool:
        return history.finished or missed() >= MISSES or (program.ended and not runner.supervised)

    # On a busy machine the heartbeats of a program that sends them may be late, too.
    timeout = 6 * (seconds or LONG_TASK) + AWAY_TIMEOUT
    runner.wait_until(decided, timeout)
    while not history.finished and 0 < missed() < MISSES and program.ended:
        program = runner.restart(program)
        runner.wait_until(decided, timeout)
    skipped = history.acknowledged and history.answered_after < (seconds or 0.0) / 2
    if skipped and missed() and history.may_be_done(seconds or 0.0):
        what = "RabbitMQ missed its heartbeats and closed the connection, but the program remembered the task as done"
        return warning(what, runner.advise("heartbeat"))
    if history.acknowledged:
        took = history.deliveries[-1].seconds
        if took <= 3 * heartbeat:
            return too_quick(runner)
        used = f"with a heartbeat of {heartbeat} s" if heartbeat else "without heartbeats"
        return passed(f"it did a task of {duration(took)} {used}")
    if program.wire.all(amqp_events.ChannelClosed) or not missed():
        return why_unfinished(runner)
    what = (
        f"RabbitMQ missed its heartbeats during a task of {duration(seconds or LONG_TASK)} (heartbeat {heartbeat} s),"
        " closed the connection, and will deliver the task again and again, so its work is repeated. By default that"
        " happens to tasks of over 2 minutes"
    )
    return failed(what, runner.advise("heartbeat"))


def _start_at_work(runner: TrialRunner, count: int = 5, seconds: float = TASK_SECONDS) -> TappedProgram:
    """Start a program, and return it when it holds a task."""
    runner.start("Ada")
    runner.publish_new(count, seconds)
    return expect_held_task(runner)[0]


def _reconnected(runner: TrialRunner, program: TappedProgram, topic: str, missed: str) -> TrialResult:
    expect_done_after_fault(runner, program, missed, topic)
    return passed(f"it {_came_back(runner, 'connected')}, and every task was done")


def expect_done_after_fault(
    runner: TrialRunner, program: TappedProgram, missed: str, topic: str = "ack"
) -> None:
    """Wait until every task is done; ``missed`` says that the fault came between two tasks of the program."""
    expect_done(runner, topic=topic)
    if not any(delivery.answer == REQUEUED for delivery in runner.log.deliveries(program.wire)):
        raise NothingTriedError(missed)


def _came_back(runner: TrialRunner, how: str) -> str:
    """Return how a program got its tasks again: by itself, or because it was started again."""
    ended = len({id(delivery.wire) for delivery in runner.log.deliveries()}) > 1
    return "ended, and was started again" if ended else f"{how} again by itself"
