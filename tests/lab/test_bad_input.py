"""Invalid input to the lab leads to one clear error; no task is lost, and no process is left running.

Input that only one part refuses is tested with that part (test_tasks, test_management, test_brokers_connection,
test_cli, test_compare …). These tests use the whole lab and the command line.
"""

import math
import threading
from types import SimpleNamespace

import pika
import pytest
from support.base.processes import started
from support.base.servers import Server, cut_off, saying
from support.commands.command_line import labkit_here
from support.waiting import until

from labkit import tasks
from labkit.clients.producer import Producer
from labkit.clients.worker import Worker
from labkit.compare import Strategy
from labkit.errors import (
    BrokerError,
    QueueMissingError,
    SavedRunError,
    UsageError,
    WaitTimeoutError,
)
from labkit.experiments import completion
from labkit.lab import Lab
from labkit.ledger import Ledger
from labkit.management import http_client
from labkit.results.one_run.run import Run
from labkit.tasks import Task

LONG = "x" * 300  # longer than a name may be in AMQP
WAITING = 3  # tasks that wait in the queue throughout


@pytest.fixture(scope="module")
def session(broker, tmp_path_factory):
    """A lab with a queue in which tasks wait: none of them may get lost."""
    with Lab("bad-input", broker=broker, progress=False, on_progress=lambda _: None) as lab:
        queue = lab.queue("q")
        lab.publish(queue, tasks.equal(WAITING))
        lab.begin()
        yield SimpleNamespace(lab=lab, queue=queue, directory=tmp_path_factory.mktemp("runs"))
        lab.begin()
        until(lambda: lab.depth(queue) == (WAITING, 0), "all tasks in the queue and no consumer")


@pytest.fixture(scope="module")
def nowhere(tmp_path_factory):
    """The address of a closed port, for input that is refused without a broker."""
    return SimpleNamespace(
        parameters=pika.ConnectionParameters("127.0.0.1", 1),  # nothing listens there
        queue="q",
        directory=tmp_path_factory.mktemp("runs"),
    )


@pytest.fixture(autouse=True)
def no_new_threads_or_processes(request):
    """After each test, wait until every thread and process that it started has ended."""
    for shared in ("session", "broker"):  # what they start outlives the test
        if shared in request.fixturenames:
            request.getfixturevalue(shared)
    before = set(threading.enumerate()), children()
    yield
    threads, processes = before
    until(lambda: set(threading.enumerate()) <= threads, "the end of every thread")
    until(lambda: children() <= processes, "the end of every process")


def children():
    return {
        each.pid for each, name in started().items() if name.startswith(("python", "epmd", "beam", "docker"))
    }


def worker(**settings):
    """A case: a Worker with these settings."""
    return lambda b: Worker(**{"parameters": b.parameters, "queue": b.queue, "name": "w", **settings}).start()


def producer(workload=(), **settings):
    return lambda b: Producer(
        **{"parameters": b.parameters, "queue": b.queue, "workload": workload, **settings}
    ).start()


def bench_of(lesson="bad-input-2", **settings):
    return lambda b: Lab(lesson, **{"broker": b.lab.broker, **settings})


