"""The production worker in each of the incidents that it's meant to survive."""

import contextlib
import logging
import os
import re
import runpy
import shutil
import signal
import socket
import subprocess
import sys
import time
from pathlib import Path
from urllib.parse import quote

import pika
import pytest
from support.notebooks.deployment import RETRY_DELAYS, SOURCE, Deployment, url_with
from support.waiting import FOREVER, PATIENCE, until

from labkit import brokers, management


@pytest.fixture
def shop(home, queue, tmp_path):
    with contextlib.closing(Deployment(home, queue, tmp_path)) as deployment:
        yield deployment


def test_as_shipped_the_programs_publish_and_process_tasks(shop):
    worker = shop.run("worker.py")
    worker.wait_for("Waiting for tasks", PATIENCE)
    began = time.monotonic()
    producer = shop.run("producer.py", "first ...", "second .....")
    assert producer.wait(PATIENCE) == 0, producer.output
    for line in producer.output.splitlines():
        worker.wait_for(f"Finished task {line.removeprefix('Published task ')}", PATIENCE)
    assert worker.output.count("Finished task") == 2
    assert time.monotonic() - began >= 0.8, "a tenth of a second per dot"
    shop.publish(b"\xff")
    shop.take(shop.failed, 1)
    worker.interrupt(PATIENCE)
    assert worker.exit_code == 0


def test_a_deployment_during_a_15_second_task_does_not_repeat_it(shop):
    old = shop.start("time.sleep(15)")
    shop.publish("report")
    shop.wait_until("started", "report")
    old.ask_to_end()
    assert shop.tasks("done") == [], "the signal came during the task"
    shop.start()
    assert old.wait(PATIENCE) == 0
    shop.publish("next")
    shop.wait_until("done", "next")
    assert shop.tasks("started") == shop.tasks("done") == ["report", "next"]


def test_a_stopping_worker_does_not_use_up_a_delivery_of_the_next_task(shop):
    worker = shop.start("while not worker.stopping: time.sleep(0.05)")
    shop.publish("current", "next")
    shop.wait_until("started", "current")
    worker.ask_to_end()
    assert worker.wait(PATIENCE) == 0
    headers = shop.take(shop.queue, 1)["next"].headers or {}
    assert headers.get("x-delivery-count", 0) == 0


@pytest.mark.parametrize(
    "hang",
    [f"time.sleep({FOREVER})", "re.match(r'(a+)+$', 'a' * 100 + '!')"],
    ids=["waiting", "computing without releasing the GIL"],
)
@pytest.mark.realtime
def test_a_hanging_task_ends_the_process_and_no_good_task_fails(shop, hang):
    work = f"if body == b'stuck': {hang}"
    constants = {"DELIVERY_LIMIT": 1}
    for attempt in range(2):  # as a supervisor would
        worker = shop.start(work, constants, TASK_TIME_LIMIT="1")
        if attempt == 0:
            shop.publish("stuck", "good 1", "good 2")
        assert worker.wait(PATIENCE) != 0
        assert "Timeout (0:00:01)" in worker.output
        assert " in work" in worker.output, "the traceback shows where it was stuck"
    shop.start(work, constants)
    assert list(shop.take(shop.failed, 1)) == ["stuck"]
    until(lambda: sorted(shop.tasks("done")) == ["good 1", "good 2"], shop.outputs)


@pytest.mark.realtime
def test_an_idle_worker_outlives_the_time_limit(shop):
    worker = shop.start(TASK_TIME_LIMIT="2")
    shop.publish("first")
    shop.wait_until("done", "first")
    time.sleep(2.5)
    shop.publish("second")
    shop.wait_until("done", "second")
    assert worker.exit_code is None


def test_no_order_fails_when_the_email_server_is_down_for_20_seconds(shop):
    down = shop.folder / "down"
    down.touch()
    shop.start(f"if Path({str(down)!r}).exists(): raise ConnectionRefusedError('email server')")
    orders = [f"order {number}" for number in range(30)]
    shop.publish(*orders)
    until(lambda: set(shop.tasks("started")) == set(orders), "a first attempt at every order")
    time.sleep(20)
    assert shop.tasks("done") == []
    down.unlink()
    until(lambda: sorted(shop.tasks("done")) == sorted(orders), shop.outputs, PATIENCE + RETRY_DELAYS[1])
    assert shop.depth(shop.failed) == 0


