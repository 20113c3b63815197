"""Spoilers for lesson 03b: its outcomes, explanations and self-checks, which the notebook's folded cells call."""

from IPython.display import Markdown

from labkit import lesson
from labkit.exercises import lesson_03b
from labkit.lab import Lab
from labkit.lesson import Prediction
from labkit.lesson.claims import Timed
from labkit.results.one_run.run import Run


def reveal_whom(lab: Lab, prediction: Prediction, run: Run) -> None:
    """Show the outcome for “Rejecting a message”."""
    prediction.reveal(
        lesson_03b.fate_of_failed_task(run.ledger),
        "By default, a rejected message is requeued: it goes back into the queue and is redelivered"
        " immediately. RabbitMQ doesn't remember who rejected it, so it kept delivering the message to"
        " Ben until Ada joined. If no worker can complete a task, this loop never ends, and a task that"
        " fails instantly is redelivered thousands of times per second.",
        restated=None,
    )
    lesson.claims(
        lab,
        {
            "Ben got the task repeatedly": Timed(len(run.ledger.delivered_to("Ben")) > 1),
            "Ada finished the task": (len(run.ledger.acknowledged_by("Ada")), 1),
            "nothing was lost": (run.ledger.lost(), []),
        },
    )


def reveal_bad_email(lab: Lab, prediction: Prediction, run: Run) -> None:
    """Show the outcome for “Handle errors in your worker”."""
    prediction.reveal(
        lesson_03b.fate_of_failed_task(run.ledger),
        "A ValueError isn't a timeout, so Ada rejected email 3 with requeue=False and moved on. The other"
        " five emails were sent. RabbitMQ keeps no copy of a discarded message, which is why the chart"
        " counts it as lost. Lesson 06 shows how to keep rejected messages.",
        restated=None,
    )
    lesson.claims(
        lab,
        {
            "each email was delivered once": (len(run.ledger.deliveries()), 6),
            "five emails were sent": (run.counts.done, 5),
            "the queue is empty": (lab.depth("tasks")[0], 0),
        },
    )


def ask_ui_question(lab: Lab) -> None:
    """Ask the question that only the management UI can answer."""
    lesson.look(
        lab,
        "Under Message rates, which rate is as high as Deliver (manual ack)? Type its name.",
        at="queues",
        queue="tasks",
        answer=lambda: ["Redelivered", "Redeliver", "Redelivered rate"],
        why="A high Redelivered rate with Consumer ack at 0 is the telltale sign of a requeue loop."
        " It's worth setting up an alert for it.",
    )


def reveal_answers(lab: Lab, prediction: Prediction, requeued: dict[str, bool]) -> None:
    """Show the outcome for “Nack and reject, side by side”."""
    prediction.reveal(
        {
            (call, "the message is"): "in the queue" if still_there else "gone"
            for call, still_there in requeued.items()
        },
        "Only the requeue argument makes a difference. The original AMQP protocol had just basic_reject."
        " RabbitMQ added basic_nack so that one call can cover several messages.",
        restated="Where is the message after each call?",
    )
    lesson.claims(
        lab, {"only the requeue argument matters": (list(requeued.values()), [True, False, True, False])}
    )


def reveal_uncaught(lab: Lab, prediction: Prediction, fate: str, run: Run) -> None:
    """Show the outcome for “An uncaught exception in the worker”."""
    prediction.reveal(
        fate,
        "pika logs the exception (logging.basicConfig() makes that visible) and moves on to the next"
        " message. It doesn't reject anything for you. The message is requeued only when the worker"
        " disconnects, and then the next worker hits the same exception. To avoid this, wrap the work in"
        " a try block, and make sure that every code path acks or rejects the message.",
        restated="While the worker is connected, what happens to the task that fails, if any?",
    )
    lesson.claims(
        lab,
        {
            "the other two messages were acknowledged": (run.counts.done, 2),
            "the failed message was requeued when the worker disconnected": (lab.depth("numbers")[0], 1),
        },
    )


