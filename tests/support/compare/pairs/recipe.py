"""Turn a case into concrete tasks, worker settings and queue arguments, without any help from ``labkit.compare``."""

import json
import sys
from collections import Counter
from pathlib import Path

from labkit import Task
from labkit.clients import Retries
from labkit.tasks import JSON, fresh_id
from labkit.tasks.handlers import HANDLERS
from support.compare.pairs import factors

PROGRAM = Path(__file__).parents[3] / "compare" / "programs" / "paced_worker.py"
RETRY_LIMIT = 3
DEFAULT_PREFETCH = 2
# The cost and the delay in dots, the key, the priority, and how many attempts fail. Nothing is a multiple of anything
# else, which avoids exact ties, and the tasks arrive faster than they're processed.
TASKS = (
    (9.13, 0.0, "ann", 1, 0),
    (7.31, 0.71, "bob", 1, 0),
    (2.17, 0.67, "ann", 1, 1),
    (5.59, 0.73, "bob", 1, 0),
    (1.43, 0.61, "ann", 6, 3),
    (2.71, 0.79, "eve", 1, 0),
    (1.87, 0.69, "ann", 6, "all"),
    (4.67, 0.77, "eve", 1, 0),
    (2.39, 1.51, "bob", 6, 0),
    (3.07, 3.53, "ann", 1, 0),
)
LONG_FROM = 4  # dots
_attempts = Counter()


def flaky(task, fields):
    """Fail the task's first few attempts. A worker process lacks this handler, so there all attempts fail."""
    _attempts[task.id] += 1
    if _attempts[task.id] <= fields["failures"]:
        raise RuntimeError("Try again later.")


class Recipe:
    """The ingredients of a case at a pace of ``dot`` seconds per dot."""

    def __init__(self, case, dot):
        self.case = case
        self.dot = dot
        self.strategy = case.get("strategy")
        self.latency = case.get("latency", 0) * dot

    def tasks(self, *, failing):
        """Return the workload, with new IDs."""
        tasks = []
        for cost, delay, key, priority, failures in TASKS:
            kind = self._kind(failures) if failing else "dots"
            body = json.dumps({"task": kind, "cost": cost, "failures": failures}).encode()
            task_class = "long" if cost >= LONG_FROM else "short"
            tasks.append(
                Task(fresh_id(), body, cost, kind, JSON, delay * self.dot, key, task_class, priority)
            )
        return tasks

    def _kind(self, failures):
        always_fails = failures == "all" or factors.worker_kind(self.case) != "threads"
        if not failures or (always_fails and self.case.get("on_error") == "requeue"):
            return "dots"
        return "exotic" if failures == "all" else "flaky"

    def default_workers(self):
        """Return the size of the comparison's team. Polling workers don't share a queue, because they would tie."""
        if "reserved" in self.case:
            return 3
        has_own_queues = self.strategy in (*factors.QUEUE_PER_WORKER, "reserved-workers", "dedicated queues")
        return 1 if factors.polls(self.case) and not has_own_queues else 2

    def speeds(self):
        return self.case.get("speeds", (1.0,) * self.case.get("workers", self.default_workers()))

    def queues(self):
        """Return the queues that tasks are published to."""
        if self.strategy in factors.QUEUE_PER_WORKER:
            return [f"tasks.{worker + 1}" for worker in range(len(self.speeds()))]
        if self.strategy == "reserved-workers":
            return ["long", "not long"] if "reserved_for" in self.case else ["short", "long"]
        if self.strategy == "queue-per-customer":
            return ["tasks.ann", "tasks.bob", "tasks.eve"]
        return ["vip", "others"] if self.strategy in factors.OWN_ROUTING else ["tasks"]

    def queues_of(self, worker):
        queues = self.queues()
        if self.strategy in factors.QUEUE_PER_WORKER:
            return [queues[worker]]
        if self.strategy in ("reserved-workers", "dedicated queues"):
            return queues[:1] if worker < self.case.get("reserved", 1) else queues[1:]
        return queues

    def dead_queue(self):
        """Return the queue for dead letters. Where every queue gets tasks, that's the last worker's queue."""
        return self.queues()[-1] if self.strategy in factors.QUEUE_PER_WORKER else "dead"

    def extra_queues(self):
        is_needed = "dead_letter_queue" in self.case or "x-dead-letter-routing-key" in self.case
        return ["dead"] if is_needed and self.dead_queue() == "dead" else []

    def queue_arguments(self, queue):
        if queue not in self.queues():
            return {}
        arguments = self._values_of(factors.QUEUE_ARGUMENTS)
        for name in arguments.keys() & factors.IN_MILLISECONDS:
            arguments[name] = round(arguments[name] * self.dot * 1000)
        if "x-dead-letter-routing-key" in arguments:
            arguments["x-dead-letter-routing-key"] = self.dead_queue()
            if queue == self.dead_queue():
                del arguments["x-dead-letter-routing-key"], arguments["x-dead-letter-exchange"]
        return arguments

    def team_fields(self):
        """Return the worker settings that the strategy has as fields."""
        fields = {}
        # Without a limit, no task would ever wait in a queue.
        needs_backlog = any(factor in self.case for factor in factors.ABOUT_BACKLOGS)
        if factors.polls(self.case) or self.case.get("ack") == "automatic":
            fields["prefetch"] = None
        elif needs_backlog or "concurrency" in self.case:
            fields["prefetch"] = DEFAULT_PREFETCH
        if self.case.get("via", "field") == "field":
            fields |= self._values_of(factors.TEAM_SETTINGS)
        return fields

    def overrides(self, worker):
        """Return the settings that ``settings_for`` adds for this worker."""
        case = self.case
        queue = self.queues_of(worker)[0]
        settings = self._values_of(["dead_letters"])
        via = case.get("via", "field")
        if via == "settings_for" or (via != "field" and worker == 0):
            settings |= self._values_of(factors.TEAM_SETTINGS)
        if worker == 0:
            settings |= self._values_of(["speed", "crash_in", "crash_when"])
        if worker == len(self.speeds()) - 1:
            settings |= self._values_of(["priority"])
            if "seconds_per_dot" in case:
                settings["seconds_per_dot"] = case["seconds_per_dot"] * self.dot
            if "queue_settings" in case:
                settings["queue_settings"] = {queue: {case["queue_settings"]: 4}}
        if "poll_interval" in case:
            settings["poll_interval"] = case["poll_interval"] * self.dot
        if "handlers" in case:
            settings["handlers"] = {**HANDLERS, "exotic": HANDLERS["dots"]}
        if "retries" in case:
            delays = tuple(delay * self.dot for delay in case["retries"])
            settings["retries"] = Retries(queue, delays, RETRY_LIMIT)
        if "dead_letter_queue" in case and queue != self.dead_queue():
            settings["dead_letter_queue"] = self.dead_queue()
        return settings

    def command(self, prefetch, queue, *, own):
        """Return the words that start a worker. A strategy's ``own`` command is faster than the comparison's."""
        dot = 0.6 * self.dot if own else self.dot
        return [sys.executable, str(PROGRAM), str(dot), str(prefetch), queue]

    def _values_of(self, names):
        return {name: self.case[name] for name in names if name in self.case}
