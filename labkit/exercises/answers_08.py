"""Spoilers for lesson 08: its outcomes, explanations and self-checks, which the notebook's folded cells call."""

from __future__ import annotations

import pika
from IPython.display import Markdown

from labkit import lesson
from labkit.alerts.watcher import Alert, Watcher
from labkit.exercises import lesson_08
from labkit.exercises.failures import Watched
from labkit.lab import Lab
from labkit.lab.lab_tap import LabTap
from labkit.lesson import Prediction
from labkit.lesson.claims import Claims
from labkit.results.run import Run


def reveal_forgetful(
    lab: Lab,
    prediction: Prediction,
    last: tuple[int, int, int],
    first: tuple[int, int, int],
    done: list[bytes],
) -> None:
    """Show the outcome for “Three numbers”."""
    ready, consumers, acknowledged = last
    outcome = f"{ready}, {consumers}, {acknowledged - first[2]}"
    prediction.reveal(
        outcome,
        "No messages are waiting and a worker is connected, so all seems well. Only the third number reveals the bug.",
    )
    lesson.claims(
        lab,
        {
            "all five were done": (len(done), 5),
            "nothing was ready, one consumer was there": (last[:2], (0, 1)),
            "the counter has not grown": (last[2], first[2]),
        },
    )


def reveal_slowest_alert(lab: Lab, prediction: Prediction, seen: list[Watched]) -> None:
    """Show the outcome for “Nine failures, and an alert for each”."""
    latest = max(seen, key=lambda watched: watched.detection.silent)
    prediction.reveal(
        latest.failure.name,
        "An event, such as a killed worker, shows up within a second. To be sure that nothing is being"
        " acknowledged, a rule has to outlast the longest task. To be sure that a backlog keeps growing, it"
        " has to outlast a burst.",
    )
    claims: Claims = {
        **{
            f"{watched.failure.alert} was raised: {watched.failure.name}": (
                watched.detection.alert,
                watched.failure.alert,
            )
            for watched in seen
        },
        "no alert was raised too early": all(
            watched.detection.visible > watched.detection.true - 0.1 for watched in seen
        ),
    }
    # On a broker that the lab did not start, others may be at work, too.
    if lab.broker.can_restart:
        quiet = [watched.quiet for watched in seen]
        claims["no alert was raised while a system was well"] = (quiet, [[]] * len(seen))
    lesson.claims(lab, claims)


def check_table(lab: Lab, seen: list[Watched]) -> None:
    """Check the results for “Nine failures, and an alert for each”."""
    by_alert = {watched.failure.alert: watched for watched in seen}

    grew = {
        figure: [
            alert
            for alert, watched in by_alert.items()
            if getattr(watched.after, figure) > getattr(watched.before, figure)
        ]
        for figure in ("acknowledged", "redelivered", "dead_lettered", "unroutable")
    }
    nobody = by_alert["NobodyConsumes"]
    killed = by_alert["ConsumersFell"]
    few = by_alert["BacklogGrows"]
    alarm = by_alert.get("ResourceAlarm")
    claims: Claims = {
        "nobody consumes: ready, and no consumers": ((nobody.after.ready, nobody.after.consumers), (5, 0)),
        "forgotten: five unacknowledged": (by_alert["NothingAcknowledged"].after.unacknowledged, 5),
        "killed: a consumer less": ((killed.before.consumers, killed.after.consumers), (2, 1)),
        "too few workers: much is ready, and tasks are done": few.after.ready > 5
        and "BacklogGrows" in grew["acknowledged"],
        "memory runs low: an alarm": not alarm or alarm.after.alarms > 0,
    }
    # On a broker that the lab did not start, others may be at work, too.
    if lab.broker.can_restart:
        claims |= {
            "only the poison message is redelivered": (grew["redelivered"], ["RedeliveryLoop"]),
            "only the refused task is dead-lettered": (
                grew["dead_lettered"],
                ["DeadLettered"] if "DeadLettered" in by_alert else [],
            ),
            "only a wrong name is unroutable": (grew["unroutable"], ["Unroutable"]),
        }
    lesson.claims(lab, claims)


