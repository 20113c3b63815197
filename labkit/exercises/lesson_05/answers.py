"""Spoilers for lesson 05: its outcomes, explanations and self-checks, which the notebook's folded cells call."""

from labkit import lesson
from labkit.base.words import plural, prefetch_limit
from labkit.exercises import lesson_05
from labkit.exercises.shared import shares
from labkit.exercises.shared.total_times import nearest_option, time_compared
from labkit.lab import Lab
from labkit.lesson import Prediction
from labkit.lesson.claims import Timed
from labkit.results.comparisons.comparison import Comparison
from labkit.results.one_run.run import Run
from labkit.tasks.task import Task

TOTAL_TIMES = ("about 8 seconds", "about 5 seconds", "about 3 seconds")


def reveal_prefetch(
    lab: Lab, prediction: Prediction, limited: Run, unlimited: Run, workload: list[Task]
) -> None:
    """Show the outcome for “The problem with taking turns”."""
    seconds = limited.makespan
    prediction.reveal(
        nearest_option(seconds, prediction.options, TOTAL_TIMES),
        "RabbitMQ doesn't deliver to a worker that already has an unacknowledged task. The next task"
        " waits in the queue and goes to whichever worker becomes free first.",
        measured=time_compared(limited, unlimited),
        restated=None,
    )
    long_tasks = {task.id for task in workload[0::2]}
    long_without_limit = [
        len(long_tasks.intersection(unlimited.ledger.delivered_to(name))) for name in unlimited.workers
    ]
    long_with_limit = [
        len(long_tasks.intersection(limited.ledger.delivered_to(name))) for name in limited.workers
    ]
    lesson.claims(
        lab,
        {
            "without a limit, Ada got all the long tasks": (long_without_limit, [8, 0]),
            "with a prefetch of 1, both workers got long tasks": Timed(all(long_with_limit)),
            "the tasks finished sooner": Timed(limited.makespan < unlimited.makespan),
            "every task was done": (limited.counts.done, 16),
            "no task was done twice": (limited.counts.done_twice, 0),
        },
    )


def reveal_where(lab: Lab, prediction: Prediction, run: Run) -> None:
    """Show the outcome for “Does the order of the lines matter?”"""
    prediction.reveal(
        shares.how_many_each(run),
        "A basic_qos call applies only to consumers that subscribe later on its channel, so this one silently does"
        " nothing. Swap the two lines to fix it. The limit also has no effect with auto_ack=True, which leaves no"
        " unacknowledged messages to count.",
        restated=None,
    )
    lesson.claims(lab, {"Ada got all six tasks": (shares.delivery_counts(run), {"Ada": 6, "Ben": 0})})


def reveal_backlog(lab: Lab, prediction: Prediction, sent: dict[int, int], acked: dict[int, int]) -> None:
    """Show the outcome for “A large backlog without a prefetch limit”. Both counts are by prefetch count."""
    prefetches = list(sent)
    first, last = prefetches[0], prefetches[-1]
    happened = "about half"
    if acked[first] <= sent[first] / 4:
        happened = "almost none"
    elif acked[first] >= sent[first] * 3 / 4:
        happened = "almost all"
    measurements = [
        f"With {prefetch_limit(prefetch or None)}, the worker sent {plural(sent[prefetch], 'email')}, and"
        f" RabbitMQ received {plural(acked[prefetch], 'ack')}."
        for prefetch in prefetches
    ]
    prediction.reveal(
        happened,
        "pika's buffer holds 1,000 deliveries. Without a limit, RabbitMQ delivers more than that, and the thread"
        " that talks to RabbitMQ gets stuck waiting for room. basic_ack only hands the ack to that thread, so it"
        " returns without an error. With a prefetch of 1, the buffer never fills up.",
        measured=" ".join(measurements),
        restated=None,
        explanation="Acks stall when RabbitMQ delivers more than the 1,000 messages that fit in pika's buffer.",
    )
    lesson.claims(
        lab,
        {
            "without a limit, most of the acks didn't reach RabbitMQ": Timed(acked[first] < sent[first] / 2),
            # The kill can come between the last email and its ack.
            "with a prefetch of 1, at most one ack was missing": sent[last] - acked[last] <= 1,
        },
    )


def ask_ui_question(lab: Lab) -> None:
    """Ask the question that only the management UI can answer."""
    lesson.look(
        lab,
        "How many tasks are Ready for a third worker to take?",
        at="queues",
        queue="tasks",
        answer=lambda: lab.management.queue("tasks").ready,
        why="Ada is holding 1 task, and Ben is holding 5. Expand Consumers to see each worker's prefetch count.",
    )


def reveal_sweep(
    lab: Lab, prediction: Prediction, long: Comparison, tiny: Comparison, limits: list[int | None]
) -> None:
    """Show the outcome for “Which prefetch count is best?”"""
    times = [result.makespan for result in long]
    rates = [result.throughput for result in tiny]
    for_long = lesson_05.low_or_high(limits[times.index(min(times))])
    for_tiny = lesson_05.low_or_high(limits[rates.index(max(rates))])
    happened = f"{for_long} for long tasks, {for_tiny} for tiny ones"
    if for_long == for_tiny:
        happened = f"{for_long} for both"
    prediction.reveal(
        happened,
        "With a prefetch of 1, a worker waits for a round trip after every task: its acknowledgement"
        " travels to RabbitMQ, and the next task travels back. Those 2 ms don't matter for a long task,"
        " but they account for nearly all the time spent on a tiny one.",
        measured=f"Tiny tasks ran at {rates[0]:,.0f} per second with {prefetch_limit(limits[0])}, and at"
        f" {rates[-1]:,.0f} per second with {prefetch_limit(limits[-1])}.",
        restated=None,
    )
    lesson.claims(
        lab,
        {
            "a prefetch of 1 distributes long tasks more evenly than no limit": (
                Timed(long[0].spread > long[-1].spread)
            ),
            "with a prefetch of 1, two workers process fewer than 1,000 tiny tasks per second": (
                rates[0] < 1000
            ),
            "a prefetch of 50 or no limit gives higher throughput": Timed(max(rates[-2:]) > rates[0]),
            "every task was done": all(result.done == result.published for result in (*long, *tiny)),
        },
    )


