"""Define the scenarios: workloads, teams and faults that make different strategies win.

Their durations suit the load chart. The management API has no numbers for the first second or two of a run, and it can
miss a load that lasts less than a second. So a strategy runs for at least 10 seconds unless it is several times as fast
as the slowest one, and a race takes about 25 seconds at most.

A strategy that you add can take longer: a single active consumer needs about a minute.
"""

from collections.abc import Callable, Iterable
from dataclasses import dataclass, field, replace
from random import Random
from typing import Literal

from labkit import tasks
from labkit.base import checks
from labkit.compare.failing_tasks import check_shares
from labkit.compare.strategies.strategy import Strategy, checked_strategies
from labkit.compare.strategies.task_attributes import URGENT
from labkit.errors import UsageError
from labkit.experiments.fault_schedule import JOIN, Fault
from labkit.faults import FAIL
from labkit.results.ranking.focus import LONG, SHORT
from labkit.results.ranking.goal import FOCUSES as FOCUSES
from labkit.results.ranking.goal import Focus as Focus
from labkit.tasks import WORKLOADS, Task

SECONDS_PER_DOT = 0.1
# With four workers, the producer's hash and the consistent-hash exchange send each of these accounts to the same
# worker, so the scenarios turn out the same with and without that plugin.
ACCOUNTS = [f"account-{number}" for number in (11, 48, 24, 21, 7, 37, 46, 53, 62, 59, 61, 71)]
ONE_ACCOUNT_PER_WORKER = ["account-21", "account-7", "account-48", "account-11"]


@dataclass(frozen=True)
class Scenario:
    """A situation in which to compare strategies.

    Attributes:
        name: The name used to select the scenario.
        title: The name shown on charts.
        question: A question to think about before running it.
        description: A short description of the workload.
        make_tasks: A function that returns the tasks.
        strategies: The strategies to compare by default. Strings such as ``"prefetch=1"`` are converted.
        focus: What the verdict is about: the total ``"time"``, each task's time to ``"finish"``, the same time by
            ``"class"`` or by ``"key"``, the ``"order"`` of tasks with the same key, or ``"safety"``. An empty string
            leaves the choice to the verdict.
        speeds: The speed of each worker.
        seconds_per_dot: How long one dot takes, in seconds.
        latency: The network delay between the workers and the broker, in seconds each way.
        faults: The faults to inject.
        fail_once: The share of the tasks, from 0 to 1, that fail at their first attempt.
        fail_always: The share of the tasks that fail at every attempt.

    Raises:
        UsageError: An attribute is invalid.
    """

    name: str
    title: str
    question: str
    description: str
    make_tasks: Callable[[], list[Task]]
    strategies: tuple[Strategy, ...]
    focus: Focus | Literal[""] = "time"
    speeds: tuple[float, ...] = (1.0, 1.0, 1.0, 1.0)
    seconds_per_dot: float = SECONDS_PER_DOT
    latency: float = 0.0
    faults: tuple[Fault, ...] = ()
    fail_once: float = field(default=0.0, kw_only=True)
    fail_always: float = field(default=0.0, kw_only=True)

    def __post_init__(self) -> None:
        try:
            if not callable(self.make_tasks):
                raise UsageError("make_tasks must be a function.", do="Put lambda: in front of the tasks.")
            if self.focus:
                checks.one_of("focus", self.focus, FOCUSES)
            if self.strategies:
                object.__setattr__(self, "strategies", tuple(checked_strategies(self.strategies)))
            if not isinstance(self.speeds, Iterable):
                raise checks.refused("speeds", self.speeds, "Pass one speed per worker, such as [1, 0.5].")
            object.__setattr__(self, "speeds", tuple(checks.workers(self.speeds)))
            faults = self.faults if isinstance(self.faults, Iterable) else [self.faults]
            object.__setattr__(self, "faults", tuple(faults))
            check_shares(self.fail_once, self.fail_always)
        except UsageError as error:
            what = f"The scenario {self.name!r} is invalid: {error.what}"
            advice = error.do
            if error.field == "strategies":
                advice += " Pass a strategy of your own as an object, such as VipLane(prefetch=1)."
            raise UsageError(what, do=advice, field=error.field) from error

    def tasks(self) -> list[Task]:
        """Return the scenario's tasks, with new IDs. Raises UsageError if ``make_tasks`` returns none."""
        items = self.make_tasks()
        workload = [] if items is None else tasks.workload(items)
        if not workload:
            raise UsageError("make_tasks returned no tasks.", do="Return a list of tasks.", field="workload")
        return workload

    def register(self, name: str) -> None:
        """Make the scenario available under this name, in ``Lab.compare`` and in the playground.

        Raises:
            UsageError: The name belongs to a built-in workload, or to a built-in scenario other than ``"autoscale"``
                and ``"retries"``, which yours replaces.
        """
        if checks.text("A scenario's name", name) in RESERVED_NAMES:
            raise UsageError(
                f"The name {name!r} belongs to a built-in scenario or workload.", do="Rename your scenario."
            )
        if is_built_in(name):
            # A course's scenarios keep the order in which they were registered.
            del SCENARIOS[name]
        SCENARIOS[name] = replace(self, name=name)


