"""Run the same tasks with one strategy after another, and measure each run."""

from __future__ import annotations

import functools
import math
import re
from collections.abc import Callable, Iterable, Sequence
from dataclasses import asdict
from pathlib import Path
from statistics import median
from typing import Any, Protocol

from labkit import checks
from labkit.compare.schedule import Schedule, bursts, jain
from labkit.compare.strategy import Strategy
from labkit.compare.time_estimate import ANNOUNCED_FROM, plan_runs, too_short
from labkit.earlier_names import earlier_names
from labkit.ledger import Event, Kind
from labkit.results.comparison import Comparison, Result
from labkit.results.run import Run
from labkit.tasks import Task

QUEUE = "compare"
EXTRA_RUN_TIME = 60.0  # seconds that a run may take beyond three times its estimate


class HasWorkers(Protocol):
    """The methods of ``Lab`` that are used here."""

    seconds_per_dot: float

    def queue(self, name: str, *, type: str) -> str: ...

    def workers(self, count: int, queue: str, **settings: Any) -> Any: ...

    def publish(self, queue: str, workload: Iterable[Task], **settings: Any) -> object: ...

    def finish(self, *, name: str, timeout: float) -> Run: ...


@checks.known_settings()
def compare(
    lab: HasWorkers,
    strategies: Iterable[Strategy],
    workload: Iterable[Task],
    workers: int | Sequence[float] | None = None,
    *,
    speeds: Sequence[float] | None = None,
    names: Sequence[str] | None = None,
    seconds_per_dot: float | None = None,
    latency: float = 0.0,
    distance: float | None = None,
    repeat: int = 1,
    timeout: float | None = None,
    loads: bool = True,
    speed_up: float = 1.0,
    say: Callable[[str], object] = print,
) -> Comparison:
    """Run one strategy after the other on the same tasks, and return the result of each.

    ``workers`` is their number (default: 2). ``speeds`` has a value for each of them instead, where 1 is the normal
    speed: ``speeds=[1, 3]`` are two workers, the second three times as fast; ``workers=[1, 3]`` means the same. A
    strategy with ``workers`` or ``speeds`` of its own keeps them. ``names`` are the workers'. ``seconds_per_dot`` is
    the lab's by default. With a ``latency`` in seconds (``distance`` is its earlier name), everything between workers
    and broker takes that long each way. All strategies are run ``repeat`` times, and the fastest run of each counts:
    other programs on the machine only ever slow a run down.
    ``timeout`` in seconds is for one run (default: what the tasks need). ``loads=False`` does without the broker's
    metrics, which saves about a second a run. ``speed_up=20`` makes work and pauses 20 times as fast.
    ``say`` is called with a sentence before a comparison that takes more than a minute.

    UsageError for invalid settings; WaitTimeoutError if a run does not finish in time.
    """
    planned = plan_runs(
        strategies,
        workload,
        workers,
        speeds=speeds,
        seconds_per_dot=lab.seconds_per_dot if seconds_per_dot is None else seconds_per_dot,
        speed_up=speed_up,
        repeat=repeat,
    )
    if planned.seconds >= ANNOUNCED_FROM:
        say(str(planned))
    latency = checks.seconds("latency", latency if distance is None else distance)
    settings = {"seconds_per_dot": planned.pace, "latency": latency, "loads": loads}

    def run_once(strategy: Strategy, seconds: float) -> Result:
        team = strategy.team(planned.speeds)
        limit = EXTRA_RUN_TIME + 3 * seconds if timeout is None else timeout
        chosen = settings | {"names": _names(names, strategy, len(team))}
        run = _run(lab, strategy, planned.tasks, team, limit, chosen)
        run.about["speed_up"] = speed_up
        return measure(run, strategy, planned.tasks, team, planned.pace)

    expected = planned.expected
    rounds = [
        [run_once(*each) for each in zip(planned.strategies, expected, strict=True)] for _ in range(repeat)
    ]
    return Comparison(tuple(max(results, key=_rank) for results in zip(*rounds, strict=True)))


def _names(names: Sequence[str] | None, strategy: Strategy, workers: int) -> Sequence[str] | None:
    """Return the names of a strategy's workers; None, so that the lab names them, if there are too few names."""
    if names is None or not (strategy.workers or strategy.speeds):
        return names
    return names[:workers] if len(names) >= workers else None


def _rank(result: Result) -> tuple[int, float]:
    """Return a key by which the better result is larger: more tasks done, then less time."""
    return result.done, -result.makespan


