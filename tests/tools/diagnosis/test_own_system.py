"""``labkit loads`` diagnoses real pika, Celery and amqplib workers, on a broker with RabbitMQ's default statistics.

All the cases run at the same time, each on a queue of its own. The last test restarts the broker.
"""

import contextlib
import csv
import json
import os
import re
import signal
import ssl
import sys
import threading
import time
import uuid
from dataclasses import dataclass, field
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from types import SimpleNamespace
from urllib.parse import quote

import pika
import pytest
import requests
import trustme
from support.brokers.default_broker import default_broker
from support.commands.command_line import labkit_here
from support.commands.terminal import Program
from support.setup.node_packages import install_amqplib
from support.waiting import FOREVER, until

from labkit import management
from labkit.loads.series import LoadSeries
from labkit.tools.diagnosis.api_readers.address import management_api
from labkit.tools.diagnosis.output import summary
from labkit.tools.diagnosis.sampler import QueueSampler
from labkit.tools.diagnosis.symptoms import causes

pytestmark = pytest.mark.own_broker

WORKERS = Path(__file__).parent / "workers"
CELERY = (
    "-m celery -A celery_worker worker --concurrency 1 --without-gossip --without-mingle --without-heartbeat"
)
COMMANDS = {
    "pika": [sys.executable, "pika_worker.py"],
    "Celery": [sys.executable, *CELERY.split()],
    "amqplib": ["node", "amqplib_worker.js"],
}
PASSWORD = "p@ss/wörd#1"
PREFIX = "/tools/rabbit"
MIN_WATCH = 50  # seconds, which is long enough for a false warning to appear
PATIENCE = 120  # seconds
FEED_INTERVAL = 0.2  # seconds


@dataclass
class Case:
    """Workers with these settings, and the warning or the remark that they deserve.

    ``backlog`` is published before any ``late`` worker starts, and a task of ``steady`` seconds five times per second.
    """

    warning: str | None
    workers: list[dict]
    backlog: list[float] = field(default_factory=list)
    late: list[dict] = field(default_factory=list)
    steady: float | None = None
    remark: str | None = None


CASES = {
    "hoarding": Case("hoarding", [{"PREFETCH": 0}], backlog=[1] * 250, late=[{}]),
    "auto-ack": Case(None, [{"MISTAKE": "auto-ack"}], steady=0, remark="auto-ack"),
    "transient": Case(None, [{"MISTAKE": "transient"}], steady=0, remark="not-durable"),
    "loop": Case("redelivery-loop", [{"MISTAKE": "requeue"}], backlog=[0.2]),
    "overloaded": Case("too-few-workers", [{}], steady=1),
    "forgets": Case("not-acknowledging", [{"MISTAKE": "forget", "PREFETCH": 5}], steady=0),
    "discards": Case("rejected", [{"MISTAKE": "reject"}], steady=0),
    # Only the length of the longest task tells this one from a worker that hangs.
    "long": Case(None, [{}], backlog=[0, 0, FOREVER, 0, 0]),
    # Celery has its default prefetch here, and the others have 1.
    "unequal": Case(None, [{}, {"SLOWNESS": 8}], backlog=[0.25] * 1000),
}
# Celery acknowledges on a task's behalf, so a task can't forget to.
QUEUES = {f"{client}-{name}": case for client in COMMANDS for name, case in CASES.items()}
del QUEUES["Celery-forgets"]


@pytest.fixture(scope="module")
def broker(tmp_path_factory):
    """A private node without the lab's faster statistics. The user ``watcher`` may only use the monitoring API."""
    with default_broker(tmp_path_factory.mktemp("defaults")) as node:
        with management.of(node) as api:
            for user, tags in {"watcher": "monitoring", "outsider": "monitoring", "untagged": ""}.items():
                api.put(f"users/{user}", {"password": PASSWORD, "tags": tags})
            api.put("permissions/%2F/watcher", {"configure": "^$", "write": "^$", "read": "^$"})
        yield node


