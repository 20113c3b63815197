"""Run a learner's producer and worker for one trial: as processes, each behind a tap, on a fresh queue."""

import contextlib
import os
import shutil
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

import pika

from labkit.base.waiting import POLL_INTERVAL, becomes_true
from labkit.base.words import listed
from labkit.errors import BrokerError, QueueMissingError, ResourceAlarmError
from labkit.exercises.lesson_05a.failures import Failure
from labkit.exercises.lesson_05a.specification import QUEUE, RETRY_WITHIN, Calculation, fresh_ranges
from labkit.exercises.lesson_05a.stand_in_store import WORKER_VARIABLE
from labkit.exercises.lesson_05a.store_control import StoreControl
from labkit.exercises.shared.exercise import CheckError
from labkit.lab import Lab
from labkit.programs import program_lookup
from labkit.programs.diagnosis import ProbedScript, with_advice
from labkit.programs.tracebacks import last_traceback
from labkit.tap import amqp_events
from labkit.tap.amqp_frames import OTHER_PROTOCOL
from labkit.tap.trial import publish
from labkit.tools.judge.judged_program.program_arguments import WorkerCommand
from labkit.tools.judge.messages.sample_tasks import SampleTask
from labkit.tools.judge.running.tapped_program import TappedProgram
from labkit.tools.judge.running.task_log import TaskLog, TriedTask

START_TIMEOUT = 15.0  # seconds for Python to start and connect, on a busy computer
PATIENCE = RETRY_WITHIN + 1.5  # seconds without progress after which a program is stuck
DISCONNECT_TIMEOUT = 2.0  # seconds until the tap has seen that a program is gone
PERSISTENT = pika.BasicProperties(content_type="application/json", delivery_mode=2)
PASSIVE = (
    "Call `queue_declare` with keyword arguments: its second argument is `passive`, which creates no queue."
)
CONNECT_ADVICE = 'Connect with `pika.URLParameters(os.environ["AMQP_URL"])`.'


@dataclass(frozen=True)
class ProgramFiles:
    """The learner's two programs."""

    producer: Path
    worker: Path


@dataclass(frozen=True)
class PublishedTask:
    """A valid task that is in the queue, or has been, and what has happened to its message."""

    calculation: Calculation
    history: TriedTask


