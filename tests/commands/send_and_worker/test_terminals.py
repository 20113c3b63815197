"""``labkit send`` and ``labkit worker``: the terminals of the classic tutorial, on the real broker."""

import contextlib
import json
import re
import signal
import socket
import subprocess
import sys
from types import SimpleNamespace

import pika
import pytest
import requests
from support.commands import in_process
from support.commands.in_process import labkit
from support.commands.terminal import Program
from support.waiting import until

from labkit import management
from labkit.commands.send_and_worker import queue_declaration, worker_lines
from labkit.tasks.task import APP_ID


@pytest.fixture
def send(broker, queue):
    def send(*arguments):
        answer = labkit("send", "--queue", queue, *arguments)
        assert answer.returncode == 0, answer.stderr
        return answer.stdout

    return send


@pytest.fixture
def worker(broker, queue):
    """``labkit worker`` in this process."""

    def worker(*arguments):
        program = in_process.Worker("--queue", queue, *arguments)
        program.wait_for(r"is waiting for messages")
        return program

    return worker


@pytest.fixture
def process(broker, queue):
    """``labkit worker`` in a process of its own, for what happens to a process."""

    with contextlib.ExitStack() as ends:

        def worker(*arguments):
            command = [sys.executable, "-m", "labkit", "worker", "--queue", queue, *arguments]
            program = ends.enter_context(Program(*command))
            program.wait_for(r"is waiting for messages")
            return program

        yield worker


@pytest.fixture
def depth(channel, queue):
    return lambda: channel.queue_declare(queue, passive=True).method.message_count


def test_sent_messages_are_received_and_done(send, process):
    assert send("First.", "two words") == " [x] Sent 'First.'\n [x] Sent 'two words'\n"
    with process("--seconds-per-dot", "0.01") as program:
        for text in ("First.", "two words"):
            program.wait_for(f"Received '{text}'")
            program.wait_for(f"Done '{text}'")


def test_the_worker_understands_messages_of_other_producers(channel, queue, worker):
    channel.queue_declare(queue, durable=True)
    channel.basic_publish("", queue, b"no properties at all..")
    channel.basic_publish("", queue, json.dumps({"task": "sum", "start": 1, "end": 100}))
    with worker("--seconds-per-dot", "0") as program:
        program.wait_for(r"Done 'no properties at all\.\.'")
        program.wait_for(r"Done .*= 5050")


def test_other_consumers_can_read_the_messages_of_labkit_send(send, channel, queue):
    send("Zwölf Äpfel..", '{"task": "sum", "start": 1, "end": 2}')
    _, properties, body = channel.basic_get(queue, auto_ack=True)
    assert body.decode() == "Zwölf Äpfel.."
    assert properties.delivery_mode == 2 and properties.content_type == "text/plain" and properties.message_id
    _, properties, body = channel.basic_get(queue, auto_ack=True)
    assert json.loads(body) == {"task": "sum", "start": 1, "end": 2}
    assert properties.content_type == "application/json"


def test_a_task_that_fails_does_not_stop_the_worker(send, worker):
    send('{"task": "sum", "start": "one", "end": 2}', "the next")
    with worker() as program:
        program.wait_for(r"\[!\] Failed: .*start")
        program.wait_for(r"was rejected and discarded, so it won't be redelivered")
        program.wait_for(r"Done 'the next'")


@pytest.mark.parametrize(("seconds", "questions"), [(0.01, 3), (6.5, 1)], ids=["answers", "is unreachable"])
def test_a_worker_waits_only_once_for_a_management_api_that_is_unreachable(monkeypatch, seconds, questions):
    """A firewall may drop the packets to its port; then each question takes three time limits."""
    now, asked = [0.0], []

    def look_up(_broker, name):
        now[0] += seconds
        asked.append(name)

    monkeypatch.setattr(worker_lines, "time", SimpleNamespace(monotonic=lambda: now[0]))
    monkeypatch.setattr(queue_declaration, "look_up", look_up)
    lines = worker_lines.PrintedLines(None, "jobs", auto_ack=False, dead_letter_queue=None)
    for _ in range(3):
        lines.failed(b"", ValueError(), "rejected")
        now[0] += 10
    assert len(asked) == questions


FAILING = json.dumps({"task": "sum", "start": "one", "end": 2})


