"""Run one trial: declare a queue, start the program, publish tasks that it understands, wait, and count."""

import functools
import threading
import time
from collections.abc import Callable, Sequence
from typing import Any

from pika.exceptions import AMQPError

from labkit.base.log import ignoring
from labkit.base.waiting import becomes_true
from labkit.errors import CancelledError, LabError
from labkit.management.api_objects import Queue
from labkit.tools.judge.judged_program.frameworks import is_helper_queue
from labkit.tools.judge.judged_program.program_arguments import WorkerCommand
from labkit.tools.judge.messages.sample_tasks import FILLER_SECONDS, SampleTask, TaskSource
from labkit.tools.judge.running.advice import advice
from labkit.tools.judge.running.tapped_program import TappedProgram
from labkit.tools.judge.running.task_log import TaskDelivery, TaskLog, TriedTask
from labkit.tools.judge.running.trial_queue import TrialQueue

START_TIMEOUT = 30.0  # seconds until a program must consume
STUCK_AFTER = 15.0  # seconds without progress after which a program will not do its tasks any more
AWAY_TIMEOUT = 38.0  # the same for a program without a consumer: 35 may pass before it connects again
MOST_SECONDS = 90.0  # for all tasks of a trial, beside their own time: a program may try one again and again
RETURN_TIMEOUT = 1.0  # seconds after which a task that was answered is not delivered again
RESTART_DELAY = 0.2  # seconds until a program that has ended is started again, as systemd does
# Seconds until RabbitMQ has cancelled the consumers of a deleted queue. It forgets that if a quorum queue has the same
# name by then.
CANCEL_DELAY = 0.5
OTHER_QUEUE_DELAY = 1.5  # seconds in which a program with several consumers subscribes to all of its queues
DEFAULT_DELIVERY_LIMIT = 20  # of a quorum queue, since RabbitMQ 4.0
NOT_FOUND = 404  # reply code for a queue that does not exist
USE_PLAIN_AMQP = (
    "Make sure that the worker connects with AMQP 0-9-1 and without TLS. If it already does, report this as a bug in"
    " the lab."
)


class IncompleteEvidenceError(LabError):
    """Raised if a tap could not record everything, so that a trial shows nothing about the program."""


class NothingTriedError(Exception):
    """Raised if a trial shows nothing, and may do so the next time; says ``what`` happened and what to ``do``."""

    def __init__(self, what: str, do: str = "") -> None:
        super().__init__(what)
        self.what, self.do = what, do


class NotConsumingError(NothingTriedError):
    """Raised if a program ends, or does not consume from its queue."""


