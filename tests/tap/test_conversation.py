"""The tap decodes AMQP however the reads are split, and forwards bytes that it cannot decode."""

import asyncio
import itertools
from types import SimpleNamespace

import pika
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from pika import spec
from support.tap.amqp_talk import (
    BROKER,
    CLIENT,
    B,
    Q,
    Wire,
    ack,
    content,
    deliver,
    heard,
    hello,
    method,
    publish,
    subscribe,
)

from labkit.ledger import Ledger
from labkit.management.api_objects import Queue
from labkit.tap import Tap, amqp_events, amqp_frames
from labkit.tap.amqp_frames import HEADER, HEADERS


@pytest.fixture(scope="module")
def loop():
    made = asyncio.new_event_loop()
    yield made
    made.close()


class Recorder(Tap):
    """A tap that stores its traffic: pairs of the sending side and the bytes of one read."""

    def _new_connection(self):
        wire, self.tape = super()._new_connection(), []
        received, tape = wire.received, self.tape

        def keep(data, *, client):
            if (
                wire.forwarders or not client
            ):  # earlier bytes are passed in again once the broker is connected
                tape.append((client, data))
            received(data, client=client)

        wire.received = keep
        return wire


@pytest.fixture(scope="module")
def tape(broker):
    """A recorded session of pika and a broker: publish with confirms, a large one, a return, get, ack, nack, cancel."""
    name = "test-tape"
    with Recorder(broker.parameters("tape"), Ledger()) as recorder:
        parameters = recorder.parameters_to(broker.parameters("tape"))
        with pika.BlockingConnection(parameters) as connection:
            channel = connection.channel()
            channel.queue_declare(name, durable=True, arguments={"x-dead-letter-exchange": ""})
            channel.queue_purge(name)
            channel.confirm_delivery()
            for number in range(4):
                channel.basic_publish(
                    "", name, b"task %d.." % number, pika.BasicProperties(message_id=f"m{number}")
                )
            channel.basic_publish("", name, b"x" * 200_000)
            with pytest.raises(pika.exceptions.UnroutableError):
                channel.basic_publish("", "test-nowhere", b"lost", mandatory=True)
            channel.basic_get(name, auto_ack=True)
            channel.basic_qos(prefetch_count=2)
            for delivery, _, _ in channel.consume(name):
                if delivery.delivery_tag == 3:
                    channel.basic_nack(delivery.delivery_tag)
                elif delivery.delivery_tag > 5:
                    channel.basic_reject(delivery.delivery_tag, requeue=False)
                    break
                else:
                    channel.basic_ack(delivery.delivery_tag)
            channel.cancel()
            channel.queue_delete(name)
        assert recorder.undecoded == 0
        yield recorder.tape


def test_every_frame_of_a_pika_session_is_decoded(tape):
    events = heard(tape)
    kinds = [type(event) for event in events]
    assert amqp_events.Undecoded not in kinds
    published = [event for event in events if isinstance(event, amqp_events.Published)]
    assert [event.number for event in published] == [1, 2, 3, 4, 5, 6]
    assert [event.message.id for event in published] == ["m0", "m1", "m2", "m3", None, None]
    assert len(published[4].message.body) == 200_000
    assert kinds.count(amqp_events.Confirmed) == 6 and kinds.count(amqp_events.Returned) == 1
    returned = kinds.index(amqp_events.Returned)
    assert [e.number for e in events[returned:] if isinstance(e, amqp_events.Confirmed)] == [
        6
    ]  # after the return
    verdicts = [event.verdict for event in events if isinstance(event, amqp_events.Answered)]
    assert verdicts.count("requeue") >= 1 and verdicts[-1] in ("reject", "requeue")
    assert events[0][:3] == ("tape", "Pika Python Client Library", None)
    declared = next(event for event in events if isinstance(event, amqp_events.QueueDeclared))
    assert (declared.queue, declared.settings.dead_letter_exchange) == ("test-tape", "")
    assert kinds[-1] is amqp_events.ConnectionClosed


