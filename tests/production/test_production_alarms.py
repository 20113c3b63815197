"""The production programs during a memory alarm, which makes RabbitMQ stop reading from publishers."""

import contextlib
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from support.notebooks.deployment import Deployment, Producer, PublishError, url_with
from support.waiting import FOREVER, PATIENCE, until

from labkit.brokers.faults import LONGEST, can_alarm, memory_alarm
from labkit.errors import ResourceAlarmError

BLOCKED = "RabbitMQ blocked publishing: low on memory"
LONG_ALARM = 12  # seconds: more than pika's timeouts, and than the heartbeats and the time limit below
FAIL_ONCE = """
wait_for_file('go')
if not (properties.headers or {}).get('x-retries'): raise TimeoutError
"""


@pytest.fixture
def shop(home, queue, tmp_path):
    if not can_alarm(home):
        pytest.skip("An alarm would block other people's publishers.")
    with contextlib.closing(Deployment(home, queue, tmp_path)) as deployment:
        yield deployment


@contextlib.contextmanager
def alarm(broker):
    """Raise an alarm, and check that it lasted for the whole block."""
    with memory_alarm(broker, LONGEST):
        yield
        with pytest.raises(ResourceAlarmError):
            broker.wait_ready(PATIENCE)


@pytest.mark.realtime
def test_a_worker_waits_out_an_alarm_without_repeating_a_task(shop, channel):
    first = shop.start(constants={"RETRY_DELAYS": (1,)})  # only declares the queues
    first.interrupt(PATIENCE)
    orders = ["order 1", "order 2", "order 3"]
    shop.publish(*orders)
    (shop.folder / "go").touch()
    url = f"{shop.url}?heartbeat=3&blocked_connection_timeout=1"
    with alarm(shop.broker):
        worker = shop.start(FAIL_ONCE, {"RETRY_DELAYS": (1,)}, AMQP_URL=url, TASK_TIME_LIMIT="5")
        worker.wait_for("failed", PATIENCE)
        time.sleep(LONG_ALARM)
        assert channel.queue_declare(shop.queue, passive=True).method.consumer_count == 1
    until(lambda: set(shop.tasks("done")) == set(orders), shop.outputs)
    assert sorted(shop.tasks("started")) == sorted(orders * 2), "one failure and one success each"
    assert sorted(shop.tasks("done")) == orders
    assert worker.output.count("Waiting for tasks") == 1, "it kept its connection"
    assert BLOCKED in worker.output
    assert "unblocked" in worker.output


def test_sigterm_ends_the_wait_for_an_alarm_and_another_worker_takes_over(shop):
    worker = shop.start(FAIL_ONCE, {"RETRY_DELAYS": (1,)})
    (message_id,) = shop.publish("order")
    with alarm(shop.broker):
        (shop.folder / "go").touch()
        worker.wait_for(BLOCKED, PATIENCE)
        worker.ask_to_end()
        assert worker.wait(PATIENCE) == 0
        assert f"retry of task {message_id!r}" in worker.output
        until(lambda: shop.depth(shop.queue) == 1, "the task's return to the queue")
        shop.start()
        shop.wait_until("done", "order")


def test_threads_that_share_a_producer_fail_without_waiting_for_the_alarm(shop, channel, tap, monkeypatch):
    limits = {"x-queue-type": "classic", "x-max-length": 2, "x-overflow": "reject-publish"}
    channel.queue_declare(shop.queue, durable=True, arguments=limits)
    monkeypatch.setitem(Producer.publish.__globals__, "CONFIRM_TIMEOUT", FOREVER)
    url = url_with(shop.url, port=tap.parameters.port) + "?blocked_connection_timeout=0"
    with contextlib.closing(Producer(url, shop.queue)) as producer, ThreadPoolExecutor(3) as threads:
        producer.publish("before")
        with alarm(shop.broker):
            calls = [threads.submit(producer.publish, f"order {number}") for number in range(6)]
            errors = [call.exception(PATIENCE) for call in calls]
            assert [BLOCKED in str(error) for error in errors] == [True] * 6, errors
            assert len(tap.connections) == 1

        def refusal():
            with pytest.raises(PublishError) as failure:
                producer.publish("too many")
            return BLOCKED not in str(failure.value) and str(failure.value)

        # The queue is full now, so a success would be the late confirm of the task that was in doubt.
        assert "Basic.Nack" in until(refusal, "the producer to notice the end of the alarm")
        stored = shop.take(shop.queue, 2)
        del stored["before"]
        assert stored.popitem()[1].message_id in {error.message_id for error in errors}
        producer.publish("after")
        assert list(shop.take(shop.queue, 1)) == ["after"]
