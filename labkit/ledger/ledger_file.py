"""Read and write ledgers as JSON Lines: a line for each task and each event."""

import json
import math
from collections.abc import Callable, Iterable, Iterator
from dataclasses import asdict
from itertools import islice
from numbers import Integral
from pathlib import Path
from typing import Any, Literal, TextIO, get_args, get_origin, get_type_hints

from labkit.base import checks
from labkit.errors import SavedRunError
from labkit.ledger.events import Kind
from labkit.ledger.evidence import MOST_PARALLEL
from labkit.ledger.lab_actions import Action, Cleanup, LabAction
from labkit.ledger.ledger import Ledger
from labkit.ledger.limits import ChannelLimits, ConsumerLimit, Limits, QosMistake, UnusedQos
from labkit.ledger.notices import Notice, NoticeKind
from labkit.ledger.queue_depths import QueueDepths
from labkit.ledger.roster import Roster
from labkit.ledger.routing import QueueSettings, Routing
from labkit.ledger.worker_setup import Change, Subscription, WorkerSetup
from labkit.tasks import Task
from labkit.tasks.task import MAX_PRIORITY

FORMAT = 6
LONGEST_LINE = 100_000_000  # characters; the broker's counts of a long run with many workers are one line
PREFETCH_RANGE = (0, 65_535)
PRIORITY_RANGE = (-(2**31), 2**31 - 1)  # of a consumer
MAX_HELD = 2**63  # messages on one channel
_SETUP_TYPES = {
    name: wanted
    for name, wanted in get_type_hints(WorkerSetup).items()
    if name not in ("subscription", "changes", "limits", "other_settings")
}


def to_lines(ledger: Ledger) -> Iterator[str]:
    """Yield the ledger as lines: a header, the tasks, the events, and the number of events.

    Other threads may go on recording: later events are left out.
    """
    pending = ledger.pending_ids()  # first, so that a task that is published meanwhile isn't saved as missing
    cleanup = ledger.cleanup
    count = len(ledger)  # before the tasks are listed, so that every task of these events is among them
    depths = None if ledger.depths is None else asdict(ledger.depths)
    header = {
        "ledger": FORMAT,
        "started_at": ledger.started_at,
        "gaps": ledger.gaps,
        "depths": depths,
        "workers": [_worker_fields(setup) for setup in ledger.routing.roster],
        "queues": {name: asdict(settings) for name, settings in ledger.routing.queues.copy().items()},
        "actions": [[round(time, 6), what.value, client] for time, what, client in ledger.actions],
        "notices": [[kind.value, program, detail] for kind, program, detail in ledger.notices],
        "cleanup": None if cleanup is None else [round(cleanup.time, 6), cleanup.event_count],
    }
    yield json.dumps(header, default=_plain_number)
    unrecorded = [task.id for task in ledger.unrecorded_tasks()]
    for task_id in dict.fromkeys([*ledger.task_ids(), *unrecorded]):
        fields = _task_fields(ledger, task_id)
        if task_id in pending:
            fields["pending"] = True
        yield json.dumps(fields)
    for event in islice(ledger.events(), count):
        row = [round(event.time, 6), event.kind.name, event.task_id, event.worker, event.note, event.delivery]
        yield json.dumps(row)
    yield json.dumps({"events": count})


def _worker_fields(setup: WorkerSetup) -> dict[str, Any]:
    fields = asdict(setup)
    fields |= fields.pop("other_settings")
    return fields


def _task_fields(ledger: Ledger, task_id: str) -> dict[str, Any]:
    fields: dict[str, Any] = {"task": task_id}
    optional: dict[str, Any] = {}
    if task := ledger.task(task_id):
        fields |= {"cost": task.cost, "kind": task.kind, "delay": task.delay}
        optional |= {"key": task.key, "class": task.task_class, "priority": int(task.priority)}
    if (label := ledger.label(task_id)) != Task(task_id, b"").label:
        optional["label"] = label
    optional["queue"] = ledger.routing.queue_of.get(task_id)
    optional["transient"] = task_id in ledger.routing.transient
    fields |= {name: value for name, value in optional.items() if value}
    if task_id in ledger.routing.ttl_of:
        fields["ttl"] = ledger.routing.ttl_of[task_id]
    if task_id in ledger.routing.priority_of:
        fields["message_priority"] = ledger.routing.priority_of[task_id]
    return fields


