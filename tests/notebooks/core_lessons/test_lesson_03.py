"""The exercises of lesson 03 refuse workers that lose, forget or repeat tasks when they really crash."""

import pytest
from support.notebooks.exercise_answers import accepted, refused, style, variant

from labkit import management
from labkit.exercises import Mark, lesson_03
from labkit.exercises.shared.harness import FunctionTrial

ACK = "channel.basic_ack(method.delivery_tag)"
CONSUME = "channel.basic_consume(queue, work)"
AUTOMATIC = {CONSUME: "channel.basic_consume(queue, work, auto_ack=True)"}
ACK_FIRST = {"do(body)": f"{ACK}; do(body)", f"    {ACK}\n\n": "\n"}


@pytest.mark.parametrize(
    ("times", "said"),
    [
        ([1], "1 email: one per task"),
        ([1, 2, 1, 1], "5 emails: 1 duplicate"),
        ([0, 3, 1, 0], "4 emails: 2 missing and 2 duplicates"),
    ],
)
def test_missing_emails_and_duplicates_do_not_cancel_out(times, said):
    assert lesson_03.describe_emails(dict(zip("1234", times, strict=False))) == said


@pytest.mark.parametrize(
    ("changes", "said"),
    [
        ({ACK: "", **AUTOMATIC}, "task 3, task 4, task 5 and task 6 were never done"),
        (ACK_FIRST, "acknowledged too early"),
        ({ACK: ""}, "never been acknowledged"),
        (AUTOMATIC, "unknown delivery tag"),
        ({"method.delivery_tag": "1"}, "unknown delivery tag"),
        ({"basic_ack": "basic_nack"}, "stuck in a loop"),
        ({CONSUME: "queue.upper()"}, "No consumer is subscribed"),
        ({CONSUME: f"{CONSUME}; channel.start_consuming()"}, "start_consuming"),
        ({CONSUME: "channel.basic_consume(queue, work, manual_ack=True)"}, "manual_ack"),
    ],
)
def test_a_worker_that_loses_tasks_is_refused(changes, said, broker):
    refused(lesson_03.keep, variant(lesson_03.keep, changes), said)


def test_an_early_acknowledgement_is_noticed_on_a_slow_connection_too(monkeypatch, broker):
    connect, delayed = FunctionTrial.connect, []

    def connect_with_latency(trial):
        connection = connect(trial)
        delayed.append(trial.tap.delay(0.05))
        return connection

    monkeypatch.setattr(FunctionTrial, "connect", connect_with_latency)
    refused(lesson_03.keep, variant(lesson_03.keep, ACK_FIRST), "acknowledged too early")
    assert delayed == [1] * 4  # the worker runs twice on each kind of connection


def test_a_worker_with_prefetch_1_that_acknowledges_with_multiple_is_accepted(broker):
    changes = {
        CONSUME: f"channel.basic_qos(prefetch_count=1); {CONSUME}",
        "delivery_tag": "delivery_tag, multiple=True",
    }
    accepted(lesson_03.keep, variant(lesson_03.keep, changes))


DELETED = "deleted a task that was never done"
TRY = "try: do(body)\n        "


@pytest.mark.parametrize(
    ("callback", "warning"),
    [
        (f"{TRY}finally: {ACK}", "acknowledged the message anyway"),
        (f"{TRY}except Exception as error: print(error)\n        {ACK}", "acknowledged the message anyway"),
        (f"{TRY}except: print('failed')\n        {ACK}", "acknowledged the message anyway"),
        (
            f"{TRY}except Exception: channel.basic_reject(method.delivery_tag, False)\n        else: {ACK}",
            "rejected the message",
        ),
        (f"{TRY}except Exception: channel.basic_nack(method.delivery_tag)\n        else: {ACK}", ""),
        (f"{TRY}finally: print('over')\n        {ACK}", ""),
    ],
)
@pytest.mark.parametrize("blocking", [False, True])
def test_a_worker_that_deletes_a_failed_task_passes_with_a_warning(callback, warning, blocking, broker):
    with style(blocking):
        result = lesson_03.keep.check(variant(lesson_03.keep, {f"do(body)\n        {ACK}": callback}))
    assert result.mark is Mark.RIGHT, result.message
    assert (DELETED in result.message) == bool(warning)
    assert warning in result.message


@pytest.mark.parametrize(("name", "call"), [("settle", "do(body)"), ("once", "send(body)")])
def test_the_deeper_exercises_warn_about_a_deleted_task_too(name, call, broker):
    exercise = getattr(lesson_03, name)
    swallowing = f"try: {call}\n            except Exception: pass"
    accepted(exercise, variant(exercise, {call: swallowing}), DELETED, only=[False])


# ---------------------------------------------------------------- settle

IF_TASK = 'if body != b"ping":\n            do(body)'


@pytest.mark.parametrize(
    ("changes", "said"),
    [
        ({f"\n        {ACK}": f"\n            {ACK}"}, "3 of 7 messages went back"),
        (
            {IF_TASK: f"{ACK}\n        {IF_TASK}", f"\n        {ACK}\n\n": "\n\n"},
            "before the work is done can lose tasks",
        ),
        ({ACK: "", **AUTOMATIC}, "before the work is done can lose tasks"),
        ({f"\n        {ACK}": f"\n            {ACK[:-1]}, multiple=True)"}, "1 of 7 messages went back"),
        (
            {
                IF_TASK: f'if body == b"ping":\n            return {ACK.replace("ack", "nack")}\n        do(body)'
            },
            "a loop",
        ),
        ({IF_TASK: "do(body)"}, "is not a task"),
        ({IF_TASK: f"{IF_TASK}\n        else:\n            {ACK}"}, "acknowledged twice"),
    ],
)
def test_a_worker_that_does_not_acknowledge_every_message_once_is_refused(changes, said, broker):
    refused(lesson_03.settle, variant(lesson_03.settle, changes), said)


def test_a_worker_that_rejects_the_pings_without_requeueing_is_accepted(broker):
    reject = "channel.basic_reject(method.delivery_tag, requeue=False)"
    changes = {IF_TASK: f'if body == b"ping":\n            return {reject}\n        do(body)'}
    accepted(lesson_03.settle, variant(lesson_03.settle, changes))


# ---------------------------------------------------------------- once

IF_NEW, NOTE = "if properties.message_id not in sent:", "sent.add(properties.message_id)"


@pytest.mark.parametrize(
    ("changes", "said"),
    [
        ({IF_NEW: "if True:", NOTE: ""}, "email-3 was sent twice"),
        ({IF_NEW: "if not method.redelivered:"}, "never sent"),
        ({"send(body)": f"{NOTE}; send(body)"}, "email-3 was never sent"),
        ({"properties.message_id": "body"}, "email-5 and email-6 were never sent"),
        ({"properties.message_id": "method.delivery_tag"}, "never sent"),
        (
            {"def work": "mine = set()\n\n    def work", "in sent": "in mine", "sent.add": "mine.add"},
            "don't survive a crash",
        ),
        (
            {IF_NEW: f"if properties.message_id in sent:\n            return\n        {IF_NEW}"},
            "1 of 6 messages went back",
        ),
    ],
)
def test_a_worker_that_sends_a_mail_twice_or_not_at_all_is_refused(changes, said, broker):
    refused(lesson_03.once, variant(lesson_03.once, changes), said)


def test_the_checks_leave_no_queue_behind(broker):
    lesson_03.keep.check(variant(lesson_03.keep, AUTOMATIC))
    assert not management.of(broker).queues("lab.check.")
