"""Find the tasks that moved from workers that disconnected to those that stayed, from the API's totals."""

from typing import NamedTuple

from labkit.loads.load import Load, total
from labkit.loads.samples import SampledLoads


class Handover(NamedTuple):
    """The workers that are ``gone`` left tasks unacknowledged, and RabbitMQ redelivered ``tasks`` to their ``heirs``.

    ``requeued`` has the number that each of them held when it disconnected. It is empty unless the counts add up.
    """

    gone: list[str]
    heirs: list[str]
    tasks: int
    requeued: dict[str, int]


def find_handover(loads: SampledLoads) -> Handover | None:
    """Return the tasks that moved after a disconnect; None if the redeliveries may have another cause."""
    finals = list(loads.final.values())
    gone = [load for load in finals if loads.is_gone(load) and (load.late or _unanswered(load))]
    heirs = [load for load in finals if load.redelivered and load not in gone]
    # A worker that rejects a task may get it back, so its redeliveries aren't that many different tasks.
    if not gone or not heirs or any(_unanswered(load) > load.unacknowledged for load in heirs):
        return None
    tasks = total(heirs).redelivered
    held = {load.worker: _unanswered(load) for load in gone}
    # If a worker rejected tasks before it left, some of them may be among the redelivered ones.
    adds_up = tasks == sum(held.values()) and not any(load.late or load.redelivered for load in gone)
    # Lower bounds can add up by chance, unless exact redeliveries confirm a single worker's count.
    if total(heirs).at_least or (len(gone) > 1 and total(gone).at_least):
        adds_up = False
    return Handover(list(held), [load.worker for load in heirs], tasks, held if adds_up else {})


def _unanswered(load: Load) -> int:
    return max(load.delivered - load.acknowledged - load.automatic, 0)
