"""Spoilers for lesson 05b: its outcomes, explanations and self-checks, which the notebook's folded cells call."""

import math
from statistics import fmean

from labkit import lesson
from labkit.base.words import duration, listed, plural
from labkit.compare import Study
from labkit.exercises import lesson_05b
from labkit.lab import Lab
from labkit.lesson import Prediction
from labkit.lesson.claims import Timed
from labkit.plan import StrategyPlan
from labkit.results.comparisons.comparison import Comparison
from labkit.results.one_run.run import Run
from labkit.tasks.task import Task


def reveal_short(lab: Lab, prediction: Prediction, comparison: Comparison) -> None:
    """Show the outcome for “Why do short tasks wait behind long ones?”"""
    waits = {result.name: result.waits_by_class["short"].median for result in comparison}
    baseline = waits[comparison[0].name]
    typical_waits = [f"{duration(wait)} with “{name}”" for name, wait in waits.items()]
    prediction.reveal(
        {(name, "the wait is"): lesson_05b.compared(waits[name], baseline) for name in list(waits)[1:]},
        "With or without a prefetch limit, a plain queue is first in, first out, so all the reports go"
        " ahead of the emails. A priority lets an email jump the queue, but it still has to wait for a"
        " worker to finish a report. A reserved worker never starts a report, so it's free when an email"
        " arrives.",
        measured=f"A typical email waited {listed(typical_waits)}.",
        restated=None,
    )
    overtaking = [lesson_05b.overtaking(run, "task_class", "long") for run in comparison.runs]
    lesson.claims(
        lab,
        {
            "with a plain queue, the emails waited behind the reports": Timed((overtaking[:2], [0, 0])),
            "with a priority queue, emails jumped ahead of the reports": Timed(overtaking[2] > 0),
            "with a reserved worker, emails jumped ahead of the reports": Timed(overtaking[3] > 0),
            "every task was done": all(result.done == 52 for result in comparison),
        },
    )


def reveal_flood(lab: Lab, prediction: Prediction, comparison: Comparison) -> None:
    """Show the outcome for “How do I stop one customer from starving the rest?”"""
    shared = comparison[0]
    separate = comparison[-1]
    wait_before = shared.waits_by_key["Bakery"].median
    wait_after = separate.waits_by_key["Bakery"].median
    prediction.reveal(
        {
            ("Bakery's typical wait", "with a queue per customer"): lesson_05b.compared(
                wait_after, wait_before
            ),
            ("the total time", "with a queue per customer"): lesson_05b.compared(
                separate.makespan, shared.makespan
            ),
        },
        "Prefetch applies per consumer, and each worker has one consumer per queue, so Bakery's task is"
        " delivered no matter how long Megastore's queue is. No worker is reserved, so when the small"
        " customers have no tasks, all the workers serve Megastore.",
        measured=f"Bakery's typical wait was {wait_before:.2f} s with “{shared.name}” and {wait_after:.2f} s with"
        f" “{separate.name}”. The total times were {duration(shared.makespan)} and {duration(separate.makespan)}.",
        restated=None,
    )
    overtaking = [lesson_05b.overtaking(run, "key", "Megastore") for run in comparison.runs]
    lesson.claims(
        lab,
        {
            "with one queue, the small customers' tasks waited behind the backlog": Timed((overtaking[0], 0)),
            "with a queue per customer, their tasks jumped ahead of the backlog": Timed(overtaking[-1] > 0),
            "every worker served Megastore": Timed(
                (lesson_05b.workers_per_key(separate.run)["Megastore"], 4)
            ),
            "every task was done": all(result.done == 220 for result in comparison),
        },
    )


def reveal_order(lab: Lab, prediction: Prediction, comparison: Comparison) -> None:
    """Show the outcome for “How do I keep each account's tasks in order?”"""
    prediction.reveal(
        {(result.name, "the order is"): "broken" if result.out_of_order else "kept" for result in comparison},
        "RabbitMQ delivers in order, but when two workers have updates for the same account, the later"
        " update can finish first. Order is guaranteed only if a single worker handles the whole account. With a"
        " single active consumer, the same worker handles every account, so you're limited to the speed"
        " of one worker. Hashing assigns each account to a worker, so several workers can run in"
        " parallel. A hash ignores the load, though, so some workers get more tasks than others.",
        restated="Did each account's tasks finish in the order they were published?",
    )
    shared, single, hashed = comparison
    lesson.claims(
        lab,
        {
            "with a shared queue, an account's updates went to several workers": (
                Timed(max(lesson_05b.workers_per_key(shared.run).values()) > 1)
            ),
            "the single active consumer processed all 120 updates": (
                max(len(single.run.ledger.finished_by(name)) for name in single.run.workers),
                120,
            ),
            "with hashing, each account had one worker": (
                set(lesson_05b.workers_per_key(hashed.run).values()),
                {1},
            ),
            "both strategies preserved the order": ((single.out_of_order, hashed.out_of_order), (0, 0)),
        },
    )


