"""The findings about what was unusual in a run's programs and settings."""

from dataclasses import dataclass

from labkit.base.words import called, listed
from labkit.ledger.notices import EXIT_STATUS, NORMAL_EXIT, NoticeKind
from labkit.results.explanation.wording import (
    MAX_REASON_LENGTH,
    TaskWords,
    as_plain_text,
    name,
    names,
    queue_names,
)
from labkit.results.finding import Finding

MAX_FACTOR = 10  # beyond that, the faster worker's time is too short to measure well

_NOTICES = {
    NoticeKind.EXITED: "{who} crashed with `{detail}`",
    NoticeKind.STILL_PUBLISHING: "The run ended while {who}, which had published tasks, was still running",
    NoticeKind.HANDS_OFF: "The lab couldn't follow the work in {who}, so it can't tell whether each task succeeded",
    NoticeKind.SECOND_ANSWER: "{who} {answers}, but each delivery can only be answered once",
    NoticeKind.SECOND_SUBSCRIPTION: (
        "{who} subscribed to {queue} more than once, and every call to `basic_consume` adds a consumer"
    ),
    NoticeKind.SAME_BODY: "Every message had exactly the same body",
    NoticeKind.LATE_PREFETCH: (
        "`prefetch_count={detail}` had no effect on the consumers that {who} already had, because `basic_qos` was"
        " called after `basic_consume`"
    ),
    NoticeKind.PREFETCH_ELSEWHERE: (
        "`prefetch_count={detail}` had no effect for {who}, because `basic_qos` and `basic_consume` were called on"
        " different channels"
    ),
    NoticeKind.POLLS: "{who} asked for messages with `basic_get`, to which no prefetch limit applies",
    NoticeKind.LATE_EXCEPTION: "{callback} raised `{detail}`",
    NoticeKind.LISTENER_FAILED: "The `listener` or `on_event` function of {who} raised `{detail}`",
}


def _callback(workers: tuple[str, ...]) -> str:
    if len(set(workers)) == 1:
        return f"{name(workers[0])}'s callback"
    return f"The callback in {names(workers)}"


def _answers(methods: str) -> str:
    first, _, second = methods.partition(" ")
    if first == second == "basic_ack":
        return "acknowledged a message twice"
    return f"called `{first}` and then `{second}` for the same message"


@dataclass(frozen=True)
class Noticed(Finding):
    """The record has the same notice for each of these programs. ``NoticeKind`` says what its ``detail`` is."""

    kind: NoticeKind
    programs: tuple[str, ...]
    detail: str = ""

    def text(self) -> str:
        detail = as_plain_text(self.detail)
        if self.kind is NoticeKind.EXITED and detail == NORMAL_EXIT:
            return f"{names(self.programs)} exited normally, without being stopped by the lab"
        if self.kind is NoticeKind.EXITED and detail.startswith(EXIT_STATUS):
            return f"{names(self.programs)} ended with {detail}"
        return _NOTICES[self.kind].format(
            who=names(self.programs),
            callback=_callback(self.programs),
            detail=detail,
            queue=queue_names([detail]),
            answers=_answers(detail),
        )


@dataclass(frozen=True)
class ProgramNote(Finding):
    """A sentence about a program that was saved with the run."""

    sentence: str

    def text(self) -> str:
        return self.sentence


@dataclass(frozen=True)
class Raised(Finding):
    """The workers' callbacks raised these ``errors``: one exception with its message, or names of classes."""

    workers: tuple[str, ...]
    errors: tuple[str, ...]
    tasks: TaskWords

    def text(self) -> str:
        errors = listed([f"`{as_plain_text(error)}`" for error in self.errors], "or")
        return f"{_callback(self.workers)} raised {errors} on {self.tasks}"


@dataclass(frozen=True)
class TookNoTime(Finding):
    """Callbacks that normally take a while took no time for these tasks, which another delivery may have finished."""

    workers: tuple[str, ...]
    tasks: TaskWords
    processed_elsewhere: bool

    def text(self) -> str:
        sentence = f"{_callback(self.workers)} took almost no time for {self.tasks}"
        if self.processed_elsewhere:
            sentence += f", which {self.tasks.was} handled on another delivery"
        return sentence


@dataclass(frozen=True)
class ClientClosed(Finding):
    """RabbitMQ closed a "channel" or a "connection" of a client other than a worker."""

    client: str
    what: str
    reason: str

    def text(self) -> str:
        reason = called(as_plain_text(self.reason), MAX_REASON_LENGTH)
        return f"RabbitMQ closed a {self.what} of {name(self.client)} ({reason})"


@dataclass(frozen=True)
class Stranded(Finding):
    """Programs lost their connections in an outage, and were still without one at the end."""

    workers: tuple[str, ...]

    def text(self) -> str:
        return f"{names(self.workers)} didn't reconnect after the outage"


@dataclass(frozen=True)
class PrefetchWithAutoAck(Finding):
    """Workers set this prefetch count for consumers with automatic acknowledgement."""

    workers: tuple[str, ...]
    count: int

    def text(self) -> str:
        return (
            f"`prefetch_count={self.count}` had no effect for {names(self.workers)}, because it only limits"
            " unacknowledged messages, and with `auto_ack=True` there aren't any"
        )


@dataclass(frozen=True)
class SlowWorker(Finding):
    """A worker took ``factor`` times as long as the next slowest, its ``rival``, for tasks of the same cost."""

    worker: str
    rival: str
    factor: float

    def text(self) -> str:
        factor = f"{self.factor:.1f}".removesuffix(".0")
        how_much = "twice" if factor == "2" else f"{factor} times"
        if self.factor > MAX_FACTOR:
            how_much = f"over {MAX_FACTOR} times"
        return (
            f"{name(self.worker)} needed {how_much} as long as {name(self.rival)} for tasks of the same cost"
        )
