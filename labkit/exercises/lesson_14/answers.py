"""Spoilers for lesson 14: its outcomes, explanations and self-checks, which the notebook's folded cells call."""

from itertools import takewhile

import requests
from IPython.display import Markdown

from labkit import lesson
from labkit.base.words import duration, listed, plural
from labkit.exercises import lesson_14
from labkit.lab import Lab
from labkit.lesson import Prediction
from labkit.results.one_run.run import Run


def reveal_double_click(
    lab: Lab, prediction: Prediction, responses: list[requests.Response], run: Run
) -> None:
    """Show the outcome for “A double click”."""
    clicks = _clicks(responses)
    codes = [str(click.status_code) for click in clicks]
    slowest = max((click.elapsed.total_seconds() for click in clicks), default=0.0)
    prediction.reveal(
        f"{listed(codes) or 'no clicks'}, {plural(run.counts.published, 'task')}",
        "Neither click waited for a worker. The first one saved “waiting” and published the task. For the second one,"
        " mark_waiting returned False, so web.py only reported the status.",
        measured=f"The slowest response to a click took {duration(slowest)}." if clicks else "",
        restated="What were the responses to the clicks, and how many tasks were published?",
    )
    lesson.claims(
        lab,
        {
            "both clicks got a 202 while the report was waiting": (_replies(clicks), ["202, waiting"] * 2),
            "only one task was published": (run.counts.published, 1),
            "the report was done in the end": (_replies(responses[-1:]), ["200, done"]),
        },
    )


def reveal_failed_publish(
    lab: Lab, prediction: Prediction, responses: list[requests.Response], run: Run
) -> None:
    """Show the outcome for “A failed publish”."""
    replies = _replies(_clicks(responses))
    prediction.reveal(
        replies[1] if len(replies) > 1 else "there was no second click",
        "RabbitMQ refused the task with a nack, so the picture shows it as lost. But publish raised an error, and"
        " web.py changed the status to “failed”. That's why the customer's next click published a new task. If the"
        " status had stayed “waiting”, that click would have been ignored.",
        restated="What response and report status did the second click get?",
        explanation=_last_statuses(responses),
    )
    lesson.claims(
        lab,
        {
            "the second click got a 503, and its report had failed": (replies[1:2], ["503, failed"]),
            "the first and the third click got a 202": (
                [click.status_code for click in _clicks(responses)[::2]],
                [202, 202],
            ),
            "Ada generated both reports": (run.counts.done, 2),
        },
    )


def reveal_failed_report(
    lab: Lab, prediction: Prediction, responses: list[requests.Response], run: Run
) -> None:
    """Show the outcome for “A failed report”."""
    clicks = _clicks(responses)
    outcome = "there was no click"
    if clicks:
        after_click = responses[responses.index(clicks[0]) + 1 :]
        polls = list(takewhile(lambda response: response not in clicks, after_click))
        status = lesson_14.status_in(polls[-1]) if polls else "no polling"
        outcome = f"{clicks[0].status_code}, then {status}"
    prediction.reveal(
        outcome,
        "The 202 only promised that RabbitMQ had the task. RabbitMQ never tells a producer how the work went, so Ada"
        " saved “failed” before she rejected the message. RabbitMQ discarded the task, but the browser saw the failure"
        " by polling, and the second click published a new task.",
        restated="What response did the first click get, and what status did the polling after it end with?",
    )
    lesson.claims(
        lab,
        {
            "the first click got a 202, and then its report failed": (outcome, "202, then failed"),
            "Ada received two tasks, one for each click": (len(run.ledger.deliveries()), 2),
            "the report was done in the end": (_replies(responses[-1:]), ["200, done"]),
        },
    )


def _last_statuses(responses: list[requests.Response]) -> str:
    """Return a sentence for each report: its clicks' responses, and the last status that the browser saw."""
    sentences = []
    for path in dict.fromkeys(click.request.path_url for click in _clicks(responses)):
        own = [response for response in responses if response.request.path_url == path]
        codes = [str(click.status_code) for click in _clicks(own)]
        clicks = "click" if len(codes) == 1 else "clicks"
        sentences.append(
            f"The {clicks} on {path} got {listed(codes)}, and its last status was “{lesson_14.status_in(own[-1])}”."
        )
    return " ".join(sentences)


def _clicks(responses: list[requests.Response]) -> list[requests.Response]:
    return [response for response in responses if response.request.method == "POST"]


def _replies(responses: list[requests.Response]) -> list[str]:
    return [f"{response.status_code}, {lesson_14.status_in(response)}" for response in responses]


