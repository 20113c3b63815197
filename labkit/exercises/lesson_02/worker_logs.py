"""Record the work of auto-ack programs that no probe can follow, for copies of lesson 02 that call ``read_logs``.

Such a program never answers RabbitMQ, so the tap can't tell which tasks it has finished. The lessons' workers print
"started" and "sent" with each message's body.
"""

import contextlib
import threading
from collections import Counter
from collections.abc import Iterator

from labkit.errors import BrokenProgramError, UsageError
from labkit.lab import Lab
from labkit.ledger import Ledger
from labkit.ledger.evidence import FOREIGN, FOREIGN_AUTO_ACK
from labkit.ledger.session import Session
from labkit.programs.diagnosis import Diagnosis
from labkit.programs.program import Program
from labkit.programs.program_launcher import works_one_by_one
from labkit.programs.program_probes import broken, with_output
from labkit.programs.suspicions import Suspicions

POLL_INTERVAL = 0.01  # seconds
FINISH_TIMEOUT = 120.0  # seconds
OUTPUT_DELAY = 2.0  # seconds that an expected line gets to arrive
EXPECTED_LINES = 'It expects print("started", body) before each task and print("sent", body) after it.'


@contextlib.contextmanager
def read_logs(lab: Lab) -> Iterator[None]:
    """Record which tasks are started and finished by the auto_ack programs that the block runs.

    Leaving the block waits until the surviving workers have finished their tasks.

    Raises:
        UsageError: The lab has no tap.
        WaitTimeoutError: The workers took longer than FINISH_TIMEOUT.
        BrokenProgramError: A worker is gone, and the lab can't tell which tasks it had finished.
    """
    if not lab.taps:
        raise UsageError("The lab isn't recording your programs.", do="Run the setup cell at the top again.")
    reader = _LogReader(lab)
    reader.start()
    try:
        with lab.taps[-1].work_reported(before_close=reader.record_last_work):
            yield
            lab.wait(reader.workers_finished, "the workers to finish", FINISH_TIMEOUT)
    finally:
        reader.stopped.set()
        reader.join()
    reader.warn(delay=0)


class FollowedWorker:
    """A program whose work is recorded in a ledger."""

    def __init__(self, program: Program, ledger: Ledger) -> None:
        self.program = program
        self._ledger = ledger
        # By body, because several tasks can have the same one
        self._starts: Counter[bytes] = Counter()
        self._endings: Counter[bytes] = Counter()
        self._has_received = False
        self._has_finished = False

    def record(self, session: Session) -> None:
        """Record which of the tasks that the worker holds it has started or finished."""
        worker = self._ledger.worker_records()[session.worker]
        lines = Counter(line.strip() for line in self.program.output.split("\n")[:-1])
        for tag, delivery in worker.held.items():
            task = self._ledger.task(self._ledger.task_id(delivery.task))
            if task is None:
                continue
            self._has_received = True
            body = task.body
            spellings = {repr(body), body.decode(errors="replace").strip()}
            start_count = sum(lines[f"started {spelling}"] for spelling in spellings)
            has_ended = sum(lines[f"sent {spelling}"] for spelling in spellings) > self._endings[body]
            if delivery.started is None and (has_ended or start_count > self._starts[body]):
                self._starts[body] += 1
                session.started(task.id, tag)
            if has_ended:
                self._has_finished = True
                self._endings[body] += 1
                session.finished(task.id, tag)

    def diagnose(self) -> Diagnosis | None:
        """Return a diagnosis if the program should have printed a line that the lab hasn't found."""
        what = f"The lab can't recognize {self.program.name}'s output."
        # Tasks that have only been started may just be long, unless the program works on one at a time.
        is_plausible = self._starts.total() == 1 or not works_one_by_one(self.program.command)
        later_lines = self.program.output.partition("started ")[2].split("\n")[1:-1]
        is_working = self._starts and is_plausible and all(line.startswith("started") for line in later_lines)
        if self._has_finished or is_working or not self._has_received:
            return None
        return Diagnosis(what, f"{EXPECTED_LINES} Without those lines, it can't tell which tasks are done.")


class _LogReader(threading.Thread):
    """Follows every auto_ack program behind the lab's latest tap."""

    def __init__(self, lab: Lab) -> None:
        super().__init__(name="reader of worker logs", daemon=True)
        self.stopped = threading.Event()
        self._lab = lab
        self._tap = lab.taps[-1]
        self._workers: dict[Program, FollowedWorker] = {}
        self._suspicions = Suspicions()
        self._error: BrokenProgramError | None = None

    def run(self) -> None:
        while not self.stopped.wait(POLL_INTERVAL):
            for client in self._tap.open:
                self._record(self._lab.ledger.session(client.name), client.pid)
            self.warn(OUTPUT_DELAY)

    def record_last_work(self, session: Session, pid: int | None) -> None:
        """Record the last work of a worker whose connection is ending, before its other tasks count as lost."""
        worker = self._record(session, pid)
        if worker is not None and (diagnosis := worker.diagnose()) and diagnosis.fatal:
            self._error = broken(worker.program, with_output(worker.program, diagnosis))
            # The ledger must not call these tasks lost: all that is known is that they were delivered.
            session.change_mode(FOREIGN)
            ledger = self._lab.ledger
            for tag, delivery in ledger.worker_records()[session.worker].held.items():
                session.handed_over(ledger.task_id(delivery.task), tag)
            session.change_mode(FOREIGN_AUTO_ACK)

    def _record(self, session: Session, pid: int | None) -> FollowedWorker | None:
        experiment = self._lab._experiment
        record = experiment.ledger.worker_records().get(session.worker)
        if experiment.stopped or record is None or record.probed or not (record.auto_ack and record.held):
            return None
        for program in reversed(experiment.programs.launched):
            if program.name == session.worker or program.has_process(pid):
                # The tap's thread and this one must not record the same task.
                with experiment.ledger.locked():
                    if program not in self._workers:
                        self._workers[program] = FollowedWorker(program, experiment.ledger)
                    self._workers[program].record(session)
                return self._workers[program]
        return None

    def workers_finished(self) -> bool:
        """Return True once they hold no tasks. Raises BrokenProgramError if a worker couldn't be followed."""
        records = self._lab.ledger.worker_records().values()
        in_flight = any(record.held for record in records if not record.probed)
        if self._error is not None:
            raise self._error
        return not in_flight and not self._lab._experiment.programs.probes.work.is_busy()

    def warn(self, delay: float) -> None:
        """Warn about each worker whose output has been unrecognizable for ``delay`` seconds."""
        for program, worker in list(self._workers.items()):
            diagnosis = worker.diagnose()
            if self._suspicions.has_lasted(program, diagnosis is not None, delay) and diagnosis:
                self._suspicions.warn(program, with_output(program, diagnosis))