def _plain_number(number: Any) -> float:
    """Convert a setting that was given as a NumPy number or a fraction."""
    return int(number) if isinstance(number, Integral) else float(number)


def from_lines(
    lines: Iterable[str],
    name: str = "The saved run",
    upgrade: Callable[[Iterator[Any]], Iterator[Any]] = iter,
) -> Ledger:
    """Return the ledger that ``to_lines()`` wrote; SavedRunError if it is something else or damaged.

    The parsed lines pass through ``upgrade``, which must yield them one by one, in the layout of ``FORMAT``.
    """
    number, started_at, complete = 0, None, False
    tasks: dict[str, Task | None] = {}
    pending: list[str] = []
    gaps: list[str] = []
    depths: QueueDepths | None = None
    routing = Routing()
    actions: list[LabAction] = []
    notices: list[Notice] = []
    labels: dict[str, str] = {}
    cleanup: Cleanup | None = None

    def entries() -> Iterator[Any]:
        nonlocal number
        for number, line in enumerate(lines, 1):  # noqa: B007 (the error has it)
            _require(len(line) <= LONGEST_LINE, "the line is too long")
            entry = json.loads(line)
            yield _without_surrogates(entry) if "\\ud" in line else entry

    def events() -> Iterator[tuple[Any, ...]]:
        nonlocal started_at, complete, gaps, depths, cleanup
        count = 0
        for entry in upgrade(entries()):
            if isinstance(entry, list):
                at, kind, task_id, worker, note, delivery = entry
                _require(task_id is None or task_id in tasks, f"task {task_id!r} is not listed")
                _require(
                    isinstance(worker, str | None) and isinstance(note, str | None), "a name is not a string"
                )
                count += 1
                yield _finite(at), Kind[kind], task_id, worker, note, delivery
            elif "ledger" in entry:
                _require(
                    entry["ledger"] == FORMAT, f"this version of the lab can't read format {entry['ledger']}"
                )
                started_at = _finite(entry["started_at"])
                gaps = [str(gap) for gap in entry.get("gaps", ())]
                depths = _depths(entry.get("depths"))
                routing.roster = Roster(map(_worker, _objects(entry, "workers")))
                routing.queues = _queues(entry)
                actions.extend(_actions(entry))
                notices.extend(_notices(entry))
                cleanup = _cleanup(entry.get("cleanup"))
            elif "events" in entry:
                complete = entry["events"] == count and (cleanup is None or cleanup.event_count <= count)
            elif "task" in entry:
                tasks[entry["task"]] = _task(entry)
                _read_route(entry, routing)
                if label := _field(entry, "label", ""):
                    labels[entry["task"]] = label
                if entry.get("pending"):
                    pending.append(entry["task"])

    try:
        found = Ledger.from_events(events())
    except (ValueError, TypeError, KeyError, RecursionError, OverflowError) as error:
        raise SavedRunError(
            f"{name} is damaged at line {number}: {error}.", do="Save the run again, or use another file."
        ) from error
    if started_at is None:
        raise SavedRunError(f"{name} is not a saved run.", do="Use a file that was saved by the lab.")
    if not complete:
        raise SavedRunError(
            f"{name} is incomplete: some of its events are missing.", do="Save the run again."
        )
    found.started_at = started_at
    found.gaps = tuple(gaps)
    found.depths = depths
    found.routing = routing
    found.actions = tuple(actions)
    found.notices = tuple(notices)
    found.labels = labels
    found.cleanup = cleanup
    found.add(task for task in tasks.values() if task is not None)
    found.mark_pending(pending)
    return found


def _without_surrogates(entry: Any) -> Any:
    """Return a line's content with lone surrogates escaped: JSON allows them, but they cannot be printed or drawn."""
    if isinstance(entry, list):
        return [_without_surrogates(value) for value in entry]
    if isinstance(entry, dict):
        return {checks.encodable(key): _without_surrogates(value) for key, value in entry.items()}
    return checks.encodable(entry) if isinstance(entry, str) else entry


