"""``labkit tap``: any program, unchanged, watched from a terminal."""

import contextlib
import os
import re
import select
import signal
import socket
import subprocess
import sys
from pathlib import Path

import pika
import pytest
import requests
from support.base.servers import free_port
from support.commands.terminal import ROOT, Program, labkit, listen, variables
from support.waiting import FOREVER, until

from labkit.ledger import Kind
from labkit.results.one_run.run import Run

PROGRAMS = ROOT / "tests" / "tap" / "programs"  # RabbitMQ's tutorial two, rewritten
ADDRESS = r"connect to (amqp://\S+) \(press Ctrl-C"


@pytest.fixture
def tap(broker, tmp_path):
    """The command, running; ``.url`` is the address that it printed, with the password, ``.saved`` where it saves."""
    started = []

    def start(*arguments, **options):
        saved = tmp_path / "seen.jsonl"
        command = [sys.executable, "-m", "labkit", "tap", "--save", saved, *arguments]
        program = Program(*command, **options)
        started.append(program)
        program.printed_url = program.wait_for(ADDRESS).group(1)
        program.url = program.printed_url.replace("***", broker.password)
        program.saved = saved
        return program

    yield start
    for program in started:
        program.__exit__()


@pytest.fixture
def tutorial(queue):
    def start(name, url, *words, **environment):
        return Program(sys.executable, PROGRAMS / name, *words, AMQP_URL=url, QUEUE=queue, **environment)

    return start


def sent(tutorial, url, *messages):
    with tutorial("new_task.py", url, *messages) as new_task:
        assert new_task.end() == 0, new_task.output


def stop_and_load(program):
    """Press Ctrl-C, and return the run that was saved."""
    program.interrupt()
    assert program.end() == 0, program.output
    assert "Traceback" not in program.output, program.output
    return Run.load(program.saved)


def test_the_crash_of_a_tutorial_worker_and_the_redelivery_are_shown_and_saved(tap, tutorial):
    watched = tap()
    with tutorial("worker.py", watched.url, SECONDS_PER_DOT=FOREVER) as one:
        one.wait_for("Waiting for messages")
        watched.wait_for(r"\[\+\] worker.py")
        with tutorial("worker.py", watched.url) as two:
            two.wait_for("Waiting for messages")
            watched.wait_for(r"\[\+\] worker.py 2")
            sent(tutorial, watched.url, "First.")
            one.wait_for("Received First")
            one.process.kill()
            watched.wait_for(r"\[-\] worker.py disconnected")
            two.wait_for("Received First")
            sent(tutorial, watched.url, "Second.", "Third.")
            watched.wait_for(r"worker.py 2 is consuming .*\(prefetch: 1\): .* 0 held, 3 acked, 1 redelivered")
            run = stop_and_load(watched)
    events = [(event.kind, event.worker, event.task_id) for event in run.ledger.events()]
    first = next(task_id for kind, _, task_id in events if kind is Kind.DELIVERED)
    assert (Kind.CRASHED, "worker.py", None) in events
    assert (Kind.REDELIVERED, "worker.py 2", first) in events
    assert events[-1][:2] == (Kind.STOPPED, "worker.py 2")  # the tap was closed, which is no crash
    assert (run.counts.published, run.counts.done) == (3, 3)
    picture = watched.saved.with_suffix(".png")
    assert picture.read_bytes().startswith(b"\x89PNG")
    assert str(watched.saved) in watched.output and str(picture) in watched.output


@pytest.mark.skipif(os.name != "posix", reason="There are no pseudo-terminals.")
def test_the_run_is_saved_if_the_terminal_is_closed(broker, tmp_path, tutorial):
    import pty

    saved = tmp_path / "seen.jsonl"
    pid, terminal = pty.fork()
    if pid == 0:
        listen()
        os.chdir(ROOT)
        signal.signal(signal.SIGHUP, signal.SIG_DFL)  # nohup, which may have started the tests, ignores it
        command = [sys.executable, "-m", "labkit", "tap", "--save", str(saved)]
        os.execve(sys.executable, command, variables({}))
    try:
        shown = bytearray()
        address = until(
            lambda: shown.extend(os.read(terminal, 65536)) or re.search(ADDRESS.encode(), shown),
            "its address",
        )
        sent(tutorial, address.group(1).decode().replace("***", broker.password), "one")
    finally:
        os.close(terminal)
        until(lambda: os.waitpid(pid, os.WNOHANG)[0] == pid, "the end of the tap")
    assert Run.load(saved).counts.published == 1
    assert saved.with_suffix(".png").exists()