def ask_ui_question(lab: Lab) -> None:
    """Ask the question that only the management UI can answer."""
    lesson.look(
        lab,
        "Expand Consumers. What's the Activity status of the two workers that get no tasks?",
        at="queues",
        queue="updates",
        answer=lambda: "waiting",
        why="The remaining worker's status is “single active.” If a queue has a backlog and idle workers,"
        " look for this status, or for SAC among the queue's features.",
    )


def reveal_tiny(lab: Lab, prediction: Prediction, comparison: Comparison) -> None:
    """Show the outcome for “Tiny tasks and a distant broker”."""
    facts = comparison[0].facts
    round_trip = 2 * facts.conditions.latency
    work = fmean(task.cost for task in facts.tasks) * facts.conditions.seconds_per_dot
    round_trips = len(facts.tasks) // len(facts.workers)
    prediction.reveal(
        max(comparison, key=lambda result: result.makespan).name,
        "With a prefetch of 1, a worker sits idle after every task while its ack travels to RabbitMQ and"
        " the next task comes back. Set the prefetch count to the number of tasks a worker can process in"
        " one round trip, plus one.",
        measured=f"A task takes {duration(work)} on average, and a round trip takes {duration(round_trip)},"
        f" so a worker needs a prefetch of about {math.ceil(round(round_trip / work, 3)) + 1} to stay busy.",
        restated=None,
    )
    lesson.claims(
        lab,
        {
            f"with a prefetch of 1, each worker had to wait for about {round_trips} round trips": (
                comparison[0].makespan >= round_trips * round_trip
            ),
            "every task was done": all(result.done == 560 for result in comparison),
        },
    )


def reveal_urgent(lab: Lab, prediction: Prediction, delivered: list[str], emails: dict[str, int]) -> None:
    """Show the outcome for “A priority queue in plain pika”."""
    prediction.reveal(
        ", ".join(delivered[:3]),
        "Messages with a higher priority are delivered first, and messages with the same priority are"
        " delivered in the order they were published. If urgent emails never stop coming, the newsletters"
        " wait forever. When that's a risk, two queues with their own workers are safer.",
        restated="Which emails were delivered first?",
    )
    by_priority = sorted(emails, key=lambda email: emails[email], reverse=True)
    lesson.claims(lab, {"the emails were delivered by priority, then by age": (delivered, by_priority)})


def reveal_unlimited(lab: Lab, prediction: Prediction, comparison: Comparison) -> None:
    """Show the outcome for “Priorities without a prefetch limit”."""
    orders = [lesson_05b.start_order(run, "task_class") for run in comparison.runs]
    positions = [order.index("reset") + 1 for order in orders]
    count = len(orders[-1])
    places = [
        f"number {position} with “{run.name}”"
        for position, run in zip(positions, comparison.runs, strict=True)
    ]
    words = {1: "first", 2: "second", count: "last"}
    prediction.reveal(
        words.get(positions[-1], f"number {positions[-1]} of {count}"),
        "A priority reorders only the messages that are still in the queue. Without a limit, RabbitMQ had"
        " already delivered every newsletter, and the worker goes through its buffer in order. Keep the"
        " prefetch low on a priority queue.",
        measured=f"Out of {count} tasks, the password reset was {listed(places)}.",
        restated=None,
    )
    lesson.claims(
        lab,
        {
            "with a prefetch of 1, the password reset jumped ahead of some newsletters": Timed(
                positions[0] < count
            ),
            "without a limit, the password reset came last": (positions[-1], count),
        },
    )


