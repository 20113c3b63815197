"""Spoilers for lesson 06: its outcomes, explanations and self-checks, which the notebook's folded cells call."""

from collections.abc import Sequence
from itertools import pairwise

from labkit import lesson
from labkit.exercises.lesson_06.dead_letters import dead_letter_reasons, describe_dead_letters
from labkit.exercises.lesson_06.retry_runs import retry_order, start_times, tasks_behind_a_retry
from labkit.exercises.shared.supervisor import count_crashes
from labkit.lab import Lab
from labkit.lesson import Prediction
from labkit.lesson.claims import Timed
from labkit.programs.program import Program
from labkit.results.one_run.run import Run

TIMER_TOLERANCE = 0.02  # seconds by which a measured delay may fall short


def reveal_poison(lab: Lab, prediction: Prediction, run: Run) -> None:
    """Show the outcome for “A poison message blocks the queue”."""
    prediction.reveal(
        run.counts.done,
        "Email 3 goes back to the front of the queue every time. With a prefetch of 1, it's"
        " the only message Ada ever sees again, and seven good emails are stuck behind it."
        " A message whose task fails on every attempt is called a poison message.",
        restated=None,
    )
    lesson.claims(
        lab,
        {
            "only the first two emails were sent": (run.counts.done, 2),
            "email 3 was delivered repeatedly": len(run.ledger.deliveries()) > 4,
            "the other eight emails are still in the queue": (lab.depth("tasks")[0], 8),
        },
    )


def reveal_limit(lab: Lab, prediction: Prediction, run: Run) -> None:
    """Show the outcome for “Delivery limits and dead-letter exchanges”."""
    crashes = count_crashes(run)
    reasons = dead_letter_reasons(lab, "failed")
    prediction.reveal(
        crashes,
        "Ada's process died on the first delivery and on each of the three redeliveries,"
        " and was restarted every time. Then RabbitMQ moved email 3 to the queue 'failed',"
        " and Ada could finally send email 4. Email 2 was dead-lettered right away, because Ada"
        " rejected it with requeue=False.",
        restated="How many times did a worker crash?",
    )
    if any(queue.name == "failed" for queue in lab.management.queues()):
        print(describe_dead_letters(reasons, "failed"))
    else:
        print("There is no queue named 'failed'.")
    lesson.claims(
        lab,
        {
            "email 3 crashed the worker four times": (crashes, 4),
            "the two good emails were sent": (run.counts.done, 2),
            "the other two were dead-lettered": (list(reasons.values()), ["rejected", "delivery_limit"]),
        },
    )


def ask_ui_question(lab: Lab) -> None:
    """Ask the question that only the management UI can answer."""
    lesson.look(
        lab,
        "Open Get messages, press Get Message(s), and find the x-death header. What reason does it give?",
        at="queues",
        queue="failed",
        answer=lambda: ["delivery_limit", "delivery limit"],
        why="The other possible reasons are rejected, expired and maxlen. In production,"
        " set an alert on this queue (lesson 08).",
    )


def check_dead_letter(lab: Lab, error_code: int, death: dict[str, object]) -> None:
    """Check the results for “Add dead-lettering to an existing queue with a policy”."""
    lesson.claims(
        lab,
        {
            "redeclaring the queue fails with 406": (error_code, 406),
            "x-death says that the message was rejected": (death["reason"], "rejected"),
            "x-death names the original queue": (death["queue"], "orders"),
            "x-death counts one rejection": (death["count"], 1),
        },
    )


def reveal_policies(lab: Lab, prediction: Prediction, run: Run) -> None:
    """Show the outcome for “A second policy for the same queue”."""
    kept = lab.depth("failed")[0]
    if kept:
        outcome = "they're dead-lettered"
    elif lab.depth("orders")[0] or run.counts.in_flight:
        outcome = "they stay in the queue"
    elif run.counts.lost:
        outcome = "they're discarded"
    else:
        outcome = "no order is rejected"
    prediction.reveal(
        outcome,
        "Only one policy applies to a queue: the matching policy with the highest priority. RabbitMQ doesn't"
        " merge policies, so 'cap' took the dead-letter exchange away, without a warning. If the priorities are"
        " equal, you can't rely on either policy winning. To get both settings, put them in the same policy."
        " The queue's page in the management UI shows which policy is in effect.",
        restated="What happened to the rejected orders?",
    )
    lesson.claims(
        lab,
        {
            "no order reached the queue 'failed'": (kept, 0),
            "all three orders were lost": (run.counts.lost, 3),
        },
    )


def reveal_backoff(lab: Lab, prediction: Prediction, run: Run, *, delays: Sequence[float] = (1, 2)) -> None:
    """Show the outcome for “Delayed retries with a TTL and exponential backoff”. The ``delays`` are in seconds."""
    prediction.reveal(
        tasks_behind_a_retry(run),
        "Email 3 waits in a delay queue, so it doesn't hold up the other emails. It's delayed twice, and the"
        " second delay is longer. Email 4 can never be sent, so it isn't retried.",
        restated="While an email waits for a retry, what happens to the emails behind it?",
    )
    measured = _delays(run, "3")
    waited = [gap >= delay - TIMER_TOLERANCE for gap, delay in zip(measured, delays, strict=False)]
    lesson.claims(
        lab,
        {
            "email 3 was retried twice, each time after its full delay": (waited, [True, True]),
            "email 4 was tried only once": (len(start_times(run).get("4", [])), 1),
            "nothing was lost": (run.ledger.lost(), []),
        },
    )