@settings(max_examples=60, deadline=None)
@given(data=st.data())
def test_events_and_bytes_do_not_depend_on_how_reads_are_cut(tape, loop, data):
    cuts, original = [], {CLIENT: b"", BROKER: b""}
    for client, read in tape:
        original[client] += read
        places = data.draw(st.sets(st.integers(1, max(1, len(read) - 1)), max_size=4), label="cuts")
        edges = [0, *sorted(places), len(read)]
        cuts += [(client, read[a:b]) for a, b in itertools.pairwise(edges)]
    assert heard(cuts) == heard(tape)
    wire = Wire(loop)
    wire.talk(cuts)
    assert (wire.to_broker.written, wire.to_client.written) == (original[CLIENT], original[BROKER])
    assert not wire.tap.observer.undecoded and not wire.tap.observer.opaque


@settings(max_examples=200, deadline=None)
@given(
    st.lists(st.tuples(st.booleans(), st.binary(max_size=60)), max_size=12),
    st.sampled_from([b"", HEADER, hello()]),
)
def test_garbage_never_stops_the_forwarding(loop, reads, first):
    wire = Wire(loop)
    wire.talk([(CLIENT, first), *reads])
    assert wire.to_broker.written == first + b"".join(read for client, read in reads if client)
    assert wire.to_client.written == b"".join(read for client, read in reads if not client)
    observer = wire.tap.observer
    assert wire.ledger.counts().adds_up == (not observer.opaque and not observer.undecoded)


@settings(max_examples=200, deadline=None)
@given(
    st.lists(
        st.tuples(
            st.booleans(),
            st.sampled_from(sorted(spec.methods)),
            st.sampled_from([1, 2, 3, 8]),
            st.binary(max_size=40),
        ),
        max_size=20,
    )
)
def test_frames_that_cannot_be_decoded_are_reported_and_forwarded(loop, nonsense):
    wire, sent = Wire(loop), {CLIENT: b"", BROKER: b""}
    said = []
    wire.say(CLIENT, hello())
    for client, number, kind, payload in nonsense:
        payload = number.to_bytes(4, "big") + payload
        data = bytes([kind]) + (1).to_bytes(2, "big") + len(payload).to_bytes(4, "big") + payload + b"\xce"
        sent[client] += data
        said.append((client, data))
        wire.say(client, data)
    assert wire.to_broker.written == hello() + sent[CLIENT]
    assert wire.to_client.written == sent[BROKER]
    assert not wire.tap.observer.opaque
    events = heard([(CLIENT, hello()), *said])
    missed = any(isinstance(event, amqp_events.Undecoded) and event.missed for event in events)
    counts = wire.ledger.counts()
    assert counts.adds_up == (not missed), counts.problems
    assert all("could not be decoded" in problem for problem in counts.problems), "the recorder never raised"


def test_a_body_may_have_several_frames_or_none():
    body = bytes(range(256)) * 800
    big, none = heard([(CLIENT, hello() + publish(body, cut=65_536) + publish(b""))])[1:]
    assert big.message.body == body and none.message.body == b""


def test_messages_of_several_channels_may_be_mixed():
    one, two = publish(b"one", channel=1), publish(b"two", channel=2)
    at = len(method(B.Publish(exchange="", routing_key="tasks"), 1))
    mixed = one[:at] + two[:at] + one[at:] + two[at:]
    events = heard([(CLIENT, hello() + mixed)])[1:]
    assert [(event.channel, event.message.body) for event in events] == [(1, b"one"), (2, b"two")]


def deliveries(count, channel=1):
    return [(BROKER, deliver(tag, channel=channel)) for tag in range(1, count + 1)]


def answered(*answers, before=5):
    frames = [(CLIENT, hello()), *subscribe(), *deliveries(before), *((CLIENT, one) for one in answers)]
    return [(e.delivery_tag, e.verdict) for e in heard(frames) if isinstance(e, amqp_events.Answered)]


