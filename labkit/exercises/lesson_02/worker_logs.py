"""Record the work of programs with automatic acknowledgement, from the lines that they print.

Such a program never answers RabbitMQ, so the tap can't tell which tasks it has finished. The lessons' workers print
"started" and "sent" with each message's body, and that is enough to show their progress and to name what a crash loses.
"""

from __future__ import annotations

import contextlib
import threading
from collections.abc import Iterator

from labkit.errors import UsageError
from labkit.lab import Lab
from labkit.ledger import Ledger
from labkit.ledger.worker_record import WorkerRecord

POLL_INTERVAL = 0.01  # seconds; a line that is printed less than this before a crash may be missed
FINISH_TIMEOUT = 120.0  # seconds


@contextlib.contextmanager
def read_logs(lab: Lab) -> Iterator[None]:
    """Record what the auto_ack programs that are started in the block print about their tasks.

    Leaving the block waits until the surviving workers have finished their tasks. Raises UsageError if the lab has no
    tap, and WaitTimeoutError if the workers take longer than FINISH_TIMEOUT.
    """
    if not lab.taps:
        raise UsageError("The lab isn't recording your programs.", do="Run the setup cell at the top again.")
    tap = lab.taps[-1]
    stopped = threading.Event()

    def follow() -> None:
        while not stopped.wait(POLL_INTERVAL):
            ledger = lab.ledger
            for name, worker in ledger.worker_records().items():
                if worker.auto_ack and name in lab.programs:
                    _record_work(ledger, worker, lab.programs[name].output)

    reader = threading.Thread(target=follow, name="reader of worker logs", daemon=True)
    reader.start()
    try:
        with tap.work_reported():
            yield
            lab.wait(lambda: not lab.ledger.counts().in_flight, "the workers to finish", FINISH_TIMEOUT)
    finally:
        stopped.set()
        reader.join()


def _record_work(ledger: Ledger, worker: WorkerRecord, output: str) -> None:
    """Record which of the tasks that the worker holds it has started or finished, according to its output."""
    lines = set(output.splitlines())
    session = ledger.session(worker.name)
    for tag, delivery in worker.held.items():
        task = ledger.task(ledger.task_id(delivery.task))
        if task is None:
            continue
        if delivery.started is None and f"started {task.body!r}" in lines:
            session.started(task.id, tag)
        if f"sent {task.body!r}" in lines:
            session.finished(task.id, tag)
