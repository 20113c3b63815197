"""Spoilers for lesson 04: its outcomes, explanations and self-checks, which the notebook's folded cells call."""

import pika

from labkit import lesson, survival
from labkit.base.words import plural
from labkit.exercises import lesson_04
from labkit.exercises.lesson_04.survivors import explain_survivors
from labkit.lab import Lab
from labkit.lesson import Prediction
from labkit.lesson.claims import Claims
from labkit.programs.program import Program
from labkit.results.one_run.run import Run
from labkit.results.one_run.survival_result import SurvivalMatrix


def reveal_restart(lab: Lab, prediction: Prediction, survived: SurvivalMatrix) -> None:
    """Show the outcome for “What survives a restart?”"""
    if survived.recorded:
        print(survival.RECORDED_NOTE)
    prediction.reveal(
        survived.outcomes,
        "You need both settings. Setting durable=True saves only the queue itself, so transient messages"
        " are lost and the queue comes back empty. Setting delivery_mode=2 can't save a message if its"
        " queue no longer exists.",
        restated=None,
        explanation=explain_survivors(survived),
    )
    if not survived.recorded:
        outcomes = survived.outcomes
        claims: Claims = {
            "a durable queue keeps its persistent messages": (
                outcomes.get(("durable queue", "persistent messages")),
                "kept",
            ),
            "a durable queue loses its transient messages": (
                outcomes.get(("durable queue", "transient messages")),
                "messages lost",
            ),
            "no non-durable queue is left": all(
                outcome == "queue lost"
                for (row, _), outcome in outcomes.items()
                if row == "non-durable queue"
            ),
        }
        lesson.claims(lab, claims)


def reveal_own(lab: Lab, prediction: Prediction, run: Run) -> None:
    """Show the outcome for “Make your emails persistent”."""
    published = run.counts.published
    delivered = {task for name in run.workers for task in run.ledger.delivered_to(name)}
    if not delivered:
        outcome = "none of them"
    elif len(delivered) < published:
        outcome = "some of them"
    else:
        outcome = "all of them"
    if not run.ledger.downtimes():
        print("RabbitMQ wasn't restarted in this run, so persistence wasn't put to the test.")
    prediction.reveal(
        outcome,
        "The queue is durable and the emails are persistent, so RabbitMQ reloads both from disk"
        " when it starts. The worker can't even tell that there was a restart.",
        restated=None,
    )
    lesson.claims(lab, {"every published email was delivered": (len(delivered), published)})


def ask_ui_question(lab: Lab, persistent_count: int) -> None:
    """Ask the question that only the management UI can answer."""
    lesson.look(
        lab,
        "How many of these messages would survive a restart?",
        at="queues",
        queue="letters",
        answer=lambda: persistent_count,
        why="The queue is durable, so the messages counted under Persistent would survive.",
    )


def reveal_again(lab: Lab, prediction: Prediction, ada: Program, run: Run) -> None:
    """Show the outcome for “Reconnect after a restart”."""
    times_sent = run.facts.times_processed
    twice = sum(times > 1 for times in times_sent.values())
    print(lesson_04.condensed(ada.output))
    prediction.reveal(
        {0: "none", 1: "one"}.get(twice, "more than one"),
        "RabbitMQ had already delivered all twelve emails to Ada's buffer, so she kept sending them"
        " during the outage. Her acks had nowhere to go. When she reconnected, RabbitMQ redelivered all"
        " the unacknowledged emails, and she sent them again.\nA smaller buffer means fewer duplicates."
        " That's what lesson 05's prefetch limit is for.",
        measured=f"{twice} of {plural(run.counts.published, 'email')} went out more than once."
        if times_sent
        else "",
        restated=None,
    )
    claims: Claims = {
        "every email was sent at least once": (len(times_sent), 12),
        "nothing is left in the queue": (lab.depth("tasks")[0], 0),
        "the worker reconnected": ada.name in run.facts.reconnected,
    }
    lesson.claims(lab, claims)


def reveal_quorum(lab: Lab, prediction: Prediction, survived: SurvivalMatrix) -> None:
    """Show the outcome for “Quorum queues and transient messages”."""
    intact = [row for (row, _), result in survived.items() if result.outcome == "kept"]
    if not intact:
        outcome = "neither"
    elif len(intact) == len(survived):
        outcome = "both"
    else:
        outcome = "the quorum queue" if "quorum queue" in intact else "the classic queue"
    if survived.recorded:
        print(survival.RECORDED_NOTE)
    prediction.reveal(
        outcome,
        "A quorum queue writes every message to disk, whatever its delivery mode. Publish persistent"
        " messages anyway, so that they're safe in either type of queue.",
        restated=None,
        explanation=explain_survivors(survived),
    )
    if not survived.recorded:
        claims: Claims = {"only the quorum queue keeps transient messages": (intact, ["quorum queue"])}
        lesson.claims(lab, claims)