def login(url, user="watcher", password=PASSWORD):
    return url.replace("://", f"://{user}:{quote(password, safe='')}@")


def publish(channel, queue, seconds):
    """Publish a task in Celery's format, which the other workers read too."""
    headers = {"lang": "py", "task": "work", "id": str(uuid.uuid4())}
    properties = pika.BasicProperties("application/json", "utf-8", headers, delivery_mode=2)
    channel.basic_publish("", queue, json.dumps([[seconds], {}, {}]), properties)


@contextlib.contextmanager
def worker(broker, queue, settings, node_modules):
    variables = {"AMQP_URL": broker.amqp_url, "QUEUE": queue, "NODE_PATH": node_modules, **settings}
    command = COMMANDS[queue.partition("-")[0]]
    with Program(*command, cwd=WORKERS, PYTHONDONTWRITEBYTECODE=1, **variables) as program:
        try:
            yield program
        finally:
            # Celery has a child process.
            with contextlib.suppress(OSError, AttributeError):
                os.killpg(program.process.pid, signal.SIGKILL)


@contextlib.contextmanager
def steady_tasks(broker):
    def feed():
        with pika.BlockingConnection(broker.parameters("producer")) as connection:
            channel = connection.channel()
            while not stop.wait(FEED_INTERVAL):
                for queue, case in QUEUES.items():
                    if case.steady is not None:
                        publish(channel, queue, case.steady)

    stop = threading.Event()
    thread = threading.Thread(target=feed)
    thread.start()
    try:
        yield
    finally:
        stop.set()
        thread.join()


@contextlib.contextmanager
def tls_proxy(target, folder):
    """Serve the management API over TLS and below a path prefix, and record the method of every request."""

    class Handler(BaseHTTPRequestHandler):
        def parse_request(self):
            is_valid = super().parse_request()
            methods.append(self.command)
            return is_valid

        def do_GET(self):
            if not self.path.startswith(f"{PREFIX}/api/"):
                return self.send_error(404)
            with requests.Session() as session:
                session.trust_env = False
                headers = {"Authorization": self.headers["Authorization"]}
                answer = session.get(target + self.path.removeprefix(PREFIX), headers=headers)
            self.send_response(answer.status_code)
            self.send_header("Content-Length", str(len(answer.content)))
            self.end_headers()
            return self.wfile.write(answer.content)

        def log_message(self, *_):
            pass

    methods = []
    authority = trustme.CA()
    authority.cert_pem.write_to_path(folder / "ca.pem")
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    authority.issue_cert("127.0.0.1").configure_cert(context)
    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        try:
            yield f"https://127.0.0.1:{server.server_address[1]}{PREFIX}", methods
        finally:
            server.shutdown()


def subscribe_in_unusual_ways(broker, stack):
    """Open consumers that never acknowledge, on a quorum queue, on two queues at once, and on standby."""

    def subscribe(name, *queues):
        parameters = pika.URLParameters(f"{broker.amqp_url}?heartbeat=0")
        parameters.client_properties = {"connection_name": name}
        channel = stack.enter_context(pika.BlockingConnection(parameters)).channel()
        for queue in queues:
            channel.basic_consume(queue, lambda *_: None)

    with pika.BlockingConnection(broker.parameters("producer")) as connection:
        channel = connection.channel()
        channel.confirm_delivery()
        arguments = {"quorum": {"x-queue-type": "quorum"}, "single": {"x-single-active-consumer": True}}
        for queue in ("quorum", "single", "full", "empty", "nobody"):
            channel.queue_declare(queue, durable=True, arguments=arguments.get(queue))
        subscribe("replica", "quorum")
        subscribe("both", "full", "empty")
        subscribe("active", "single")
        for queue in ("quorum", "single", "full", "nobody"):
            for _ in range(30):
                publish(channel, queue, 0)
        until(
            lambda: not channel.queue_declare("quorum", passive=True).method.message_count, "the deliveries"
        )
    subscribe("replica", "quorum")
    subscribe("=idle\x1b[2J", "full")
    subscribe("idle", "empty")
    subscribe("standby", "single")