BY_THE_LAB = {
    "strategies that are no list": (lambda b: b.lab.compare(True, tasks.equal(1)), UsageError, "strategies"),
    "a comparison of no tasks": (lambda b: b.lab.compare([Strategy()], ["a", "b"]), UsageError, "workload"),
    "a lesson without a name": (bench_of(None), UsageError, "lesson"),
    "a lesson with a name too long": (bench_of(LONG), UsageError, "255"),
    "a negative time per dot": (bench_of(seconds_per_dot=-1), UsageError, "seconds_per_dot"),
    "a time per dot that is not a number": (bench_of(seconds_per_dot=math.nan), UsageError, "seconds_per_dot"),
    "an address instead of a broker": (bench_of(broker="amqp://localhost"), UsageError, "broker"),
    "a queue without a name": (lambda b: b.lab.queue(""), UsageError, "queue"),
    "a queue with a number for a name": (lambda b: b.lab.queue(5), UsageError, "queue"),
    "a queue with a name too long": (lambda b: b.lab.queue("ü" * 130), UsageError, "255"),
    "arguments that are a list": (lambda b: b.lab.queue("a", arguments=[1]), UsageError, "arguments"),
    "arguments AMQP cannot carry": (
        lambda b: b.lab.queue("a", arguments={"x": object()}), UsageError, "AMQP can't encode",
    ),
    "arguments RabbitMQ refuses": (
        lambda b: b.lab.queue("a", arguments={"x-max-length": -1}), BrokerError, "x-max-length",
    ),
    "a quorum queue that is not durable": (
        lambda b: b.lab.queue("a", type="quorum", durable=False), BrokerError, "durable",
    ),
    "a number of workers in a string": (lambda b: b.lab.workers("3", b.queue), UsageError, "number of workers"),
    "a boolean for the number of workers": (lambda b: b.lab.workers(True, b.queue), UsageError, "number of workers"),
    "too many workers": (lambda b: b.lab.workers(10**6, b.queue), UsageError, "1000"),
    "workers whose name is a number": (lambda b: b.lab.workers(1, b.queue, names=[1]), UsageError, "name"),
    "workers without a speed": (lambda b: b.lab.workers(1, b.queue, speed=None), UsageError, "speed"),
    "workers with a fractional priority": (lambda b: b.lab.workers(1, b.queue, priority=1.5), UsageError, "priority"),
    "workers with a negative latency": (lambda b: b.lab.workers(1, b.queue, latency=-1), UsageError, "latency"),
    "workers without a queue": (lambda b: b.lab.workers(1, None), UsageError, "queue"),
    # This worker does start, so it could take one of the waiting tasks before it's stopped.
    "workers with a timeout of 0": (
        lambda b: b.lab.workers(1, b.lab.queue("empty"), timeout=0), WaitTimeoutError, "to subscribe",
    ),
    "workers with a timeout in a string": (lambda b: b.lab.workers(1, b.queue, timeout="5"), UsageError, "timeout"),
    "a wait without a condition": (lambda b: b.lab.wait("done", "it"), UsageError, "condition"),
    "a finish with a timeout of NaN": (lambda b: b.lab.finish(timeout=math.nan), UsageError, "timeout"),
    "a restart with a timeout in a string": (lambda b: b.lab.restart_broker("5"), UsageError, "timeout"),
    "a kill with a negative timeout": (lambda b: b.lab.kill_broker(-1), UsageError, "timeout"),
    "the depth of None": (lambda b: b.lab.depth(None), UsageError, "queue"),
    "the depth of a missing queue": (lambda b: b.lab.depth("nowhere"), QueueMissingError, "nowhere"),
    "no workload": (lambda b: b.lab.publish(b.queue, None), UsageError, "workload"),
    "a string as the workload": (lambda b: b.lab.publish(b.queue, "abc"), UsageError, "'abc'"),
    "bytes as the workload": (lambda b: b.lab.run(b"abc", b.queue), UsageError, "b'abc'"),
    "a workload of strings": (lambda b: b.lab.publish(b.queue, ["abc"]), UsageError, "'abc'"),
    "a task without a queue": (lambda b: b.lab.publish(None, tasks.equal(1)), UsageError, "queue"),
    "a string for a body": (lambda b: b.lab.publish(b.queue, [Task("1", "text")]), UsageError, "body"),
    "a task without an id": (lambda b: b.lab.publish(b.queue, [Task(None, b"")]), UsageError, "ID"),
    "a task id that is too long": (lambda b: b.lab.publish(b.queue, [Task(LONG, b"")]), UsageError, "255"),
    "an id used twice": (lambda b: b.lab.publish(b.queue, [Task("1", b""), Task("1", b"")]), UsageError, "same ID"),
    "a negative delay": (lambda b: b.lab.publish(b.queue, [Task("1", b"", delay=-1)]), UsageError, "delay"),
    "a missing exchange": (
        lambda b: b.lab.publish(b.queue, tasks.equal(1), exchange="nowhere"), QueueMissingError, "nowhere",
    ),
    "a missing exchange, noticed while waiting": (
        lambda b: b.lab.run(tasks.equal(1), b.queue, exchange="nowhere"), QueueMissingError, "nowhere",
    ),
    "a content type that is no string": (
        lambda b: b.lab.publish(b.queue, [Task("1", b"", content_type=5)]), UsageError, "content type",
    ),
}  # fmt: skip