def reveal_kill(lab: Lab, prediction: Prediction, killed: SurvivalMatrix) -> None:
    """Show the outcome for “What survives kill -9?”"""
    confirmed = [result for (_, kind), result in killed.items() if kind.startswith("confirmed")]
    promised = sum(result.sent for result in confirmed)
    kept = sum(result.kept or 0 for result in confirmed)
    if not kept:
        outcome = "none of them"
    elif kept < promised:
        outcome = "some of them"
    else:
        outcome = "all of them"
    if killed.recorded:
        print(survival.RECORDED_NOTE)
    prediction.reveal(
        outcome,
        "A confirm is a guarantee. Without one, even a persistent message in a durable queue survives"
        " only by luck. A busy classic queue can keep several seconds' worth of messages in memory before"
        " writing them out, and the producer can't tell which messages have reached the disk. If you run"
        " the experiment again, the numbers for unconfirmed messages may change.",
        restated=None,
        explanation=explain_survivors(killed),
    )
    if not killed.recorded:
        classic = killed["classic queue", "confirmed messages"]
        claims: Claims = {
            "every confirmed message survived": (kept, promised),
            "the classic queue marked all its messages as redelivered": (classic.redelivered, classic.kept),
        }
        lesson.claims(lab, claims)


def reveal_promises(
    lab: Lab, prediction: Prediction, fsync_calls: dict[str, int | None], order_count: int
) -> None:
    """Show the outcome for “Does a confirm mean “on disk”?”"""
    classic = fsync_calls["classic"]
    quorum = fsync_calls["quorum"]
    if classic is None or quorum is None:
        print("The lab can't count fsync calls on this broker, because it didn't start the broker.")
    else:
        if classic == 0:
            outcome = "never"
        elif classic < order_count:
            outcome = "only occasionally"
        else:
            outcome = "for every order"
        prediction.reveal(
            outcome,
            "This depends on the version. In 3.13 and earlier, a classic queue calls fsync before it confirms a"
            " message. In 4.0 and later, despite what the documentation says, it sends the confirm as soon"
            " as the operating system has the message. A quorum queue always waits for the disk.",
            measured=f"For {plural(order_count, 'order')}, the classic queue made {plural(classic, 'fsync call')}, and"
            f" the quorum queue made {quorum:,}.",
            restated=None,
        )
        claims: Claims = {
            "a classic queue calls fsync for every order only in 3.13 and earlier": (
                classic >= order_count,
                lab.version < (4, 0),
            ),
            "a quorum queue calls fsync for every order": quorum >= order_count,
        }
        lesson.claims(lab, claims)


def reveal_mind(
    lab: Lab,
    prediction: Prediction,
    mismatch: pika.exceptions.ChannelClosed | None,
    still_open: dict[str, bool],
) -> None:
    """Show the outcome for “Error 406: inequivalent arg”."""
    if mismatch is None:
        outcome = "it accepts the declaration"
    elif not still_open["connection"]:
        outcome = "it closes the connection"
    elif not still_open["channel"]:
        outcome = "it closes the channel"
    else:
        outcome = "nothing"
    prediction.reveal(
        outcome,
        "The queue is left unchanged. To continue, the program has to open a new channel.",
        restated="How does RabbitMQ respond to the second declaration?",
    )
    claims: Claims = {
        "the error is a 406 about 'durable'": mismatch is not None
        and mismatch.reply_code == 406
        and "'durable'" in mismatch.reply_text,
        "only the channel is closed": (still_open, {"channel": False, "connection": True}),
    }
    lesson.claims(lab, claims)


def check_refused(lab: Lab, refusal: pika.exceptions.ConnectionClosedByBroker | None) -> None:
    """Check the results for “Error 541: transient queues”."""
    if refusal is None:
        print("With its default settings, RabbitMQ 4.3 refuses a transient queue with this error:")
        print(lesson_04.REFUSAL)
    else:
        claims: Claims = {
            "a transient queue is refused with 541": (refusal.reply_code, 541),
            "the error names the feature": "transient_nonexcl_queues" in refusal.reply_text,
        }
        lesson.claims(lab, claims)
