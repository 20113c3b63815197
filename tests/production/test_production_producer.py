"""The production producer: it returns only for a stored task, and says why a task wasn't stored."""

import contextlib
import socket
from concurrent.futures import ThreadPoolExecutor

import pytest
from support.notebooks.deployment import Deployment, Producer, PublishError, url_with
from support.waiting import FOREVER, PATIENCE, until

POOL = """
from concurrent.futures import ProcessPoolExecutor

from producer import Producer

def publish(body):
    Producer().publish(body, "7")

if __name__ == "__main__":
    with ProcessPoolExecutor(1) as pool:
        error = pool.submit(publish, "order").exception()
    print(type(error).__name__, error.message_id, error)
"""


@pytest.fixture
def shop(home, queue, tmp_path):
    with contextlib.closing(Deployment(home, queue, tmp_path)) as deployment:
        yield deployment


@pytest.fixture
def producer(shop, channel):
    channel.queue_declare(shop.queue, durable=True, arguments={"x-queue-type": "classic"})
    with contextlib.closing(Producer(shop.url, shop.queue)) as opened:
        yield opened


@pytest.fixture
def tapped_producer(shop, producer, tap):
    with contextlib.closing(Producer(url_with(shop.url, port=tap.parameters.port), shop.queue)) as opened:
        yield opened


def test_ids_are_unique_across_threads_and_runs(shop, producer):
    tasks = [f"order {number}" for number in range(40)]
    with ThreadPoolExecutor(4) as threads:
        ids = dict(zip(tasks, threads.map(producer.publish, tasks), strict=True))
    for task in ("first run", "second run"):
        program = shop.run("producer.py", task)
        assert program.wait(PATIENCE) == 0
        ids[task] = program.output.split()[-1]
    stored = shop.take(shop.queue, 42)
    assert {task: properties.message_id for task, properties in stored.items()} == ids
    assert len(set(ids.values())) == 42
    assert {properties.delivery_mode for properties in stored.values()} == {2}


def test_a_missing_queue_is_reported(shop):
    program = shop.run("producer.py", "order")
    assert program.wait(PATIENCE) == 1
    assert f"there is no queue {shop.queue!r}" in program.output
    assert "Traceback" not in program.output


def test_a_message_over_the_size_limit_gets_the_brokers_reason(shop, producer, lab):
    if lab.version < (4,):
        pytest.skip("Before 4.0, the limit is 128 MiB.")
    with pytest.raises(PublishError, match="406.*message size 17000000 is larger than"):
        producer.publish(bytes(17_000_000))
    producer.publish("small")
    shop.take(shop.queue, 1)


def test_a_full_queue_is_reported(shop, channel):
    limits = {"x-queue-type": "classic", "x-max-length": 1, "x-overflow": "reject-publish"}
    channel.queue_declare(shop.queue, durable=True, arguments=limits)
    with pytest.raises(PublishError, match="Basic.Nack"):
        shop.publish("fits", "too many")
    assert list(shop.take(shop.queue, 1)) == ["fits"]


def test_a_task_in_doubt_can_be_published_again_with_its_id(shop, tapped_producer, tap):
    tapped_producer.publish("first")
    assert tap.swallow_confirm() == 1
    with pytest.raises(PublishError) as failure:
        tapped_producer.publish("in doubt")
    message_id = failure.value.message_id
    assert shop.take(shop.queue, 2)["in doubt"].message_id == message_id
    assert tapped_producer.publish("in doubt", message_id) == message_id
    assert shop.take(shop.queue, 1)["in doubt"].message_id == message_id


def test_a_connection_lost_while_idle_is_replaced(shop, tapped_producer, tap):
    tapped_producer.publish("before")
    assert tap.cut() == 1
    until(lambda: tapped_producer._connection.is_closed, "pika to notice")
    tapped_producer.publish("after")
    shop.take(shop.queue, 2)


def test_a_silent_broker_is_reported(tapped_producer, tap, monkeypatch):
    tapped_producer.publish("before")
    monkeypatch.setitem(Producer.publish.__globals__, "CONFIRM_TIMEOUT", 0.2)
    assert tap.silence() == 1
    with pytest.raises(PublishError, match="no answer in 0.2 s"):
        tapped_producer.publish("unanswered")


def test_the_deadline_covers_the_wait_for_another_thread(shop, tapped_producer, tap, monkeypatch):
    settings = Producer.publish.__globals__
    tapped_producer.publish("before")
    assert tap.silence() == 1
    monkeypatch.setitem(settings, "CONFIRM_TIMEOUT", FOREVER)
    with ThreadPoolExecutor(2) as threads:
        try:
            first = threads.submit(tapped_producer.publish, "first")
            until(lambda: is_busy(tapped_producer), "the first thread to take its turn")
            monkeypatch.setitem(settings, "CONFIRM_TIMEOUT", 0.2)
            second = threads.submit(tapped_producer.publish, "second")
            assert isinstance(second.exception(PATIENCE), PublishError)
            assert not first.done()
        finally:
            tap.release()
    assert list(shop.take(shop.queue, 2)) == ["before", "first"]


def is_busy(producer):
    if not producer._lock.acquire(blocking=False):
        return True
    producer._lock.release()
    return False


def test_the_deadline_covers_connecting(monkeypatch):
    monkeypatch.setitem(Producer.publish.__globals__, "CONFIRM_TIMEOUT", 0.2)
    with socket.create_server(("127.0.0.1", 0)) as mute_server:
        producer = Producer(f"amqp://127.0.0.1:{mute_server.getsockname()[1]}")
        with pytest.raises(PublishError, match="no answer in 0.2 s"):
            producer.publish("order")


def test_an_error_crosses_a_process_pool(shop):
    (shop.folder / "pool.py").write_text(POOL, encoding="utf-8")
    program = shop.run("pool.py")
    assert program.wait(PATIENCE) == 0, program.output
    assert f"PublishError 7 Task 7 was not confirmed: there is no queue {shop.queue!r}" in program.output


def test_an_operator_finds_the_connection_by_name_and_the_reason_is_logged(shop, producer, caplog):
    producer.publish("before")
    shop.close_connection(f"{shop.queue} producer on {socket.gethostname()}", "moving to the new cluster")
    until(lambda: "moving to the new cluster" in str(producer_log(caplog)), "the reason in the log")
    producer.publish("after")
    producer.close()
    assert len(producer_log(caplog)) == 1, "closing it yourself is no incident"
    shop.take(shop.queue, 2)


def producer_log(caplog):
    return [record.getMessage() for record in caplog.records if record.name == "producer"]


def test_a_refused_login_gets_the_brokers_reason_without_the_password(shop):
    program = shop.run("producer.py", "order", AMQP_URL=url_with(shop.url, password="s3cret"))
    assert program.wait(PATIENCE) == 1
    assert "ACCESS_REFUSED" in program.output
    assert "s3cret" not in program.output


@pytest.mark.parametrize("url", ["", "localhost", "amqp://shop:s3cret/x@localhost"])
def test_a_missing_or_broken_address_is_refused(url, monkeypatch):
    monkeypatch.setenv("AMQP_URL", url)
    with pytest.raises(ValueError, match="Set AMQP_URL") as failure:
        Producer()
    assert "s3cret" not in str(failure.value)