def warnings(sampler):
    return {finding.problem for finding in sampler.watch.findings if finding.warning}


def problems(sampler):
    return {finding.problem for finding in sampler.watch.findings}


def worker_rows(sampler):
    return [block for block in summary.blocks(sampler) if isinstance(block, summary.Table)][-1].rows


@pytest.fixture(scope="module")
def watched(broker, tmp_path_factory):
    """Run every case, and watch until each has been diagnosed. The command watches too, until it gets Ctrl-C."""
    folder = tmp_path_factory.mktemp("watched")
    node_modules = install_amqplib(folder)
    with contextlib.ExitStack() as stack:
        admin = stack.enter_context(management.of(broker))

        def start_workers(settings_of):
            expected = len(admin.consumers())
            for queue, case in QUEUES.items():
                for settings in settings_of(case):
                    stack.enter_context(worker(broker, queue, settings, node_modules))
                    expected += 1
            until(lambda: len(admin.consumers()) == expected, "the workers to subscribe", PATIENCE)

        start_workers(lambda case: case.workers)
        with pika.BlockingConnection(broker.parameters("producer")) as connection:
            channel = connection.channel()
            for queue, case in QUEUES.items():
                for seconds in case.backlog:
                    publish(channel, queue, seconds)
        stack.enter_context(steady_tasks(broker))
        start_workers(lambda case: case.late)
        subscribe_in_unusual_ways(broker, stack)

        until(
            lambda: all(channel.reported for channel in admin.channels()), "the workers to report", PATIENCE
        )
        url, methods = stack.enter_context(tls_proxy(broker.management_url, folder))
        labkit = [sys.executable, "-m", "labkit"]
        home = folder / "home"
        loads = Program(
            *labkit, "loads", "--queue", "pika-hoarding", "--save", folder / "saved",
            LABKIT_MANAGEMENT_URL=login(url), LABKIT_CA=folder / "ca.pem", LABKIT_HOME=home, LABKIT_AMQP_URL=None,
        )  # fmt: skip
        stack.enter_context(loads)
        metrics = Program(
            *labkit, "metrics", "--queue", "amqplib-hoarding", "--url", broker.amqp_url,
            LABKIT_MANAGEMENT_URL=broker.management_url, LABKIT_PROMETHEUS_URL=broker.prometheus_url,
            LABKIT_AMQP_URL=None,
        )  # fmt: skip
        stack.enter_context(metrics)

        api = stack.enter_context(management_api(login(broker.management_url)))
        outsider = stack.enter_context(management_api(login(broker.management_url, "outsider")))
        others = ("quorum", "single", "full", "empty", "nobody")
        samplers = {queue: QueueSampler(api, queue) for queue in (*QUEUES, *others)}
        samplers["outsider"] = QueueSampler(outsider, "pika-hoarding")
        expected = {queue: case.warning for queue, case in QUEUES.items() if case.warning}
        expected |= {"nobody": "no-workers", "outsider": "hoarding"}
        for client in COMMANDS:
            samplers[f"{client}-hangs"] = QueueSampler(api, f"{client}-long", longest_task=2)
            expected[f"{client}-hangs"] = "not-acknowledging"

        deadline = time.monotonic() + PATIENCE
        for seconds in samplers["nobody"].follow():
            for queue in samplers.keys() - {"nobody"}:
                samplers[queue].sample()
            is_diagnosed = all(problem in warnings(samplers[queue]) for queue, problem in expected.items())
            if (is_diagnosed and seconds >= MIN_WATCH) or time.monotonic() > deadline:
                break
        loads.wait_for(r"\[!\] For \d+%")
        loads.interrupt()
        loads.status = loads.end()
        metrics.status = metrics.end()
    return SimpleNamespace(
        samplers=samplers, loads=loads, metrics=metrics, methods=methods, saved=folder / "saved", home=home
    )