def _delays(run: Run, label: str) -> list[float]:
    """Return the seconds between the starts of a task's attempts."""
    return [later - earlier for earlier, later in pairwise(start_times(run).get(label, []))]


def reveal_confirm(lab: Lab, prediction: Prediction, received: dict[str, str]) -> None:
    """Show the outcome for “Waiting for a confirm inside a callback”."""
    replied = [choice for choice, reply in received.items() if reply in ("Basic.Ack", "Basic.Nack")]
    if not replied:
        outcome = "on neither"
    elif len(replied) == 1:
        outcome = f"only on the {replied[0]}"
    else:
        outcome = "on both"
    prediction.reveal(
        outcome,
        "RabbitMQ confirmed both copies. But pika runs a channel's callbacks one at a time, so on the same channel"
        " the confirm callback can't run until work() has returned. Without the timeout, work() would wait"
        " forever. A second channel has its own thread for callbacks.",
        restated="On which channel did the confirm arrive while the callback was waiting?",
    )
    lesson.claims(
        lab,
        {
            "the wait on the same channel timed out": (received.get("same channel"), "no reply"),
            "the confirm arrived on the second channel": Timed((received.get("second channel"), "Basic.Ack")),
        },
    )


def reveal_delay_order(lab: Lab, prediction: Prediction, runs: list[Run]) -> None:
    """Show the outcome for “Why use one queue per delay?”"""
    orders = [retry_order(run) for run in runs]
    prediction.reveal(
        orders[0],
        "RabbitMQ expires a message only when it reaches the front of its queue, so tasks 2"
        " and 3 are stuck behind task 1. This is called head-of-line blocking. When all the"
        " messages in a queue have the same TTL, the oldest is always the first to expire.",
        restated=f"In which order did the tasks come back in the run “{runs[0].name}”?",
    )
    # A changed experiment may have other layouts, or may never retry task 2.
    shared = _delays(runs[0], "2") or [0.0]
    separate = _delays(runs[-1], "2") or [0.0]
    lesson.claims(
        lab,
        {
            "with one queue, tasks return in the order they failed": (orders[0], "1, 2, 3"),
            "with a queue per delay, the shortest delay ends first": Timed((orders[-1], "2, 3, 1")),
            "the 0.2 s delay grew to more than 1.2 s": Timed(shared[0] > 1.2),
            "task 2 didn't come back early": separate[0] >= 0.2 - TIMER_TOLERANCE,
        },
    )


def check_delivery_counts(lab: Lab, deliveries: dict[str, int | str]) -> None:
    """Check the results for “What counts toward the delivery limit?”"""
    after_nacks = 2 if lab.version < (4, 3) else "10 or more"
    lesson.claims(
        lab,
        {
            "with basic_reject, the message was delivered twice": (deliveries.get("basic_reject"), 2),
            "with basic_nack, it was delivered twice before RabbitMQ 4.3, and endlessly since": (
                deliveries.get("basic_nack"),
                after_nacks,
            ),
        },
    )


def reveal_crashes(lab: Lab, prediction: Prediction, run: Run) -> None:
    """Show the outcome for “When good tasks hit the delivery limit”."""
    dead_lettered = lab.depth("failed")[0]
    prediction.reveal(
        dead_lettered,
        "A crash counts against every message the worker was holding, even those it hadn't"
        " started. To protect good tasks, keep the prefetch small and the limit generous.",
        restated="How many tasks ended up in the queue 'failed'?",
    )
    lesson.claims(
        lab,
        {
            "all ten tasks are in the dead-letter queue": (dead_lettered, 10),
            "the run counts them as dead-lettered": (run.counts.dead_lettered, 10),
            "at most three tasks were ever started": len(start_times(run)) <= 3,
        },
    )


def reveal_crash_between(lab: Lab, prediction: Prediction, copies: dict[str, int]) -> None:
    """Show the outcome for “A crash between publish and ack”."""
    places = {0: "lost", 1: "in one queue", 2: "in both queues"}
    prediction.reveal(
        {(step, "the task is"): places.get(count, f"there {count} times") for step, count in copies.items()},
        "Always publish first, and wait for the confirm before you acknowledge. A duplicate is harmless if the"
        " task is idempotent (lesson 03). Rejecting"
        " into a dead-letter exchange is a single step inside RabbitMQ, so a worker crash can't leave it half"
        " done. The trade-off is that every rejected message goes to the same place, and you can't add a header.",
        restated="Where is the task if Ben crashes after this step?",
    )
    lesson.claims(
        lab,
        {
            "publishing first leaves a duplicate": (copies["publish"], 2),
            "acknowledging first loses the task": (copies["ack"], 0),
        },
    )


def check_replayed(lab: Lab, replay: Program, run: Run) -> None:
    """Check the results for “Replay dead-lettered tasks”."""
    lesson.claims(
        lab,
        {
            "five tasks were replayed": "replayed 5" in replay.output,
            "all five tasks are done": (run.counts.done, 5),
            "nothing is parked anymore": (lab.depth("failed")[0], 0),
        },
    )


def check_delayed_retry(lab: Lab, gaps: list[float], starts: list[float]) -> None:
    """Check the results for “Built-in delayed retries in RabbitMQ 4.3”."""
    delayed = len(gaps) >= 3 and gaps[0] >= 0.29 and gaps[1] >= 0.59 and gaps[2] >= 0.79
    delays = {"the delays were at least 0.3 s, 0.6 s and 0.8 s": delayed} if lab.version >= (4, 3) else {}
    lesson.claims(
        lab,
        {
            "the task was tried at least four times": len(starts) >= 4,
            **delays,
        },
    )
