"""The exercises of lesson 06 refuse workers that loop, lose or never give up; its recorded run fits its question."""

import pika
import pytest
from support.exercise_answers import accepted, refused, solution, variant
from support.lesson_programs import run_program, write_program

from labkit.exercises import Mark, lesson_06, lesson_07
from labkit.exercises.shared import recorded_runs
from labkit.ledger import Kind

# ---------------------------------------------------------------- declare

EXCHANGE = '"x-dead-letter-exchange": "",'
ROUTING_KEY = '"x-dead-letter-routing-key": failed,'
LIMIT = '"x-delivery-limit": 4,'


@pytest.mark.parametrize(
    ("changes", "said"),
    [
        ({EXCHANGE: "", ROUTING_KEY: ""}, "no dead-letter exchange"),
        ({ROUTING_KEY: ""}, "must be the name of the dead-letter queue"),
        ({ROUTING_KEY: '"x-dead-letter-routing-key": "failed",'}, "without quotes"),
        ({EXCHANGE: '"x-dead-letter-exchange": failed,'}, "an exchange, not a queue"),
        ({"channel.queue_declare(failed, durable=True)": ""}, "doesn't exist"),
        ({LIMIT: '"x-delivery-limit": 5,'}, "6 times instead of 5"),
        ({LIMIT: "", '"quorum"': '"classic"'}, "still being redelivered"),
        ({"channel.queue_declare(queue, durable=True, arguments=arguments)": ""}, "Declare the main queue"),
    ],
)
def test_a_queue_that_loses_invoices_or_retries_too_often_is_refused(changes, said, broker):
    refused(lesson_06.declare, variant(lesson_06.declare, changes), said, only=[False])


def test_a_dead_letter_exchange_of_another_kind_is_accepted(broker):
    changes = {
        EXCHANGE: '"x-dead-letter-exchange": "amq.direct",',
        "    arguments = {": '    channel.queue_bind(failed, "amq.direct", failed)\n    arguments = {',
    }
    accepted(lesson_06.declare, variant(lesson_06.declare, changes))


# ---------------------------------------------------------------- settle


ACK = "channel.basic_ack(method.delivery_tag)"
PARK = 'channel.basic_publish("", parked, body, properties, mandatory=True)'
CONFIRMS = "channel.confirm_delivery()"
NACK, REJECT = ACK.replace("ack", "nack"), "channel.basic_reject(method.delivery_tag, requeue=False)"


def on_error(branch, **changes):
    """Return the solution with another branch for ValueError, which also answers."""
    answered = {f"{PARK}\n        {ACK}": f"{branch}\n        else:\n            {ACK}"}
    return variant(lesson_06.settle, answered | changes)


@pytest.mark.parametrize(
    ("wrong", "said"),
    [
        (on_error(NACK), "stuck in a loop"),
        (on_error(REJECT), "the email is gone"),
        (on_error(ACK), "the email is lost"),
        (on_error(PARK), "never been acknowledged"),
        (on_error(f"{ACK}; {PARK}"), "acknowledges the email before publishing"),
        (on_error(f"{PARK}; {PARK}; {ACK}"), "contains email 2, email 2"),
        (on_error(f"{PARK}; {ACK}", **{"            send_email(body)": f"            {PARK}"}), "never done"),
        (on_error(ACK, ValueError="KeyError"), "ValueError"),
        (variant(lesson_06.settle, {CONFIRMS: ""}), "When 'parked' was full"),
        (variant(lesson_06.settle, {", mandatory=True": ""}), "When 'parked' didn't exist"),
        (on_error(f"try: {PARK}\n            finally: {ACK}"), "When 'parked' was full"),
    ],
)
def test_a_worker_that_loops_or_loses_is_refused(wrong, said, broker):
    refused(lesson_06.settle, wrong, said)


@pytest.mark.parametrize(
    "branch",
    [
        f'properties.headers = {{"x-error": "no address"}}; {PARK}; {ACK}',
        f"{PARK}; {REJECT}",
        f"try: {PARK}; {ACK}\n            except Exception: {NACK}",
    ],
    ids=["stops if refused", "rejects the original", "requeues if refused"],
)
def test_a_worker_that_keeps_the_email_until_its_copy_is_confirmed_is_accepted(branch, broker):
    accepted(lesson_06.settle, on_error(branch), "stayed in its queue")