WITHOUT_A_BROKER = {
    "more tasks than fit into memory": (lambda b: tasks.equal(10**12), UsageError, "count"),
    "a producer without parameters": (producer(parameters=None), UsageError, "parameters"),
    "a rate in a string": (producer(rate="fast"), UsageError, "rate"),
    "a rate that is not a number": (producer(rate=math.nan), UsageError, "rate"),
    "mandatory without confirms": (producer(mandatory=True, confirms=False), UsageError, "mandatory"),
    "a workload that is a number": (producer(5), UsageError, "workload"),
    "a worker without parameters": (worker(parameters=None), UsageError, "parameters"),
    "a worker without a name": (worker(name=None), UsageError, "name"),
    "a worker with a name too long": (worker(name=LONG), UsageError, "255"),
    "a worker without a queue": (worker(queue=None), UsageError, "queue"),
    "handlers that are a list": (worker(handlers=[print]), UsageError, "handlers"),
    "a boolean for a prefetch": (worker(prefetch=True), UsageError, "prefetch"),
    "a crash in task 0": (worker(crash_in=0), UsageError, "crash_in"),
    "a listener that is no function": (worker(listener="print"), UsageError, "listener"),
    "seconds that are not a number": (worker(seconds_per_dot=math.nan), UsageError, "seconds_per_dot"),
    "a run saved in a missing directory": (
        lambda b: Run("r", Ledger()).save(b.directory / "no" / "run"), SavedRunError, "Can't save",
    ),
    "a run saved over a directory": (lambda b: Run("r", Ledger()).save(b.directory), SavedRunError, "Can't save"),
    "a run saved to None": (lambda b: Run("r", Ledger()).save(None), SavedRunError, "Can't save"),
    "a run with a value that JSON cannot store": (
        lambda b: Run("r", Ledger(), about={"x": object()}).save(b.directory / "run"), SavedRunError, "saved",
    ),
    "a run from None": (lambda b: Run.load(None), SavedRunError, "None"),
    "a run from a directory": (lambda b: Run.load(b.directory), SavedRunError, "is not a file"),
    "a run from an endless file": (lambda b: Run.load("/dev/zero"), SavedRunError, "is not a file"),
}  # fmt: skip


@pytest.mark.parametrize("case", WITHOUT_A_BROKER)
def test_invalid_input_is_refused_without_a_broker(nowhere, case):
    refused(nowhere, *WITHOUT_A_BROKER[case])


@pytest.mark.parametrize("case", BY_THE_LAB)
def test_the_lab_refuses_invalid_input(session, case):
    refused(session, *BY_THE_LAB[case])
    session.lab.begin()  # stops the workers that had started


def refused(what, do, error, said):
    with pytest.raises(error) as caught:
        do(what)
    assert said in caught.value.what
    assert caught.value.what.endswith((".", "…"))
    assert not list(what.directory.iterdir()), "nothing half-written stays"


# ---------------------------------------------------------------- the command line and its variables

BAD = {  # a name for the address in LABKIT_AMQP_URL; {} is the broker's
    "an invalid heartbeat": "amqp://guest:guest@{}/?heartbeat=never",
    "a frame too small": "amqp://guest:guest@{}/?frame_max=1",
    "invalid TLS options": "amqp://guest:guest@{}/?ssl_options=1",
}
NAMES = {"two dots in a row": "amqp://a..b/", "a host name that is too long": f"amqp://{'a' * 70}.example/"}

AT_ONCE = {
    "a queue without a name": (["send", "--queue", "", "hello"], {}, 2, "1 to 255"),
    "a queue with a name too long": (["send", "--queue", LONG, "hello"], {}, 2, "1 to 255"),
    "a worker with a name too long": (["worker", "--name", LONG], {}, 2, "1 to 255"),
    "an infinite speed": (["worker", "--speed", "inf"], {}, 2, "--speed"),
    "a prefetch too large": (["worker", "--prefetch", "70000"], {}, 2, "65535"),
    "a prefetch that is no number": (["worker", "--prefetch", "two"], {}, 2, "'two' is not a whole number"),
    "a speed that is no number": (["worker", "--speed", "fast"], {}, 2, "'fast' is not a number"),
    "a port that is no number": (["worker", "--metrics-port", "http"], {}, 2, "'http' is not a port"),
    "a negative number of lines": (["broker", "logs", "--lines", "-3"], {}, 2, "--lines"),
    "too many tasks": (["compare", "--workload", "equal:count=99999999999"], {}, 2, "count"),
    "a folder that cannot be created": (["compare", "--save", "/dev/null"], {}, 2, "/dev/null"),
    "an unknown broker to test with": (["test", "--brokers", "node,newest"], {}, 2, "newest"),
    "the home of an unknown user": (["broker", "status"], {"LABKIT_HOME": "~nobody-of-this-name/x"}, 1, "can't write"),
    "a file instead of a home": (["broker", "status"], {"LABKIT_HOME": __file__}, 1, "can't write"),
    "a port that only looks like a number": (["broker", "start"], {"LABKIT_AMQP_PORT": "²"}, 1, "not a port"),
    "a port too high": (["broker", "start"], {"LABKIT_MANAGEMENT_PORT": "99999"}, 1, "not a port"),
    **{
        f"an address with {name}": (["send", "hello"], {"LABKIT_AMQP_URL": url}, 1, "can't be resolved")
        for name, url in NAMES.items()
    },
}  # fmt: skip
BY_THE_BROKER = {
    "a queue that only RabbitMQ may name": (["send", "--queue", "amq.mine", "hello"], {}, 1, "reserved"),
    "a worker on RabbitMQ's own queue": (["worker", "--queue", "amq.mine"], {}, 1, "reserved"),
    "too many workers to compare": (["compare", "--workers", "100000000000"], {}, 2, "1000"),
    **{
        f"an address with {name}": (["send", "hello"], {"LABKIT_AMQP_URL": url}, 1, "pika can't parse")
        for name, url in BAD.items()
    },
    "a broken escape in the password": (
        ["send", "hello"], {"LABKIT_AMQP_URL": "amqp://guest:gu%zz@{}/"}, 1, "refused the login",
    ),
    "a virtual host too long": (
        ["send", "hello"], {"LABKIT_AMQP_URL": "amqp://guest:{password}@{}/" + LONG}, 1, "Check the",
    ),
}  # fmt: skip


