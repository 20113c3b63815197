"""Lesson 08: break a system in one of six ways, chosen at random; the learner finds out which from the metrics."""

import random
from collections import Counter
from dataclasses import replace
from typing import Any

from labkit import tasks
from labkit.base.words import listed, plural
from labkit.exercises.lesson_08.staged_failures import always_fail
from labkit.exercises.shared.exercise import Exercise, NotAttempted, Wrong
from labkit.lab import Lab
from labkit.ledger import Kind
from labkit.tasks.handlers import HANDLERS

JOB_INTERVAL, JOBS = 0.2, 3000  # seconds between two jobs, and how many: enough for ten minutes
BREAK_TIMEOUT = 15.0  # seconds until the ledger must show that the system is broken
BACKLOG = 8  # waiting tasks that show that there are too few workers

# What may be broken, by the letter of the answer.
CAUSES = {
    "a": "no worker is consuming from the queue",
    "b": "a worker is forgetting to acknowledge",
    "c": "a poison message is being redelivered over and over",
    "d": "tasks are being rejected and dead-lettered",
    "e": "tasks are being published with a routing key that matches no queue",
    "f": "there are too few workers",
}
_HANDLERS = {**HANDLERS, "dance": always_fail}


class Incident(Exercise):
    """``start(lab)`` breaks a system; ``check(letter)`` says if the learner has found the cause."""

    def __init__(self) -> None:
        super().__init__(
            "Diagnose an incident",
            self._judge,
            hints=[
                "Open the queue list in the management UI. Which count is growing: Ready, Unacked, or neither?",
                "If Ready is growing, check whether there are any consumers. If Unacked is growing, check whether"
                " anything is being acknowledged.",
                "If neither is growing, check the Redelivered rate and the queue 'failed', and run"
                " `python -m labkit metrics` in a terminal.",
            ],
            solution="lesson_08.incident.reveal()",
            why="Run this line to see the cause, along with the evidence that the lab recorded.",
        )
        self.cause = ""
        self._lab: Lab | None = None

    def start(self, lab: Lab, cause: str = "") -> None:
        """Start a system with one of the ``CAUSES`` (default: at random), and return when it is broken."""
        self.cause, self._lab = "", lab
        chosen = cause or random.choice(list(CAUSES))
        lab.begin()
        failed = lab.queue("failed")
        dead = {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": failed}
        orders = lab.queue("orders", arguments=dead)
        ada: dict[str, Any] = {"names": ["Ada"], "loads": False, "dead_letters": True, "handlers": _HANDLERS}
        ben = {**ada, "names": ["Ben"]}
        ben |= {"b": {"ack": "forgotten"}, "c": {"on_error": "requeue"}}.get(chosen, {})
        if chosen == "c":
            ada["on_error"] = "requeue"
        if chosen == "f":
            ada |= {"speed": 0.1, "prefetch": 1}  # so that waiting tasks are ready, and not unacknowledged
        lab.workers(1, orders, **ada)
        if chosen != "f":
            lab.workers(1, orders, **ben)
        jobs = tasks.steady(JOBS, JOB_INTERVAL)
        if chosen in "cd":  # one that comes back again and again, or every other one
            for at in range(1, 2 if chosen == "c" else JOBS, 2):
                jobs[at] = replace(tasks.job("dance", {}, job_id=f"bad {at}"), delay=JOB_INTERVAL)
        lab.publish(f"{orders}s" if chosen == "e" else orders, jobs, wait=False)
        if chosen == "a":
            for worker in lab.active:
                worker.crash()
        self.cause = chosen
        lab.wait(lambda: self._evidence()[0], "the incident to begin", BREAK_TIMEOUT)
        print(f"The system is running, but something is wrong. Its queues are {orders!r} and {failed!r}.")

    def reveal(self) -> None:
        """Print the cause, with its evidence."""
        if self.cause:
            print(f"The answer is {self.cause}: {CAUSES[self.cause]}. {self._evidence()[1]}")
        else:
            print("Start the incident first.")

    def _evidence(self) -> tuple[bool, str]:
        """Return if the lab's records show the cause, and a sentence about it."""
        assert self._lab is not None
        ledger = self._lab.ledger
        seen, counts = Counter(event.kind for event in ledger.events()), ledger.counts()
        forgotten, dead, again = len(ledger.finished_by("Ben")), seen[Kind.DEAD_LETTERED], seen[Kind.REQUEUED]
        shown, sentence = {
            "a": (
                seen[Kind.CRASHED] == 2,
                f"both workers crashed, leaving {plural(counts.waiting, 'task')} in the queue",
            ),
            "b": (forgotten > 2, f"Ben finished {forgotten} tasks without acknowledging any"),
            "c": (again > 2, f"one task was requeued {again} times"),
            "d": (dead > 2, f"{dead} tasks were dead-lettered"),
            "e": (True, f"{seen[Kind.PUBLISHED]} tasks were published, but none was ever delivered"),
            "f": (
                counts.waiting > BACKLOG,
                f"a task arrives every {JOB_INTERVAL:g} s, but Ada takes a full second to process each one",
            ),
        }[self.cause]
        return shown and seen[Kind.PUBLISHED] > 2, f"The lab's records show that {sentence}."

    def _judge(self, answer: object) -> str:
        if not self.cause:
            raise NotAttempted("Start the incident first.")
        letter = str(answer).strip().lower()
        if letter not in CAUSES:
            raise Wrong(f"Answer with one of the letters {listed(list(CAUSES), 'or')}.")
        if letter != self.cause:
            raise Wrong(
                f"You answered that {CAUSES[letter]}. What would the metrics show in that case, and what do they"
                " actually show?"
            )
        return f"{CAUSES[letter][:1].upper()}{CAUSES[letter][1:]}. {self._evidence()[1]}"
