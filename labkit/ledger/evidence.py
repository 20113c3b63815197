"""How much is seen of a worker, and so how sure the record of its tasks is.

The note of a CONNECTED event is the worker's *mode*, from which this follows. The lab's own workers record their work:
"manual", "forgotten" and "automatic". For a **probed** program, a tap records the deliveries and answers, and a probe
records the work. Of a **foreign** worker, behind a tap, only deliveries and answers are seen: what it acknowledges is
taken to be done.
"""

import functools
from enum import Enum
from typing import NamedTuple

AUTO_ACK = "automatic"  # the broker forgets a task as it sends it
FOREIGN = "foreign"  # "foreign 2" does two tasks in parallel; "foreign 1 declared" says so itself
_DECLARED = " declared"
FOREIGN_AUTO_ACK = "handed over"
PROBED = "probed"
PROBED_AUTO_ACK = "probed automatic"
MOST_PARALLEL = 1000  # tasks in parallel that a mode may claim


class Evidence(Enum):
    """What is seen of a worker. The value is what it says of a task that is over."""

    WORK = "done"  # when it starts and ends each task
    ANSWERS = "acknowledged"  # only its deliveries and answers
    DELIVERIES = "handed over"  # only its deliveries: neither its work nor an acknowledgement


class Mode(NamedTuple):
    """What the note of a CONNECTED event says."""

    evidence: Evidence = Evidence.WORK
    auto_ack: bool = False
    parallel: int | None = None  # how many tasks a foreign worker does in parallel; None: unknown
    may_ack_early: bool = False  # a foreign worker may acknowledge a task before it is done
    probed: bool = False  # a program whose work is seen, and can go on after its connection has ended


@functools.cache
def mode_of(note: str) -> Mode:
    if note == FOREIGN_AUTO_ACK:
        return Mode(Evidence.DELIVERIES, auto_ack=True)
    if not note.startswith(FOREIGN):
        return Mode(auto_ack=note in (AUTO_ACK, PROBED_AUTO_ACK), probed=note in (PROBED, PROBED_AUTO_ACK))
    number = note.removeprefix(FOREIGN).removesuffix(_DECLARED).strip()
    parallel = min(int(number), MOST_PARALLEL) or None if number.isdecimal() else None
    return Mode(Evidence.ANSWERS, False, parallel, not note.endswith(_DECLARED))


def foreign_mode(parallel: int | None, *, declared: bool = False) -> str:
    """Return the note for a foreign worker that does this number of tasks in parallel; None is unknown.

    Clients that have ``declared`` the number, such as ``labkit worker``, acknowledge a task when it is done.
    """
    return f"{FOREIGN} {parallel}{_DECLARED if declared else ''}" if parallel else FOREIGN
