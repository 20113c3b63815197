"""Find out whether a learner's worker loses a task when RabbitMQ refuses the copy that the worker publishes."""

from __future__ import annotations

from collections.abc import Sequence

from labkit.base.log import ignoring
from labkit.base.words import listed
from labkit.exercises.shared.exercise import Function, Wrong, expect
from labkit.exercises.shared.harness import FunctionTrial
from labkit.tap import amqp_events
from labkit.tap.trial import WireLog


class _StillTrying(Exception):
    """Ends the trial of a worker that keeps its task and publishes the copy again."""


def expect_confirmed_copies(worker: Function, queues: Sequence[str], error: Exception) -> None:
    """Raise Wrong if ``worker(channel, queue, *queues, work)`` gives up a task whose copy never arrived.

    ``work`` always raises ``error``. The ``queues`` are full in the first trial, and missing in the second.
    """
    names = listed([repr(queue) for queue in queues])
    verb = "was" if len(queues) == 1 else "were"
    expect(
        not _loses_task(worker, queues, error, missing=False),
        f"When {names} {verb} full, RabbitMQ refused the copy, but your worker removed the original anyway, so the"
        " email is lost. Call channel.confirm_delivery() before you subscribe, and acknowledge only after the copy"
        " has been confirmed.",
    )
    expect(
        not _loses_task(worker, queues, error, missing=True),
        f"When {names} didn't exist, RabbitMQ discarded the copy and your worker removed the original, so the email"
        " is lost. Publish with mandatory=True, and keep the original if the copy is returned.",
    )


def _loses_task(worker: Function, queues: Sequence[str], error: Exception, *, missing: bool) -> bool:
    """Give the worker one failing task, and return True if the task ends up in no queue."""

    def work(*_: object) -> None:
        raise error

    with FunctionTrial(worker) as trial:
        queue = trial.queue()
        targets = [trial.unique_name(name) if missing else _full_queue(trial, name) for name in queues]
        trial.publish(queue, [b"email 1"])
        wire = trial.wire

        def lost() -> bool:
            return wire.answered_for_good() > _count_publishes(wire, [queue])

        def decided() -> bool:
            if _count_publishes(wire, targets) > 1:
                raise _StillTrying
            return lost()

        # A worker that stops with an error hasn't lost anything: RabbitMQ requeues its task.
        with ignoring(Wrong, _StillTrying):
            trial.consume(trial.channel(), queue, *targets, work, until=decided)
        trial.end_program()
        return lost()


def _full_queue(trial: FunctionTrial, name: str) -> str:
    """Declare a queue that refuses every new message, and return its name."""
    queue = trial.queue(name, x_max_length=1, x_overflow="reject-publish")
    trial.publish(queue, [b"an earlier email"])
    return queue


def _count_publishes(wire: WireLog, queues: Sequence[str]) -> int:
    return sum(event.routing_key in queues for event in wire.all(amqp_events.Published))