def test_a_task_that_keeps_failing_is_dead_lettered_with_its_id_and_headers(shop):
    shop.start("if body == b'bad': raise TimeoutError", {"RETRY_DELAYS": (1, 2)})
    properties = pika.BasicProperties(message_id="7", headers={"x-tenant": "a"})
    began = time.monotonic()
    with shop.channel() as channel:
        channel.basic_publish("", shop.queue, b"bad", properties)
    failed = shop.take(shop.failed, 1)["bad"]
    assert time.monotonic() - began >= 3, "it waited for both delays"
    assert shop.tasks("started") == ["bad"] * 3
    assert (failed.message_id, failed.headers["x-tenant"]) == ("7", "a")


def test_a_task_that_names_another_user_as_its_publisher_is_retried(broker, own_user, tmp_path):
    with contextlib.closing(Deployment(broker.in_vhost(own_user.vhost), "emails", tmp_path)) as shop:
        shop.start("raise TimeoutError", {"RETRY_DELAYS": (1,)})
        with brokers.connect(own_user.parameters("somebody")) as connection:
            properties = pika.BasicProperties(user_id=own_user.username)
            connection.channel().basic_publish("", shop.queue, b"bad", properties)
        assert shop.take(shop.failed, 1)["bad"].headers["x-retries"] == 1


def test_a_retry_sends_no_further_copy_to_the_queue_in_the_cc_header(shop):
    audit = f"{shop.queue}.audit"
    shop.start("raise TimeoutError", {"RETRY_DELAYS": (1,)})
    with shop.channel() as channel:
        channel.queue_declare(audit, durable=True, exclusive=True)
        channel.basic_publish("", shop.queue, b"bad", pika.BasicProperties(headers={"CC": [audit]}))
        assert shop.take(shop.failed, 1)["bad"].headers["x-retries"] == 1
        assert channel.queue_declare(audit, passive=True).method.message_count == 1


def test_a_task_survives_the_deletion_of_its_retry_queue(shop):
    work = "if len(Path(__file__).with_name('journal').read_text().splitlines()) < 3: raise TimeoutError"
    worker = shop.start(work, {"RETRY_DELAYS": (1,)})
    with shop.channel() as channel:
        channel.queue_delete(f"{shop.queue}.retry.1s")
    shop.publish("order")
    shop.wait_until("done", "order")
    assert "Basic.Return" in worker.output


def test_a_permanent_error_is_dead_lettered_after_one_attempt(shop):
    shop.start("if body == b'bad': raise worker.PermanentError('no recipient')")
    shop.publish("bad", "good")
    assert list(shop.take(shop.failed, 1)) == ["bad"]
    shop.wait_until("done", "good")
    assert shop.tasks("started") == ["bad", "good"]


def test_a_failed_task_is_held_back_while_the_dead_letter_queue_is_unavailable(shop):
    shop.start("raise worker.PermanentError")
    with shop.channel() as channel:
        channel.queue_delete(shop.failed)
    shop.publish("bad")
    path = f"queues/{quote(shop.broker.vhost, safe='')}/{shop.queue}"
    with management.of(shop.broker) as api:
        until(lambda: api.get(path).get("messages_dlx") == 1, "the task to wait for its dead-letter queue")


def test_looking_at_a_failed_task_many_times_does_not_delete_it(shop):
    shop.start("raise worker.PermanentError")
    shop.publish("bad")
    with shop.channel() as channel:
        for _ in range(25):
            method = until(lambda: channel.basic_get(shop.failed)[0], "the failed task")
            channel.basic_reject(method.delivery_tag, requeue=True)
    shop.take(shop.failed, 1)