def test_it_says_why_tasks_are_lost(tap, queue):
    watched = tap()
    with pika.BlockingConnection(pika.URLParameters(watched.url)) as connection:
        channel = connection.channel()
        channel.queue_declare(queue, auto_delete=True)
        for number in range(3):
            channel.basic_publish("", queue, b"%d" % number)
        channel.basic_cancel(channel.basic_consume(queue, lambda *_: None, auto_ack=False))
    watched.wait_for(f"3 tasks lost: RabbitMQ deleted {re.escape(queue)} after its last consumer left")


def test_a_tap_knows_bindings_that_were_made_without_it(tap, connection, queue):
    channel = connection.channel()
    channel.queue_declare(queue, durable=True)
    channel.exchange_declare(f"{queue}.events", "fanout", auto_delete=True)
    channel.queue_bind(queue, f"{queue}.events")
    watched = tap()
    with pika.BlockingConnection(pika.URLParameters(watched.url)) as program:
        program.channel().basic_publish(f"{queue}.events", "", b"a task")
    assert stop_and_load(watched).counts.waiting == 1


def test_faults_are_typed_line_by_line(tap, tutorial):
    watched = tap(stdin=subprocess.PIPE)

    def type_(line):
        watched.process.stdin.write(f"{line}\n")
        watched.process.stdin.flush()

    with tutorial("worker.py", watched.url) as worker:
        worker.wait_for("Waiting for messages")
        watched.wait_for("worker.py is consuming")
        for line, answer in [
            ("explode", "Expected a fault, got 'explode'. The faults are cut, disconnect, silence"),
            ("delay soon", "The delay can't be 'soon'"),
            ("delay", "Expected a fault, got 'delay'"),
            (
                "cut new_task.py",
                "There is no connection named 'new_task.py'. Open connections: worker.py.",
            ),
            ("delay 10ms worker.py", "Applied delay to 1 connection"),
            ("limit none", "Applied limit to 1 connection"),
            ("swallow_ack worker.py", "Applied swallow_ack to 1 connection"),
        ]:
            type_(line)
            watched.wait_for(re.escape(answer))
        sent(tutorial, watched.url, "twice")
        assert worker.end() != 0  # it has done the task, and its acknowledgement did not pass
        assert "Done" in worker.output
    with tutorial("worker.py", watched.url) as worker:
        worker.wait_for("Received twice")
        watched.wait_for("1 acked, 1 redelivered")
        type_("cut worker.py")
        assert worker.end() != 0
    run = stop_and_load(watched)
    assert [event.kind for event in run.ledger.events({Kind.REDELIVERED, Kind.ACKNOWLEDGED})] == [
        Kind.REDELIVERED,
        Kind.ACKNOWLEDGED,
    ]


@pytest.mark.skipif(os.name != "posix", reason="There are no pseudo-terminals.")
def test_on_a_terminal_the_table_is_redrawn_in_its_place(broker, tmp_path, tutorial):
    import pty

    ours, theirs = pty.openpty()
    command = [sys.executable, "-m", "labkit", "tap", "--save", str(tmp_path / "seen.jsonl")]
    process = subprocess.Popen(
        command,
        cwd=ROOT,
        env=variables({}),
        stdin=theirs,
        stdout=theirs,
        stderr=theirs,
        start_new_session=True,
    )
    os.close(theirs)
    shown = []

    def read_until(pattern):
        def match_so_far():
            if select.select([ours], [], [], 0)[0]:
                with contextlib.suppress(OSError):  # it has ended
                    shown.append(os.read(ours, 65536).decode())
            return re.search(pattern, "".join(shown))

        return until(match_so_far, lambda: f"{pattern!r} in {''.join(shown)!r}")

    try:
        url = read_until(ADDRESS).group(1).replace("***", broker.password)
        read_until("Connection +Queues +Prefetch +Published +Held +Acked +Redeliv")
        with tutorial("worker.py", url) as worker:
            worker.wait_for("Waiting for messages")
            read_until(r"worker\.py +test-\w+ +1\b")
            sent(tutorial, url, *["task" + "." * 15] * 2)  # the sender disconnects before they are done
            read_until(r"\x1b7\x1b\[\d+F")  # up to its first line
            read_until("2 tasks: 2 acknowledged")
        process.terminate()
        read_until("Saved the timeline to")
        assert process.wait(30) == 0
    finally:
        process.kill()
        process.wait()
        os.close(ours)


# --- ports, passwords and files -------------------------------------------------------------------


def test_port_lets_the_tap_watch_a_program_with_a_fixed_port(tap, tutorial, broker):
    port = free_port()
    watched = tap("--port", str(port))
    assert watched.url == f"amqp://guest:{broker.password}@127.0.0.1:{port}/%2F"
    sent(tutorial, f"amqp://guest:{broker.password}@localhost:{port}", "hello")
    assert stop_and_load(watched).counts.published == 1


