"""Seeded pika programs that set their limits in any order, and write down for themselves what they hold."""

import copy

import pika

LABELS = ["Ada", "Ben", "Ada", "worker"]  # for connections and consumers alike
MAX_CHANNELS = 2
MAX_CONSUMERS = 4
MAX_PREFETCH = 4
MAX_SHARED = 6


class LimitProgram:
    """One worker with one connection. It only acknowledges when it's told to.

    Attributes:
        held: The channel, consumer tag and delivery tag of each unacknowledged message.
        received: The ID of each task that it has received.
        doubts: What it has done that may leave its limit uncertain.
        calls: Its calls so far, for the message of a failed test.
    """

    def __init__(self, rng, parameters, label, queue, *, is_quorum):
        parameters = copy.copy(parameters)
        parameters.client_properties = {"connection_name": label}
        self.connection = pika.BlockingConnection(parameters)
        self.held = []
        self.received = []
        self.doubts = set()
        self.calls = []
        self.consumers = []
        self._rng = rng
        self._queue = queue
        self._is_quorum = is_quorum
        self._channels = [self.connection.channel()]
        self._with_shared_limit = set()

    def make_calls(self):
        """Make a few random calls, which leave at least one consumer."""
        # Without a first limit, most programs would have none.
        if not self.calls and self._rng.random() < 0.85:
            self._qos(self._channels[0])
        steps = [self._open, self._qos, self._shared_qos, self._consume, self._cancel, self._ack]
        for step in self._rng.choices(steps, [1, 3, 2, 4, 2, 1], k=self._rng.randint(1, 6)):
            step(self._rng.choice(self._channels))
        if not self.consumers:
            self._consume(self._rng.choice(self._channels))

    def read(self):
        self.connection.process_data_events(0)

    def _open(self, _):
        if len(self._channels) < MAX_CHANNELS:
            self._channels.append(self.connection.channel())
            if self._rng.random() < 0.8:
                self._qos(self._channels[-1])

    def _qos(self, channel):
        count = self._count(MAX_PREFETCH)
        self.calls.append(f"{channel.channel_number}: qos({count})")
        channel.basic_qos(prefetch_count=count)
        self._with_shared_limit.discard(channel)

    def _shared_qos(self, channel):
        count = self._count(MAX_SHARED)
        self.calls.append(f"{channel.channel_number}: qos({count}, global)")
        channel.basic_qos(prefetch_count=count, global_qos=True)
        self._with_shared_limit.add(channel)
        self.doubts.add("channel-wide limit")

    def _count(self, highest):
        return 0 if self._rng.random() < 0.06 else self._rng.randint(1, highest)

    def _consume(self, channel):
        if len(self.consumers) == MAX_CONSUMERS:
            return
        # Before 4.3, RabbitMQ closes the connection instead.
        if self._is_quorum and channel in self._with_shared_limit:
            self._qos(channel)
        tag = self._rng.choice([None, *(label for label in LABELS if (channel, label) not in self.consumers)])
        if any(held[:2] == (channel, tag) for held in self.held):
            self.doubts.add("reused tag")
        self.calls.append(f"{channel.channel_number}: consume({tag})")
        self.consumers.append((channel, channel.basic_consume(self._queue, self._receive, consumer_tag=tag)))

    def _receive(self, channel, method, properties, _):
        self.held.append((channel, method.consumer_tag, method.delivery_tag))
        self.received.append(properties.message_id)

    def _cancel(self, _):
        # Every delivery has reached the callback by now, so pika has nothing to reject.
        if self.consumers:
            channel, tag = self.consumers.pop(self._rng.randrange(len(self.consumers)))
            self.calls.append(f"{channel.channel_number}: cancel({tag})")
            channel.basic_cancel(tag)

    def _ack(self, _):
        if self.held:
            channel, tag, delivery_tag = self.held.pop(self._rng.randrange(len(self.held)))
            self.calls.append(f"{channel.channel_number}: ack({tag})")
            channel.basic_ack(delivery_tag)
            channel.queue_declare(self._queue, passive=True)  # the answer shows that the ack was read