def _task(entry: dict[str, Any]) -> Task | None:
    """Return the task of a line; None if the line has only its id."""
    _require(isinstance(entry["task"], str), "a task has no ID")
    if "cost" not in entry:
        return None
    _require(isinstance(entry["kind"], str), "a task has no kind")
    cost, delay = _finite(entry["cost"]), _finite(entry.get("delay", 0.0))
    return Task(
        entry["task"],
        b"",
        cost=cost,
        kind=entry["kind"],
        delay=delay,
        key=_field(entry, "key", ""),
        task_class=_field(entry, "class", ""),
        priority=_whole(entry, "priority", 0, MAX_PRIORITY) or 0,
    )


def _read_route(entry: dict[str, Any], routing: Routing) -> None:
    """Add to the routing how the task of a line was published, if the line says so."""
    persistent = not _field(entry, "transient", False)
    priority = _whole(entry, "message_priority", 0, MAX_PRIORITY)
    if "ttl" in entry:
        routing.ttl_of[entry["task"]] = _finite(entry["ttl"])
    if queue := _field(entry, "queue", ""):
        routing.add_task(entry["task"], queue, persistent, priority)


def _worker(saved: dict[str, Any]) -> WorkerSetup:
    """Return a worker's record from its entry in the header."""
    values = {name: _typed(name, saved.get(name), wanted) for name, wanted in _SETUP_TYPES.items()}
    if saved.get("subscription") is not None:
        values["subscription"] = _subscription(saved["subscription"])
    others = {name: value for name, value in saved.items() if name not in WorkerSetup.__dataclass_fields__}
    changes = []
    for time, name, value in saved.get("changes", ()):
        new_value = value if name in others else _typed(name, value, _SETUP_TYPES[name])
        changes.append(Change(_finite(time), name, new_value))
    limits = tuple(map(_limits, _objects(saved, "limits")))
    return WorkerSetup(**values, changes=tuple(changes), limits=limits, other_settings=others)


def _limits(saved: dict[str, Any]) -> Limits:
    unused = []
    for call in _objects(saved, "unused"):
        prefetch = _whole(call, "prefetch", *PREFETCH_RANGE) or 0
        mistake = _typed("mistake", call["mistake"], QosMistake)
        unused.append(UnusedQos(prefetch, _field(call, "channel_wide", False), mistake))
    channels = tuple(map(_channel_limits, _objects(saved, "channels")))
    return Limits(_finite(saved["time"]), channels, tuple(unused))


def _channel_limits(saved: dict[str, Any]) -> ChannelLimits:
    consumers = []
    for consumer in _objects(saved, "consumers"):
        prefetch = _whole(consumer, "prefetch", *PREFETCH_RANGE)
        automatic = _field(consumer, "automatic", False)
        consumers.append(ConsumerLimit(_field(consumer, "queue", ""), prefetch, automatic))
    return ChannelLimits(
        consumers=tuple(consumers),
        shared=_whole(saved, "shared", *PREFETCH_RANGE),
        kept=_whole(saved, "kept", 0, MAX_HELD) or 0,
        surplus=_whole(saved, "surplus", 0, MAX_HELD) or 0,
    )


def _objects(entry: dict[str, Any], name: str) -> list[dict[str, Any]]:
    """Return an optional field that is a list of objects."""
    objects: list[Any] = _field(entry, name, [])
    _require(all(isinstance(value, dict) for value in objects), f"the field {name!r} has the wrong type")
    return objects


def _typed(name: str, value: Any, wanted: Any) -> Any:
    """Return the value of a worker's field, which must fit the annotation ``wanted``."""
    options = get_args(wanted)
    if type(None) in options:
        return None if value is None else _typed(name, value, options[0])
    if get_origin(wanted) is tuple and isinstance(value, list):
        return tuple(_typed(name, part, options[0]) for part in value)
    if get_origin(wanted) is Literal:
        fits = value in options
    elif wanted in (int, float):
        fits = type(value) in (int, wanted) and _finite(value) >= 0
    else:
        fits = type(value) is wanted
    _require(fits, f"a worker's field {name!r} has an invalid value")
    return value