def _task(seconds: float, *, key: str, task_class: str = "", priority: int = 0, delay: float = 0.0) -> Task:
    cost = round(seconds / SECONDS_PER_DOT, 6)
    return tasks.timed(cost, key=key, task_class=task_class, priority=priority, delay=delay)


def _account(number: int) -> str:
    """Return one of four accounts in turn, so that strategies that route by key can run in every scenario."""
    return ONE_ACCOUNT_PER_WORKER[number % 4]


def _uneven() -> list[Task]:
    pair = ((3.0, LONG), (1.0, SHORT))
    return [
        _task(seconds, key=_account(number), task_class=task_class)
        for number, (seconds, task_class) in enumerate(pair * 12)
    ]


def _steady_stream() -> list[Task]:
    # A channel reports one second after a delivery wakes it up, so the API could miss every shorter task.
    return [_task(1.2, key=_account(number), delay=0.6 if number else 0.0) for number in range(18)]


def _tiny() -> list[Task]:
    return [_task(0.02, key=_account(number)) for number in range(560)]


def _short_behind_long() -> list[Task]:
    # Three accounts: with four, a queue per customer would happen to leave one worker free for the short tasks.
    reports = [_task(4.0, key=_account(number % 3), task_class=LONG) for number in range(12)]
    # One second after an email arrives, when its channel reports, a reserved worker is in the middle of a later one.
    emails = [
        _task(0.2, key=_account(number % 3), task_class=SHORT, priority=URGENT, delay=0.3)
        for number in range(40)
    ]
    return reports + emails


def _flood() -> list[Task]:
    flood = [_task(0.25, key="Megastore") for _ in range(200)]
    others = [_task(0.25, key=customer, delay=0.5) for customer in ("Bakery", "Florist") * 10]
    return flood + others


def _account_updates() -> list[Task]:
    # With this seed, 40 tasks belong to the first account, and hashing leaves each worker about 3 s of work or more.
    random = Random(2436)
    accounts = random.choices(ACCOUNTS, weights=[5.5] + [1] * 11, k=120)
    return [_task(random.randint(1, 10) * 0.03, key=account) for account in accounts]


def _backlog() -> list[Task]:
    return [_task(1.4, key=_account(number)) for number in range(40)]


def _few_long() -> list[Task]:
    # The gaps keep events at different workers well apart, so no race between two acks decides who gets a task.
    # Twenty tasks are enough for a p95, which, unlike an average, shows the long tasks that a busy worker reserves.
    workload = []
    for number in range(20):
        seconds, task_class = (8.0, LONG) if number in (0, 2, 4, 6) else (1.0, SHORT)
        delay = 0.2 if number else 0.0
        workload.append(_task(seconds, key=_account(number), task_class=task_class, delay=delay))
    return workload


