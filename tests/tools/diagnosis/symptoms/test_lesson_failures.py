"""Each core lesson's failure gets that lesson's fix. The workers are the lessons' own programs, all running at once."""

import contextlib
import subprocess
import sys
from pathlib import Path
from typing import NamedTuple

import nbformat
import pika
import pytest
from support.brokers.default_broker import default_broker
from support.commands.terminal import Program
from support.waiting import until

from labkit import management
from labkit.tools.diagnosis.sampler import QueueSampler

pytestmark = pytest.mark.own_broker

NOTEBOOKS = Path(__file__).parents[4] / "notebooks"
ACK = "    channel.basic_ack(method.delivery_tag)\n"
SECONDS = 50  # long enough for a false warning to appear


def program(lesson, name="worker.py"):
    (path,) = NOTEBOOKS.glob(f"{lesson}_*.ipynb")
    head = f"%%keep {lesson} {name}\n"
    return next(cell.source for cell in nbformat.read(path, 4).cells if cell.source.startswith(head))[
        len(head) :
    ]


class Failure(NamedTuple):
    """Two workers get tasks with these numbers of ``dots``. Those of a ``backlog`` arrive before the second worker."""

    broken: str
    fixed: str
    dots: list[int]
    advice: str
    backlog: bool = False


FAILURES = {
    "turns": Failure(program("01"), program("05"), [30, 5] * 12, "basic_qos"),
    "late": Failure(program("01"), program("05"), [3] * 300, "basic_qos", backlog=True),
    "automatic": Failure(program("02", "worker_auto.py"), program("03"), [15] * 10, "remove auto_ack=True"),
    "forgotten": Failure(program("03").replace(ACK, ""), program("03"), [1] * 7, "on every code path"),
    "unfair": Failure(program("03"), program("05"), [10, 3] * 40, "basic_qos"),
}
# With a separator in their names, the queues would count as siblings.
SYSTEMS = {
    f"{state}{name}": (getattr(failure, state), failure)
    for name, failure in FAILURES.items()
    for state in ("broken", "fixed")
}


@pytest.fixture(scope="module")
def watches(rabbitmq, tmp_path_factory):
    def start_workers():
        expected = len(api.consumers()) + len(SYSTEMS)
        for queue, (source, _) in SYSTEMS.items():
            command = [sys.executable, "-c", source.replace('"tasks"', repr(queue))]
            stack.enter_context(Program(*command, stdin=subprocess.PIPE, AMQP_URL=broker.amqp_url))
        until(lambda: len(api.consumers()) == expected, "the workers to subscribe")

    def publish(backlog):
        with pika.BlockingConnection(broker.parameters("producer")) as connection:
            channel = connection.channel()
            for queue, (_, failure) in SYSTEMS.items():
                for dots in failure.dots if failure.backlog == backlog else ():
                    channel.basic_publish("", queue, "email " + "." * dots)

    with contextlib.ExitStack() as stack:
        broker = stack.enter_context(default_broker(tmp_path_factory.mktemp("defaults")))
        api = stack.enter_context(management.of(broker))
        start_workers()
        publish(backlog=True)
        start_workers()
        sampler = QueueSampler(api)
        sampler.sample()
        publish(backlog=False)
        list(sampler.follow(SECONDS))
    return {queue.name: watch for queue, watch in sampler.watches.items()}


@pytest.mark.parametrize("name", FAILURES)
def test_the_first_advice_is_the_lessons_fix(watches, name):
    finding = watches[f"broken{name}"].findings[0]
    assert not finding.is_over
    assert FAILURES[name].advice in finding.fix


@pytest.mark.parametrize("name", FAILURES)
def test_the_fixed_program_is_healthy(watches, name):
    watch = watches[f"fixed{name}"]
    assert watch.verdict.health == "healthy", watch.findings
    assert all(load.acknowledged for load in watch.workers.values())
