"""RabbitMQ only counts the deliveries on AMQP 0-9-1 channels, and the others must not look like losses."""

import contextlib
import json
import socket
import struct

import pytest
from support.tools.recorded_api import RecordedApi, made_up_broker
from support.waiting import until

from labkit.tools.diagnosis.api_readers.queue_reader import MAX_REREADS
from labkit.tools.diagnosis.measuring.readings import HISTORY
from labkit.tools.diagnosis.output import report_files, summary
from labkit.tools.diagnosis.sampler import QueueSampler
from labkit.tools.diagnosis.symptoms.diagnosis import NOT_COUNTED

# As RabbitMQ 4.2.5 lists them.
AMQP_1_0 = {"consumer_tag": "0", "channel_details": {}}
MQTT = {"consumer_tag": "mqtt", "channel_details": {"name": "", "number": 0}}
LOCAL_SHOVEL = {"consumer_tag": "move_c26e417ec1a1abec_receiver", "channel_details": {}}
PIKA = {"consumer_tag": "ctag1.a", "channel_details": {"name": "10.0.0.1:40000 -> 10.0.0.9:5672 (1)"}}


def string(text):
    return bytes([0xA1, len(text.encode())]) + text.encode()


def described(code, *fields):
    body = b"".join(fields)
    return struct.pack(">BBBBII", 0, 0x53, code, 0xD0, len(body) + 4, len(fields)) + body


def frame(code, *fields, is_sasl=False):
    body = described(code, *fields)
    return struct.pack(">IBBH", len(body) + 8, 2, is_sasl, 0) + body


@contextlib.contextmanager
def amqp_1_0_consumer(parameters, queue):
    """Subscribe to up to 100 settled messages, and yield a function that reads until some bytes have arrived."""
    null = b"\x40"
    true = b"\x41"
    zero = b"\x43"
    hundred = b"\x52\x64"
    settled = b"\x50\x01"
    login = f"\0{parameters.credentials.username}\0{parameters.credentials.password}".encode()
    with socket.create_connection((parameters.host, parameters.port), timeout=60) as client:

        def read_until(marker):
            received = b""
            while marker not in received:
                chunk = client.recv(4096)
                assert chunk, received
                received += chunk

        sasl_init = frame(0x41, b"\xa3\x05PLAIN", bytes([0xA0, len(login)]) + login, is_sasl=True)
        client.sendall(b"AMQP\3\1\0\0" + sasl_init)
        read_until(b"\0\x53\x44")  # sasl-outcome
        source = described(0x28, string(f"/queues/{queue}"))
        opening = frame(0x10, string("test"), string(f"vhost:{parameters.virtual_host}"))
        begin = frame(0x11, null, zero, hundred, hundred)
        attach = frame(0x12, string("link"), zero, true, settled, null, source, described(0x29))
        flow = frame(0x13, null, hundred, zero, hundred, zero, null, hundred)
        client.sendall(b"AMQP\0\1\0\0" + opening + begin + attach + flow)
        yield read_until


def test_a_real_broker_counts_nothing_for_an_amqp_1_0_consumer(lab, channel, new_queue):
    queue = new_queue("jobs")
    channel.queue_declare(queue, durable=True)
    sampler = QueueSampler(lab.management, queue)

    def is_reported(consumers):
        sampler.sample()
        now = sampler.watch.readings[-1]
        return (now.queue.published, now.ready, now.consumers) == (1, 1 - consumers, consumers)

    channel.basic_publish("", queue, b"the task")
    until(lambda: is_reported(0), "the message to be reported")
    assert sampler.watch.balance
    # Earlier versions need a plugin for AMQP 1.0, which consumes through an ordinary channel.
    if sampler.reader.access.version >= (4,):
        with amqp_1_0_consumer(lab.broker.parameters("test"), queue) as read_until:
            read_until(b"the task")
            until(lambda: is_reported(1), "the consumer to be reported")
        assert sampler.watch.readings[-1].queue.delivered == 0
        assert sampler.watch.balance is None
        assert NOT_COUNTED in sampler.watch.verdict.sentence