def reveal_kinds(lab: Lab, prediction: Prediction, status: str, result: object) -> None:
    """Show the outcome for “A job with an unknown operation”."""
    if status == "rejected":
        last_job = "it's rejected"
    elif result is None:
        last_job = "it's acknowledged, but never done"
    else:
        last_job = "it's done"
    prediction.reveal(
        last_job,
        "The default handler hides the typo, and RabbitMQ sees a finished job. An unknown operation"
        ' should be an error: try HANDLERS[job["operation"]] instead. The worker then rejects the job, so'
        " you can log it and keep it with a dead-letter exchange (lesson 06).",
        restated="What happens to the last job?",
    )
    lesson.claims(
        lab,
        {
            "the default handler hid the typo": ((status, result), ("acknowledged", None)),
            "the queue is empty": (lab.depth("jobs")[0], 0),
        },
    )


def reveal_multiple(lab: Lab, prediction: Prediction) -> None:
    """Show the outcome for “Ack or nack several messages with multiple=True”."""
    requeued = lab.depth("batch")[0]
    prediction.reveal(
        requeued,
        "One ack covered messages 1 to 4. Batching saves network traffic when tasks are"
        " tiny, but it has two risks. If task 3 failed and you acknowledge task 4 this way,"
        " task 3 is lost. And if the worker crashes before the ack, the whole batch is"
        " redelivered.",
        restated="How many messages were in the queue afterward?",
    )
    lesson.claims(lab, {"only the last two messages were requeued": (requeued, 2)})


def reveal_wrong(lab: Lab, prediction: Prediction, run: Run) -> None:
    """Show the outcome for “Acknowledging a message twice”."""
    closures = run.ledger.closures()
    for closure in closures:
        print(f"RabbitMQ's reply: {closure.code} {closure.reason}")
    reaction = f"it closes the {closures[0].what}" if closures else "it reports no error"
    prediction.reveal(
        reaction,
        "Any consumer on that channel stops, and its messages are requeued. The line with the second ack"
        " doesn't raise an exception, because RabbitMQ doesn't reply to acks. The reason appears only in"
        " pika's log. When you see a 406 “unknown delivery tag” error, look for a double ack, a consumer"
        " with auto_ack=True, or an ack on the wrong channel.",
        restated="How does RabbitMQ respond?",
    )
    lesson.claims(
        lab,
        {
            "the error code is 406": (closures[0].code, 406),
            "the error names the tag": "unknown delivery tag 1" in closures[0].reason,
            "the other two messages are still in the queue": (lab.depth("twice"), (2, 0)),
        },
    )


def check_channel(lab: Lab, still_open: dict[str, bool]) -> None:
    """Check the results for “Acknowledging on the wrong channel”."""
    reasons = " ".join(closure.reason for closure in lab.ledger.closures())
    lesson.claims(
        lab,
        {
            "RabbitMQ reports an unknown delivery tag": "unknown delivery tag" in reasons,
            "the first channel stays open": still_open["first"],
            "the second channel is closed": not still_open["second"],
        },
    )


def reveal_order(lab: Lab, prediction: Prediction, orders: dict[str, str]) -> None:
    """Show the outcome for “Where in the queue does a requeued message go?”"""
    prediction.reveal(
        lesson_03b.redelivery_position(orders["classic"]),
        "A classic queue puts the message back in its original position. For a quorum queue, it depends"
        " on the version. In RabbitMQ 3.10, the message goes to the back. In 4.0, it's delivered next if"
        " the queue has a delivery limit (the default since 4.0), and goes to the back otherwise. In 4.3,"
        " it's always delivered next. When a requeued message is delivered next, one task that keeps"
        " failing can hold up all the others.",
        restated="On the classic queue, when was the message redelivered?",
    )
    lesson.claims(
        lab,
        {
            "a classic queue puts the message back in its original position": (orders["classic"], "1223456"),
            "a quorum queue redelivers it next from 4.0 on, and last in earlier versions": (
                orders["quorum"],
                "1223456" if lab.version >= (4, 0) else "1234562",
            ),
        },
    )


