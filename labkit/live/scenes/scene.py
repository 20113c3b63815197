"""Define a scene: one moment of a run as plain data, which the browser and the terminal draw."""

from typing import Any, NamedTuple, TypedDict

from labkit.results.explanation.ending import WITH_WORKERS

Scene = dict[str, Any]  # see ``Picture.scene``; ``Film.stamp`` adds its place in the film


class Token(NamedTuple):
    """A task in the picture."""

    task: int  # its number in the ledger
    label: str
    cost: float  # in dots
    look: str  # CSS classes: where it is, then "forgotten", "again", "twice", "copy" or "transient"
    deliveries: int
    row: int = 0  # of its queue
    group: int = 0  # the color of its class or customer, from 1; 0 for none


class Totals(NamedTuple):
    """The running totals. The browser fills in the numbers itself while tasks are still moving."""

    template: str  # with "{done}", "{ready}" and "{held}"
    done: int
    ready: int
    held: int

    def __str__(self) -> str:
        # Not ``format``, because a worker's name may contain braces.
        text = self.template.replace("{done}", f"{self.done:,}", 1)
        text = text.replace("{ready}", f"{self.ready:,}", 1)
        return text.replace("{held}", f"{self.held:,} {WITH_WORKERS}", 1)


class QueueRow(TypedDict):
    """A queue and the first of the ``count`` tasks that are ready in it, and of the ``unacked`` ones that it keeps."""

    name: str
    note: str
    gone: bool
    count: int
    tokens: list[Token]
    unacked: int
    outlines: list[Token]


class Bin(TypedDict):
    """Tasks that ended up neither in their queue nor done, such as lost or dead-lettered ones."""

    kind: str
    title: str
    count: int
    tokens: list[Token]
    beside: int | None  # the queue that it is drawn next to


class Slot(TypedDict):
    """A slot of a pool, and the task that it is processing."""

    current: Token | None
    progress: float  # 0 to 1
    pace: float  # progress per second


class Pool(TypedDict):
    """The slots of a worker that can process several tasks at the same time."""

    size: int
    busy: int
    slots: list[Slot]  # empty if there are too many to draw
    room: int  # how many more tasks its prefetch count allows in the buffer


class WorkerRow(TypedDict):
    """A worker: its current task, the first of the ``waiting`` ones, and the last of the ``finished`` ones."""

    name: str
    status: str
    queue: int  # the row of its first queue
    queues: list[int]  # the rows of all of them
    polls: bool
    prefetch: int  # 0: no limit, or unknown
    setting: str  # "prefetch 1", "auto-ack"
    current: Token | None  # None if it has a pool
    progress: float  # of the current task, 0 to 1
    pace: float  # progress per second
    pool: Pool | None  # None if it has one slot
    waiting: int
    buffer: list[Token]
    finished: int
    skipped: int  # how many of the finished tasks it seems to have skipped
    word: str  # what is known about the finished tasks: "done", "acknowledged" or "handed over"
    tray: list[Token]
    acks: int
    nacks: int


class LaneQueue(QueueRow):
    """A queue in a race. A strip has a letter for each task's group, because only the first tasks have tokens."""

    strip: str


class LaneWorker(WorkerRow):
    """A worker in a race, with strips for its waiting and its finished tasks."""

    bufferStrip: str
    trayStrip: str
    note: str  # "priority 10", "polls"