def test_multiple_answers_all_up_to_a_tag_and_0_answers_all():
    assert answered(ack(2), ack(4, multiple=True)) == [(2, "ack"), (1, "ack"), (3, "ack"), (4, "ack")]
    assert answered(ack(0, multiple=True), before=3) == [(1, "ack"), (2, "ack"), (3, "ack")]
    assert answered(method(B.Nack(3, True, False)), before=4) == [(n, "reject") for n in (1, 2, 3)]
    assert answered(method(B.Nack(2, False, True))) == [(2, "requeue")]


@pytest.mark.parametrize("tag", [3, 9], ids=["answered before", "never delivered"])
def test_multiple_answers_nothing_if_its_own_tag_is_unknown(tag):
    """RabbitMQ closes the channel with 406, and requeues what is held there."""
    assert answered(ack(3), ack(tag, multiple=True), ack(1)) == [(3, "ack")]


def test_only_the_first_acknowledgement_of_a_delivery_counts():
    assert answered(ack(1), ack(1), ack(9)) == [(1, "ack")]


def test_each_channel_has_its_own_delivery_tags():
    talk = [(CLIENT, hello()), *subscribe(), *subscribe(channel=2), *deliveries(2), *deliveries(2, channel=2)]
    events = heard([*talk, (CLIENT, ack(2, multiple=True, channel=2))])
    answers = [event for event in events if isinstance(event, amqp_events.Answered)]
    assert [(event.channel, event.delivery_tag) for event in answers] == [(2, 1), (2, 2)]


def test_a_queue_and_a_consumer_with_nowait_are_recorded_without_an_ok():
    events = heard(
        [
            (CLIENT, hello()),
            (CLIENT, method(Q.Declare(queue="tasks", nowait=True))),
            (CLIENT, method(B.Consume(queue="tasks", consumer_tag="c", nowait=True))),
            (BROKER, deliver(1)),
        ]
    )[1:]
    assert events[:2] == [
        amqp_events.QueueDeclared("tasks", Queue("tasks", durable=False)),
        amqp_events.Subscribed(1, "c", "tasks", False, 0),
    ]
    assert events[2].queue == "tasks"


def test_deliveries_with_an_unknown_tag_belong_to_the_consumer_that_chose_no_tag():
    talk = [
        (CLIENT, hello() + method(B.Consume(queue="tasks", consumer_tag="", nowait=True))),
        (BROKER, deliver(1, consumer="amq.ctag-1")),
    ]
    assert heard(talk)[-1].queue == "tasks"


def test_generated_queue_names_are_taken_from_declare_ok():
    events = heard(
        [
            (CLIENT, hello() + method(Q.Declare(queue="", exclusive=True))),
            (BROKER, method(Q.DeclareOk("amq.gen-x", 0, 0))),
            (CLIENT, method(B.Consume(queue="amq.gen-x", consumer_tag=""))),
            (BROKER, method(B.ConsumeOk("amq.ctag-y"))),
            (BROKER, deliver(1, consumer="amq.ctag-y")),
        ]
    )
    assert events[1].settings == Queue("amq.gen-x", durable=False, exclusive=True)
    assert events[2] == amqp_events.Subscribed(1, "amq.ctag-y", "amq.gen-x", False, 0)
    assert events[3].queue == "amq.gen-x"


def test_an_empty_queue_name_means_the_last_declared_queue():
    talk = [
        (CLIENT, hello() + method(Q.Declare(queue="tasks"))),
        (BROKER, method(Q.DeclareOk("tasks", 0, 0))),
        *subscribe(queue=""),
        (BROKER, deliver(1)),
        (CLIENT, method(B.Get(queue=""))),
        (BROKER, content(B.GetOk(2, False, "", "tasks", 0))),
        (CLIENT, method(Q.Bind(queue="", exchange="logs", routing_key=""))),
    ]
    events = heard(talk)[2:]
    assert [*(event.queue for event in events[:3]), events[3].what.destination] == ["tasks"] * 4