def reveal_often(
    lab: Lab, prediction: Prediction, counts: dict[tuple[str, str], int], max_deliveries: int
) -> None:
    """Show the outcome for “How many times is a message redelivered?”"""
    deliveries = counts["quorum", "basic_reject"]
    if deliveries == max_deliveries:
        how_often = "until we stop counting"
    elif deliveries == 1:
        how_often = "once"
    else:
        how_often = f"{deliveries} times"
    prediction.reveal(
        how_often,
        "Since RabbitMQ 4.0, a quorum queue has a default delivery limit of 20, which allows the first"
        " delivery plus 20 redeliveries. Earlier versions have no limit unless you set one.",
        restated="With basic_reject, how many times does the quorum queue deliver the message?",
    )
    with_nack = 21 if (4, 0) <= lab.version < (4, 3) else 30
    with_reject = 21 if lab.version >= (4, 0) else 30
    lesson.claims(
        lab,
        {
            "a classic queue has no limit on nacks": (counts["classic", "basic_nack"], 30),
            "a classic queue has no limit on rejects": (counts["classic", "basic_reject"], 30),
            "a quorum queue limits nacks only in 4.0 through 4.2": (
                counts["quorum", "basic_nack"],
                with_nack,
            ),
            "a quorum queue limits rejects in 4.0 and later": (counts["quorum", "basic_reject"], with_reject),
        },
    )


def explain_often() -> Markdown:
    """Return the explanation for “How many times is a message redelivered?”"""
    return Markdown(
        "| RabbitMQ | Classic queue | Quorum queue, nack | Quorum queue, reject or lost connection |\n"
        "|---|---|---|---|\n"
        "| 3.10 | forever | forever | forever |\n"
        "| 4.0 to 4.2 | forever | 21 deliveries, then discarded | 21 deliveries, then discarded |\n"
        "| 4.3 | forever | **forever**: a nack doesn't count | 21 deliveries, then discarded |\n"
        "\n"
        "Lesson 06 sets its own [delivery"
        " limit](https://www.rabbitmq.com/docs/quorum-queues#poison-message-handling) with"
        " `x-delivery-limit`, and adds a dead-letter exchange so that the message is kept."
    )


def reveal_patience(
    lab: Lab, prediction: Prediction, shortened: bool, error: object, waited: float, queue: str
) -> None:
    """Show the outcome for “The consumer timeout”."""
    if not shortened:
        reaction = "not tested: the lab can't change this broker's timeout"
    elif error:
        reaction = "it closes the channel"
    elif waited < 30:
        reaction = "it cancels the consumer"
    else:
        reaction = "nothing happens within 30 seconds"
    prediction.reveal(
        reaction,
        "After a timeout, the message goes back into the queue. The worker has to notice"
        " that it's no longer subscribed, and subscribe again.",
        restated="What does RabbitMQ do about the worker?",
    )
    expected = "it cancels the consumer" if lab.version >= (4, 3) else "it closes the channel"
    lab.wait(lambda: lab.depth(queue)[0] == 1, "the message to be requeued")
    lesson.claims(
        lab,
        {
            "RabbitMQ reacted as expected for its version": not shortened or reaction == expected,
            "the message is back in the queue": (lab.depth(queue)[0], 1),
        },
    )


def explain_patience() -> Markdown:
    """Return the explanation for “The consumer timeout”."""
    return Markdown(
        "| RabbitMQ | Applies to | What happens | Where to set it |\n"
        "|---|---|---|---|\n"
        "| up to 4.2 | all queues | The **channel** is closed: `406 … delivery acknowledgement on channel 1"
        " timed out`. | the broker's `consumer_timeout`; since 3.12 also `x-consumer-timeout` or a policy"
        " |\n"
        "| 4.3 and later | quorum queues only | The **consumer** is canceled, and the channel stays open."
        " If another of its messages times out later, the channel is closed with 406. | the same places, or"
        " a consumer argument |\n"
        "\n"
        "The clock starts **at delivery**, so a message that's waiting in a worker's buffer can time out"
        " before its task has even started. The"
        " [timeout](https://www.rabbitmq.com/docs/consumers#acknowledgement-timeout) is there to catch hung"
        " workers, not to limit how long a task may run."
    )