def reveal_several(lab: Lab, prediction: Prediction, ready: dict[str, int]) -> None:
    """Show the outcome for “One worker, several queues”."""
    received = lab.ledger.counts().published - sum(ready.values())
    prediction.reveal(
        str(received),
        "The prefetch count applies to each consumer, and this worker has two consumers. With a queue per"
        " customer, a worker can therefore hold one task from every customer. global_qos=True used to"
        " apply one limit to the whole channel, but RabbitMQ 4.3 ignores that option.",
        restated="How many tasks did the worker receive?",
    )
    lesson.claims(lab, {"the worker received one task from each queue": (list(ready.values()), [2, 2])})


def reveal_address(lab: Lab, prediction: Prediction, runs: list[Run]) -> None:
    """Show the outcome for “Two address changes and two workers”."""
    last = {run.name: lesson_05b.acknowledged_last(run) for run in runs}
    prediction.reveal(
        {(name, "saved last"): f"change {number}" for name, number in last.items()},
        "On the ordinary queue, both workers were saving at the same time. The slower, older change"
        " finished last and overwrote the new address. With a single active consumer, one worker saved"
        " both changes in order. The worker's code is the same; only the queue differs.",
        restated="Which address ended up in the database?",
    )
    lesson.claims(
        lab,
        {
            "on the ordinary queue, each worker got one change": (
                [len(runs[0].ledger.delivered_to(name)) for name in runs[0].workers],
                [1, 1],
            ),
            "the single active consumer saved change 2 last": (last[runs[-1].name], "2"),
        },
    )


def reveal_crash(lab: Lab, prediction: Prediction, comparison: Comparison, updates: list[Task]) -> None:
    """Show the outcome for “What a crash does to ordered queues”."""
    prediction.reveal(
        {(result.name, "the tasks"): lesson_05b.fate_of_tasks(result.run) for result in comparison},
        "RabbitMQ requeued the active consumer's task and made the next consumer active. With a queue per"
        " worker, nobody else is subscribed to the crashed worker's queue, so the tasks wait there until"
        " that worker comes back. You can combine the two strategies: give every queue a single active"
        " consumer, and subscribe a standby worker to each queue.",
        restated="What happens to the tasks?",
    )
    single, hashed = comparison
    lesson.claims(
        lab,
        {
            "with a single active consumer, the second worker took over": all(
                single.run.ledger.delivered_to(name) for name in single.run.workers
            ),
            "with a single active consumer, every task was done": (single.done, len(updates)),
            "tasks were left in the crashed worker's queue": hashed.done < len(updates),
            "nothing was lost": ((single.lost, hashed.lost), (0, 0)),
        },
    )


def reveal_consumers(lab: Lab, prediction: Prediction, comparison: Comparison, stream: list[Task]) -> None:
    """Show the outcome for “Consumer priorities”."""
    counts = {run.name: len(run.ledger.delivered_to("Ada")) for run in comparison.runs}
    prediction.reveal(
        {(name, "Ada gets"): "some" if count else "none" for name, count in counts.items()},
        "With a prefetch of 1 and no priorities, idle workers take turns, so Ada gets tasks while a"
        " faster worker is idle. With priorities, she gets a task only if Ben and Cleo are both busy."
        " When there's a backlog, both of them are always busy, so priorities make no difference. Set"
        " delay=0 to see for yourself.",
        restated="Does Ada get any tasks?",
    )
    first_to_ada = [stream[0].id in run.ledger.delivered_to("Ada") for run in comparison.runs]
    lesson.claims(
        lab,
        {
            "Ada got the first task only when there were no priorities": Timed((first_to_ada, [True, False])),
            "every task was done": all(result.done == 12 for result in comparison),
        },
    )


def reveal_polling(lab: Lab, prediction: Prediction, comparison: Comparison) -> None:
    """Show the outcome for “Polling with basic_get”."""
    waits = [result.waits_by_class["email"].median for result in comparison]
    prediction.reveal(
        lesson_05b.compared(waits[-1], waits[0]),
        "A task that arrives while the worker sleeps has to wait for the next poll. A shorter interval"
        " means more empty requests, and every task still costs a round trip. Polling is fine for tests"
        " and for scripts that drain a queue and exit, but workers should subscribe.",
        measured=f"A typical task waited {duration(waits[0])} with “{comparison[0].name}” and {duration(waits[-1])}"
        f" with “{comparison[-1].name}”.",
        restated=None,
    )
    lesson.claims(
        lab,
        {
            "some tasks waited for the next poll": Timed(comparison[-1].waits_by_class["email"].p95 > 0.2),
            "every task was done": all(result.done == 10 for result in comparison),
        },
    )