def _run(
    lab: HasWorkers,
    strategy: Strategy,
    tasks: list[Task],
    speeds: list[float],
    timeout: float,
    settings: dict[str, Any],
) -> Run:
    queue = lab.queue(QUEUE, type=strategy.queue_type)
    if strategy.publish_first:
        lab.publish(queue, tasks, confirms=strategy.confirms, timeout=timeout)
    lab.workers(
        len(speeds),
        queue,
        speed=speeds,
        priority=[*strategy.priorities, *[0] * len(speeds)][: len(speeds)] if strategy.priorities else None,
        **strategy.team_settings(),
        **settings,
    )
    if not strategy.publish_first:
        lab.publish(queue, tasks, confirms=strategy.confirms, wait=False)
    run = lab.finish(name=strategy.label, timeout=timeout)
    run.about["strategy"] = asdict(strategy)
    return run


def measure(
    run: Run,
    strategy: Strategy,
    workload: Sequence[Task],
    workers: int | Sequence[float],
    seconds_per_dot: float,
) -> Result:
    """Return the times and counts of a run; ``workers`` is their number, or the speed of each.

    With ``seconds_per_dot=0`` the tasks' durations are unknown, and the run is not compared with an ideal schedule.
    """
    ledger, counts, speeds = run.ledger, run.counts, checks.workers(workers)
    # Behind a tap only the acknowledgement shows when a task was done.
    foreign = {name for name, record in ledger.worker_records().items() if record.foreign}
    published = _first_times(ledger.events({Kind.PUBLISHED}))
    ended = [
        event
        for event in ledger.events({Kind.FINISHED, Kind.ACKNOWLEDGED})
        if event.kind == Kind.FINISHED or event.worker in foreign
    ]
    connected = next((event.time for event in ledger.events({Kind.CONNECTED})), 0.0)
    begin = max(min(published.values(), default=0.0), connected)
    makespan = max(0.0, max((event.time for event in ended), default=begin) - begin)
    started = {span.task_id: span.started for span in reversed(ledger.spans())}  # for the first time
    waited = sorted(max(0.0, at - max(published.get(task, begin), begin)) for task, at in started.items())
    busy = list(ledger.busy_seconds().values())
    ideal = Schedule(workload, speeds, seconds_per_dot) if seconds_per_dot else None
    finished, burst_times = _first_times(ended), []
    for places in bursts(workload):
        ids = [workload[place].id for place in places]
        if ends := [finished[one] for one in ids if one in finished]:
            burst_times.append(max(ends) - max(begin, min(published.get(one, begin) for one in ids)))
    return Result(
        name=strategy.label,
        settings=asdict(strategy),
        run=run,
        makespan=makespan,
        greedy=ideal.greedy() if ideal else 0.0,
        bound=ideal.lower_bound() if ideal else 0.0,
        waiting_median=median(waited) if waited else 0.0,
        waiting_95=waited[math.ceil(0.95 * len(waited)) - 1] if waited else 0.0,
        spread=jain(busy) if busy else 1.0,
        throughput=counts.done / makespan if makespan else 0.0,
        published=counts.published,
        unpublished=counts.unpublished,
        done=counts.done,
        redelivered=sum(1 for _ in ledger.events({Kind.REDELIVERED})),
        done_twice=counts.done_twice,
        lost=counts.lost,
        workers=len(speeds),
        arrives=any(task.delay for task in workload),
        bursts=tuple(burst_times),
        too_short=too_short(workload, speeds, seconds_per_dot),
    )


def _first_times(events: Iterable[Event]) -> dict[str, float]:
    """Return by task the time of its first event."""
    return {event.task_id or "": event.time for event in reversed([*events])}


def save(comparison: Comparison, directory: str | Path) -> list[Path]:
    """Write the runs, the table (CSV) and the chart into the directory, and return the files' paths."""
    from labkit import charts  # imports matplotlib, which most callers do not need

    directory = Path(directory)
    directory.mkdir(parents=True, exist_ok=True)
    files = [directory / name for name in file_names(one.name for one in comparison)]
    *runs, table, picture = files
    for one, path in zip(comparison, runs, strict=True):
        one.run.save(path)
    comparison.to_csv(table)
    charts.comparison(comparison).savefig(picture)
    return files


def file_names(labels: Iterable[str]) -> list[str]:
    """Return the names of the files that ``save`` writes for strategies with these labels."""
    runs = [re.sub(r"[^a-z0-9]+", "-", label.lower()).strip("-") or "run" for label in labels]
    numbered = [f"{number}-{name}.jsonl" for number, name in enumerate(runs, start=1)]
    return [*numbered, "comparison.csv", "comparison.png"]


earlier_names(save=lambda comparison: functools.partial(save, comparison))(Comparison)
earlier_names(strategy=lambda result: Strategy(**result.settings))(Result)