def _busy_stream() -> list[Task]:
    random = Random(1)
    return [
        _task(random.randint(5, 15) * 0.01, key=_account(number), delay=0.03 if number else 0.0)
        for number in range(450)
    ]


def _holding(name: str, **settings: str) -> Strategy:
    """Return a strategy without its prefetch limit, because the load chart shows only what a worker holds."""
    strategy = Strategy.named(name, **settings)
    return replace(strategy, prefetch=None, name=strategy.label)


def _celery(name: str, *, multiplier: int, acks_late: bool = False) -> Strategy:
    """Return the strategy of ``celery worker --concurrency 2`` with this prefetch multiplier."""
    slots = 2
    return Strategy(
        name=name, concurrency=slots, prefetch=multiplier * slots, ack_when="after" if acks_late else "before"
    )


def _scaled(name: str, metric: str, prefetch: int | None) -> Strategy:
    return Strategy.named("autoscale", name=name, metric=metric, prefetch=prefetch, max_workers=5, grace=0.5)


def _small_batch() -> list[Task]:
    # One worker needs 24 s for all of them, and a task outlasts the API's delay, the cooldown and the grace period.
    # With more tasks than workers, a scaler that counts them all removes only workers that have finished.
    return [_task(4.0, key=_account(number)) for number in range(6)]


def _orders() -> list[Task]:
    # The workers are idle half of the time, so they have room for the retries.
    return [_task(0.4, key=_account(number), delay=0.2 if number else 0.0) for number in range(50)]


def _retrying(name: str, *delays: float) -> Strategy:
    return Strategy(name=name, prefetch=1, on_error="retry", retry_delays=delays)


def _strategies(*texts: str) -> tuple[Strategy, ...]:
    return tuple(map(Strategy.parse, texts))