def test_a_worker_may_acknowledge_in_its_confirm_callback(broker):
    def settle(channel, queue, parked, send_email):
        original = {}

        def work(channel, method, properties, body):
            try:
                send_email(body)
            except ValueError:
                original.update(tag=method.delivery_tag, returned=False)
                channel.basic_publish("", parked, body, properties, mandatory=True)
            else:
                channel.basic_ack(method.delivery_tag)

        def on_confirm(frame):
            if frame.method.NAME == "Basic.Ack" and not original["returned"]:
                channel.basic_ack(original["tag"])
            else:
                channel.basic_reject(original["tag"], requeue=True)

        channel.confirm_delivery(on_confirm)
        channel.add_on_return_callback(lambda *_: original.update(returned=True))
        channel.basic_qos(prefetch_count=1)
        channel.basic_consume(queue, work)

    accepted(lesson_06.settle, settle)


# ---------------------------------------------------------------- replay.py


def test_replaying_removes_the_retry_history_and_keeps_the_applications_headers(lab, tmp_path):
    parked = lab.queue("parked")
    orders = lab.queue(
        "orders", arguments={"x-dead-letter-exchange": "", "x-dead-letter-routing-key": parked}
    )
    own = {"x-request-id": "abc", "x-error-url": "/errors", "tenant": "shop"}
    with lab.channel() as channel:
        channel.confirm_delivery()
        channel.basic_publish(
            "", orders, b"order", pika.BasicProperties(headers=own | {"x-attempt": 3, "x-retries": 4})
        )
        channel.basic_reject(channel.basic_get(orders)[0].delivery_tag, requeue=False)
        lab.wait(lambda: lab.depth(parked)[0] == 1, "the order to be dead-lettered")
    replay = run_program(lab, write_program("06", "replay.py", tmp_path), parked, orders)
    assert replay.stdout == "replayed 1\n", replay.stderr
    assert [properties.headers for properties, _ in lesson_07.peek(lab, orders)] == [own]


# ---------------------------------------------------------------- give_up

COUNT, WRITE = 'headers.get("x-attempt", 0) + 1', 'properties.headers = {**headers, "x-attempt": attempts}'


@pytest.mark.parametrize(
    ("changes", "said"),
    [
        ({COUNT: 'headers.get("x-death", [{"count": 0}])[0]["count"] + 1', WRITE: ""}, "hasn't given up"),
        ({WRITE: ""}, "hasn't given up"),
        ({CONFIRMS: ""}, "When 'wait' and 'parked' were full"),
        ({", mandatory=True": ""}, "When 'wait' and 'parked' didn't exist"),
        ({"attempts < 3": "attempts < 4"}, "4 times instead of 3"),
        ({"attempts < 3": "attempts < 2"}, "was never sent"),
        (
            {'channel.basic_publish("", target': 'attempts < 3 and channel.basic_publish("", target'},
            "isn't in 'parked'",
        ),
        (
            {
                "    def work": "    tries = {}\n\n    def work",
                COUNT: "tries[body] = tries.get(body, 0) + 1",
            },
            "restarted",
        ),
    ],
)
def test_a_retry_that_never_gives_up_or_forgets_its_count_is_refused(changes, said, broker):
    refused(lesson_06.give_up, variant(lesson_06.give_up, changes), said)


@pytest.mark.parametrize("changes", [{"x-attempt": "tries"}, {"target = wait": "target = queue"}])
def test_a_count_in_another_header_or_without_a_pause_is_accepted(changes, broker):
    accepted(lesson_06.give_up, variant(lesson_06.give_up, changes))


# ---------------------------------------------------------------- read, and the on-call question

RIGHT = {"attempts": 3, "longest wait": 1, "now": "parked", "kind of error": "passing"}


@pytest.mark.parametrize(
    ("wrong", "said"),
    [
        ({"attempts": 6}, "count the lines"),
        ({"longest wait": 0.5}, "longest wait"),
        ({"now": "done"}, "last line"),
        ({"kind of error": "permanent"}, "isn't retried"),
    ],
)
def test_a_task_history_that_is_misread_is_refused(wrong, said):
    refused(lesson_06.read, RIGHT | wrong, said)


def test_a_task_history_that_is_read_correctly_is_accepted():
    accepted(lesson_06.read, RIGHT)
    accepted(lesson_06.read, RIGHT | {"longest wait": 1.004, "now": "Dead-lettered"})
    accepted(lesson_06.read, solution(lesson_06.read)["read"])
    assert lesson_06.read.check(RIGHT | {"now": ...}).mark is Mark.NOT_ATTEMPTED


def test_the_recorded_run_fits_the_on_call_question():
    run = recorded_runs.recorded("06-pager")
    tries = [run.ledger.label(event.task_id) for event in run.ledger.events({Kind.STARTED})]
    assert [tries.count(str(number)) for number in range(1, 9)] == [3] * 4 + [1] * 4
    assert (run.counts.dead_lettered, run.counts.done) == (4, 4)
    assert not list(run.ledger.events({Kind.CRASHED}))
