"""Lesson 05c: its threads always end, its slider reruns, and its script works on a stock broker without labkit."""

import contextlib
import json
import os
import subprocess
import sys
from urllib.parse import urlsplit

import nbformat
import pytest
from support.base.servers import free_port
from support.notebooks.exercise_answers import accepted, refused, solution, variant
from support.notebooks.kernels import client_of, interrupt, kernel_of, run
from support.notebooks.lessons import BUILD_LESSON
from support.runner.needs import missing_broker
from support.waiting import until

from labkit import management
from labkit.brokers import node_config
from labkit.brokers.private_broker import PrivateBroker
from labkit.errors import LabError
from labkit.exercises.lesson_05c import unfair_seconds
from labkit.teaching.classroom import accounts
from labkit.teaching.classroom.hub import environment
from labkit.teaching.classroom.roster import Roster

CELLS = {cell.id: cell.source for cell in nbformat.read(BUILD_LESSON, as_version=4).cells}
PARTS = [source for source in CELLS.values() if source.startswith("# Part")]
SCRIPT = "my_lab.py"
SCRIPT_TEXT = "\n\n\n".join(PARTS) + "\n"
HTTPS = """\
management.ssl.ip = 127.0.0.1
management.ssl.port = {port}
management.ssl.certfile = tls/node.pem
management.ssl.keyfile = tls/node.pem
"""
# Runs the script as Python would, and then prints the samples of each run that it measured.
WITHOUT_LABKIT = """
import json, runpy, sys
sys.modules["labkit"] = None
runs = []
def trace(frame, event, argument):
    if event == "return":
        runs.append(argument)
    if frame.f_code.co_name == "measure" and frame.f_code.co_filename.endswith("my_lab.py"):
        return trace
sys.settrace(trace)
runpy.run_path("my_lab.py", run_name="__main__")
print(json.dumps(runs))
"""
# Remembers the kernel's threads, and every connection that is opened from now on.
BASELINE = """
idle_threads = {thread.name for thread in threading.enumerate()}
connections = []
class RecordedConnection(pika.Connection):
    def __enter__(self):
        connections.append(self)
        return self
pika.Connection = RecordedConnection
"""


def execute(kernel, source):
    """Run code in the kernel, and return its outputs. Raises if the code does."""
    cell = nbformat.v4.new_code_cell(source)
    run(kernel, cell)
    return cell.outputs


@contextlib.contextmanager
def lesson_kernel(folder, **settings):
    """Yield a kernel that has run the lesson's definitions, but none of its experiments."""
    with kernel_of(client_of(nbformat.read(BUILD_LESSON, as_version=4), folder), **settings) as kernel:
        # nbclient imitates an Output widget by writing to the socket that it awaits a reply on, and can miss the reply.
        kernel.widget_registry = {}
        for source in (CELLS["setup"], *PARTS, CELLS["addresses"], BASELINE):
            execute(kernel, source)
        yield kernel
        execute(kernel, CELLS["close"])


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    return tmp_path_factory.mktemp("lesson")


@pytest.fixture(scope="module")
def kernel(broker, folder):
    with lesson_kernel(folder) as kernel:
        yield kernel


def assert_nothing_is_left(kernel, *, opened):
    execute(
        kernel,
        f"""
try:
    assert {{thread.name for thread in threading.enumerate()}} <= idle_threads, threading.enumerate()
    assert [connection.is_open for connection in connections] == [False] * {opened}, connections
finally:
    connections.clear()""",
    )


def test_an_interrupt_in_the_middle_of_a_task_leaves_nothing_behind(kernel, tmp_path):
    execute(kernel, "TASKS = [3600] * 4")
    cell = nbformat.v4.new_code_cell(CELLS["numbers"])
    published = "len(connections) == 3 and not connections[2].is_open"
    assert interrupt(kernel, cell, published, tmp_path / "now")
    assert_nothing_is_left(kernel, opened=3)


def test_the_slider_reruns_both_experiments_once_even_if_its_cell_ran_twice(kernel):
    execute(kernel, "TASKS = [0.1] * 4\nREFRESH = 1")
    execute(kernel, CELLS["slider"])
    execute(kernel, CELLS["slider"])
    outputs = execute(
        kernel,
        """
from unittest.mock import patch
with patch("__main__.closing", wraps=closing) as closed:
    slider.value = 3
assert [(run.prefetch, len(run.done)) for (run,), _ in closed.call_args_list] == [(0, 4), (3, 4)]""",
    )
    assert "image/png" in outputs[-1].data
    assert_nothing_is_left(kernel, opened=6)


@pytest.mark.parametrize(
    ("job", "error"),
    [
        ("1 / 0", "ZeroDivisionError"),
        ("channel.queue_declare('missing', passive=True)", "pika.exceptions.AMQPError"),
    ],
    ids=["exception", "closed channel"],
)
def test_a_failure_in_one_thread_stops_the_others_and_reaches_the_cell(kernel, job, error):
    execute(
        kernel,
        f"""
import pytest
with pytest.raises({error}), closing(Run(1)) as run:
    for name in WORKERS:
        start(run, consume, name)
    start(run, lambda run, channel: {job})
    run.stop.wait()
assert run.errors""",
    )
    assert_nothing_is_left(kernel, opened=3)