class Workbench:
    """One trial's programs, its queue and its stand-in store. Use ``open_workbench`` to get one."""

    def __init__(self, lab: Lab, files: ProgramFiles, folder: Path) -> None:
        self.lab = lab
        self.files = files
        self.store = StoreControl(folder)
        self.log = TaskLog(QUEUE)
        self.programs: list[TappedProgram] = []
        self.calculations: list[Calculation] = []
        self._folder = folder
        self._scripts: dict[TappedProgram, ProbedScript] = {}
        self._ranges = fresh_ranges()

    # --- tasks -------------------------------------------------------------------------------

    def new_calculation(self, operation: str = "sum", start: int | None = None) -> Calculation:
        """Return a task that shares no number with an earlier one, unless you choose its ``start``."""
        fresh_start, end = next(self._ranges)
        calculation = Calculation(operation, fresh_start if start is None else start, end)
        self.calculations.append(calculation)
        return calculation

    def follow(self, calculation: Calculation, body: bytes) -> PublishedTask:
        """Record what happens to the message with this body from now on."""
        (history,) = self.log.add([SampleTask(body)])
        return PublishedTask(calculation, history)

    def publish(self, calculations: Sequence[Calculation]) -> list[PublishedTask]:
        """Publish valid tasks as a correct producer would."""
        histories = self.publish_bodies([calculation.body for calculation in calculations])
        return list(map(PublishedTask, calculations, histories, strict=False))

    def publish_bodies(self, bodies: Sequence[bytes]) -> list[TriedTask]:
        """Publish persistent messages, and return their histories."""
        histories = self.log.add([SampleTask(body) for body in bodies])
        with self.lab.channel("check") as channel:
            try:
                publish(channel, QUEUE, [(body, PERSISTENT) for body in bodies])
            except pika.exceptions.UnroutableError, pika.exceptions.NackError:
                raise Failure(
                    f"The queue `{QUEUE}` was gone or full when the check published to it."
                ) from None
        return histories

    def ready_count(self) -> int | None:
        """Return how many tasks are waiting in the queue, or None if there is no queue that everyone can use."""
        try:
            return self.lab.depth(QUEUE)[0]
        except QueueMissingError:
            return None
        except BrokerError as error:
            if error.reply_code != pika.spec.RESOURCE_LOCKED:
                raise
            return None

    # --- programs ----------------------------------------------------------------------------

    def run_producer(self, calculation: Calculation) -> TappedProgram:
        """Run the producer for one task, and return it once it has exited. Raises Failure if it doesn't succeed."""
        name = self.files.producer.name
        producer = self._launch("producer", self.files.producer, str(calculation).split())

        def is_over() -> bool:
            is_silent = time.perf_counter() - producer.wire.last_event > PATIENCE
            return producer.ended or (is_silent and bool(producer.wire.events))

        becomes_true(is_over, START_TIMEOUT)
        self._expect_no_refusal(producer, name)
        if producer.exit_code != 0:
            ending = "failed" if producer.ended else "didn't exit"
            evidence = f"`python {name} {calculation}` {ending}."
            raise Failure(evidence, output=self.complaint(producer), unusable=name)
        becomes_true(lambda: not producer.wire.connected, DISCONNECT_TIMEOUT)
        return producer

    def start_worker(self, name: str) -> TappedProgram:
        """Start a copy of the worker, and return it once it's consuming. Raises Failure if it doesn't get that far."""
        worker = self._launch_worker(name)
        if worker.refusal == (pika.spec.NOT_FOUND, QUEUE):
            # Only one item is about declaring the queue, so the others go ahead.
            self.kill(worker)
            with self.lab.channel("check") as channel:
                channel.queue_declare(QUEUE, durable=True)
            worker = self._launch_worker(name)
        if worker.consumes:
            return worker
        file = self.files.worker.name
        self._expect_no_refusal(worker, file)
        if queues := sorted(worker.wire.queues):
            evidence = (
                f"`{file}` consumes from {listed([f'`{queue}`' for queue in queues])} instead of `{QUEUE}`."
            )
        elif worker.ended:
            ending = "exited" if worker.exit_code == 0 else "crashed"
            evidence = f"`{file}` {ending} before it subscribed to the queue."
        elif worker.wire.events:
            evidence = f"`{file}` connected to RabbitMQ, but didn't subscribe to the queue."
        else:
            evidence = f"`{file}` didn't connect to the check's broker. {CONNECT_ADVICE}"
        raise Failure(evidence, output=self.complaint(worker), lesson="00", unusable=file)

    def _launch_worker(self, name: str) -> TappedProgram:
        worker = self._launch(name, self.files.worker, [])

        def is_decided() -> bool:
            is_silent = time.perf_counter() - worker.wire.last_event > PATIENCE
            is_stuck = is_silent and bool(worker.wire.events)
            return worker.consumes or worker.ended or is_stuck or bool(worker.wire.refusal())

        becomes_true(is_decided, START_TIMEOUT)
        return worker

    def _launch(self, name: str, file: Path, arguments: Sequence[str]) -> TappedProgram:
        # Python looks for modules next to the script first, so the copy imports the stand-in store.
        copy = self._folder / file.name
        if not copy.exists():
            shutil.copyfile(file, copy)
        script = ProbedScript(copy, self._folder / f"probe-{len(self.programs)}", None, tapped=False)
        own_modules = os.pathsep.join(filter(None, [str(file.parent), os.environ.get("PYTHONPATH")]))
        variables = script.environment({"PYTHONPATH": own_modules, WORKER_VARIABLE: name})
        command = WorkerCommand(program_lookup.command_line(copy, arguments))
        parameters = self.lab.parameters(name)
        ownership = self.lab.workspace.session.ownership
        program = TappedProgram(
            name, command, parameters=parameters, ownership=ownership, log=self.log, variables=variables
        )
        self.programs.append(program)
        script.reports.secrets = program.secrets
        self._scripts[program] = script
        return program

    def _expect_no_refusal(self, program: TappedProgram, file: str) -> None:
        """Raise Failure if RabbitMQ has refused one of the commands with which the program sets itself up."""
        refusal = program.wire.refusal()
        if "inequivalent arg" in refusal:
            evidence = f"Both programs must declare the queue the same way, but RabbitMQ refused `{file}`:"
            raise Failure(evidence, output=refusal, lesson="04")
        if "transient_nonexcl_queues" in refusal:
            evidence = f"`{file}` declares a queue that isn't durable, which this broker doesn't allow."
            raise Failure(evidence, lesson="04", unusable=file)
        if program.refusal == (pika.spec.NOT_FOUND, QUEUE):
            evidence = f"`{file}` expects the queue to exist already. {PASSIVE}"
            raise Failure(evidence, lesson="04", unusable=file)
        if refusal:
            output = self.complaint(program) or refusal
            raise Failure(
                f"RabbitMQ refused a command from `{file}`.", output=output, lesson="00", unusable=file
            )

    def kill(self, worker: TappedProgram) -> None:
        """Kill a worker with SIGKILL, and wait until its connections have ended."""
        worker.kill()
        becomes_true(lambda: not worker.wire.connected, DISCONNECT_TIMEOUT)

    def complaint(self, program: TappedProgram) -> str:
        """Return the error that a program has raised, or the mistake that its probe has seen; "" if there is none."""
        traceback = last_traceback(program.output)
        diagnosis = self._scripts[program].diagnose()
        if traceback and program.ended:
            return with_advice(traceback)
        mistake = f"{diagnosis.what}\n{diagnosis.do}" if diagnosis else ""
        # A program keeps running after an error in one of its threads.
        if traceback and traceback.short_name not in mistake:
            return f"{mistake}\nThe program's last error was:\n{with_advice(traceback)}".lstrip()
        if mistake:
            return mistake
        if program.ended and program.output.strip():
            return program.last_lines(3)
        return ""

    # --- waiting -----------------------------------------------------------------------------

    def wait_until(self, condition: Callable[[], object]) -> bool:
        """Return True once the condition holds, or False after ``PATIENCE`` seconds without progress."""
        progress = self._progress()
        deadline = time.perf_counter() + PATIENCE
        while not condition():
            if time.perf_counter() > deadline:
                return False
            time.sleep(POLL_INTERVAL)
            if self._progress() > progress:
                progress = self._progress()
                deadline = time.perf_counter() + PATIENCE
        return True

    def _progress(self) -> int:
        """Return a number that grows whenever a task gets further than it has ever been. A loop doesn't change it."""
        steps = {(call.state, call.task) for call in self.store.calls()}
        delivered = [history for history in self.log.tasks if history.deliveries]
        answered = [history for history in delivered if history.deliveries[0].answer]
        return len(steps) + len(delivered) + len(answered)

    # --- the end -----------------------------------------------------------------------------

    def close(self) -> None:
        """Kill the programs."""
        for program in self.programs:
            program.close()

    def raise_unless_conclusive(self) -> None:
        """Raise a LabError if something other than the programs may have decided the trial."""
        if any(program.wire.all(amqp_events.ConnectionBlocked) for program in self.programs):
            raise ResourceAlarmError(
                "RabbitMQ is low on memory or disk space and has blocked publishing, so your programs haven't"
                " been graded.",
                do="Run the cell again once the alarm has cleared. To find the cause, run `python3 -m labkit doctor`.",
            )
        for program in self.programs:
            for problem in program.tap.problems:
                if OTHER_PROTOCOL not in problem:
                    what = f"The check itself failed because {problem}. Your programs haven't been graded."
                    raise CheckError(what, do="Run the cell again.")


@contextlib.contextmanager
def open_workbench(lab: Lab, files: ProgramFiles) -> Iterator[Workbench]:
    """Yield a workbench on which the queue doesn't exist yet, and kill its programs afterward."""
    lab.delete(lab.name(QUEUE))
    with tempfile.TemporaryDirectory(prefix="labkit-check-", ignore_cleanup_errors=True) as folder:
        bench = Workbench(lab, files, Path(folder))
        try:
            yield bench
        except Failure:
            bench.raise_unless_conclusive()
            raise
        finally:
            bench.close()