def reveal_night(lab: Lab, prediction: Prediction, first_click: requests.Response) -> None:
    """Show the outcome for “Idle connections and heartbeats”."""
    prediction.reveal(
        lesson_14.describe_response(first_click),
        "pika.Connection sends heartbeats in the background. The older BlockingConnection doesn't send any while the"
        " program is idle, so RabbitMQ would close the connection, and the first publish in the morning would fail.",
        restated="What response did the first customer in the morning get?",
    )
    lesson.claims(lab, {"both orders are in the queue": (lab.depth("reports")[0], 2)})


def ask_ui_question(lab: Lab, year: int) -> None:
    """Ask the question that only the management UI can answer."""
    lesson.look(
        lab,
        "Expand Get messages and click Get Message(s). What's the payload?",
        at="queues",
        queue="reports",
        answer=lambda: year,
        why="The message holds only the ID. The rest is in the database, where it can change while the task waits.",
    )


def check_rpc(lab: Lab, answers: list[str]) -> None:
    """Check the results for “RPC: wait for a reply”."""
    lesson.claims(
        lab, {"the replies were “teapot: 12 €” and “cup: 12 €”": (answers, ["teapot: 12 €", "cup: 12 €"])}
    )


def reveal_later(lab: Lab, prediction: Prediction, waiting: list[str], published: list[str]) -> None:
    """Show the outcome for “Delayed and scheduled tasks”."""
    outcome = str(len(waiting))
    if 0 < len(waiting) < len(published):
        if waiting == published[-len(waiting) :]:
            outcome += ", the newest"
        elif waiting == published[: len(waiting)]:
            outcome += ", the oldest"
    prediction.reveal(
        outcome,
        "By default, a full queue drops its oldest message.",
        restated=f"How many of the {plural(len(published), 'reminder')} were waiting at the end?",
    )
    lesson.claims(lab, {"only the newest reminder is waiting": (waiting, ["reminder for hour 24"])})


def reveal_testing(lab: Lab, prediction: Prediction, passed: dict[str, bool]) -> Markdown:
    """Show the outcome for “Test code that publishes”."""
    if not any(passed.values()):
        outcome = "both"
    elif not passed["with the broker"]:
        outcome = "the one with the real broker"
    elif not passed["with the mock"]:
        outcome = "the one with the mock"
    else:
        outcome = "neither: both tests pass"
    prediction.reveal(
        outcome,
        "The email never arrived, but the mock accepts any queue name.",
        restated="Which test fails?",
    )
    lesson.claims(
        lab,
        {
            "only the test with the real broker fails": (
                passed,
                {"with the mock": True, "with the broker": False},
            )
        },
    )
    return Markdown(
        "Use a mock to check *what* your code publishes, and how often. Only a real broker can show whether the"
        " message arrives, so start a broker for your tests and delete the test queues afterward, as this lab does."
        " With `mandatory=True`, RabbitMQ returns any message that it can't route to a queue."
    )


def reveal_threads(lab: Lab, prediction: Prediction, arrived: int) -> Markdown:
    """Show the outcome for “Publish from several threads”."""
    prediction.reveal(
        arrived,
        "You can use a pika.Connection and its channels from any thread.",
        restated="How many tasks arrived in the queue?",
    )
    lesson.claims(lab, {"all 400 tasks are in the queue": (arrived, 400)})
    return Markdown(
        "The older `BlockingConnection` isn't thread-safe. In this experiment, it would raise errors and lose most"
        " of the tasks. `shared_publisher.py` in *Idle connections and heartbeats* still uses a lock,"
        " because a confirm doesn't say which thread it belongs to."
        " With the lock, only one thread publishes at a time and then waits for its own confirm."
    )


def reveal_formats(lab: Lab, prediction: Prediction, outcomes: list[str]) -> Markdown:
    """Show the outcome for “Change the message format”."""
    failed = tuple(result.startswith("failed") for result in outcomes)
    descriptions: dict[tuple[bool, ...], str] = {
        (False, False): "both reports are written",
        (True, False): "the first one fails",
        (False, True): "the second one fails",
        (True, True): "both fail",
    }
    prediction.reveal(
        descriptions.get(failed, f"{sum(failed)} of {len(failed)} failed"),
        "The old message doesn't have the new field.",
        restated="What happens when the worker processes the messages?",
    )
    lesson.claims(
        lab,
        {
            "the new message is processed": (outcomes[1], "r2: 3 pages"),
            "the old message fails": "KeyError" in outcomes[0],
        },
    )
    return Markdown(
        "During every deployment, old and new versions run side by side. So only **add** fields, and never rename"
        " them. First deploy a worker that understands both formats, in this case by using"
        ' `job.get("pages", 12)`. Then deploy the web application that publishes the new format.'
    )