def test_a_new_broker_has_counted_no_unroutable_message(broker):
    with contextlib.closing(management.metrics_of(broker)) as metrics:
        totals = metrics.totals("rabbitmq_global_messages_unroutable")
    assert totals
    assert set(totals.values()) == {0}


@pytest.mark.parametrize("queue", QUEUES)
def test_each_problem_is_found_and_nothing_else(watched, queue):
    sampler = watched.samplers[queue]
    assert warnings(sampler) == {QUEUES[queue].warning} - {None}, sampler.watch.findings
    assert QUEUES[queue].remark in {None, *problems(sampler)}
    assert sum(load.delivered + load.unacknowledged for load in sampler.watch.workers.values()) > 0


@pytest.mark.parametrize("client", COMMANDS)
def test_the_hoarder_is_named_with_the_fix_for_its_library(watched, client):
    watch = watched.samplers[f"{client}-hoarding"].watch
    hoarder = max(watch.workers.values(), key=lambda load: load.unacknowledged)
    finding = watch.findings[0]
    assert finding.workers == (hoarder.worker,)
    assert 100 < finding.size <= 250
    assert f"In {client}: " in finding.fix


@pytest.mark.parametrize("client", COMMANDS)
def test_unequal_workers_are_not_blamed(watched, client):
    watch = watched.samplers[f"{client}-unequal"].watch
    slow, fast = sorted(load.acknowledged for load in watch.workers.values())
    assert 0 < 2 * slow < fast
    assert {finding.problem for finding in watch.findings} <= {"too-few-workers"}  # about their long backlog
    assert not watch.balance.left_otherwise.is_certain
    rows = worker_rows(watched.samplers[f"{client}-unequal"])
    assert {row[summary.WORKER_HEADS.index("Prefetch")] for row in rows} == {
        "4" if client == "Celery" else "1"
    }


@pytest.mark.parametrize("client", COMMANDS)
def test_a_long_task_is_only_called_stuck_if_it_outlasts_the_longest_task(watched, client):
    (unsure,) = watched.samplers[f"{client}-long"].watch.findings
    (stuck,) = watched.samplers[f"{client}-hangs"].watch.findings
    assert (unsure.problem, unsure.warning) == ("not-acknowledging", False)
    assert causes.HANGS in unsure.causes
    assert (stuck.problem, stuck.warning) == ("not-acknowledging", True)


def test_a_queue_without_workers(watched):
    (finding,) = watched.samplers["nobody"].watch.findings
    assert (finding.problem, finding.warning) == ("no-workers", True)
    assert "30 messages" in finding.title


def test_connections_with_the_same_name_are_separate_workers_of_a_quorum_queue(watched):
    sampler = watched.samplers["quorum"]
    assert sorted(load.unacknowledged for load in sampler.watch.workers.values()) == [0, 30]
    assert sampler.watch.uneven_load.share > 0.7


def test_a_standby_consumer_is_not_idle(watched):
    sampler = watched.samplers["single"]
    assert [row[:2] for row in worker_rows(sampler)] == [
        ["active", "30"],
        ["standby (standby)", "0"],
    ]
    assert sampler.watch.uneven_load.share == 0


def test_a_channel_with_two_queues_is_only_blamed_on_the_one_whose_messages_it_holds(watched):
    empty = watched.samplers["empty"]
    assert empty.watch.workers["both"].unacknowledged == 30
    assert empty.watch.findings == []
    assert "can't be separated" in summary.blocks(empty)[-1]
    assert "both" in empty.watch.loads.note
    full = watched.samplers["full"]
    assert full.watch.uneven_load.peaks == {"both": 30}
    assert "\x1b" not in "".join(finding.title + finding.evidence for finding in full.watch.findings)


def test_the_monitoring_tag_alone_shows_the_workers_but_not_the_queue(watched):
    sampler = watched.samplers["outsider"]
    assert warnings(sampler) == {"hoarding"}
    assert LoadSeries(sampler.watch.loads).ready.steps == []
    assert "set_permissions -p / outsider" in summary.notes(sampler)[0]


