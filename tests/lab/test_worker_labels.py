"""A consumer tag or a connection name is only a label: workers are told apart by their connections."""

import contextlib

import pika
import pytest
from support.waiting import PATIENCE, until

from labkit import tasks
from labkit.ledger import Kind
from labkit.loads.sampler import LoadSampler
from labkit.results.explanation import sentences
from labkit.results.explanation.limits import FullWindow

pytestmark = pytest.mark.filterwarnings("ignore:BlockingConnection is deprecated")

PROGRAM = """
import os, pika
def work(channel, method, properties, body):
    if os.environ["WORKER_NAME"] == "Ben":
        raise ValueError("no recipient")
    channel.basic_ack(method.delivery_tag)
parameters = pika.URLParameters(os.environ["AMQP_URL"])
parameters.client_properties = {"connection_name": "Ben"}
channel = pika.Connection(parameters).channel()
channel.basic_qos(prefetch_count=1)
channel.basic_consume("jobs", work, consumer_tag="Ada")
input()
"""


def test_programs_with_each_others_names_keep_their_own_work_and_a_full_window_is_the_cause(lab, tmp_path):
    program = tmp_path / "mailer.py"
    program.write_text(PROGRAM)
    lab.program(program, names=["Ada", "Ben"], consumers=lab.queue("jobs"))
    lab.publish("jobs", tasks.equal(8))
    until(lambda: len(lab.ledger.acknowledged_by("Ada")) == 7, "Ada to do the other tasks")
    run = lab.finish(timeout=PATIENCE)
    assert {name: load.delivered for name, load in run.loads.final.items()} == {"Ada": 7, "Ben": 1}
    assert FullWindow(("Ben",), 1, 6, ("Ada",)) in sentences.findings(run.facts)


def test_copies_with_the_same_labels_are_each_matched_with_their_own_process(lab, tmp_path):
    program = tmp_path / "mailer.py"
    program.write_text(PROGRAM.replace('os.environ["WORKER_NAME"] == "Ben"', "True"))
    copies = lab.program(program, 3, consumers=lab.queue("jobs"))
    lab.publish("jobs", tasks.equal(3))
    until(lambda: len(list(lab.ledger.events({Kind.FAILED}))) == 3, "each callback to raise")
    (tap,) = lab.taps
    names = [connection.name for copy in copies for connection in tap.consuming(copy)]
    assert sorted(names) == ["Ben", "Ben 2", "Ben 3"]


@pytest.mark.parametrize("properties", [{}, {"connection_name": "mailer"}], ids=["tags", "connection names"])
def test_without_a_tap_each_connection_is_one_worker(lab, properties):
    queue = lab.queue("jobs")
    parameters = lab.broker.parameters("unused")
    parameters.client_properties = properties
    with contextlib.ExitStack() as stack:
        for prefetch, tags in [(1, ["mailer"]), (2, ["mailer", "mailer"])]:
            connection = stack.enter_context(pika.BlockingConnection(parameters))
            for tag in tags:
                channel = connection.channel()
                channel.basic_qos(prefetch_count=prefetch)
                channel.basic_consume(queue, print, consumer_tag=tag)
            connection.channel().basic_consume(lab.queue(f"other-{prefetch}"), print, consumer_tag="other")
        lab.publish(queue, tasks.equal(8))
        sampler = LoadSampler(lab.management, [queue], lab.ledger)
        stack.callback(sampler.stop)

        def loads():
            held = {load.worker: load.unacknowledged for load in sampler.sample().loads}
            return sum(held.values()) == 5 and held

        held = until(loads, "the API to show every delivery", PATIENCE)
    assert set(held) == {"mailer", "mailer 2"} and sorted(held.values()) == [1, 4]
