"""Spoilers for the lecture: its outcomes, explanations and self-checks, which the notebook's folded cells call."""

from collections.abc import Sequence

from labkit import lesson, survival
from labkit.base.words import plural
from labkit.exercises.lesson_04.survivors import explain_survivors
from labkit.exercises.shared import shares
from labkit.exercises.shared.total_times import nearest_option, time_compared
from labkit.lab import Lab
from labkit.lesson import Prediction
from labkit.lesson.claims import Claims, Timed
from labkit.results.one_run.run import Run
from labkit.results.one_run.survival_result import SurvivalMatrix

SAFE_COMBINATION = ("durable queue", "persistent messages")
TOTAL_TIMES = ("about 8 seconds", "about 16 seconds", "about 24 seconds", "about 32 seconds")


def reveal_round_robin(lab: Lab, prediction: Prediction, run: Run) -> None:
    """Show the outcome for “Round-robin”."""
    prediction.reveal(
        nearest_option(run.makespan, prediction.options, TOTAL_TIMES),
        "The workers take turns, busy or not, so Ada got every long task. Ben couldn't help, because those tasks"
        " were already in her buffer.",
        restated=None,
    )
    claims: Claims = {
        "the workers took turns": (shares.who_got_which(run), "Ada 1 3 5 7, Ben 2 4 6 8"),
        "every task was done": (run.counts.done, 8),
    }
    lesson.claims(lab, claims)


def reveal_lost(lab: Lab, prediction: Prediction, run: Run) -> None:
    """Show the outcome for “Lost messages”."""
    prediction.reveal(
        _task_count(run.counts.lost),
        "With auto-ack, RabbitMQ deletes each message as it delivers it. Ben had the only copies of the task"
        " he was working on and the two in his buffer.",
        restated=None,
    )
    claims: Claims = {
        "Ben's three unfinished tasks were lost": (run.counts.lost, 3),
        "the other five tasks were done": (run.counts.done, 5),
    }
    lesson.claims(lab, claims)


def reveal_manual_ack(lab: Lab, prediction: Prediction, run: Run) -> None:
    """Show the outcome for “Manual acknowledgement”."""
    # A teacher may have renamed the workers.
    survivor = "Ada" if "Ada" in run.workers else run.workers[0]
    finished = len(run.ledger.finished_by(survivor))
    prediction.reveal(
        _task_count(finished),
        "RabbitMQ redelivered Ben's three unacked tasks to Ada. The catch: a crash between the email and its ack"
        " sends that email twice.",
        restated=None,
    )
    claims: Claims = {
        "Ada finished her own four tasks and three of Ben's": (finished, 7),
        "every task was done": (run.counts.done, 8),
    }
    lesson.claims(lab, claims)


def reveal_durability(lab: Lab, prediction: Prediction, survived: SurvivalMatrix) -> None:
    """Show the outcome for “Durability”."""
    if survived.recorded:
        print(survival.RECORDED_NOTE)
    kept = [combination for combination, result in survived.items() if result.kept]
    prediction.reveal(
        plural(len(kept), "queue"),
        "You need both settings. A durable queue comes back without its transient messages, and a"
        " non-durable queue disappears with everything in it.",
        restated=None,
        explanation=explain_survivors(survived),
    )
    if not survived.recorded:
        lesson.claims(lab, {"a message needs both settings to survive": (kept, [SAFE_COMBINATION])})


def reveal_fair(lab: Lab, prediction: Prediction, runs: Sequence[Run]) -> None:
    """Show the outcome for “Fair dispatch”."""
    unlimited, limited = runs
    prediction.reveal(
        nearest_option(limited.makespan, prediction.options, TOTAL_TIMES),
        "Each task waited in the queue until a worker was free, so both workers stayed busy.",
        measured=time_compared(limited, unlimited),
        restated=None,
    )
    claims: Claims = {
        "the tasks finished sooner with a limit": Timed(limited.makespan < unlimited.makespan),
        "every task was done in both runs": ([run.counts.done for run in runs], [8, 8]),
    }
    lesson.claims(lab, claims)


def _task_count(count: int) -> str:
    return plural(count, "task") if count else "none"