class TestATaskThatFails:
    """The worker prints what happened to the message; ``--on-error`` chooses it."""

    @pytest.fixture
    def declare(self, channel, queue):
        def declare(**arguments):
            settings = {f"x-{name.replace('_', '-')}": value for name, value in arguments.items()}
            channel.queue_declare(queue, durable=True, arguments={"x-queue-type": "classic"} | settings)
            channel.basic_publish("", queue, FAILING, pika.BasicProperties(message_id="seven", app_id=APP_ID))

        return declare

    def test_it_goes_to_the_dead_letter_exchange(self, channel, queue, new_queue, declare, worker):
        dead = new_queue("dead")
        channel.queue_declare(dead, exclusive=True)
        channel.exchange_declare(f"{dead}-exchange", "fanout", auto_delete=True)
        channel.queue_bind(dead, f"{dead}-exchange")
        declare(dead_letter_exchange=f"{dead}-exchange")
        with worker() as program:
            program.wait_for(f"was rejected and sent to the dead-letter exchange {dead}-exchange")
        until(lambda: channel.basic_get(dead, auto_ack=True)[2] == FAILING.encode(), "the dead letter")

    def test_a_policy_names_the_exchange_as_well(self, broker, channel, queue, declare, worker):
        policy = {
            "pattern": f"^{queue}$",
            "definition": {"dead-letter-exchange": "amq.fanout"},
            "apply-to": "queues",
        }
        user, queue_url = broker.management_credentials, f"{broker.management_url}/api/queues/%2F/{queue}"
        url = f"{broker.management_url}/api/policies/%2F/{queue}"
        requests.put(url, json=policy, auth=user, timeout=10).raise_for_status()
        try:
            declare()
            with worker() as program:  # the management API shows the queue's policy some seconds later
                program.wait_for("and dead-lettered|sent to the dead-letter exchange")
            channel.basic_publish("", queue, FAILING, pika.BasicProperties(app_id=APP_ID))
            until(lambda: "policy" in requests.get(queue_url, auth=user, timeout=10).json(), "the policy")
            with worker() as program:
                program.wait_for("sent to the dead-letter exchange amq.fanout")
        finally:
            requests.delete(url, auth=user, timeout=10)

    def test_a_dead_letter_exchange_that_does_not_exist_is_reported(self, declare, worker):
        declare(dead_letter_exchange="not-there")
        with worker() as program:
            program.wait_for("discarded, because the dead-letter exchange not-there doesn't exist")

    @pytest.mark.parametrize(
        ("arguments", "said", "times", "left"),
        [
            ([], "was rejected and discarded, so it won't be redelivered", 1, 0),
            (["--on-error", "requeue"], "was requeued and will be redelivered", 2, 1),
            (["--on-error", "acknowledge"], "was acknowledged, so it won't be redelivered", 1, 0),
            (["--auto-ack"], "was acknowledged on delivery, so it won't be redelivered", 1, 0),
        ],
    )
    def test_it_is_discarded_unless_an_option_chooses_otherwise(
        self, declare, worker, depth, arguments, said, times, left
    ):
        declare()
        with worker(*arguments) as program:
            for _ in range(times):
                program.wait_for(said)
        until(lambda: depth() == left, "what is left in the queue")

    def test_without_the_management_api_both_possible_outcomes_are_named(self, declare, broker, queue):
        declare()
        command = [sys.executable, "-m", "labkit", "worker", "--queue", queue, "--url", broker.amqp_url]
        with Program(*command, LABKIT_AMQP_URL=None, LABKIT_MANAGEMENT_URL="http://127.0.0.1:9") as program:
            program.wait_for("dead-lettered, or discarded if the queue has no dead-letter exchange")

    def test_it_is_moved_unchanged_to_a_durable_queue_of_the_same_type(
        self, declare, worker, channel, queue, depth
    ):
        declare()
        try:
            with worker("--on-error", "dead-letter") as program:
                program.wait_for(f"was moved to the queue {queue}.dead-letters")
            channel.queue_declare(
                f"{queue}.dead-letters", durable=True, arguments={"x-queue-type": "classic"}
            )
            method, properties, body = channel.basic_get(f"{queue}.dead-letters", auto_ack=True)
            assert method and body.decode() == FAILING
            assert properties.delivery_mode == 2 and properties.message_id == "seven"
            until(lambda: depth() == 0, "an empty queue")
        finally:
            channel.queue_delete(f"{queue}.dead-letters")


def test_long_results_and_messages_are_shortened(send, worker):
    send('{"task": "multiply", "start": 1, "end": 2000}', "x" * 100_000)
    with worker() as program:
        program.wait_for(r"Done .* = about 3\.3163e\+5735")
        assert len(program.wait_for("Done 'xxx").string) < 300


def test_characters_that_the_terminal_cannot_show_are_escaped(queue, send):
    send("Zwölf → Äpfel", "the next")
    command = [sys.executable, "-m", "labkit", "worker", "--queue", queue]
    with Program(*command, PYTHONIOENCODING="ascii") as program:
        program.wait_for(r"Received 'Zw\\xf6lf -> \\xc4pfel'")
        program.wait_for("Done 'the next'")


def test_a_worker_continues_after_its_output_was_closed(queue, send, depth):
    send("first", "second", '{"task": "sum"}', f"endless{100 * '.'}")
    command = [sys.executable, "-m", "labkit", "worker", "--queue", queue, "--prefetch", "1"]
    with subprocess.Popen(command, stdout=subprocess.PIPE) as program:
        try:
            assert b"is waiting for messages" in program.stdout.readline()
            program.stdout.close()
            until(lambda: depth() == 0, "the first three being done, for one is delivered at a time")
        finally:
            program.kill()
    until(lambda: depth() == 1, "the endless one returning")


