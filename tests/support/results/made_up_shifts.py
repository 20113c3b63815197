"""Made-up runs with a scaler, for tests of charts, pictures and explanations. All tasks are published at 0 s."""

from dataclasses import replace
from math import inf
from typing import NamedTuple

from labkit.ledger import Kind, Ledger
from labkit.ledger.lab_actions import Action, LabAction
from labkit.ledger.routing import Subscription
from labkit.loads import Load, Loads, Sample, total
from labkit.loads.load import Balance
from labkit.loads.loads import Depth, QueueSample
from labkit.management.api_objects import FRESH_AGE
from labkit.results.one_run.run import Run
from labkit.results.run_facts.scaling import Scaling, Shift
from labkit.tasks import Task

QUEUE = "lane-1/tasks"
STARTUP = 1.0
API_LAG = 0.7  # for which the API still lists a closed channel
GRACE = 0.2
KILLED = "killed"  # by the scaler, during its task
SIGTERM = "died of the request to stop"
CRASHED = "crashed"  # by an injected fault


class Turn(NamedTuple):
    """A worker from when it connects until it leaves. It starts any ``task`` at once, and has it until ``done``."""

    worker: int
    connects: float
    leaves: float = inf
    task: int | None = None
    done: float = inf
    how: str = "stopped"

    @property
    def name(self):
        return f"worker-{self.worker}"


def scaled_run(turns, name="scaled", gave_up=""):
    workload = [Task(str(number), b"", cost=1) for number in sorted({turn.task for turn in turns} - {None})]
    events = [(0.0, Kind.PUBLISHED, task.id, None, None) for task in workload]
    actions = []
    shifts = []
    delivered = set()
    for turn in sorted(turns, key=lambda turn: turn.connects):
        events += _events(turn, turn.task in delivered)
        delivered.add(turn.task)
        dismissed = inf if turn.how == CRASHED else turn.leaves - GRACE
        shifts.append(Shift(turn.name, turn.connects - STARTUP, dismissed, turn.leaves, turn.how == KILLED))
        if dismissed < inf:
            actions.append(LabAction(dismissed, Action.STOP, turn.name))
        if turn.how in (KILLED, CRASHED):
            actions.append(LabAction(turn.leaves, Action.KILL, turn.name))
    ledger = Ledger.from_events(sorted(events, key=lambda event: event[0]))
    ledger.add(workload)
    ledger.actions = tuple(sorted(actions, key=lambda action: action.time))
    for turn in turns:
        ledger.routing.roster.amend(turn.name, subscription=Subscription(QUEUE, 1, (QUEUE,)))
    ledger.routing.add_tasks({task.id: QUEUE for task in workload}, True, {})
    scaling = Scaling(0.0, (), tuple(shifts), gave_up)
    loads = _loads(turns, len(workload), max(event[0] for event in events) + 1)
    return Run(name, ledger, loads, {"strategy": {}, "scaling": scaling.to_about()})


def _events(turn, is_redelivery):
    yield turn.connects, Kind.CONNECTED, None, turn.name, "manual"
    if turn.task is not None:
        for kind in (Kind.REDELIVERED if is_redelivery else Kind.DELIVERED, Kind.STARTED):
            yield turn.connects, kind, str(turn.task), turn.name, None
        for kind in (Kind.FINISHED, Kind.ACKNOWLEDGED) if turn.done < inf else ():
            yield turn.done, kind, str(turn.task), turn.name, None
    if turn.leaves < inf:
        kind = Kind.STOPPED if turn.how == "stopped" else Kind.CRASHED
        yield turn.leaves, kind, None, turn.name, "its connection dropped" if turn.how == SIGTERM else None


def _loads(turns, tasks, end):
    samples = []
    for time in (0.25 + tick / 2 for tick in range(int(2 * end))):
        channels = {}
        for turn in (turn for turn in turns if turn.connects <= time):
            channels.setdefault(turn.name, []).append(_channel(turn, time))
        loads = tuple(replace(sum(own[1:], own[0]), stale=own[-1].stale) for own in channels.values())
        counts = total(loads)
        depth = Depth(max(0, tasks - counts.acknowledged - counts.unacknowledged), counts.unacknowledged)
        queue = QueueSample(QUEUE, depth, tuple(load.worker for load in loads if not load.stale))
        samples.append(Sample(time, loads, *depth, api_depth=depth, queues=(queue,)))
    final = {name: sum(own[1:], own[0]) for name, own in channels.items()}
    return Loads(final, samples, total(final.values()), statistics_age=FRESH_AGE)


def _channel(turn, time):
    delivered = int(turn.task is not None)
    acknowledged = int(turn.done <= time)
    if time > turn.leaves + API_LAG:
        return Load(turn.name, delivered, acknowledged, stale=True)
    held = delivered - acknowledged
    return Load(turn.name, delivered, acknowledged, unacknowledged=held, prefetch=1, balance=Balance(held, 1))


def returning():
    """Start with no worker. worker-2 is killed at 6 s, and a namesake finishes its task; worker-3 gets nothing."""
    return scaled_run([
        Turn(1, 2, task=1, done=16),
        Turn(2, 2, 6, task=2, how=KILLED),
        Turn(3, 2, 8),
        Turn(2, 11, task=2, done=16),
    ])  # fmt: skip


def graceful(how="stopped"):
    """worker-2 finishes its task at 4 s, and is removed at 6 s."""
    return scaled_run([Turn(1, 1, task=1, done=10), Turn(2, 2, 6, task=2, done=4, how=how)], "graceful")


def flapping(workers, rounds):
    """Every worker is killed every 5 s, and no task ever finishes."""
    turns = [
        Turn(worker, 5 * turn + 2, 5 * turn + 5, task=worker, how=KILLED)
        for turn in range(rounds)
        for worker in range(1, workers + 1)
    ]
    return scaled_run(turns, "flapping", gave_up="no progress")