def prefetch_after(*qos):
    talk = [(CLIENT, hello()), *((CLIENT, method(one)) for one in qos), *subscribe()]
    return heard(talk)[-1].prefetch


def test_a_prefetch_count_applies_to_each_consumer_or_globally_to_the_channel():
    assert prefetch_after() == 0
    assert prefetch_after(B.Qos(prefetch_count=3)) == 3
    assert prefetch_after(B.Qos(prefetch_count=8, global_qos=True)) == 8
    assert prefetch_after(B.Qos(prefetch_count=3), B.Qos(prefetch_count=8, global_qos=True)) == 3
    assert prefetch_after(B.Qos(prefetch_count=3), B.Qos(prefetch_count=0)) == 0


def test_recover_and_a_closed_channel_requeue_everything():
    talk = [(CLIENT, hello()), *subscribe(), *deliveries(2)]
    recovered = heard([*talk, (CLIENT, method(B.Recover(True)))])
    assert recovered[-2:] == [amqp_events.Requeued(1, 1), amqp_events.Requeued(1, 2)]
    closed = heard([*talk, (CLIENT, method(spec.Channel.Close(0, "", 0, 0)))])
    assert closed == heard(talk)  # not yet: an acknowledgement may still be on its way
    closed = heard(
        [*talk, (CLIENT, method(spec.Channel.Close(0, "", 0, 0))), (BROKER, method(spec.Channel.CloseOk()))]
    )
    assert closed[-3:] == [
        amqp_events.Requeued(1, 1),
        amqp_events.Requeued(1, 2),
        amqp_events.Unsubscribed(1, "c"),
    ]


def test_a_cancelled_consumer_can_still_acknowledge_its_messages():
    talk = [(CLIENT, hello()), *subscribe(), *deliveries(1), (CLIENT, method(B.Cancel("c")))]
    talk += [(BROKER, method(B.CancelOk("c"))), (CLIENT, ack(1))]
    assert heard(talk)[-2:] == [amqp_events.Unsubscribed(1, "c"), amqp_events.Answered(1, 1, "ack")]


def test_basic_get_returns_one_message_or_reports_an_empty_queue():
    talk = [
        (CLIENT, hello() + method(B.Get(queue="other", no_ack=True)) + method(B.Get(queue="tasks"))),
        (BROKER, method(B.GetEmpty()) + content(B.GetOk(1, True, "", "tasks", 0), b"x")),
        (CLIENT, ack(1)),
    ]
    nothing, delivered, answer = heard(talk)[1:]
    assert nothing == amqp_events.GetEmpty(1, "other")
    assert (delivered.queue, delivered.automatic, delivered.redelivered) == ("tasks", False, True)
    assert answer == amqp_events.Answered(1, 1, "ack")


def test_confirms_are_numbered_from_confirm_select_and_may_arrive_in_any_order():
    select = method(spec.Confirm.Select())
    talk = [
        (
            CLIENT,
            hello() + publish() + select + publish(b"1") + publish(b"2") + publish(b"3") + publish(b"4"),
        ),
        (BROKER, ack(2) + ack(3, multiple=True) + method(B.Nack(4))),
    ]
    events = heard(talk)[1:]
    assert [event.number for event in events[:5]] == [0, 1, 2, 3, 4]
    assert events[5:] == [amqp_events.Confirmed(1, n, n < 4) for n in (2, 1, 3, 4)]


