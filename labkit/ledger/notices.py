"""Describe what the lab noticed about a program that no event of a task or a worker shows."""

from collections.abc import Iterable
from enum import Enum
from typing import NamedTuple

MAX_NOTICES = 100
EXIT_STATUS = "exit status"
NORMAL_EXIT = f"{EXIT_STATUS} 0"


class NoticeKind(Enum):
    """What a program did. The comments say what a notice's ``detail`` is."""

    EXITED = "exited"  # without the lab's help: the exception, or the exit status
    STILL_PUBLISHING = "still publishing"  # when the run ended
    HANDS_OFF = "hands off"  # its callback may only pass messages on
    SECOND_ANSWER = "second answer"  # for one delivery: the two methods, such as "basic_ack basic_nack"
    SECOND_SUBSCRIPTION = "second subscription"  # while the first was still active: the queue
    SAME_BODY = "same body"  # in all of the run's messages, none of which has an ID; it names no program
    LATE_PREFETCH = "late prefetch"  # basic_qos after basic_consume: the count
    PREFETCH_ELSEWHERE = "prefetch elsewhere"  # basic_qos on a channel without a consumer: the count
    POLLS = "polls"  # it calls basic_get instead of subscribing
    LATE_EXCEPTION = "late exception"  # in a callback that had finished or answered: the exception
    LISTENER_FAILED = "listener failed"  # of a built-in worker: the exception


class Notice(NamedTuple):
    """Something that the program with this name did."""

    kind: NoticeKind
    program: str
    detail: str = ""


def has_crashed(notices: Iterable[Notice], program: str) -> bool | None:
    """Return True if an exception ended this program, and False if it exited normally. Otherwise return None.

    A connection doesn't show that: a ``with`` block closes it during a crash, and a normal exit may just drop it.
    """
    for kind, name, detail in notices:
        if (kind, name) == (NoticeKind.EXITED, program):
            if detail == NORMAL_EXIT:
                return False
            return None if detail.startswith(EXIT_STATUS) else True
    return None
