"""The trial ``alarm``: RabbitMQ runs low on memory, and blocks every connection that publishes.

A worker that only consumes doesn't notice. One that publishes retries or results does, and if it gives up on the
blocked connection, it can't know what RabbitMQ will still make of it. https://www.rabbitmq.com/docs/alarms
"""

import contextlib
import os
import time
from dataclasses import replace
from pathlib import Path

from labkit.brokers import Broker
from labkit.brokers.faults import LONGEST, can_alarm, memory_alarm
from labkit.errors import ResourceAlarmError
from labkit.tools.judge import failing_work
from labkit.tools.judge.running.task_log import TriedTask
from labkit.tools.judge.running.trial_runner import (
    OTHER_QUEUE_DELAY,
    RETURN_TIMEOUT,
    STUCK_AFTER,
    NothingTriedError,
    TrialRunner,
)
from labkit.tools.judge.trials.alarm_verdict import after_blocking, crashed_on, never_blocked
from labkit.tools.judge.trials.blocked_connections import BlockedConnections
from labkit.tools.judge.verdicts import TrialResult, left_out, not_shown

BLOCKED_SECONDS = 35.0  # longer than the usual timeouts of up to 30 s
PUBLISH_TIMEOUT = 20.0  # seconds for the worker to publish; with the above, less than the longest alarm
REACTION_SECONDS = 3.0  # that the alarm lasts after the worker has given up, to see what it does next
GOOD_TASKS = 3
GOOD_SECONDS = 0.3
USE_SHORT_TASKS = "Use tasks that fail or finish within a few seconds."
PYTHON_PATH = "PYTHONPATH"


def memory_runs_low(runner: TrialRunner) -> TrialResult:
    """Give the worker a failing task and good ones during a memory alarm; pass if none is lost or duplicated."""
    if reason := _reason_to_skip(runner):
        return reason
    connections = BlockedConnections()
    runner.log.observers.append(connections.record)
    runner.start("Ada", variables=_failing_work(runner))
    (failing, *good), blocked_for = _work_during_alarm(runner, connections)
    if not connections.all():
        return never_blocked(runner, failing, good)
    if not blocked_for:
        return not_shown(
            "The worker didn't publish anything until the alarm was about to end", USE_SHORT_TASKS
        )
    if not crashed_on(failing):
        # Whatever RabbitMQ requeues when the alarm ends is delivered before this task.
        good += runner.publish_new(1, GOOD_SECONDS, equal=True)
        runner.finish(good)
        # An abandoned connection may hold its task forever.
        timeout = REACTION_SECONDS if connections.abandoned() else STUCK_AFTER
        runner.wait_until(lambda: not any(delivery.held for delivery in failing.deliveries[:1]), timeout)
        runner.pause(RETURN_TIMEOUT)
    return after_blocking(runner, connections, blocked_for, failing, good)


def _reason_to_skip(runner: TrialRunner) -> TrialResult | None:
    broker = runner.queue.broker
    if not can_alarm(broker):
        what = (
            f"The broker at {broker.address()} was specified by URL and may have other users, so the judge won't"
            " raise a memory alarm on it"
        )
        return left_out(
            what, "To run this trial on the lab's own broker, unset LABKIT_AMQP_URL and omit --url."
        )
    if runner.source.batch:
        return left_out(
            "The worker acknowledges in batches, and during an alarm the judge can't publish tasks to fill them"
        )
    return None


def _failing_work(runner: TrialRunner) -> dict[str, str]:
    """Return the environment variables that make the judge's own impossible task fail in any Python worker."""
    if runner.source.from_user:
        return {}
    own_path = runner.command.variables.get(PYTHON_PATH, os.environ.get(PYTHON_PATH))
    folder = str(Path(failing_work.__file__).parent)
    return {PYTHON_PATH: os.pathsep.join(filter(None, (folder, own_path)))}


def _work_during_alarm(runner: TrialRunner, connections: BlockedConnections) -> tuple[list[TriedTask], float]:
    """Return the tasks, the failing one first, and the seconds for which the worker was blocked.

    The alarm is over when this returns or raises. Raises NothingTriedError unless the alarm was on throughout.
    """
    (program,) = runner.programs
    broker = runner.queue.broker
    # The tap can only silence the connections that exist, and a worker may open several.
    runner.wait_until(
        lambda: time.perf_counter() - program.wire.last_subscription > OTHER_QUEUE_DELAY, STUCK_AFTER
    )
    with contextlib.ExitStack() as alarm:
        # The alarm would block the judge too, so it publishes first, and the tap holds the tasks back.
        program.tap.silence()
        try:
            bad = replace(runner.source.impossible(), fails=True)
            tasks = runner.publish([bad, *runner.source.make(GOOD_TASKS, GOOD_SECONDS, equal=True)])
            alarm.enter_context(memory_alarm(broker, LONGEST))
            if runner.log.deliveries():
                raise NothingTriedError("The worker received its tasks before the memory alarm began")
            connections.alarm_is_on = True
        finally:
            program.tap.release()
        runner.wait_until(lambda: connections.all() or _will_not_publish(runner, tasks), PUBLISH_TIMEOUT)
        blocked_for = _keep_blocked(runner, connections) if connections.all() else 0.0
        if not _blocks_publishers(broker):
            raise NothingTriedError("The memory alarm ended too early")
        connections.alarm_is_on = False
    return tasks, blocked_for


def _will_not_publish(runner: TrialRunner, tasks: list[TriedTask]) -> bool:
    """Return True if the worker has shown what it does with these tasks."""
    failing, *good = tasks
    if crashed_on(failing) or failing.endless or all(program.ended for program in runner.programs):
        return True
    # It may publish just after it has acknowledged.
    quiet = time.perf_counter() - runner.log.last_answer > RETURN_TIMEOUT
    return quiet and not failing.held and all(history.finished for history in good)


def _keep_blocked(runner: TrialRunner, connections: BlockedConnections) -> float:
    """Wait until the worker gives up, or has been patient for long enough. Return the seconds since it was blocked."""

    def gave_up() -> bool:
        return bool(connections.abandoned()) or any(program.ended for program in runner.programs)

    if runner.wait_until(gave_up, BLOCKED_SECONDS):
        runner.pause(REACTION_SECONDS)
    return time.perf_counter() - connections.all()[0].blocked


def _blocks_publishers(broker: Broker) -> bool:
    """Return True if RabbitMQ blocks a publisher of the judge's own."""
    try:
        broker.wait_ready()
    except ResourceAlarmError:
        return True
    return False