def test_an_answer_does_not_search_all_unanswered_deliveries(monkeypatch):
    """Each answer is looked up by its number: the comparisons with it grow in proportion to the deliveries."""
    many = 500
    comparisons = []

    def counting(name):
        def compare(number, other):
            comparisons.append(name)
            return getattr(int, name)(number, other)

        return compare

    operators = ("__eq__", "__ne__", "__lt__", "__le__", "__gt__", "__ge__")
    counted = type(
        "Counted", (int,), {"__hash__": int.__hash__, **{name: counting(name) for name in operators}}
    )

    def unpack_counted(payload, offset, unpack=amqp_frames._TAG_AND_FLAG.unpack_from):
        tag, flag = unpack(payload, offset)
        return counted(tag), flag

    monkeypatch.setattr(amqp_frames, "_TAG_AND_FLAG", SimpleNamespace(unpack_from=unpack_counted))
    talk = [(CLIENT, hello() + method(spec.Confirm.Select())), *subscribe()]
    talk += [(CLIENT, publish() * many), (BROKER, b"".join(deliver(n) for n in range(1, many + 1)))]
    backwards = b"".join(ack(n) for n in range(many, 0, -1))
    kinds = [type(event) for event in heard([*talk, (CLIENT, backwards), (BROKER, backwards)])]
    assert kinds.count(amqp_events.Answered) == kinds.count(amqp_events.Confirmed) == many
    assert many <= len(comparisons) <= 10 * many  # a search through a list takes hundreds per answer


def test_undecodable_properties_do_not_change_the_count():
    """The header's size is read nevertheless, so that the next message gets the right number."""
    bad = publish(b"", headers={"abc": "text"}).replace(b"abcS", b"abc?")
    events = heard([(CLIENT, hello() + method(spec.Confirm.Select()) + bad + publish(b"next"))])[1:]
    assert [type(event) for event in events] == [
        amqp_events.Undecoded,
        amqp_events.Published,
        amqp_events.Published,
    ]
    assert [event.number for event in events[1:]] == [1, 2]


def test_a_heartbeat_in_the_middle_of_a_message_does_not_end_it():
    whole = publish(b"task")
    head = len(method(B.Publish(exchange="", routing_key="tasks")))
    stray = b"\x08\x00\x01\x00\x00\x00\x00\xce"  # on the message's own channel
    [event] = heard([(CLIENT, hello() + whole[:head] + stray + whole[head:])])[1:]
    assert event.message.body == b"task"


def test_a_message_id_with_invalid_bytes_is_still_a_string():
    strange = publish(message_id="abc").replace(b"abc", b"\xff\xfe\xfd")
    event = heard([(CLIENT, hello() + strange)])[1]
    assert isinstance(event.message.id, str) and event.message.id


# --- other protocols ---------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("first", "what"),
    [
        (b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03", "TLS"),
        (b"AMQP\x00\x01\x00\x00", "AMQP 1.0"),
        (b"AMQP\x03\x01\x00\x00", "AMQP 1.0"),  # with SASL
        (b"GET / HTTP/1.1\r\n\r\n", "another protocol"),
    ],
)
@pytest.mark.parametrize("cut", [1, 5, 100])
def test_other_protocols_are_forwarded_and_reported(loop, first, what, cut):
    wire = Wire(loop)
    for at in range(0, len(first), cut):
        wire.say(CLIENT, first[at : at + cut])
    wire.say(BROKER, b"whatever")
    wire.say(CLIENT, b"and so on")
    assert wire.tap.observer.opaque == what
    assert (wire.to_broker.written, wire.to_client.written) == (first + b"and so on", b"whatever")


def test_frames_before_other_bytes_are_recorded(loop):
    wire = Wire(loop)
    wire.say(CLIENT, hello() + publish(b"a", message_id="a") + b"\x07nonsense" * 3)
    wire.say(CLIENT, publish(b"b", message_id="b"))
    assert wire.ledger.task_ids() == ["a"]
    assert "an unknown frame format" in wire.tap.observer.opaque


@pytest.mark.parametrize("greeting", HEADERS[1:])
def test_greetings_of_older_clients_are_accepted(greeting):
    talk = [(CLIENT, greeting + hello()[len(HEADER) :] + publish(b"x"))]
    assert [type(event) for event in heard(talk)] == [amqp_events.LoggedIn, amqp_events.Published]
