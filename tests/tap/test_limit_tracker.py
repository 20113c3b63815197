"""The limits that a tap records for a sequence of calls, without a broker."""

import asyncio

import pytest
from pika import spec
from support.tap.amqp_talk import BROKER, CLIENT, B, Wire, ack, deliver, hello, method, subscribe

from labkit.ledger import Ledger
from labkit.ledger.windows import window_of
from labkit.tap.traffic_recorder import TrafficRecorder


def qos(count, shared=False, channel=1):
    return [(CLIENT, method(B.Qos(prefetch_count=count, global_qos=shared), channel))]


def cancel(tag="c"):
    return [(CLIENT, method(B.Cancel(tag))), (BROKER, method(B.CancelOk(tag)))]


def deliveries(*tags):
    return [(BROKER, deliver(tag, b"%d" % tag)) for tag in tags]


def history_after(*steps, trusted=True):
    recorder = TrafficRecorder(Ledger())
    recorder.trusts_shared_limits = trusted
    loop = asyncio.new_event_loop()
    wire = Wire(loop, recorder)
    wire.talk([(CLIENT, hello()), *(said for step in steps for said in step)])
    loop.close()
    assert not recorder.gaps
    (setup,) = recorder.ledger.routing.roster
    return setup.limits


def capacities(history):
    return [window_of(limits, {}).capacity for limits in history]


@pytest.mark.parametrize(
    ("steps", "unused"),
    [
        ([qos(1), subscribe(), qos(4)], [(4, False, "late")]),
        ([qos(1), subscribe(), qos(0)], [(0, False, "late")]),
        ([qos(1), subscribe(), qos(1)], []),
        ([qos(1), subscribe(), qos(4), subscribe(tag="d")], []),
        ([subscribe(), qos(4), subscribe(tag="d")], [(4, False, "partial")]),
        ([subscribe(), qos(4, True)], []),
        ([qos(1, True), qos(20), subscribe()], [(1, True, "replaced")]),
        ([qos(1), qos(20, True), subscribe()], []),
        ([qos(1, True), subscribe(), qos(4)], [(4, False, "erasing")]),
        ([qos(4, channel=2), subscribe()], [(4, False, "elsewhere")]),
        ([qos(4, channel=2), subscribe("amq.gen-replies", channel=2), subscribe()], []),
    ],
)
def test_a_call_that_misses_its_consumers_is_recorded(steps, unused):
    calls = history_after(*steps)[-1].unused
    assert [(call.prefetch, call.channel_wide, call.mistake) for call in calls] == unused


def test_a_canceled_consumer_counts_until_its_messages_are_acknowledged():
    steps = [qos(3), subscribe(), deliveries(1, 2, 3), cancel(), qos(10), subscribe(tag="d")]
    assert capacities(history_after(*steps)) == [3, None, None, 13]
    acks = [(CLIENT, ack(tag)) for tag in (1, 2, 3)]
    assert capacities(history_after(*steps, acks)) == [3, None, None, 13, 10]


def test_a_cancellation_without_an_answer_counts_and_so_does_a_delivery_in_flight():
    nowait = [(CLIENT, method(B.Cancel("c", nowait=True)))]
    assert capacities(history_after(qos(3), subscribe(), subscribe(tag="d"), nowait, deliveries(1))) == [
        3,
        6,
        3,
        4,
    ]


def test_a_new_channel_does_not_inherit_the_limits_of_a_closed_one_with_its_number():
    closed = [(BROKER, method(spec.Channel.CloseOk()))]
    assert capacities(history_after(qos(3), subscribe(), closed, subscribe())) == [3, None, float("inf")]


def test_a_channel_wide_call_leaves_doubt_until_a_per_consumer_call_settles_it():
    steps = [qos(2), subscribe(), qos(3, True), qos(4), subscribe(tag="d")]
    assert capacities(history_after(*steps, trusted=False)) == [2, None, 2, 6]
    assert capacities(history_after(qos(3, True), subscribe(), qos(4), trusted=False)) == [None, None]