class TrialRunner:
    """Runs a trial of the program that ``command`` starts, with tasks from ``source`` in the ``queue``.

    If the program is ``supervised``, it is started again when it ends. When ``cancelled`` is set, whatever waits raises
    CancelledError.
    """

    def __init__(
        self,
        queue: TrialQueue,
        command: WorkerCommand,
        source: TaskSource,
        *,
        supervised: bool = False,
        cancelled: threading.Event | None = None,
        time_limit: float | None = None,
    ) -> None:
        self.time_limit = time_limit  # the worker's own limit per task in seconds, if the user has named it
        self.queue, self.command, self.source, self.supervised = queue, command, source, supervised
        self._cancelled = cancelled or threading.Event()
        self.log = TaskLog(queue.name)
        self.programs: list[TappedProgram] = []
        self._settings: dict[str, Any] = {}  # with which the programs were started
        self._problems: list[str] = []  # of the taps of programs that were removed
        self._earlier_declaration: Queue | None = None  # by a program that was removed
        self._next_filler = 0.0  # when the next one is due (perf_counter)

    def __enter__(self) -> TrialRunner:
        return self

    def __exit__(self, error_type: type[BaseException] | None, *_: object) -> None:
        while self.programs:
            self.remove(self.programs[-1])
        self.queue.close()
        if error_type is None or issubclass(error_type, Exception):
            self.queue.ownership.raise_refusal()  # it's the reason for whatever else went wrong
        if error_type is None:
            self._raise_if_evidence_is_incomplete()

    def _raise_if_evidence_is_incomplete(self) -> None:
        problems = [
            *self._problems,
            *(problem for program in self.programs for problem in program.tap.problems),
        ]
        if problems:
            raise IncompleteEvidenceError(
                f"The evidence is incomplete because {problems[0]}", do=USE_PLAIN_AMQP
            )

    # --- programs ----------------------------------------------------------------------------

    def start(self, *names: str, **settings: Any) -> list[TappedProgram]:
        """Start the program once for each name, and return these programs when all of them consume.

        ``settings`` are those of ``TappedProgram``. Raises NotConsumingError if a program ends or does not consume.
        """
        self._settings = settings
        return [self._wait_until_it_consumes(program) for program in [self._start(name) for name in names]]

    def _start(self, name: str) -> TappedProgram:
        program = TappedProgram(
            name,
            self.command,
            parameters=self.queue.parameters,
            ownership=self.queue.ownership,
            log=self.log,
            **self._settings,
        )
        self.programs.append(program)
        return program

    def remove(self, program: TappedProgram) -> None:
        program.close()
        self.programs.remove(program)
        if program.consumes:
            self._earlier_declaration = program.declaration
        self._problems += program.tap.problems

    def restart(self, program: TappedProgram) -> TappedProgram:
        """Start a program again that has ended, as systemd or Kubernetes would."""
        self.remove(program)
        return self._start(program.name)

    def _wait_until_it_consumes(self, program: TappedProgram, *, again: bool = True) -> TappedProgram:
        """Return the program when it consumes; ``again`` if it may be started again, with another queue."""

        def refused() -> tuple[int, str] | None:
            code, queue = program.refusal or (0, "")
            # A framework that declares its queues in several threads may find one missing for a moment.
            transient = is_helper_queue(queue) or self.queue.known.declared_by_program
            missing = code == NOT_FOUND and not transient
            curable = queue == self.log.queue or missing
            return (code, queue) if again and curable else None

        def decided() -> object:
            return program.consumes or program.ended or refused() or self._use_other_queue(program)

        self.wait_until(decided, START_TIMEOUT, supervise=False)
        if refusal := refused():
            code, queue = refusal
            self.remove(program)
            if code == NOT_FOUND:  # it has a queue of its own, and expects that to exist
                self._use(queue)
                self.queue.declare()
            elif not any(other.consumes for other in self.programs):  # it declares it with other arguments
                self.queue.delete()
            return self._wait_until_it_consumes(self._start(program.name), again=False)
        if not program.consumes:
            did = (
                "exited before it started consuming"
                if program.ended
                else f"didn't start consuming within {START_TIMEOUT:g} s"
            )
            raise NotConsumingError(
                f"The worker {did}. {program.last_output}", program.advice_on_connecting()
            )
        self.queue.known.declared_by_program = program.declaration is not None
        return program

    def _use_other_queue(self, program: TappedProgram) -> bool:
        """Publish to the queue from which the program consumes, if that is another one. Return True if it is."""
        waited = time.perf_counter() - program.wire.last_subscription > OTHER_QUEUE_DELAY
        if waited and (queue := program.other_queue):
            self._use(queue)
        return program.consumes

    @property
    def last_output(self) -> str:
        """Return a sentence that quotes what a program printed last; "" if none has printed anything."""
        return next((program.last_output for program in self.programs if program.output.strip()), "")

    def _use(self, queue: str) -> None:
        self.queue.use(queue)
        self.log.queue = queue

    # --- tasks -------------------------------------------------------------------------------

    def publish(self, tasks: Sequence[SampleTask]) -> list[TriedTask]:
        """Publish the tasks, and return their histories, which grow with what happens to them."""
        histories = self.log.add([task.for_queue(self.log.queue) for task in tasks])
        self.queue.publish([history.task for history in histories])
        return histories

    def publish_new(self, count: int, seconds: float, **wishes: bool) -> list[TriedTask]:
        """Publish new tasks; the arguments are those of ``TaskSource.make``."""
        return self.publish(self.source.make(count, seconds, **wishes))

    def _complete_batches(self) -> None:
        """Publish another short task while a program that acknowledges in batches is holding back finished ones."""
        size = self.source.batch and self.source.batch.size
        now = time.perf_counter()
        if not size or now < self._next_filler:
            return
        held = [history for history in self.log.tasks if history.held]
        if not any(now > history.deliveries[-1].time + (history.task.seconds or 0.0) for history in held):
            return
        pending = sum(filler.held or not filler.deliveries for filler in self.log.fillers)
        if pending < size * len(self.programs):
            (task,) = self.source.make(1, FILLER_SECONDS, equal=True)
            (filler,) = self.log.add([task.for_queue(self.log.queue)], as_fillers=True)
            with ignoring(AMQPError):  # the next attempt reconnects
                self.queue.publish([filler.task])
            self._next_filler = now + FILLER_SECONDS / len(self.programs)

    # --- the queue ---------------------------------------------------------------------------

    @property
    def has_dead_letter_exchange(self) -> bool:
        return "x-dead-letter-exchange" in self.queue.settings(self.declaration()).arguments

    def delivery_limit(self, history: TriedTask) -> int:
        """Return after how many redeliveries RabbitMQ will give up on the task; 0 if it isn't counting toward that."""
        if not history.deliveries[-1].earlier_deliveries:
            return 0
        limit = self.queue.settings(self.declaration()).arguments.get("x-delivery-limit")
        if isinstance(limit, int):
            return max(0, limit)
        return DEFAULT_DELIVERY_LIMIT if self._has_default_limit else 0

    @functools.cached_property
    def _has_default_limit(self) -> bool:
        return not (self.queue.broker.status().rabbitmq_version or "3.").startswith("3.")

    def declaration(self) -> Queue | None:
        """Return how the program has declared the trial's queue; None if it has not."""
        declared = (program.declaration for program in reversed(self.programs))
        return next(filter(None, declared), self._earlier_declaration)

    def recreate_queue(self) -> None:
        """Delete the queue, with its consumers, and declare it again with the same settings."""
        self.queue.delete()
        self.pause(CANCEL_DELAY)
        self.queue.declare(self.declaration())

    # --- waiting -----------------------------------------------------------------------------

    def wait_until(
        self, condition: Callable[[], object], timeout: float = float("inf"), *, supervise: bool = True
    ) -> bool:
        """Return True once the condition holds, False after ``timeout`` seconds.

        Raises CancelledError if cancelled, IncompleteEvidenceError if a tap could not record something, and
        ForeignQueueError if a program has tried to use somebody else's queue.
        """

        def holds() -> object:
            if self._cancelled.is_set():
                raise CancelledError("The judge was interrupted.")
            self.queue.ownership.raise_refusal()
            self._raise_if_evidence_is_incomplete()
            for program in self.programs if supervise and self.supervised else ():
                if program.ended and time.perf_counter() - program.wire.ended > RESTART_DELAY:
                    self.restart(program)
                    break
            self._complete_batches()
            return condition()

        return becomes_true(holds, timeout)

    def pause(self, seconds: float) -> None:
        self.wait_until(lambda: False, seconds)

    def wait_for_held_task(self) -> tuple[TappedProgram, TaskDelivery] | None:
        """Return a program that is at work, the newest if possible, with its task; None if none ever is."""
        found: list[tuple[TappedProgram, TaskDelivery]] = []

        def decided() -> bool:
            for program in self.programs:
                found.extend((program, each) for each in self.log.deliveries(program.wire) if each.held)
            all_done = all(task.finished for task in self.log.tasks)
            return bool(found) or all_done or all(program.ended for program in self.programs)

        self.wait_until(decided, STUCK_AFTER)
        return found[-1] if found else None

    def finish(self, tasks: Sequence[TriedTask] | None = None) -> bool:
        """Wait until these tasks (default: all) are finished, and return True if each was acknowledged.

        Return False if one of them goes round without an end, once every program has ended, or if there was no
        progress for ``STUCK_AFTER`` seconds beyond the longest task (``AWAY_TIMEOUT`` while there is no consumer).
        """
        awaited = self.log.tasks if tasks is None else tasks
        times, began = [0.0, *(history.task.seconds or 0.0 for history in awaited)], time.perf_counter()

        def decided() -> bool:
            running = [program for program in self.programs if self.supervised or not program.ended]
            if not running or any(task.endless for task in awaited):
                return True
            now = time.perf_counter()
            if all(task.finished for task in awaited):  # one that was rejected may come back as a dead letter
                done = all(task.acknowledged for task in awaited)
                return done or now - self.log.last_answer > RETURN_TIMEOUT
            back = max(program.wire.last_subscription for program in running)
            limit = AWAY_TIMEOUT if any(program.away for program in running) else STUCK_AFTER
            stuck = now - max(began, back, self.log.last_progress) > limit + max(times)
            return stuck or now - began > MOST_SECONDS + sum(times)

        self.wait_until(decided)
        return all(history.acknowledged for history in awaited)

    def given_up(self, history: TriedTask) -> bool:
        """Return True if the task will not be delivered again: it was answered, or reached the queue's limit."""
        if history.held or history.returning or not history.deliveries:
            return False
        since = max(self.log.last_answer, *(program.wire.last_subscription for program in self.programs))
        back = not any(program.ended or program.away for program in self.programs)
        if not back or time.perf_counter() - since < RETURN_TIMEOUT:
            return False
        return history.finished or not self.queue.ready_count()

    def advise(self, topic: str, program: TappedProgram | None = None) -> str:
        """Return what to change, in the terms of the client library that the program (default: the first) uses."""
        return advice(topic, program or next(iter(self.programs), None))
