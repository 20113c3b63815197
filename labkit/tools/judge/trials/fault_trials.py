"""Trials by faults: of the program's connection, its channel, its queue, and the broker."""

from typing import Any

from labkit.base.words import duration
from labkit.tap import amqp_events
from labkit.tools.judge.observing.evidence import possible_duplicates
from labkit.tools.judge.observing.unfinished import expect_done, expect_held_task, too_quick, why_unfinished
from labkit.tools.judge.running.tapped_program import TappedProgram
from labkit.tools.judge.running.task_log import TAKEN_BACK
from labkit.tools.judge.running.trial_runner import (
    AWAY_TIMEOUT,
    NotConsumingError,
    NothingTriedError,
    TrialRunner,
)
from labkit.tools.judge.verdicts import TrialResult, failed, left_out, not_shown, passed, warning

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
        return not_shown("There was no connection to cut")
    result = _reconnected(
        runner, program, "reconnect", "The connection was cut while the worker was between tasks"
    )
    return result._replace(do=runner.advise("twice")) if possible_duplicates(runner.log.tasks) else result


def channel_closed(runner: TrialRunner) -> TrialResult:
    """Have RabbitMQ close the channel of a program at work, as it does after a wrong acknowledgement."""
    program = _start_at_work(runner)
    program.tap.close_channel()
    if not runner.wait_until(lambda: program.wire.all(amqp_events.ChannelClosed), FAULT_TIMEOUT):
        return not_shown("RabbitMQ didn't close the channel")
    return _reconnected(
        runner, program, "closed", "The channel was closed while the worker was between tasks"
    )


def broker_restarted(runner: TrialRunner) -> TrialResult:
    """Restart the broker while a program works; pass if it connects again and does every task."""
    broker = runner.queue.broker
    if not broker.can_restart:
        what = (
            f"The broker at {broker.address()} was specified by URL and may have other users, so the judge won't"
            " restart it"
        )
        return left_out(what, "Unset LABKIT_AMQP_URL to run this trial on the lab's own broker.")
    program = _start_at_work(runner, 3, SHUTDOWN_SECONDS)
    broker.restart(on_progress=lambda _: None)
    return _reconnected(runner, program, "reconnect", "RabbitMQ restarted while the worker was between tasks")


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
        return passed("The worker polls for its tasks, and it completed the tasks in the new queue")
    return passed(
        f"The worker {_came_back(runner, 'resubscribed')}, and the tasks in the new queue were completed"
    )


def long_task(runner: TrialRunner) -> TrialResult:
    """Give the program a task longer than three heartbeats; pass if RabbitMQ does not close its connection."""
    settings: dict[str, Any] = {"heartbeat": SHORT_HEARTBEAT}
    (program,) = runner.start("Ada", **settings)
    if (own := program.wire.heartbeat or 0) > SHORT_HEARTBEAT:  # its address may ask for another one
        runner.remove(program)
        try:
            (program,) = runner.start("Ada", **settings, heartbeat_in_url=True)
        except NotConsumingError:
            what = (
                f"The worker sets its own heartbeat timeout of {own} s, and fails to start"
                f" when given a {SHORT_HEARTBEAT} s timeout"
            )
            return not_shown(what)
    heartbeat = program.wire.heartbeat or 0
    # The user may have supplied a task that is long enough for the program's own heartbeat.
    wanted = LONG_TASK if runner.source.adjustable else max(LONG_TASK, 4 * heartbeat)
    (history,) = runner.publish_new(1, wanted)
    seconds = history.task.seconds
    if heartbeat and (seconds is None or seconds <= 3.5 * heartbeat):
        what = (
            f"The worker negotiated a heartbeat timeout of {heartbeat} s, and none of the tasks is known to take more"
            " than three times that long"
        )
        return not_shown(what, runner.source.how_to_add(max(LONG_TASK, 4 * heartbeat)))

    def missed() -> int:
        return sum(delivery.answer == TAKEN_BACK for delivery in history.deliveries)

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
        what = (
            "RabbitMQ closed the connection because of missed heartbeats, but the worker recognized the redelivered"
            " task as already done"
        )
        return warning(what, runner.advise("heartbeat"))
    if history.acknowledged:
        took = history.deliveries[-1].seconds
        if took <= 3 * heartbeat:
            return too_quick(runner)
        used = f"with a heartbeat timeout of {heartbeat} s" if heartbeat else "with heartbeats turned off"
        return passed(f"The worker completed a {duration(took)} task {used}")
    if program.wire.all(amqp_events.ChannelClosed) or not missed():
        return why_unfinished(runner)
    what = (
        f"The worker sent no heartbeats during a {duration(seconds or LONG_TASK)} task, so RabbitMQ closed the"
        f" connection (heartbeat timeout: {heartbeat} s). The task will be redelivered and repeated forever. With the"
        " default timeout, this happens to tasks that take more than 2 minutes"
    )
    return failed(what, runner.advise("heartbeat"))


def _start_at_work(runner: TrialRunner, count: int = 5, seconds: float = TASK_SECONDS) -> TappedProgram:
    """Start a program, and return it when it holds a task."""
    runner.start("Ada")
    runner.publish_new(count, seconds)
    return expect_held_task(runner)[0]


def _reconnected(runner: TrialRunner, program: TappedProgram, topic: str, missed: str) -> TrialResult:
    expect_done_after_fault(runner, program, missed, topic)
    return passed(f"The worker {_came_back(runner, 'reconnected')}, and every task was completed")


def expect_done_after_fault(
    runner: TrialRunner, program: TappedProgram, missed: str, topic: str = "ack"
) -> None:
    """Wait until every task is done; ``missed`` says that the fault came between two tasks of the program."""
    expect_done(runner, topic=topic)
    if not any(delivery.answer == TAKEN_BACK for delivery in runner.log.deliveries(program.wire)):
        raise NothingTriedError(missed)


def _came_back(runner: TrialRunner, how: str) -> str:
    """Return ``how`` a program recovered on its own, or else that it was restarted."""
    ended = len({id(delivery.wire) for delivery in runner.log.deliveries()}) > 1
    return "exited and was restarted" if ended else how