def reveal_speeds(lab: Lab, prediction: Prediction, comparison: Comparison) -> None:
    """Show the outcome for “A fast worker and a slow one”."""
    unlimited = comparison.runs[0]
    limited = comparison.runs[-1]
    done_by_ben = len(limited.ledger.finished_by("Ben"))
    prediction.reveal(
        done_by_ben,
        "Without a limit, each worker gets 8 tasks and everyone waits for the slow machine. With a prefetch of"
        " 1, each worker takes the next task when it's free, so Ben gets about three times as many as Ada.",
        restated=f"How many tasks did Ben process in the run “{limited.name}”?",
    )
    delivered = [unlimited.loads.final[name].delivered for name in unlimited.workers]
    lesson.claims(
        lab,
        {
            "without a limit, RabbitMQ delivered 8 tasks to each worker": (delivered, [8, 8]),
            "with a prefetch of 1, Ben processed more than half of the tasks": Timed(done_by_ben > 8),
            "the tasks finished sooner": Timed(limited.makespan < unlimited.makespan),
        },
    )


def reveal_third(lab: Lab, prediction: Prediction, run: Run) -> None:
    """Show the outcome for “A third worker joins late”."""
    done_by_cleo = len(run.ledger.finished_by("Cleo"))
    workers = [span.worker for span in sorted(run.ledger.spans(), key=lambda span: span.started)]
    happened = "nothing"
    if done_by_cleo:
        left = len(workers) - workers.index("Cleo")
        happened = f"{done_by_cleo} of the {left} that were left"
        if abs(done_by_cleo - left / 3) <= 1:
            happened = "about a third of what's left"
    prediction.reveal(
        happened,
        "The backlog was still in the queue when she subscribed, so she could start on it immediately.",
        measured=f"Cleo processed {plural(done_by_cleo, 'task')}.",
        restated=None,
    )
    lesson.claims(
        lab,
        {
            "Cleo processed at least one task": Timed(done_by_cleo >= 1),
            "Cleo processed no more than her share of the remaining tasks": Timed(done_by_cleo <= 5),
            "RabbitMQ reports the same count for Cleo": (run.loads.final["Cleo"].delivered, done_by_cleo),
        },
    )


def reveal_crash(lab: Lab, prediction: Prediction, run: Run) -> None:
    """Show the outcome for “Prefetch and a crash”."""
    deliveries = run.ledger.deliveries()
    redelivered = sum(delivery.redelivered for delivery in deliveries)
    prediction.reveal(
        redelivered,
        "All of Ada's unacknowledged tasks are requeued: the one she was working on and those in her"
        " buffer. The higher the prefetch count, the more tasks a crash delays. With a prefetch of 1, a"
        " crash delays only one task.",
        restated=None,
    )
    lesson.claims(
        lab,
        {
            "Ada held as many tasks as her prefetch allowed, or one fewer": Timed(redelivered in (9, 10)),
            "no more tasks were redelivered than her prefetch allowed": redelivered <= 10,
            "every task was done": (run.counts.done, 20),
            "there were more deliveries than tasks": 20 < len(deliveries) <= 20 + redelivered,
        },
    )


def reveal_compute(lab: Lab, prediction: Prediction, runs: list[Run], workload: list[Task]) -> None:
    """Show the outcome for “CPU-bound work”."""
    unlimited, limited = runs
    saved = 1 - limited.makespan / unlimited.makespan
    happened = "little or none"
    if saved > 0.5:
        happened = "more than half"
    elif saved > 0.1:
        happened = "up to half"
    prediction.reveal(
        happened,
        "Without a limit, one process gets all the long tasks while the other core sits idle. If only one"
        " core is free, there's nothing to gain. For CPU-bound work, run one process per core with a"
        " prefetch of 1.",
        measured=time_compared(limited, unlimited),
        restated=None,
    )
    long_tasks = {task.id for task in workload[0::2]}
    long_without_limit, long_with_limit = (
        sorted(len(long_tasks.intersection(run.ledger.delivered_to(name))) for name in run.workers)
        for run in runs
    )
    lesson.claims(
        lab,
        {
            "without a limit, one process got all the long tasks": (long_without_limit, [0, 4]),
            "with a prefetch of 1, both processes got long tasks": Timed(all(long_with_limit)),
        },
    )


def check_global(lab: Lab, by_default: int, channel_wide: int | str) -> None:
    """Check the results for “Default and channel-wide limits”."""
    # Someone else's broker may be configured differently.
    if lab.broker.can_restart:
        lesson.claims(
            lab,
            {
                "without basic_qos, all ten tasks were delivered": (by_default, 10),
                "consumers share one limit in 4.2 and earlier, and each has its own in 4.3 and later": (
                    channel_wide,
                    2 if lab.version >= (4, 3) else 1,
                ),
            },
        )


def check_puzzle(lab: Lab, run: Run) -> None:
    """Check the results for “Why is this worker idle?”"""
    lesson.claims(
        lab,
        {
            "Ada got at least ten tasks": run.loads.final["Ada"].delivered >= 10,
            "Cleo got no tasks": run.ledger.finished_by("Cleo") == [],
        },
    )
