"""Reduce a run to plain values, and list the differences between two runs."""

import math
import re
from dataclasses import asdict, dataclass, field

from labkit.ledger import Kind


@dataclass
class Observation:
    """What a run showed. Tasks are numbered by their position in the workload.

    Attributes:
        setup: The facts that don't depend on timing: the workers' settings and the broker's queues.
        course: Who got which task, how each delivery and each task ended, and what was left in the queues.
        times: When each delivery started and ended, in dots since the first one.
    """

    setup: dict = field(default_factory=dict)
    course: dict = field(default_factory=dict)
    times: dict = field(default_factory=dict)

    def add_run(self, run, tasks, dot):
        numbers = {task.id: number for number, task in enumerate(tasks)}
        for worker in run.team:
            settings = asdict(worker)
            settings["limits"] = [{**limits, "time": None} for limits in settings["limits"]]
            for name, value in settings.items():
                if name not in ("id", "since", "kind"):
                    self.setup[f"{name} of {worker.name}"] = plain(value)
        for row in run.to_dataframe().itertuples():
            self.course[f"task {numbers[row.task]}"] = (row.outcome, row.deliveries, row.times_done)
        deliveries = run.to_dataframe(per="delivery")
        origin = deliveries["delivered"].min()
        for row in deliveries.itertuples():
            name = f"delivery {row.delivery} of task {numbers[row.task]}"
            self.course[name] = (row.worker, row.outcome, row.redelivered)
            if not math.isnan(row.duration) and row.outcome != "in flight":
                self.times[f"start of {name}"] = round((row.started - origin) / dot, 1)
                self.times[f"end of {name}"] = round((row.ended - origin) / dot, 1)

    def add_broker(self, workspace, run):
        """Add what only a real run has. Call this while its queues still exist."""
        self.setup["kinds"] = [worker.kind for worker in run.team]
        self.setup["confirms"] = bool(list(run.ledger.events({Kind.CONFIRMED})))
        self.course["adds up"] = run.counts.adds_up
        for queue in workspace.management.queues():
            name = plain(queue.name)
            if not name.endswith(".dead-letters"):
                self.setup[f"arguments of {name}"] = plain(dict(queue.arguments))
            # Messages keep expiring after the run.
            if "x-message-ttl" not in queue.arguments and (ready := workspace.session.depth(queue.name)[0]):
                self.course[f"depth of {name}"] = ready


def plain(value):
    """Return the value without rounding errors, and with the short names of queues."""
    if isinstance(value, str):
        return re.sub(r"^compare\b", "tasks", value.rpartition("/")[2])
    if isinstance(value, float):
        return round(value, 6)
    if isinstance(value, dict):
        return {name: plain(item) for name, item in value.items()}
    if isinstance(value, tuple | list):
        return [plain(item) for item in value]
    return value


def differences(actual, expected):
    """Return a line for each entry that differs, by its name."""
    lines = {}
    for name in {**expected, **actual}:
        if actual.get(name) != expected.get(name):
            lines[name] = f"{name} is {actual.get(name)}, but {expected.get(name)} by hand"
    return lines


def time_differences(actual, expected, tolerance):
    late = [name for name in expected if name in actual and abs(actual[name] - expected[name]) > tolerance]
    return differences({name: actual[name] for name in late}, {name: expected[name] for name in late})