#: The available scenarios, by name. Add your own with ``Scenario.register``.
SCENARIOS: dict[str, Scenario] = {
    scenario.name: scenario
    for scenario in (
        Scenario(
            "uneven",
            "Uneven tasks",
            "Every worker gets the same number of tasks. Does every worker get the same amount of work?",
            "4 workers share 24 tasks that arrive all at once and alternate between 3 s and 1 s.",
            _uneven,
            _strategies("round-robin", "prefetch=4", "prefetch"),
        ),
        Scenario(
            "slow-worker",
            "A slow worker",
            "Three workers could keep up on their own. Can a fourth, slower one make things worse?",
            "4 workers share 18 tasks of 1.2 s each, which arrive 0.6 s apart. One worker is four times slower.",
            _steady_stream,
            _strategies("round-robin", "prefetch", "consumer-priorities"),
            speeds=(1.0, 1.0, 1.0, 0.25),
        ),
        Scenario(
            "latency",
            "Tiny tasks with network latency",
            "Is a prefetch count of 1 still the best choice when the broker is far away?",
            "4 workers share a backlog of 560 tasks of 20 ms each. A round trip to the broker takes 100 ms.",
            _tiny,
            _strategies("prefetch", "prefetch=5", "prefetch=20", "polling"),
            latency=0.05,
        ),
        Scenario(
            "short-behind-long",
            "Short tasks behind long ones",
            "How long does a 0.2 s task wait while every worker is busy with a long one?",
            "4 workers start on a backlog of 12 long tasks (4 s). Then 40 short tasks (0.2 s) arrive, one every 0.3 s.",
            _short_behind_long,
            _strategies("round-robin", "prefetch", "priority-queue", "reserved-workers"),
            focus="class",
        ),
        Scenario(
            "flood",
            "A customer floods the queue",
            "How do you stop one customer from starving the rest?",
            "One customer floods 4 workers with 200 tasks of 0.25 s each. Two other customers each publish a task"
            " every second.",
            _flood,
            _strategies("prefetch", "queue-per-customer"),
            focus="key",
        ),
        Scenario(
            "order",
            "Order per account",
            "Each account's updates must be applied in order. How many workers can you still keep busy?",
            "4 workers share a backlog of 120 tasks (30 to 300 ms) for 12 accounts. One account has a third of the"
            " tasks.",
            _account_updates,
            _strategies("prefetch", "single-active-consumer", "queue-per-worker"),
            focus="order",
        ),
        Scenario(
            "crash",
            "A worker crashes",
            "What happens to the tasks meant for a worker that crashes?",
            "4 workers share a backlog of 40 tasks of 1.4 s each. After 5 s, worker-1 is killed.",
            _backlog,
            _strategies("round-robin,ack=automatic", "round-robin", "prefetch", "queue-per-worker"),
            focus="safety",
            faults=(Fault("crash", "worker-1", after=5.0),),
        ),
        Scenario(
            "join",
            "A worker joins",
            "You add a worker to clear a backlog. Does it get anything to do?",
            "3 workers share a backlog of 40 tasks of 1.4 s each. After 3 s, a fourth worker joins.",
            _backlog,
            _strategies("round-robin", "prefetch=12", "prefetch"),
            speeds=(1.0, 1.0, 1.0),
            faults=(Fault(JOIN, after=3.0),),
        ),
        Scenario(
            "pool",
            "Celery's worker pools",
            "With Celery's defaults, one worker sits on tasks while another is idle. Which settings fix that?",
            "2 workers share 20 tasks (four of 8 s, the rest 1 s), one every 0.2 s. A Celery worker has 2 slots.",
            _few_long,
            (
                _celery("Celery defaults", multiplier=4),
                _celery("multiplier 1", multiplier=1),
                _celery("multiplier 1 with acks_late", multiplier=1, acks_late=True),
            ),
            speeds=(1.0, 1.0),
        ),
        Scenario(
            "herd",
            "Routing by stale loads",
            "The producer asks the management API which queue is the shortest. Can that be worse than guessing?",
            "4 workers share 450 tasks (50 to 150 ms), one every 30 ms. Each has its own queue and no prefetch limit.",
            _busy_stream,
            (_holding("shortest-queue", loads="api"), _holding("random"), _holding("shortest-queue")),
            focus="finish",
        ),
        Scenario(
            "autoscale",
            "Autoscaling by queue length",
            "Should a scaler count only the ready messages, or the total? Does the prefetch count matter?",
            "A scaler runs 1 to 5 workers for a backlog of 6 tasks of 4 s each. A removed worker gets 0.5 s to finish.",
            _small_batch,
            (
                _scaled("ready, no prefetch limit", "ready", None),
                _scaled("total, no prefetch limit", "total", None),
                _scaled("ready, prefetch 1", "ready", 1),
                _scaled("total, prefetch 1", "total", 1),
            ),
        ),
        Scenario(
            "retries",
            "Retries during an outage",
            "The database is down for two seconds. How long should a failed task wait before you try again?",
            "4 workers share 50 tasks of 0.4 s each, one every 0.2 s. After 2 s, every attempt fails for 2 s.",
            _orders,
            (
                _retrying("two quick retries", 0.1, 0.1),
                _retrying("one retry after 6 s", 6),
                _retrying("exponential backoff", 0.5, 1, 2),
            ),
            focus="finish",
            faults=(Fault(FAIL, after=2.0, seconds=2.0),),
        ),
    )
}
BUILT_IN_SCENARIOS = dict(SCENARIOS)
# Lessons rely on the built-in scenarios, and the playground lists scenarios and other workloads in one menu.
# Courses written for earlier releases may have their own "autoscale" or "retries".
RESERVED_NAMES = frozenset([*SCENARIOS, *WORKLOADS, "costs", "your file", "own"]) - {"autoscale", "retries"}


def is_built_in(name: str) -> bool:
    """Return True if this name selects one of the lab's own scenarios."""
    return name in BUILT_IN_SCENARIOS and SCENARIOS.get(name) is BUILT_IN_SCENARIOS[name]


def scenario_of(scenario: Scenario | str) -> Scenario:
    """Return the scenario, or the one with this name. Raises UsageError if there is none."""
    if isinstance(scenario, Scenario):
        return scenario
    return SCENARIOS[checks.one_of("scenario", scenario, SCENARIOS)]
