"""Write a watch's samples to a CSV file as they arrive, so that the file is complete however the watch ends."""

import csv
from collections.abc import Mapping
from datetime import UTC, datetime
from pathlib import Path

from labkit.base.file_owners import FileKind
from labkit.base.user_files import explaining_failure
from labkit.base.words import csv_text
from labkit.tools.diagnosis.api_readers.reports import QueueId
from labkit.tools.diagnosis.measuring.balance import deliveries
from labkit.tools.diagnosis.measuring.readings import QueueReading, WorkerReading

SAMPLE_FILE = "samples.csv"
COLUMNS = (
    "time", "seconds", "queue_ready", "queue_unacknowledged", "consumers", "worker", "address", "unacknowledged",
    "delivered", "acknowledged", "redelivered", "prefetch", "auto_ack", "includes_other_queues", "problem",
    "vhost", "queue", "queue_published", "queue_delivered", "queue_acknowledged", "queue_redelivered",
)  # fmt: skip


class SampleFile:
    """A CSV file with a row for each worker in each sample. A number that the API didn't report is left empty.

    Times are in UTC. A failed sample has the reason in the ``problem`` column.

    Raises:
        SaveError: The file can't be written.
    """

    def __init__(self, path: Path) -> None:
        self._path = path
        self._write([{column: column for column in COLUMNS}], mode="w")

    def add(self, readings: Mapping[QueueId, QueueReading]) -> None:
        """Append a sample. A queue without workers gets one row."""
        self._write([row for queue, reading in readings.items() for row in _rows(queue, reading)])

    def add_gap(self, time: float, problem: str) -> None:
        """Append a row that says why there is no sample ``time`` seconds into the watch."""
        self._write([_times(time) | {"problem": csv_text(problem)}])

    def _write(self, rows: list[dict[str, object]], mode: str = "a") -> None:
        with explaining_failure(self._path, FileKind("samples")):
            self._path.parent.mkdir(parents=True, exist_ok=True)
            with self._path.open(mode, encoding="utf-8", errors="replace", newline="") as file:
                csv.DictWriter(file, COLUMNS).writerows(rows)


def _times(seconds: float) -> dict[str, object]:
    return {"time": datetime.now(UTC).isoformat(timespec="seconds"), "seconds": f"{seconds:.1f}"}


def _rows(queue: QueueId, reading: QueueReading) -> list[dict[str, object]]:
    common = _times(reading.time) | {"consumers": reading.consumers}
    common |= {"vhost": csv_text(queue.vhost), "queue": csv_text(queue.name)}
    if reading.queue is not None and reading.queue.reported:
        common["queue_ready"] = reading.queue.ready
        common["queue_unacknowledged"] = reading.queue.unacknowledged
        common["queue_published"] = reading.queue.published
        common["queue_delivered"] = deliveries(reading.queue)
        common["queue_acknowledged"] = reading.queue.acknowledged
        common["queue_redelivered"] = reading.queue.redelivered
    return [common | _cells(worker) for worker in reading.workers.values()] or [common]


def _cells(worker: WorkerReading) -> dict[str, object]:
    load = worker.load
    cells: dict[str, object] = {
        "worker": csv_text(load.worker),
        "address": csv_text(worker.address),
        "prefetch": load.prefetch,
        "auto_ack": int(worker.automatic),
        "includes_other_queues": int(worker.shared),
    }
    if not load.late:
        cells["unacknowledged"] = load.unacknowledged
        cells["delivered"] = load.delivered
        cells["acknowledged"] = load.acknowledged
        cells["redelivered"] = load.redelivered
    return cells
