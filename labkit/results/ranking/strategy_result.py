"""Measure how one strategy did a workload."""

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, fields, replace
from functools import cached_property
from operator import attrgetter
from typing import Any

from labkit.ledger import Kind, Outcome
from labkit.ledger.lab_actions import Action
from labkit.ledger.routing import DROPPING_SETTINGS
from labkit.results.explanation.account import ending_of
from labkit.results.one_run.run import Run
from labkit.results.run_facts import cost
from labkit.results.run_facts.facts import RunFacts
from labkit.results.run_facts.task_measures import Waits
from labkit.tasks import Task
from labkit.tasks.schedule import Schedule, slot_speeds

TIMING_ERROR = 0.01  # share of a time by which clocks and sleeps may be wrong
MIN_MEASURABLE = 0.01  # seconds: shorter tasks measure this machine and not the strategy


@dataclass(frozen=True)
class Result:
    """The measurements for one strategy in a comparison.

    Times are in seconds on the clock, so multiply them by any speed-up to get the workload's own. The clock
    starts once there is both a task and a connected worker, or a task and an autoscaler.

    All times come from the workers' own records. A wait includes any time in the worker's buffer, and ends with the
    first attempt. If your own program holds several tasks at a time, its waits are unknown.
    In ``spread``, each worker counts only for the time that it was there, and a pool is as
    busy as its average slot.

    Attributes:
        name: The strategy's name.
        settings: The strategy's settings, in the form that ``Strategy(**settings)`` accepts.
        run: The run that these measurements come from.
        makespan: The total time, until the last task finished.
        greedy: The calculated total time if each task went to the first free worker, or the first free slot.
        bound: A calculated lower bound on the total time, which no schedule can beat.
        waiting_median: The median wait, from when a task was published until a worker started it.
        waiting_95: The 95th percentile of that wait.
        spread: Jain's fairness index of how busy each worker was while it was connected. It is 1 if all were equally
            busy, and 1/n if all but one of n workers sat idle.
        throughput: The number of tasks finished per second.
        published: The number of tasks that were published.
        done: The number of tasks that were finished.
        redelivered: The number of deliveries that had the ``redelivered`` flag.
        done_twice: The number of tasks that were finished more than once.
        lost: The number of tasks that were lost.
        workers: The number of workers. With an autoscaler, workers that reuse a name count as one.
        arrives: True if the tasks arrived over time instead of all at once.
        bursts: For each burst, the time from its first task until its last task finished.
        too_short: The number of tasks that were too short to time reliably.
        unpublished: The number of tasks that the producer never published.
    """

    name: str
    settings: Mapping[str, Any]
    run: Run
    makespan: float
    greedy: float
    bound: float
    waiting_median: float
    waiting_95: float
    spread: float
    throughput: float
    published: int
    done: int
    redelivered: int
    done_twice: int
    lost: int
    workers: int = 0
    arrives: bool = False
    bursts: tuple[float, ...] = ()
    too_short: int = 0
    unpublished: int = 0

    @classmethod
    def from_run(cls, run: Run) -> Result:
        """Measure any run, such as a saved one. A run from a comparison gets the same result as it had there.

        If the run wasn't part of a comparison, the result has no ``settings``, and its ``greedy`` and ``bound`` are 0.
        """
        facts = run.facts
        waits = facts.times.waits()
        result = cls(
            name=run.name,
            settings=dict(facts.conditions.strategy),
            run=run,
            makespan=facts.times.total,
            greedy=0.0,
            bound=0.0,
            waiting_median=waits.median,
            waiting_95=waits.p95,
            spread=facts.spread,
            throughput=facts.throughput,
            published=facts.counts.published,
            unpublished=facts.counts.unpublished,
            done=facts.counts.done,
            redelivered=facts.redelivered,
            done_twice=facts.counts.done_twice,
            lost=facts.counts.lost,
            workers=len(facts.workers),
            arrives=any(task.delay for task in facts.tasks),
            bursts=facts.times.bursts,
        )
        # The ideal times assume a fixed team.
        if not facts.conditions.speeds or facts.scaling is not None:
            return result
        pace = facts.conditions.pace
        # A worker with a pace of its own counts as faster or slower.
        factors = {
            setup.name: pace / setup.seconds_per_dot
            for setup in facts.conditions.team
            if setup.seconds_per_dot
        }
        speeds = [speed * factors.get(name, 1) for name, speed in facts.conditions.speeds.items()]
        slots = [facts.conditions.slots_of(name) for name in facts.conditions.speeds]
        return with_ideal(result, facts.tasks, speeds, pace, slots)

    def __repr__(self) -> str:
        return f"<Result {self.name!r}: {ending_of(self.facts).counts_text()}>"

    def __getstate__(self) -> dict[str, Any]:
        """Leave the cached measures out of a pickle or a copy."""
        return {field.name: getattr(self, field.name) for field in fields(self)}

    def is_among(self, results: Iterable[Result]) -> bool:
        """Return True if this exact object is in ``results``, even if others have the same name and numbers."""
        return any(self is result for result in results)

    @property
    def total(self) -> int:
        """The number of tasks, including those that were never published."""
        return self.published + self.unpublished

    @property
    def slots(self) -> int:
        """The number of tasks that all workers together could process at the same time."""
        conditions = self.facts.conditions
        names = self.facts.workers if self.facts.scaling else conditions.speeds or self.facts.workers
        return self.workers + sum(conditions.slots_of(name) - 1 for name in names)

    @property
    def worker_seconds(self) -> float:
        """The time for which workers were running during the run, busy or not, summed over all workers.

        A worker that an autoscaler adds counts from the moment it is requested until it has exited.
        """
        return self.facts.once(cost.worker_seconds)

    @property
    def peak_workers(self) -> int:
        """The largest number of workers that were running at the same time."""
        return self.facts.once(cost.peak_workers)

    @property
    def interrupted(self) -> int:
        """How many times a task was cut short because its worker was killed or crashed."""
        return len(self.facts.once(cost.interruptions))

    @property
    def missing(self) -> int:
        """The number of tasks that weren't finished, for whatever reason."""
        return self.total - self.done

    @property
    def dead_lettered(self) -> int:
        """The number of tasks that ended up in a dead-letter queue."""
        return self.facts.counts.dead_lettered

    @property
    def failed_attempts(self) -> int:
        """How many times a task failed with an error. One task can count several times."""
        return 0 if self.facts.conditions.simulated else self.facts.failed_attempts

    @cached_property
    def looping(self) -> int:
        """The number of stranded tasks that kept failing and being requeued, until the lab ended the run."""
        if not self.stranded or not any(
            action.what is Action.END_LOOP for action in self.facts.ledger.actions
        ):
            return 0
        ledger = self.facts.ledger
        failures = Counter(event.task_id for event in ledger.events({Kind.FAILED}))
        unfinished = [*ledger.task_ids(Outcome.WAITING), *ledger.task_ids(Outcome.IN_FLIGHT)]
        return sum(failures[task_id] > 1 for task_id in unfinished)

    @property
    def complete(self) -> bool:
        """True if every task was done."""
        return self.done == self.total

    @cached_property
    def sheds_load(self) -> bool:
        """True if some tasks were done, and the rest were lost undelivered from a queue with a length limit or TTL."""
        has_limit = any(self.facts.conditions.any_queue_has(f"x-{name}") for name in DROPPING_SETTINGS)
        if not has_limit or not 0 < self.done < self.total or self.facts.lost_broker:
            return False
        undelivered = self.total - len(self.facts.first_attempts)
        were_held = any(record.lost for record in self.facts.records.values())
        return self.missing == self.lost == undelivered and not were_held

    @property
    def stranded(self) -> int:
        """The number of tasks that were still in a queue, or unacknowledged at a worker, when the run ended."""
        counts = self.facts.counts
        return counts.waiting + counts.in_flight

    @cached_property
    def facts(self) -> RunFacts:
        """The facts of the run, which all of these measurements come from."""
        return self.run.facts

    @property
    def longest_wait(self) -> float:
        """The longest time from when a task was published until a worker started it."""
        return self.facts.times.waits().longest

    @property
    def times_to_finish(self) -> Waits:
        """The median, mean, percentiles and maximum of the time from publishing a task until it finished."""
        return self.facts.times.times_to_finish()

    @cached_property
    def waits_by_class(self) -> dict[str, Waits]:
        """How long the tasks of each class waited. It is empty if the tasks have no classes."""
        return self.facts.waits_by(attrgetter("task_class"))

    @cached_property
    def waits_by_key(self) -> dict[str, Waits]:
        """How long the tasks of each key, such as a customer, waited. It is empty if the tasks have no keys."""
        return self.facts.waits_by(attrgetter("key"))

    @property
    def out_of_order(self) -> int:
        """The number of tasks that finished after a later task with the same key.

        Only a task's first completion counts. A count of zero doesn't prove that a strategy guarantees ordering.
        """
        return len(self.facts.out_of_order)

    @property
    def tasks_per_worker(self) -> dict[str, int]:
        """How many tasks each worker finished, including the workers that finished none."""
        return dict(self.facts.tasks_per_worker)

    @property
    def ratio(self) -> float | None:
        """The total time divided by ``greedy``, or None if the tasks have no cost."""
        return self.makespan / self.greedy if self.greedy else None

    @property
    def bound_ratio(self) -> float | None:
        """The total time divided by ``bound``, or None if the bound doesn't apply.

        The bound doesn't apply if the tasks have no cost, if a fault happened or if some tasks weren't finished.
        It also doesn't apply if the run beat it, which means that a worker sped up during the run.
        """
        # The bound assumes that the team never changes.
        if self.facts.conditions.faults or self.facts.lost_broker:
            return None
        if not self.bound or not self.complete or self.makespan < self.bound * (1 - TIMING_ERROR):
            return None
        return max(1.0, self.makespan / self.bound)