class UnprivilegedApi(RecordedApi):
    """The API as a user without the monitoring tag sees it, to whom none of the consumers belong."""

    def answer(self, path, params):
        if "/whoami" in path:
            return 200, {"name": "watcher", "tags": ["management"]}
        return (200, []) if "/consumers" in path else super().answer(path, params)


def watched(consumers_at, *, acked=0, growth=0, seconds=60, api_class=RecordedApi, durable=True):
    """Return a sampler of a queue that gets 100 messages per second. ``acked`` and ``growth`` are per second too."""
    api = api_class(made_up_broker(["jobs"], []))
    sampler = QueueSampler(api, clock=lambda: api.sample["time"])
    for second in range(0, seconds, 4):
        consumers = [row | {"queue": {"vhost": "/", "name": "jobs"}} for row in consumers_at(second)]
        counters = {"publish": 100 * second, "deliver": acked * second, "ack": acked * second}
        api.sample.update(time=second, consumers=consumers)
        api.sample["queues"][0].update(
            message_stats=counters, messages_ready=growth * second, consumers=len(consumers), durable=durable
        )
        sampler.sample()
    return sampler


def warnings(sampler):
    return [finding.problem for finding in sampler.watch.findings if finding.warning]


@pytest.mark.parametrize("api_class", [RecordedApi, UnprivilegedApi])
@pytest.mark.parametrize("consumer", [AMQP_1_0, MQTT, LOCAL_SHOVEL])
@pytest.mark.parametrize("others", [[], [PIKA]])
def test_no_finding_rests_on_incomplete_counters(consumer, others, api_class):
    sampler = watched(lambda _: [consumer, *others], acked=50 * len(others), growth=5, api_class=api_class)
    (queue,) = json.loads(report_files.as_json(sampler))["queues"]
    assert (queue["state"], queue["balance"], queue["findings"]) == ("unchecked", None, [])
    assert NOT_COUNTED in queue["verdict"]
    assert "280" in queue["verdict"]


def test_the_report_gives_the_reason_even_if_a_finding_is_the_verdict():
    sampler = watched(lambda _: [MQTT], durable=False)
    assert sampler.watch.verdict.health == "unsure"
    assert NOT_COUNTED in report_files.as_json(sampler)
    assert any(NOT_COUNTED in block for block in summary.blocks(sampler) if isinstance(block, str))


def test_the_balance_starts_over_once_a_departed_consumer_is_no_longer_in_the_readings():
    def consumers_at(second):
        return [PIKA, AMQP_1_0] if 4 <= second <= 20 else [PIKA]

    watch = watched(consumers_at, acked=50).watch
    assert (watch.balance, watch.findings, watch.verdict.health) == (None, [], "unchecked")
    later = watched(consumers_at, acked=50, seconds=int(HISTORY) + 60)
    assert warnings(later) == ["dropped"]
    assert later.watch.balance.seconds == 32


def test_departed_consumers_that_stay_listed_are_not_a_leak():
    assert watched(lambda second: [AMQP_1_0] * (second + 1)).watch.findings == []


@pytest.mark.parametrize("api_class", [RecordedApi, UnprivilegedApi])
@pytest.mark.parametrize(("tag", "listed_from"), [("ctag1.a", 0), ("mailer", 1000), ("1", 8)])
def test_a_new_or_hidden_channel_does_not_hide_a_loss(tag, listed_from, api_class):
    def consumers_at(second):
        return [(PIKA if second >= listed_from else AMQP_1_0) | {"consumer_tag": tag}]

    assert warnings(watched(consumers_at, acked=50, api_class=api_class)) == ["dropped"]


def test_queues_with_hidden_consumers_are_read_once_and_then_take_turns():
    names = [f"q{number}" for number in range(4 * MAX_REREADS)]
    api = UnprivilegedApi(made_up_broker(names, names))
    for row in api.sample["queues"]:
        row["consumers"] = 1
    sampler = QueueSampler(api)
    for _ in range(5):
        sampler.sample()
    requested = [url.rpartition("/")[2] for url in api.requests]
    assert {requested.count(name) for name in names} == {2}