def test_without_an_address_the_worker_exits_with_a_message(tmp_path):
    # With only pika to import. -S also leaves out the lab's .venv hook, which would fill in AMQP_URL.
    shutil.copytree(Path(pika.__file__).parent, tmp_path / "pika")
    environment = {name: value for name, value in os.environ.items() if name != "AMQP_URL"}
    for name in ("worker.py", "producer.py"):
        command = [sys.executable, "-E", "-S", shutil.copy(SOURCE / name, tmp_path), "a task"]
        program = subprocess.run(command, env=environment, capture_output=True, text=True, timeout=PATIENCE)
        assert program.returncode == 1
        assert program.stderr.startswith("Set AMQP_URL"), program.stderr


@pytest.mark.parametrize(
    ("variables", "message"),
    [
        ({"AMQP_URL": "localhost"}, "Set AMQP_URL"),
        ({"AMQP_URL": "amqp://shop:s3cret/x@localhost"}, "Set AMQP_URL"),
        ({"TASK_TIME_LIMIT": "5m"}, "TASK_TIME_LIMIT must be a positive number of seconds, not '5m'"),
        ({"TASK_TIME_LIMIT": "0"}, "TASK_TIME_LIMIT must be"),
    ],
)
def test_a_wrong_setting_ends_the_worker_with_a_message(shop, variables, message):
    worker = shop.run("worker.py", **variables)
    assert worker.wait(PATIENCE) == 1
    assert message in worker.output
    assert "s3cret" not in worker.output


@pytest.mark.parametrize(
    ("parts", "reason"), [({"password": "s3cret"}, "ACCESS_REFUSED"), ({"vhost": "nowhere"}, "NOT_ALLOWED")]
)
def test_a_refused_login_ends_the_worker_with_the_brokers_reason(shop, parts, reason):
    worker = shop.run("worker.py", AMQP_URL=url_with(shop.url, **parts))
    assert worker.wait(PATIENCE) == 1
    assert reason in worker.output.splitlines()[-1]
    assert "s3cret" not in worker.output


def test_missing_permissions_end_the_worker_with_the_brokers_reason(shop, own_user):
    with management.of(shop.broker) as api:
        api.put("permissions/company/somebody", {"configure": "^$", "write": ".*", "read": ".*"})
    worker = shop.run("worker.py", AMQP_URL=own_user.amqp_url)
    assert worker.wait(PATIENCE) == 1
    assert "(403)" in worker.output.splitlines()[-1]


def test_a_changed_delivery_limit_ends_the_worker_with_the_brokers_reason(shop):
    shop.start()
    worker = shop.launch(constants={"DELIVERY_LIMIT": 9})
    assert worker.wait(PATIENCE) == 1
    assert "inequivalent arg 'x-delivery-limit'" in worker.output.splitlines()[-1]


def test_the_log_reaches_a_pipe_before_a_crash(shop):
    worker = shop.start("1 / 0 if body == b'error' else os._exit(137)")  # without PYTHONUNBUFFERED
    error_id, crash_id = shop.publish("error", "crash")
    assert worker.wait(PATIENCE) == 137
    assert f"Task {error_id} failed\nTraceback" in worker.output.replace("\r", "")
    assert "ZeroDivisionError" in worker.output
    assert f"Starting task {crash_id}" in worker.output


@pytest.mark.parametrize("fault", ["cut", "close_channel"])
def test_the_worker_reconnects_when_a_fault_strikes_during_a_task(shop, tap, fault):
    worker = shop.start(
        "wait_for_file('go')", AMQP_URL=url_with(shop.url, port=tap.parameters.port), WORKER_NAME="Ada"
    )
    shop.publish("order")
    shop.wait_until("started", "order")
    assert getattr(tap, fault)("Ada") == 1
    until(lambda: shop.depth(shop.queue) == 1, "the task's return to the queue")
    (shop.folder / "go").touch()
    shop.wait_until("done", "order", times=2)
    assert "Reconnecting" in worker.output


def test_the_worker_declares_a_deleted_queue_again(shop):
    worker = shop.start()
    with shop.channel() as channel:
        channel.queue_delete(shop.queue)
    until(lambda: worker.output.count("Waiting for tasks") == 2, shop.outputs)
    shop.publish("order")
    shop.wait_until("done", "order")