def ask_ui_question(lab: Lab) -> None:
    """Ask the question that only the management UI can answer."""
    _, parcels, _ = lesson_08.three(lab)
    lesson.look(
        lab,
        "In which of mails, parcels, reports is one task delivered again and again?",
        at="queues",
        answer=lambda: parcels,
        why="Its deliver / get rate is high, and its ack rate is 0. mails has 5 unacked, reports has 5 ready.",
    )


def check_per_queue(lab: Lab, alert: Alert, stuck: str, total: int) -> None:
    """Check the results for “Prometheus alerts for each queue”."""
    claims: Claims = {
        "the alert names the stuck queue": (alert.queue, stuck),
        "the broker's total kept growing": total > 0,
    }
    lab.begin()
    lesson.claims(lab, claims)


def reveal_late(
    lab: Lab, prediction: Prediction, last: dict[str, float], counts: dict[str, int], run: Run
) -> Markdown:
    """Show the outcome for “Is a long queue a late queue?”"""
    slowest = max(last, key=lambda queue: last[queue])
    outcome = f"{slowest}, with {counts[slowest]}"
    if min(last.values()) > 0.9 * last[slowest]:
        outcome = "in both about the same"
    rate = {queue: max(counts[queue] - 1, 1) / last[queue] for queue in counts}
    law = {queue: counts[queue] / rate[queue] for queue in counts}
    prediction.reveal(
        outcome,
        f"A new email would wait {counts['emails']} / {rate['emails']:.0f} = {law['emails']:.1f} s, and a new report"
        f" {counts['reports']} / {rate['reports']:.1f} = {law['reports']:.1f} s.",
    )
    claims: Claims = {
        "every task is done": (run.counts.done, 38),
        "tasks wait longer in the shorter queue": last["reports"] > last["emails"],
        "ready divided by the rate predicts that": law["reports"] > law["emails"],
    }
    lesson.claims(lab, claims)
    return Markdown(
        "*Ready* divided by *acknowledged per second* is how long the next message will wait. (This is"
        " Little's law, which returns in lesson 13.) Set an alert on the waiting time (`WaitsTooLong`) or"
        " on the age of the oldest message (`OldestTooOld`), not on the length of the queue."
    )


def check_age(lab: Lab, seen_old: float, props: pika.BasicProperties, now: int) -> None:
    """Check the results for “The age of the oldest message”."""
    lesson.claims(
        lab,
        {
            "the figure was the first one's": 3500 < seen_old < 3900,
            "who gets it has its timestamp": (props.timestamp, now - 3600),
        },
    )


def reveal_frozen(
    lab: Lab, prediction: Prediction, watcher: Watcher, told: float, noticed: float, tap: LabTap, queue: str
) -> Markdown:
    """Show the outcome for “A frozen process, a silent network”."""
    watcher.stop()
    prediction.reveal(
        "the alert" if told < noticed else "RabbitMQ, by heartbeats",
        "Until then RabbitMQ shows two healthy consumers.",
    )
    counts = lab.ledger.counts()
    lab.begin()
    tap.close()
    lesson.claims(
        lab,
        {
            "the alert and RabbitMQ noticed it": (
                sorted(watcher.raised),
                ["ConsumersFell", "NothingAcknowledged"],
            ),
            "it was not raised before": told > 0,
            "the messages of both are ready again": (lab.depth(queue), (90 - counts.done, 0)),
        },
    )
    return Markdown(
        "RabbitMQ closes a silent connection after about three times the heartbeat timeout. With the default"
        " of 60 s, the queue looks healthy for about three minutes. The alert only has to wait a little longer"
        " than your longest task."
    )


def check_logs(lab: Lab, known: dict[str, str]) -> None:
    """Check the results for “Lines in RabbitMQ's log”."""

    def matching_lines() -> dict[str, list[str]]:
        text = lab.broker.logs(400).splitlines()
        return {number: [line for line in text if words in line] for number, words in known.items()}

    if lab.broker.can_restart:
        lab.wait(lambda: all(matching_lines().values()), "the log")
        for number, log in matching_lines().items():
            print(number, log[-1][:300])
        lesson.claims(lab, {"each of the three is in the log": all(matching_lines().values())})
    else:
        print("This broker's log is read where it runs.")