def _subscription(saved: Any) -> Subscription:
    """Return a worker's subscription from its entry in the header."""
    _require(isinstance(saved, dict), "a subscription is not an object")
    queues: list[Any] = _field(saved, "queues", [])
    _require(all(isinstance(queue, str) for queue in queues), "a queue name is not a string")
    return Subscription(
        queue=queues[0] if queues else "",
        prefetch=_whole(saved, "prefetch", *PREFETCH_RANGE) or 0,
        queues=tuple(queues),
        priority=_whole(saved, "priority", *PRIORITY_RANGE),
        polls=_field(saved, "polls", False),
        concurrency=_whole(saved, "concurrency", 1, MOST_PARALLEL) or 1,
        prefetches=tuple(count or 0 for count in _per_queue(saved, "prefetches", *PREFETCH_RANGE)),
        priorities=_per_queue(saved, "priorities", *PRIORITY_RANGE),
    )


def _per_queue(subscription: dict[str, Any], name: str, least: int, most: int) -> tuple[int | None, ...]:
    """Return an optional field that has a whole number, or None, for each of a subscription's queues."""
    values: list[Any] = _field(subscription, name, [])
    fits = len(values) in (0, len(subscription.get("queues", ())))
    _require(fits, f"the field {name!r} doesn't have one value per queue")
    return tuple(_whole({name: value}, name, least, most) for value in values)


def _queues(header: dict[str, Any]) -> dict[str, QueueSettings]:
    saved: dict[str, Any] = _field(header, "queues", {})
    _require(all(isinstance(fields, dict) for fields in saved.values()), "a queue is not an object")
    return {
        name: QueueSettings(
            type=_field(fields, "type", "classic"),
            durable=_field(fields, "durable", True),
            delivery_limit=_whole(fields, "delivery_limit", 0, 2**64),
            drops_by=_field(fields, "drops_by", ""),
            dead_end=_field(fields, "dead_end", ""),
            single_active=_field(fields, "single_active", False),
        )
        for name, fields in saved.items()
    }


def _actions(header: dict[str, Any]) -> list[LabAction]:
    saved: list[Any] = _field(header, "actions", [])
    return [LabAction(_finite(time), Action(what), str(client)) for time, what, client in saved]


def _notices(header: dict[str, Any]) -> list[Notice]:
    saved: list[Any] = _field(header, "notices", [])
    return [Notice(NoticeKind(kind), str(program), str(detail)) for kind, program, detail in saved]


def _cleanup(saved: Any) -> Cleanup | None:
    """Return when the cleanup began; None if the header doesn't say."""
    if saved is None:
        return None
    time, event_count = saved
    _require(type(event_count) is int and event_count >= 0, "the cleanup has no valid event number")
    return Cleanup(_finite(time), event_count)


def _field[T](entry: dict[str, Any], name: str, default: T) -> T:
    """Return an optional field, which must have the same type as its ``default``."""
    value: T = entry.get(name, default)
    _require(type(value) is type(default), f"the field {name!r} has the wrong type")
    return value


def _whole(entry: dict[str, Any], name: str, least: int, most: int) -> int | None:
    """Return an optional field that is a whole number within these limits; None if it is missing."""
    if entry.get(name) is None:
        return None
    number = _field(entry, name, 0)
    _require(least <= number <= most, f"the field {name!r} is not between {least} and {most}")
    return number


def _depths(saved: Any) -> QueueDepths | None:
    """Return the queue depths of a header; None if it has none."""
    if saved is None:
        return None
    ready = {queue: int(count) for queue, count in dict(saved["ready"]).items()}
    return QueueDepths(ready, int(saved["max_extra"]))


def _finite(value: Any) -> float:
    number = float(value)
    _require(math.isfinite(number), f"{value!r} is not a finite number")
    return number


def _require(condition: bool, problem: str) -> None:
    if not condition:
        raise ValueError(problem)


def open_file(path: str | Path) -> TextIO:
    """Open a saved run for reading; OSError for anything but a file, because a device may have no end."""
    path = Path(path)
    if path.exists() and not path.is_file():
        raise OSError(f"{path} is not a file")
    return path.open(encoding="utf-8")


def read_lines(file: TextIO) -> Iterator[str]:
    """Yield the lines of a file; one that is too long for a saved run is cut."""
    return iter(lambda: file.readline(LONGEST_LINE + 1), "")
