"""Decide whether strategies would disturb each other if they ran at the same time."""

from collections.abc import Sequence
from itertools import chain
from statistics import fmean
from urllib.parse import quote

from labkit.base.log import ignoring
from labkit.base.open_files import LIMIT_ADVICE, spare_files
from labkit.base.words import duration, plural
from labkit.errors import LabError, UsageError
from labkit.management import Management
from labkit.management.api_client import NotFoundError
from labkit.tasks import Task

ONLY_THREADS_RACE = "only the lab's own worker threads can race"
COMPUTING_KINDS = ("sum", "multiply")  # all other tasks spend their time asleep
MIN_TASK_SECONDS = 0.015  # on average; with less, handling the message is a noticeable part of a task
MAX_WORKERS = 64  # of all strategies together
MAX_TASKS_PER_SECOND = 1000  # of all strategies together
FILES_PER_WORKER = 5  # its socket, a duplicate, and three for its event loop
FILES_FOR_LATENCY = 2  # per worker: both sides of the proxy that delays its traffic
FILES_PER_LANE = 20  # the producer, the lab's own connections, and a margin for faults
CONNECTIONS_PER_LANE = 3  # the producer's, and the lab's own for declaring and measuring queues


def reason_for_turns(
    tasks: Sequence[Task],
    teams: Sequence[Sequence[float]],
    seconds_per_dot: float,
    slots: Sequence[Sequence[int]] = (),
) -> str:
    """Return why strategies with these teams (the speeds of their workers) can't race; "" if they can.

    ``slots`` has the concurrency of each worker in each team. By default, every worker has one slot.
    """
    if any(task.kind in COMPUTING_KINDS for task in tasks):
        return "these tasks are CPU-bound, and a race would make the strategies compete for the CPU"
    workers = sum(map(len, teams))
    if workers > MAX_WORKERS:
        return f"a race would make {workers:,} workers compete for the CPU"
    average = fmean(task.cost for task in tasks) * seconds_per_dot
    if average / max(map(max, teams)) < MIN_TASK_SECONDS:
        size = f"are so short ({duration(average)})" if average else "involve so little work"
        return f"the tasks {size} that a race would make the strategies compete for the broker"
    speeds = list(chain.from_iterable(teams))
    counts = list(chain.from_iterable(slots)) or [1] * len(speeds)
    rate = sum(speed * count for speed, count in zip(speeds, counts, strict=True)) / average
    if rate > MAX_TASKS_PER_SECOND:
        return f"a race at a combined {rate:,.0f} tasks per second would make the strategies compete for the broker"
    return ""


def room_for_workers(lanes: int = 1, latency: float = 0.0) -> int:
    """Return how many worker threads the limit on open files allows in this many lanes together."""
    files_per_worker = FILES_PER_WORKER
    if latency:
        files_per_worker += FILES_FOR_LATENCY
    return max(0, (spare_files() - lanes * FILES_PER_LANE) // files_per_worker)


def file_obstacle(team_sizes: Sequence[int], latency: float) -> str:
    """Return why the limit on open files keeps these teams from racing; "" if it doesn't."""
    workers = sum(team_sizes)
    if workers > room_for_workers(len(team_sizes), latency):
        return f"this system's limit on open files is too low for {plural(workers, 'worker')}"
    return ""


def connection_obstacle(api: Management, team_sizes: Sequence[int]) -> str:
    """Return why the virtual host's connection limit keeps these teams from racing; "" if it doesn't or is unknown.

    See https://www.rabbitmq.com/docs/vhosts#limits.
    """
    needed = sum(team_sizes) + CONNECTIONS_PER_LANE * len(team_sizes)
    vhost = quote(api.vhost, safe="")
    with ignoring(LabError, NotFoundError):
        for limits in api.get(f"vhost-limits/{vhost}"):
            limit = dict(limits["value"]).get("max-connections", -1)  # a negative value means no limit
            if limit >= 0 and needed + len(api.get(f"vhosts/{vhost}/connections", columns="name")) > limit:
                return f"a race could exceed the virtual host's limit of {plural(limit, 'connection')}"
    return ""


def check_room(workers: int, latency: float = 0.0) -> None:
    """Raise UsageError if the limit on open files is too low for a single team of this many worker threads."""
    room = room_for_workers(latency=latency)
    if workers > room:
        raise UsageError(
            f"This system's limit on open files allows {plural(room, 'worker')}, but this run needs {workers:,}.",
            do=LIMIT_ADVICE,
            field="workers",
        )