def reveal_herd(lab: Lab, prediction: Prediction, comparison: Comparison) -> None:
    """Show the outcome for “Why not send each task to the shortest queue?”"""
    averages = [(result.name, fmean(result.facts.times.took.values())) for result in comparison]
    (_, baseline), *others = averages
    outcomes = {(name, "the time is"): lesson_05b.compared(seconds, baseline) for name, seconds in others}
    times = [f"{duration(seconds)} with “{name}”" for name, seconds in averages]
    prediction.reveal(
        outcomes,
        "With an exact count, the shortest queue usually has a free worker. But the management API's numbers"
        " change only about once per second. Until they do, the producer keeps publishing to the queue that used"
        " to be the shortest, and buries its worker while the others run out of work. Random choices ignore the"
        " numbers, so they can't be misled.",
        measured=f"On average, a task took {listed(times)}, from publishing to finishing.",
        restated=None,
    )
    lesson.claims(
        lab,
        {
            "exact loads beat random choices": Timed(averages[1][1] < baseline),
            "the API's loads did worse than random choices": Timed(averages[-1][1] > baseline),
            "every task was done": all(result.done == result.total for result in comparison),
        },
    )


def reveal_curves(lab: Lab, prediction: Prediction, curves: Study) -> None:
    """Show the outcome for “When does fair dispatch start to matter?”"""
    waits = [
        point.estimates["waiting_mean_seconds"].mean
        for points in curves.points
        for point in points
        if point.strategy == "round-robin"
    ]
    growth = waits[-1] / waits[0] if waits and waits[0] else 1.0
    outcome = (
        "it grows more than tenfold"
        if growth > 10
        else "it roughly triples"
        if growth > 2
        else "it stays the same"
    )
    prediction.reveal(
        outcome,
        "When the workers are mostly idle, a task rarely finds its worker busy, so the strategy hardly matters."
        " The closer they get to being always busy, the longer it takes them to catch up after a few tasks"
        " arrive together. Every strategy's waits then soar, but they soar later if no worker is left idle while"
        " a task waits for another.",
        measured=f"{curves.headline}.",
        restated=None,
        explanation=" ".join([curves.description, *curves.caveats]),
    )
    winners = [point.strategy for point in curves.points[-1] if point.wins]
    lesson.claims(
        lab,
        {
            "round-robin's wait grew more than tenfold": growth > 10,
            "prefetch 1 won at the highest utilization": (winners, ["prefetch 1"]),
        },
    )


def check_own(lab: Lab, comparison: Comparison) -> None:
    """Check the results for “Define your own strategy”."""
    overtaking = lesson_05b.overtaking(comparison.runs[-1], "key", "Megastore")
    lesson.claims(lab, {"the small customers' tasks jumped ahead of the backlog": Timed(overtaking > 0)})


def reveal_history(lab: Lab, prediction: Prediction, result: StrategyPlan) -> None:
    """Show the outcome for “Which strategy suits my workload?”"""
    needed = {option.strategy.label: option.fewest_workers for option in result.options}
    fair = needed.get("prefetch 1")
    prioritized = needed.get("priority queue")
    if fair is None or prioritized is None:
        outcome = "they can't be compared"
        measured = ""
    else:
        outcome = "just as many"
        if prioritized != fair:
            outcome = "fewer" if prioritized < fair else "more"
        measured = (
            f"In the simulation, “priority queue” needs {plural(prioritized, 'worker')} to meet the target, and"
            f" “prefetch 1” needs {fair:,}."
        )
    prediction.reveal(
        outcome,
        "In a plain queue, emails get stuck behind each batch of reports, unless there are enough workers to"
        " clear the batch quickly. Those workers are idle for most of the day. With priorities, an email only"
        " waits for the next free worker. The reports wait longer, but they make up less than 5% of the tasks, so"
        " the target allows that.",
        measured=measured,
        restated=None,
        explanation=result.text,
    )
    lesson.claims(
        lab,
        {
            "the priority queue needs fewer workers than prefetch 1": (outcome, "fewer"),
            "the priority queue is recommended": (result.recommended.strategy.label, "priority queue"),
        },
    )
