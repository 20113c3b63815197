"""Spoilers for lesson 08: its outcomes, explanations and self-checks, which the notebook's folded cells call."""

import re
from collections.abc import Mapping, Sequence

import pika
from IPython.display import Markdown

from labkit import lesson
from labkit.alerts.watcher import Alert, Watcher
from labkit.base.words import listed, plural
from labkit.exercises import lesson_08
from labkit.exercises.lesson_08.alert_rule import Reading
from labkit.exercises.lesson_08.staged_failures import Watched
from labkit.experiments.lab_tap import LabTap
from labkit.lab import Lab
from labkit.lesson import Prediction
from labkit.lesson.claims import Claims, Timed
from labkit.programs.program import Program
from labkit.results.one_run.run import Run

RATE_SPAN = 3  # readings over which the ack rate is taken, as in the lesson's chart
REPORT_LINE = re.compile(r"^(\S+): (ok|ALERT.*)$", re.MULTILINE)  # of watch.py


def reveal_numbers(lab: Lab, prediction: Prediction, history: Mapping[str, Sequence[Reading]]) -> None:
    """Show the outcome for “Four numbers that describe a queue”."""
    lab.begin()
    last = {queue: readings[-1] for queue, readings in history.items() if readings}
    new_acks = {
        queue: last[queue].acknowledged - history[queue][-RATE_SPAN - 1 :][0].acknowledged for queue in last
    }
    different = []
    if {"idle", "forgetful"} <= last.keys():
        idle = last["idle"]._replace(acknowledged=new_acks["idle"])
        forgetful = last["forgetful"]._replace(acknowledged=new_acks["forgetful"])
        labels = ("ready", "unacknowledged", "consumers", "the ack rate")
        different = [
            label for label, first, second in zip(labels, idle, forgetful, strict=True) if first != second
        ]
    lines = [
        f"{queue}: {reading.ready} ready, {reading.unacknowledged} unacknowledged,"
        f" {plural(reading.consumers, 'consumer')} and {plural(reading.acknowledged, 'ack')} in total."
        for queue, reading in last.items()
    ]
    prediction.reveal(
        listed(different) or "none of them",
        "Both queues have one consumer, nothing ready and no acks. Ben's messages have all been delivered, so they"
        " count as unacknowledged instead of ready.",
        restated=None,
        explanation=" ".join(["These were the last readings.", *lines])
        if lines
        else "There are no readings.",
    )
    missing = Reading(0, 0, 0, 0)
    lesson.claims(
        lab,
        {
            "only the unacknowledged count tells the forgetful queue from the idle one": (
                different,
                ["unacknowledged"],
            ),
            "the slow worker keeps acknowledging": Timed(new_acks.get("overloaded", 0) > 0),
            "the overloaded queue has a backlog": Timed(last.get("overloaded", missing).ready > 0),
            "the crashed worker's queue has no consumer": Timed(last.get("crashing", missing).consumers == 0),
        },
    )


def check_monitor(lab: Lab, monitor: Program) -> None:
    """Check the results for “Run your monitor”."""
    reports = dict(REPORT_LINE.findall(monitor.output))
    lab.begin()
    lesson.claims(
        lab,
        {
            "the monitor stays quiet on the idle queue": (reports.get("idle"), "ok"),
            "it catches the forgotten ack": "acknowledging" in reports.get("forgetful", ""),
            "it catches the overloaded worker": Timed("backlog" in reports.get("overloaded", "")),
            "it catches the crash": Timed("no consumer" in reports.get("crashing", "")),
        },
    )


def reveal_slowest_alert(lab: Lab, prediction: Prediction, seen: list[Watched]) -> None:
    """Show the outcome for “How long does a failure go unnoticed?”."""
    latest = max(seen, key=lambda watched: watched.detection.alert_delay)
    prediction.reveal(
        latest.failure.name,
        "An event, such as a killed worker, shows up within a second. To be sure that nothing is being"
        " acknowledged, a rule has to wait longer than the longest task takes. To be sure that a backlog keeps"
        " growing, or that messages keep being redelivered, a rule has to wait longer than a single burst lasts.",
        restated="Which failure took longest to detect?",
    )
    claims: Claims = {
        **{
            f"{watched.failure.alert} was raised for “{watched.failure.name}”": (
                watched.detection.alert,
                watched.failure.alert,
            )
            for watched in seen
        },
        "no alert was raised too early": Timed(
            all(watched.detection.visible > watched.detection.started - 0.1 for watched in seen)
        ),
    }
    # On a broker that the lab did not start, others may be at work, too.
    if lab.broker.can_restart:
        quiet = [watched.quiet for watched in seen]
        claims["no alert was raised while the system was healthy"] = (quiet, [[]] * len(seen))
    lesson.claims(lab, claims)


def ask_ui_question(lab: Lab) -> None:
    """Ask the question that only the management UI can answer."""
    _, parcels, _ = lesson_08.three(lab)
    lesson.look(
        lab,
        "Which queue is redelivering the same task over and over: emails, parcels or reports?",
        at="queues",
        answer=lambda: parcels,
        why="Its deliver / get rate is high, but its ack rate is 0. The queue 'emails' has 5 unacked messages, and"
        " the queue 'reports' has 5 ready messages.",
    )