@pytest.fixture
def answers(monkeypatch, tmp_path, capsys):
    """A function that runs a command, and checks its status and that it prints the error in two lines."""

    def check(arguments, environment, status, said, address="127.0.0.1:1", password=""):
        for name, value in environment.items():
            monkeypatch.setenv(name, value.replace("{}", address).replace("{password}", password))
            if name == "LABKIT_AMQP_URL":
                monkeypatch.setenv("LABKIT_BROKER", "remote")
            elif name == "LABKIT_HOME":
                monkeypatch.setenv("LABKIT_BROKER", "node")
            elif name.endswith("_PORT"):
                monkeypatch.setenv("LABKIT_BROKER", "node")
                monkeypatch.setenv("LABKIT_HOME", str(tmp_path))
        assert labkit_here(*arguments) == status
        printed = capsys.readouterr()
        assert said in printed.err
        assert "Sent" not in printed.out
        assert len([line for line in printed.err.splitlines() if line.startswith(("labkit", "  → "))]) <= 2
        assert not (tmp_path / ".labkit" / "node" / "state.json").exists()

    return check


@pytest.mark.parametrize("case", AT_ONCE)
def test_the_command_line_refuses_invalid_input_without_a_broker(answers, case):
    answers(*AT_ONCE[case])


@pytest.mark.parametrize("case", BY_THE_BROKER)
def test_the_command_line_reports_what_the_broker_refuses(answers, broker, case):
    answers(*BY_THE_BROKER[case], broker.address(), broker.password)


# ---------------------------------------------------------------- what breaks during a run


@pytest.mark.parametrize(
    "answer",
    [saying(500, b""), saying(200, b"{"), saying(404, b"{}"), cut_off],
    ids=["500", "{", "404", "cut"],
)
def test_a_management_api_that_fails_during_a_run_costs_metrics_but_no_task(session, answer, monkeypatch):
    monkeypatch.setattr(http_client.RETRIES, "backoff_factor", 0)
    lab = session.lab
    with Server(answer) as broken:
        queue = lab.queue("breaks")
        # Before the workers start, because the sampler then makes its own copy of the client.
        whole, lab.management._urls = lab.management._urls, [broken.url]
        try:
            lab.workers(2, queue)
            run = lab.run(tasks.equal(6), queue)
        finally:
            lab.management._urls = whole
            lab.begin()
        assert run.counts.done == 6 and not run.counts.lost
        assert broken.requests, "the broken API was used"
        assert run.loads.problem
        assert not run.loads.reconcile(run.ledger).agrees
        assert run.counts.adds_up, "the queue depths come over AMQP"


def test_finish_reports_that_a_workers_queue_was_deleted(session, monkeypatch):
    # Otherwise the run can end on its own, with the task lost, just before the timeout.
    monkeypatch.setattr(completion, "IDLE_TIME", math.inf)
    queue = session.lab.queue("deleted")
    (worker,) = session.lab.workers(1, queue)
    with session.lab.channel() as channel:
        channel.queue_delete(queue)
    until(lambda: isinstance(worker.error, QueueMissingError), "the worker to find out")
    session.lab.publish(queue, tasks.equal(1))
    with pytest.raises(WaitTimeoutError) as caught:
        session.lab.finish(timeout=0.5)
    assert "no queue" in caught.value.do
    session.lab.begin()