def test_the_error_for_the_brokers_own_port_says_how_to_move_the_broker(broker):
    port = broker.address().rpartition(":")[2]
    answer = labkit("tap", "--port", port)
    assert answer.returncode == 1
    assert "in use by the lab's own broker" in answer.stderr
    assert "LABKIT_AMQP_PORT=" in answer.stderr


def test_a_port_of_another_program_is_refused(broker):
    with socket.create_server(("127.0.0.1", 0)) as server:
        answer = labkit("tap", "--port", str(server.getsockname()[1]))
    assert answer.returncode == 1 and "in use by another program" in answer.stderr


# Presses Ctrl-C when only some of an event's columns have been stored.
INTERRUPTED_WHILE_STORING = """
import signal, sys
from labkit.commands import cli
from labkit.ledger import event_log
extended = event_log._extended
def interrupt(column, more):
    if more:
        event_log._extended = extended
        print("interrupting")
        signal.raise_signal(signal.SIGINT)
    return extended(column, more)
event_log._extended = interrupt
sys.exit(cli.main(sys.argv[1:]))
"""


def test_ctrl_c_while_the_table_is_updated_does_not_damage_the_run(broker, tmp_path, queue):
    saved = tmp_path / "seen.jsonl"
    with Program(sys.executable, "-c", INTERRUPTED_WHILE_STORING, "tap", "--save", saved) as watched:
        url = watched.wait_for(ADDRESS).group(1).replace("***", broker.password)
        # The tap exits, and closes the connection, as soon as it has seen the consumer.
        with (
            contextlib.suppress(pika.exceptions.AMQPError),
            pika.BlockingConnection(pika.URLParameters(url)) as client,
        ):
            channel = client.channel()
            channel.queue_declare(queue, durable=True)
            channel.basic_consume(queue, print)
            watched.wait_for("interrupting")
        assert watched.end() == 0, watched.output
    assert "interrupting" in watched.output
    assert any(Run.load(saved).ledger.events({Kind.CONNECTED}))


def test_a_password_is_not_printed(broker, tap, tutorial, queue):
    api, admin = f"{broker.management_url}/api", broker.management_credentials
    put = {"timeout": 10, "auth": admin}
    user = {"password": "se/cret", "tags": ""}
    requests.put(f"{api}/users/{queue}", json=user, **put).raise_for_status()
    try:
        may = {"configure": ".*", "write": ".*", "read": ".*"}
        requests.put(f"{api}/permissions/%2F/{queue}", json=may, **put).raise_for_status()
        watched = tap("--url", f"amqp://{queue}:se%2Fcret@{broker.address()}/%2F")
        assert watched.printed_url.startswith(f"amqp://{queue}:***@127.0.0.1:")
        sent(tutorial, watched.printed_url.replace("***", "se%2Fcret"), "hello")
        run = stop_and_load(watched)
        assert "cret" not in watched.output and "cret" not in watched.saved.read_text()
        assert run.counts.published == 1
    finally:
        requests.delete(f"{api}/users/{queue}", **put)


@pytest.mark.parametrize("where", ["missing.txt/seen.jsonl", ".", "chart.png"])
def test_a_file_that_cannot_be_written_is_refused_before_the_tap_starts(tmp_path, where):
    (tmp_path / "missing.txt").write_text("a file, not a folder")
    answer = labkit("tap", "--save", str(Path(tmp_path, where)))
    assert answer.returncode == 1 and "Can't save the run to" in answer.stderr


def test_queue_limits_the_recording_to_the_named_queues(tap, tutorial, new_queue):
    watched = tap("--queue", new_queue("other"))
    sent(tutorial, watched.url, "hello")
    watched.interrupt()
    assert watched.end() == 0 and "Nothing was published" in watched.output


def test_traffic_that_cannot_be_recorded_is_reported_once(tap, queue):
    watched = tap()
    with socket.create_connection(("127.0.0.1", pika.URLParameters(watched.url).port)) as client:
        client.sendall(b"AMQP\x00\x01\x00\x00")
        watched.wait_for(r"\[!\].*not AMQP 1\.0")
    # The tap prints its news again when this client appears.
    with pika.BlockingConnection(pika.URLParameters(watched.url)) as connection:
        channel = connection.channel()
        channel.basic_consume(channel.queue_declare(queue).method.queue, print)
        watched.wait_for("is consuming")
    assert watched.output.count("not AMQP 1.0") == 1, watched.output