def test_the_script_has_the_latest_cells_and_edits_to_the_file_are_backed_up(kernel, folder):
    script = folder / SCRIPT
    execute(kernel, CELLS["save"])
    original = script.read_text("utf-8")
    assert original == SCRIPT_TEXT
    script.write_text("# my edit\n", "utf-8")
    execute(kernel, CELLS["measure"].replace("Ben", "Zoë"))
    execute(kernel, CELLS["save"])
    assert script.read_text("utf-8") == original.replace("Ben", "Zoë")
    assert [path.read_text("utf-8") for path in folder.glob("backups/*")] == ["# my edit\n"]


@pytest.fixture(scope="module")
def https_port():
    return free_port()


@pytest.fixture(scope="module")
def stock_broker(rabbitmq, https_port, tmp_path_factory):
    """A broker without the lab's settings for statistics and queues. Its API also has an HTTPS port."""
    broker = PrivateBroker(root=tmp_path_factory.mktemp("stock"))
    try:
        broker.require_program()
    except LabError as error:
        missing_broker(error)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(node_config, "FRESH_STATISTICS", HTTPS.format(port=https_port))
        patch.setattr(node_config, "advanced_config", lambda **_: "[].\n")
        broker.start()
    yield broker
    broker.delete()


def run_script(folder, management_url, **variables):
    """Run the saved script where labkit can't be imported, and return the samples of both runs."""
    process = subprocess.run(
        [sys.executable, "-c", WITHOUT_LABKIT, f"{management_url}/api"],
        cwd=folder,
        env={**os.environ, "MPLBACKEND": "agg", **variables},
        capture_output=True,
        text=True,
    )
    assert process.returncode == 0, process.stderr
    assert (folder / "my_lab.png").read_bytes().startswith(b"\x89PNG")
    return json.loads(process.stdout.splitlines()[-1])


@pytest.mark.realtime
@pytest.mark.timeout(300)
def test_the_script_shows_the_difference_on_a_stock_broker(stock_broker, tmp_path):
    assert "5000" in stock_broker.ctl("eval", "application:get_env(rabbit, collect_statistics_interval).")
    assert stock_broker.vhost == "/"
    (tmp_path / SCRIPT).write_text(SCRIPT_TEXT, "utf-8")
    unlimited, limited = run_script(tmp_path, stock_broker.management_url, AMQP_URL=stock_broker.amqp_url)
    measure = solution(unfair_seconds)["unfair_seconds"]
    assert measure(unlimited) > measure(limited) == 0
    busy_readings = {(ready, *held.values()) for _, ready, held in limited if ready or any(held.values())}
    assert len(busy_readings) >= 2, limited
    assert max(ready for _, ready, _ in limited) > max(ready for _, ready, _ in unlimited)
    with management.of(stock_broker) as api:
        until(lambda: not api.get("queues/%2F") and not api.get("connections"), "an empty broker")


@pytest.mark.timeout(300)
def test_the_lesson_and_its_script_work_for_a_class_account_over_tls(stock_broker, https_port, tmp_path):
    roster = Roster(tmp_path)
    roster.grow(1)
    with management.of(stock_broker) as api:
        accounts.create_accounts(roster, stock_broker, api)
    variables = environment(roster.learners[0], roster, stock_broker)
    plain = urlsplit(variables["AMQP_URL"])
    port = urlsplit(stock_broker.amqps_url).port
    amqps = f"amqps://{plain.username}:{plain.password}@localhost:{port}{plain.path}"
    https = f"https://localhost:{https_port}"
    authority = str(stock_broker.certificates.authority)
    variables |= {"LABKIT_AMQP_URL": amqps, "LABKIT_MANAGEMENT_URL": https, "LABKIT_CA": authority}
    with lesson_kernel(tmp_path, env=os.environ | variables) as kernel:
        execute(kernel, CELLS["measure"] + "\nTASKS = [0, 0]")
        execute(
            kernel, "assert AMQP_URL.startswith('amqps:') and measure(1)[-1][1:] == (0, {'Ada': 0, 'Ben': 0})"
        )
        # The cells pace themselves as the script does, so the test above covers them too.
        execute(kernel, "assert REFRESH == 5")
        assert "REFRESH = 5 " in CELLS["main"]
        printed = execute(kernel, CELLS["save"])
    assert plain.password not in str(printed) + (tmp_path / SCRIPT).read_text("utf-8")
    unlimited, limited = run_script(tmp_path, https, AMQP_URL=amqps, SSL_CERT_FILE=authority)
    assert unlimited and limited


@pytest.mark.parametrize(
    ("changes", "said"),
    [
        ({"> 1": "> 0"}, "1 instead of 0"),
        ({"> 1": "> 2"}, "0 instead of 2"),
        ({"min(held.values()) == 0 and ": ""}, "1 instead of 0"),
        ({"end - start": "0.25"}, "0.25 instead of 2"),
        ({"min(held.values())": "held['Ben']"}, "3 instead of 3.5"),
        ({"max(": "sum("}, "5 instead of 4"),
        ({"return total": "print(total)"}, "returned None"),
    ],
)
def test_a_wrong_measure_of_unfairness_is_refused(changes, said):
    refused(unfair_seconds, variant(unfair_seconds, changes), said, only=[False])


def test_another_correct_measure_is_accepted():
    answer = variant(unfair_seconds, {"min(held.values()) == 0": "0 in held.values()"})
    accepted(unfair_seconds, answer, only=[False])
