"""AMQP frames of clients and brokers, as bytes; and the tap's parts without a network."""

import asyncio
import threading

import pika
from pika import frame, spec

from labkit.ledger import Ledger
from labkit.tap.amqp_frames import HEADER, FrameSplitter
from labkit.tap.names import ClientProgram
from labkit.tap.protocol_state import ProtocolState
from labkit.tap.proxied_connection import ProxiedConnection
from labkit.tap.traffic_recorder import TrafficRecorder

CLIENT, BROKER = True, False
B, Q = spec.Basic, spec.Queue


def method(one, channel=1):
    return frame.Method(channel, one).marshal()


def content(one, body=b"x", channel=1, cut=131072 - 8, **properties):
    """Return a method with a message: its header, and its body in frames of at most ``cut`` bytes."""
    properties = pika.BasicProperties(**properties)
    parts = [body[at : at + cut] for at in range(0, len(body), cut)]
    return b"".join(
        [
            method(one, channel),
            frame.Header(channel, len(body), properties).marshal(),
            *(frame.Body(channel, part).marshal() for part in parts),
        ]
    )


def hello(name="worker", **properties):
    """Return the first frames of a client that the tap reads: the protocol header and the login."""
    return HEADER + method(
        spec.Connection.StartOk({"connection_name": name, **properties}, "PLAIN", "\0guest\0guest"), 0
    )


def publish(body=b"x", queue="tasks", channel=1, exchange="", **properties):
    return content(B.Publish(exchange=exchange, routing_key=queue), body, channel, **properties)


def deliver(tag, body=b"x", redelivered=False, consumer="c", channel=1, **properties):
    return content(B.Deliver(consumer, tag, redelivered, "", "tasks"), body, channel, **properties)


def subscribe(queue="tasks", tag="c", channel=1, **how):
    """Return a consumer's request to subscribe, and the broker's answer."""
    return [
        (CLIENT, method(B.Consume(queue=queue, consumer_tag=tag, **how), channel)),
        (BROKER, method(B.ConsumeOk(tag), channel)),
    ]


def ack(tag, multiple=False, channel=1):
    return method(B.Ack(tag, multiple), channel)


def heard(said):
    """Return the events in ``said``: pairs of a side, CLIENT or BROKER, and the bytes that it sent."""
    conversation, splitters = (
        ProtocolState(),
        {CLIENT: FrameSplitter(client=True), BROKER: FrameSplitter(client=False)},
    )
    events = []
    for client, data in said:
        events += conversation.feed(splitters[client].feed(data), client=client)
    return events


def turn(loop):
    """Run the loop once; in another thread, because a browser's driver may have a loop running in this one."""
    thread = threading.Thread(target=loop.run_until_complete, args=(asyncio.sleep(0),))
    thread.start()
    thread.join()


class Line(asyncio.Transport):
    """The socket of one side, which stores what is written to it."""

    def __init__(self):
        super().__init__()
        self.written, self.closed, self.aborted, self.reading = b"", False, False, True

    def write(self, data):
        self.written += data

    def is_closing(self):
        return self.closed

    def close(self):
        self.closed = True

    def abort(self):
        self.closed = self.aborted = True

    def get_extra_info(self, name, default=None):
        return ("127.0.0.1", 40000) if name == "peername" else _NoSocket()

    def pause_reading(self):
        self.reading = False

    def resume_reading(self):
        self.reading = True


class _NoSocket:
    def setsockopt(self, *_):
        pass


class Wire:
    """A proxied connection between two such sockets; ``say`` passes in what one side sent."""

    def __init__(self, loop, book=None):
        self.ledger = book.ledger if book else Ledger()
        self.book = book or TrafficRecorder(self.ledger)
        self.to_client, self.to_broker = Line(), Line()
        self.gone = []

        async def connect(protocol):
            protocol().connection_made(self.to_broker)

        async def name(port):
            return ClientProgram(f"program at {port}")

        self.tap = ProxiedConnection(loop, connect, self.gone.append, recorder=self.book, find_program=name)
        self.tap.sides[CLIENT].connection_made(self.to_client)
        turn(loop)
        turn(loop)

    def say(self, client, data):
        self.tap.received(data, client=client)

    def talk(self, said):
        for client, data in said:
            self.say(client, data)