@pytest.mark.parametrize(("suffix", "busy"), [("", False), ("", True), (" (retries)", False)])
def test_an_operator_finds_the_connection_by_name_and_the_reason_is_logged(shop, suffix, busy):
    worker = shop.start("wait_for_file('go')", WORKER_NAME=shop.queue)
    if busy:
        shop.publish("order")
        shop.wait_until("started", "order")
    shop.close_connection(shop.queue + suffix, "old workers are NOT_ALLOWED here")
    (shop.folder / "go").touch()
    until(lambda: worker.output.count("Waiting for tasks") == 2, shop.outputs)
    assert "old workers are NOT_ALLOWED here" in worker.output


@pytest.mark.parametrize(
    "limit",
    [
        "vhost-limits/company/max-connections",
        "user-limits/somebody/max-connections",
        "user-limits/somebody/max-channels",
    ],
)
def test_the_worker_keeps_trying_while_a_limit_is_reached(broker, own_user, tmp_path, limit):
    with contextlib.closing(Deployment(broker.in_vhost(own_user.vhost), "emails", tmp_path)) as shop:
        with management.of(broker) as api:
            api.put(limit, {"value": 0})
            try:
                worker = shop.launch(AMQP_URL=own_user.amqp_url)
                worker.wait_for("NOT_ALLOWED", PATIENCE)
            finally:
                api.delete(limit)
        worker.wait_for("Waiting for tasks", PATIENCE)


def test_reconnect_delays_double_up_to_a_limit_and_start_over_after_a_success(shop, monkeypatch):
    monkeypatch.setenv("QUEUE", shop.queue)
    monkeypatch.setenv("AMQP_URL", shop.url)
    monkeypatch.setattr(signal, "signal", lambda *_: None)
    monkeypatch.setattr(logging, "basicConfig", lambda **_: None)
    monkeypatch.setattr(logging.getLogger("pika.adapters"), "setLevel", lambda _: None)
    worker = runpy.run_path(str(SOURCE / "worker.py"))["main"].__globals__
    real_connection = pika.Connection
    pauses = []

    def connect(*arguments, **options):
        if len(pauses) != 8:
            raise ConnectionRefusedError
        return real_connection(*arguments, **options)

    def pause(seconds):
        pauses.append(seconds)
        worker["stopping"] = len(pauses) == 10

    monkeypatch.setattr(pika, "Connection", connect)
    monkeypatch.setattr(worker["Consumer"], "run", lambda _: None)
    worker["pause"] = pause
    worker["main"]()
    for seconds, longest in zip(pauses, [1, 2, 4, 8, 16, 30, 30, 30, 1, 2], strict=True):
        assert longest / 2 <= seconds <= longest
    assert len(set(pauses)) == 10, "each has its own jitter"


def test_sigterm_ends_the_pause_between_two_attempts_to_connect(shop):
    with socket.socket() as closed_port:
        closed_port.bind(("127.0.0.1", 0))
        url = f"amqp://127.0.0.1:{closed_port.getsockname()[1]}"
        worker = shop.launch(constants={"MIN_RECONNECT_DELAY": FOREVER}, AMQP_URL=url)
        worker.wait_for("Reconnecting", PATIENCE)
    assert float(re.search(r"Reconnecting in ([\d.]+) s", worker.output)[1]) >= FOREVER / 2
    worker.ask_to_end()
    assert worker.wait(PATIENCE) == 0


def test_by_default_the_connections_are_named_after_the_queue_process_and_host(shop, tap):
    worker = shop.start(
        "print('pid', os.getpid(), flush=True)", AMQP_URL=url_with(shop.url, port=tap.parameters.port)
    )
    shop.publish("order")
    pid = until(lambda: re.search(r"pid (\d+)\s", worker.output), shop.outputs)[1]
    name = f"{shop.queue} worker {pid} on {socket.gethostname()}"
    assert [connection.name for connection in tap.connections] == [name, f"{name} (retries)"]