def test_a_redelivered_message_is_marked(send, process):
    send("endless....", "short")
    with process("--seconds-per-dot", "100", "--prefetch", "1") as program:
        assert "redelivered" not in program.wait_for("Received 'endless").string
        program.process.kill()
    with process() as program:
        program.wait_for(r"Received 'endless\.\.\.\.' \(redelivered\)$")


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
def test_an_interrupted_send_reports_how_many_messages_it_has_sent(queue, depth, number):
    with Program(
        sys.executable, "-m", "labkit", "send", "--queue", queue, "--count", "2147483648", "x"
    ) as program:
        program.wait_for("Sent 'x'")
        program.process.send_signal(number)
        assert program.end() == 128 + number
        sent = int(
            re.search(r"confirmed only ([\d,]+) of 2,147,483,648 messages", program.output)[1].replace(
                ",", ""
            )
        )
        assert "Traceback" not in program.output
    until(lambda: depth() in (sent, sent + 1), "as many messages in the queue as were reported")


def test_a_queue_that_is_deleted_during_a_send_is_reported(queue, channel):
    command = [sys.executable, "-m", "labkit", "send", "--queue", queue, "--queue-type", "classic"]
    with Program(*command, "--count", "1000000", "x") as program:
        program.wait_for("Sent 'x'")
        channel.queue_delete(queue)
        assert program.end() == 1
        assert "was deleted while messages were being published" in program.output


@pytest.mark.realtime
def test_ctrl_c_finishes_the_task_and_requeues_the_rest(send, process, depth):
    send("first..", "second..")
    with process("--seconds-per-dot", "1") as program:
        program.wait_for("Received 'first..'")
        program.interrupt()
        assert program.end() == 0
        assert "Done 'first..'" in program.output and "second" not in program.output
        assert "Traceback" not in program.output
    until(lambda: depth() == 1, "the second message returning to the queue")


def test_a_second_ctrl_c_requeues_the_task(send, process, depth, channel, queue):
    send("endless....")
    with process("--seconds-per-dot", "100") as program:
        program.wait_for("Received")
        program.interrupt()
        program.wait_for("Ctrl-C again")
        program.interrupt()
        assert program.end() == 0
        assert "Traceback" not in program.output
    until(lambda: depth() == 1, "the task returning to the queue")
    assert channel.basic_get(queue, auto_ack=True)[0].redelivered


def test_sigterm_ends_an_idle_worker_cleanly(process):
    with process() as program:
        program.process.send_signal(signal.SIGTERM)
        assert program.end() == 0


def test_with_auto_ack_a_killed_worker_loses_every_message_delivered_to_it(
    send, process, depth, channel, queue
):
    send("--count", "5", "slow..........")
    with process("--seconds-per-dot", "100", "--auto-ack") as program:
        program.wait_for("Received")
        until(lambda: depth() == 0, "everything being delivered")
        program.process.kill()
    until(lambda: not channel.queue_declare(queue, passive=True).method.consumer_count, "the worker's end")
    send("afterwards")
    assert depth() == 1


def test_the_broker_knows_the_worker_by_its_name(broker, worker):
    api = management.of(broker)
    with worker("--name", "anna"):
        until(lambda: "anna" in [each.user_provided_name for each in api.connections()], "anna")


@pytest.mark.parametrize("arguments", [["send", "hello"], ["worker"]], ids=["send", "worker"])
def test_a_broker_that_is_down_is_reported(arguments):
    """Other reasons why there is no connection are in tests/brokers/test_brokers_connection.py."""
    answer = labkit(*arguments, "--url", "amqp://guest:guest@127.0.0.1:9/%2F")
    assert answer.returncode == 1
    assert "labkit: No broker is listening at 127.0.0.1:9" in answer.stderr and "→" in answer.stderr


def test_a_worker_serves_metrics_for_prometheus(queue, send, worker):
    with socket.create_server(("127.0.0.1", 0)) as taken:
        port = taken.getsockname()[1]
        answer = labkit("worker", "--queue", queue, "--metrics-port", str(port))
        assert answer.returncode == 1 and "--metrics-port" in answer.stderr

    def metric(name):
        text = requests.get(f"http://127.0.0.1:{port}/metrics", timeout=10).text
        return next(float(line.split()[-1]) for line in text.splitlines() if line.startswith(name))

    with worker("--seconds-per-dot", "0.1", "--metrics-port", port) as program:
        send("one.", "two.", '{"task": "sum"}', f"endless{1000 * '.'}", "next")
        until(lambda: metric("worker_tasks_failed_total") == 1, "the one that fails")
        assert metric("worker_tasks_done_total") == metric('worker_tasks_done_total{queue="') == 2
        assert 0.15 < metric("worker_busy_seconds_total") < 30
        until(lambda: metric("worker_tasks_unacknowledged") == 2, "the endless one, and the next")
        program.kill()