def _slots_of_team(facts: RunFacts, size: int) -> list[int]:
    """Return the slots of the run's first ``size`` workers. Any further workers are taken to be like the last."""
    slots = [facts.conditions.slots_of(name) for name in facts.conditions.in_order(facts.workers)] or [1]
    return (slots + slots[-1:] * size)[:size]


def with_ideal(
    result: Result,
    tasks: Sequence[Task],
    speeds: Sequence[float],
    seconds_per_dot: float,
    slots: Sequence[int] = (),
) -> Result:
    """Return the result with what can be calculated for this workload and team, if the tasks' durations are known.

    ``slots`` has the number of slots of each worker. By default, the run's own workers are assumed.
    """
    result = replace(result, workers=len(speeds), arrives=any(task.delay for task in tasks))
    if not seconds_per_dot:
        return replace(result, greedy=0.0, bound=0.0, too_short=0)
    slots = slots or _slots_of_team(result.facts, len(speeds))
    # A slot counts as a worker of its own.
    ideal = Schedule(tasks, slot_speeds(speeds, slots), seconds_per_dot)
    # Tasks without any work aren't meant to be timed, and neither is work that the network's latency dwarfs.
    limit = 0.0 if result.facts.conditions.latency else MIN_MEASURABLE * max(speeds)
    too_short = sum(0 < task.cost * seconds_per_dot < limit for task in tasks)
    return replace(result, greedy=ideal.greedy(), bound=ideal.lower_bound(), too_short=too_short)