def test_ctrl_c_saves_the_chart_and_the_samples_without_the_password(watched):
    output = watched.loads.output
    assert watched.loads.status == 0, output
    assert "Balance over " in output
    assert "Lesson: 05" in output
    files = {path.name: path.read_bytes() for path in watched.saved.iterdir()}
    assert files["worker-load.png"].startswith(b"\x89PNG")
    assert b"<svg" in files["worker-load.svg"]
    rows = list(csv.DictReader(files["samples.csv"].decode().splitlines()))
    idle, busy = sorted(int(row["unacknowledged"]) for row in rows[-2:])
    assert idle == 0
    assert 100 < busy <= 250
    for content in (output.encode(), *files.values()):
        assert PASSWORD.encode() not in content
        assert quote(PASSWORD, safe="").encode() not in content


def test_it_only_reads_and_starts_no_broker(watched):
    assert set(watched.methods) == {"GET"}
    assert [path.name for path in (watched.home / ".labkit").iterdir() if path.is_dir()] == ["saved-files"]


def test_metrics_prints_the_same_finding_and_raises_no_alert_for_it(watched):
    finding = watched.samplers["amqplib-hoarding"].watch.findings[0]
    assert finding.causes[0].summary in " ".join(watched.metrics.output.split()), watched.metrics.output
    assert "Nothing here" not in watched.metrics.output
    # The only alert is for the messages that the workers of other queues reject.
    assert re.findall(r"(?m)^  - (\w+)", watched.metrics.output) == ["DeadLettered"]


@pytest.mark.parametrize(
    ("user", "password", "options", "cause"),
    [
        ("watcher", "hunter2", ["--queue", "nobody"], "The password is wrong"),
        ("untagged", PASSWORD, ["--queue", "nobody"], "no tag"),
        (
            "watcher",
            PASSWORD,
            ["--queue", "nobodi"],
            "no queue 'nobodi' in the virtual host '/'.\n  → Did you mean",
        ),
        ("watcher", PASSWORD, ["--queue", "nobody", "--vhost", "shop"], "no virtual host 'shop'"),
        ("outsider", PASSWORD, ["--queue", "nobody", "--vhost", "shop"], "no virtual host 'shop'"),
    ],
)
def test_an_error_names_its_cause(broker, watched, capsys, user, password, options, cause):
    url = login(broker.management_url, user, password)
    assert labkit_here("loads", "--url", url, "--seconds", "0.1", *options) == 1
    printed = capsys.readouterr().err
    assert cause in printed
    assert password not in printed


def test_it_opens_no_amqp_connection(broker, watched, monkeypatch, capsys):
    def record(event, arguments):
        if is_running and event == "socket.connect":
            ports.add(arguments[1][1])

    ports = set()
    is_running = True
    sys.addaudithook(record)
    monkeypatch.setenv("LABKIT_AMQP_URL", broker.amqp_url)
    monkeypatch.setenv("LABKIT_MANAGEMENT_URL", broker.management_url)
    status = labkit_here("loads", "--queue", "nobody", "--seconds", "0.1")
    is_running = False
    assert status == 0, capsys.readouterr()
    assert ports == {int(broker.management_url.rpartition(":")[2])}


def test_a_restart_leaves_a_gap(broker, watched):
    def sample_until(condition, what):
        def sample_and_check():
            sampler.sample()
            return condition()

        until(sample_and_check, what, poll=0.5)

    with management_api(login(broker.management_url)) as api:
        sampler = QueueSampler(api, "nobody")
        watch = sampler.watch
        sampler.sample()
        sampler.sample()
        broker.stop(on_progress=lambda _: None)
        sample_until(lambda: watch.problem, "a failed sample")
        broker.start(on_progress=lambda _: None)
        sample_until(lambda: watch.readings and watch.readings[-1].ready is not None, "the queue to report")
        sampler.sample()
    ready = LoadSeries(watch.loads).ready
    ((start, end),) = watch.gaps
    assert [step.value for step in ready.steps] == [30, 30]
    assert any(gap_start < end and start < gap_end for gap_start, gap_end in ready.gaps)