def check_per_queue(lab: Lab, alert: Alert, stuck: str, total: int) -> None:
    """Check the results for “Prometheus alerts for each queue”."""
    claims: Claims = {
        "the alert names the stuck queue": (alert.queue, stuck),
        "the broker's total kept growing": Timed(total > 0),
    }
    lab.begin()
    lesson.claims(lab, claims)


def reveal_late(
    lab: Lab, prediction: Prediction, last: dict[str, float], counts: dict[str, int], run: Run
) -> Markdown:
    """Show the outcome for “Queue length versus waiting time”."""
    slowest = max(last, key=lambda queue: last[queue])
    outcome = f"{slowest}, with {plural(counts[slowest], 'task')}"
    if min(last.values()) > 0.9 * last[slowest]:
        outcome = "about the same in both"
    rate = {queue: max(counts[queue] - 1, 1) / last[queue] for queue in counts}
    law = {queue: counts[queue] / rate[queue] for queue in counts}
    prediction.reveal(
        outcome,
        measured=f"A new email would wait {counts['emails']} / {rate['emails']:.0f} = {law['emails']:.1f} s, and a new"
        f" report would wait {counts['reports']} / {rate['reports']:.1f} = {law['reports']:.1f} s.",
        restated="In which queue did the last task wait longer?",
    )
    claims: Claims = {
        "every task was processed": (run.counts.done, 38),
        "tasks wait longer in the shorter queue": Timed(last["reports"] > last["emails"]),
        "dividing the queue length by the rate predicts the same result": Timed(
            law["reports"] > law["emails"]
        ),
    }
    lesson.claims(lab, claims)
    return Markdown(
        "To estimate how long a new message will wait, divide the number of *ready* messages by the"
        " *acknowledgements per second*. (This is Little's law, which you'll meet again in lesson 13.) Alert on"
        " the waiting time (`WaitsTooLong`) or on the age of the oldest message (`OldestTooOld`) rather than on"
        " the length of the queue."
    )


def check_age(lab: Lab, age: float, properties: pika.BasicProperties, now: int) -> None:
    """Check the results for “The age of the oldest message”."""
    lesson.claims(
        lab,
        {
            "the metric says that the oldest message is about an hour old": 3500 < age < 3900,
            "the consumer reads a timestamp from an hour ago": (properties.timestamp, now - 3600),
        },
    )


def reveal_frozen(
    lab: Lab,
    prediction: Prediction,
    watcher: Watcher,
    alert_delay: float,
    broker_delay: float,
    tap: LabTap,
    queue: str,
) -> Markdown:
    """Show the outcome for “Detect a frozen worker or a dead connection”."""
    watcher.stop()
    prediction.reveal(
        "the alert" if alert_delay < broker_delay else "RabbitMQ's heartbeat check",
        "Until the heartbeat check fails, RabbitMQ keeps showing two healthy consumers.",
        restated="Which noticed the problem first?",
    )
    counts = lab.ledger.counts()
    lab.begin()
    tap.close()
    lesson.claims(
        lab,
        {
            "both the alert and RabbitMQ noticed the problem": (
                sorted(watcher.raised),
                ["ConsumersFell", "NothingAcknowledged"],
            ),
            "the alert wasn't raised before the failure": Timed(alert_delay > 0),
            "both workers' messages were requeued": (lab.depth(queue), (90 - counts.done, 0)),
        },
    )
    return Markdown(
        "RabbitMQ closes a silent connection after about three times the heartbeat timeout. With the default"
        " of 60 s, the queue looks healthy for about three minutes. The alert only has to wait a little longer"
        " than your longest task."
    )


def entries_in_order(log: Sequence[str], search_terms: Sequence[str]) -> list[str]:
    """Return the last line with the first term, and then the next line with each further term, as far as they exist.

    Earlier sections leave similar lines in the log, so a term alone could find one of theirs.
    """
    entries: list[str] = []
    for line in log:
        if search_terms and search_terms[0] in line:
            entries = [line]
        elif 0 < len(entries) < len(search_terms) and search_terms[len(entries)] in line:
            entries.append(line)
    return entries


def check_logs(lab: Lab, search_terms: dict[str, str]) -> None:
    """Check the results for “Read RabbitMQ's log”."""

    def entries() -> list[str]:
        return entries_in_order(lab.broker.logs(400).splitlines(), list(search_terms.values()))

    if lab.broker.can_restart:
        lab.wait(lambda: len(entries()) == len(search_terms), "the log")
        lines = entries()
        for number, line in zip(search_terms, lines, strict=False):
            print(f"{number}. {line[:300]}")
        lesson.claims(lab, {"all the errors are in the log": (len(lines), len(search_terms))})
    else:
        print(
            "The lab didn't start this broker, so you'll have to read its log on the machine where it runs."
        )
