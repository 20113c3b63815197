"""Hold back each request of a client until it's certain that it touches nobody else's queue."""

import asyncio
from collections import defaultdict, deque
from collections.abc import Callable, Iterator, Mapping
from functools import partial
from typing import Any

from pika import spec

from labkit.base.log import ignoring
from labkit.base.words import as_text
from labkit.brokers.ownership import Ownership, foreign_queue
from labkit.errors import ForeignQueueError, LabError, UsageError
from labkit.tap.amqp_frames import (
    CONTENT,
    FRAME_OVERHEAD,
    METHOD,
    Frame,
    FrameSplitter,
    NotAmqpError,
    decode_properties,
)

Check = Callable[[], object]  # asks the broker, and raises a LabError to refuse the request

_QUEUE_USES = (spec.Basic.Consume, spec.Basic.Get, spec.Queue.Purge, spec.Queue.Delete)
_QUEUE_BINDINGS = (spec.Queue.Bind, spec.Queue.Unbind)
_EXCHANGE_BINDINGS = (spec.Exchange.Bind, spec.Exchange.Unbind)
_OTHERS = (
    spec.Connection.Open,
    spec.Basic.Publish,
    spec.Queue.Declare,
    spec.Exchange.Declare,
    spec.Exchange.Delete,
)
_METHODS: dict[bytes, Any] = {
    method.INDEX.to_bytes(4, "big"): method
    for method in (*_QUEUE_USES, *_QUEUE_BINDINGS, *_EXCHANGE_BINDINGS, *_OTHERS)
}
_CHANNEL_OPEN_OK = spec.Channel.OpenOk.INDEX.to_bytes(4, "big")
_CHANNEL_CLOSE = spec.Channel.Close.INDEX.to_bytes(4, "big")
_DECLARE_OK = spec.Queue.DeclareOk.INDEX.to_bytes(4, "big")
# They add routing keys to a message: https://www.rabbitmq.com/docs/sender-selected
_COPY_HEADERS = ("CC", "BCC")


class QueueGuard:
    """Passes one connection's bytes from the client to ``send``, or calls ``refuse`` and passes nothing more.

    ``set_reading(False)`` is called while the broker is being asked. In one of the lab's own virtual hosts, the guard
    steps aside as soon as the connection is open.
    """

    def __init__(
        self,
        ownership: Ownership,
        vhost_for: Callable[[str], str],
        *,
        send: Callable[[bytes], object],
        refuse: Callable[[LabError], object],
        set_reading: Callable[[bool], object],
    ) -> None:
        """``vhost_for`` returns the virtual host that a client gets if it asks for the given one."""
        self._ownership = ownership
        self._vhost_for = vhost_for
        self._send = send
        self._refuse = refuse
        self._set_reading = set_reading
        self._active = True
        self._refused = False
        self._asking: asyncio.Task[None] | None = None  # about the first of the frames
        self._vhost: str | None = None
        self._requests = FrameSplitter(client=True)
        self._replies = FrameSplitter(client=False)
        self._frames: deque[Frame] = deque()  # not checked yet
        self._held = bytearray()  # ends with those frames, and with the start of the next one
        self._unchecked = 0  # bytes of those frames
        self._last_declared: dict[int, str] = {}  # by channel: the queue that an empty name stands for
        # By channel, for each declaration that awaits its reply: True if the broker chooses the name.
        self._declaring: defaultdict[int, deque[bool]] = defaultdict(deque)
        self._redeclaring: dict[
            int, str
        ] = {}  # by channel: a foreign queue whose declaration awaits its reply
        self._to_default_exchange: set[int] = set()  # the channels whose latest message goes there
        self._checked_routes: set[tuple[str, str]] = set()

    def from_client(self, data: bytes) -> None:
        """Take the client's next bytes."""
        if self._refused:
            return
        if not self._active:
            self._send(data)
            return
        self._held += data
        try:
            frames = self._requests.feed(data)
            self._requests.feed(b"")  # raises for other bytes that follow those frames
        except NotAmqpError as protocol:
            self._cannot_read(str(protocol))
            return
        self._frames += frames
        self._unchecked += sum(len(payload) + FRAME_OVERHEAD for _, _, payload in frames)
        self._advance()

    def from_broker(self, data: bytes) -> None:
        """Take the broker's next bytes, which name the queues that the client has declared without a name."""
        if not self._active:
            return
        with ignoring(NotAmqpError):
            for frame_type, channel, payload in self._replies.feed(data):
                if frame_type == METHOD:
                    self._note_reply(channel, payload)

    def _note_reply(self, channel: int, payload: bytes) -> None:
        if payload[:4] in (_DECLARE_OK, _CHANNEL_CLOSE):
            foreign = self._redeclaring.pop(channel, None)
            if foreign and payload[:4] == _CHANNEL_CLOSE:
                # The broker only says that the arguments differ, but the real problem is whose queue it is.
                self._ownership.add_refusal(foreign_queue(foreign))
        declaring = self._declaring[channel]
        if payload[:4] == _CHANNEL_OPEN_OK:
            declaring.clear()  # an earlier channel with this number was closed instead of answered
        elif payload[:4] == _DECLARE_OK and declaring and declaring.popleft():
            queue = as_text(spec.Queue.DeclareOk().decode(payload, 4).queue)
            self._ownership.queues.add((self._vhost or "", queue))

    @property
    def between_replies(self) -> bool:
        """True if the broker has sent its last frame completely."""
        return self._replies.pending == 0

    def _advance(self) -> None:
        """Pass on the frames before the first one that the broker must be asked about."""
        checks: list[Check] = []
        while self._frames and self._active and not self._asking:
            try:
                checks = list(self._checks_for(*self._frames[0]))
            except Exception:  # pika raises all kinds of errors for a malformed frame
                self._cannot_read("a malformed frame")
                return
            if checks:
                break
            self._accept_frame()
        kept = self._unchecked + self._requests.pending if self._active else 0
        if (ready := len(self._held) - kept) > 0:
            data = bytes(self._held[:ready])
            del self._held[:ready]
            self._send(data)
        if checks:
            self._asking = asyncio.create_task(self._ask(checks))
            self._set_reading(False)

    def _accept_frame(self) -> None:
        _, _, payload = self._frames.popleft()
        self._unchecked -= len(payload) + FRAME_OVERHEAD

    async def _ask(self, checks: list[Check]) -> None:
        """Run the checks in another thread, so that the tap's other connections carry on."""
        try:
            for check in checks:
                await asyncio.to_thread(check)
        except LabError as error:
            self._stop(error)
        except Exception as error:  # such as a name that pika can't encode
            self._stop(UsageError(f"The lab couldn't check a program's request: {error}."))
        self._asking = None
        self._set_reading(True)
        if not self._refused:
            self._accept_frame()
            self._advance()

    def _cannot_read(self, what: str) -> None:
        """Refuse bytes that may hide any request. On the lab's own broker, another protocol passes as it is."""
        if self._vhost is None and self._ownership.broker.can_restart:
            self._active = False
            self._advance()
            return
        self._stop(
            UsageError(
                f"A program sent {what}, so the lab can't tell whose queues it would use.",
                do="Make the program connect with AMQP 0-9-1, to the address in AMQP_URL.",
            )
        )

    def _stop(self, error: LabError) -> None:
        if not self._refused:
            self._refused = True
            self._ownership.add_refusal(error)
            self._refuse(error)

    # --- what each frame needs ---------------------------------------------------------------

    def _checks_for(self, frame_type: int, channel: int, payload: bytes) -> Iterator[Check]:
        """Note what a frame means for later ones, and yield the checks that it has to pass."""
        if frame_type == CONTENT and channel in self._to_default_exchange:
            if any(name.encode() in payload for name in _COPY_HEADERS):
                headers = decode_properties(payload).headers or {}
                for name in _COPY_HEADERS:
                    if isinstance(keys := headers.get(name), list):
                        for key in keys:
                            yield from self._route("", key)
        elif frame_type == METHOD and (kind := _METHODS.get(payload[:4])):
            yield from self._checks_for_method(channel, kind().decode(payload, 4))

    def _checks_for_method(self, channel: int, method: Any) -> Iterator[Check]:
        ownership = self._ownership
        if isinstance(method, spec.Connection.Open):
            self._vhost = self._vhost_for(as_text(method.virtual_host))
            self._active = self._vhost not in ownership.vhosts
        elif isinstance(method, spec.Basic.Publish):
            if method.exchange:
                self._to_default_exchange.discard(channel)
            else:
                self._to_default_exchange.add(channel)
            yield from self._route(method.exchange, method.routing_key)
        elif isinstance(method, spec.Queue.Declare):
            yield from self._declaration(channel, method)
        elif isinstance(method, _QUEUE_USES):
            yield from self._queue(channel, method.queue)
        elif isinstance(method, _QUEUE_BINDINGS):
            yield from self._queue(channel, method.queue)
            # A binding would copy the messages of other queues, or take a share of them.
            yield from self._route(method.exchange)
        elif isinstance(method, _EXCHANGE_BINDINGS):
            yield from self._route(method.source)
            yield from self._route(method.destination)
        elif isinstance(method, spec.Exchange.Delete):
            yield self._check(ownership.claim_exchange, method.exchange)
        elif not method.passive:
            yield self._check(ownership.check_passing_on, "exchange", method.exchange, method.arguments or {})
            yield self._check(self._claim_exchange_if_new, method.exchange)

    def _declaration(self, channel: int, method: Any) -> Iterator[Check]:
        if method.queue or not method.passive:
            self._last_declared[channel] = as_text(method.queue)
        if not method.nowait:
            self._declaring[channel].append(not method.queue and not method.passive)
        if not method.passive:
            yield self._check(self._claim_queue_if_new, channel, as_text(method.queue), method.arguments)

    def _queue(self, channel: int, name: object) -> Iterator[Check]:
        queue = as_text(name) or self._last_declared.get(channel)
        if queue and not self._ownership.has_queue(self._vhost or "", queue):
            yield self._check(self._ownership.check_queue, queue)

    def _route(self, exchange: object, routing_key: object = "") -> Iterator[Check]:
        route = (as_text(exchange), "" if exchange else as_text(routing_key))
        if route not in self._checked_routes:
            self._checked_routes.add(route)
            yield self._check(self._ownership.check_route, *route)

    def _claim_queue_if_new(
        self, vhost: str, channel: int, queue: str, arguments: Mapping[str, Any] | None
    ) -> None:
        try:
            self._ownership.claim_queue(vhost, queue, arguments)
        except ForeignQueueError as error:
            if error.queue != queue:  # otherwise it exists, and declaring it again changes nothing
                raise
            self._redeclaring[channel] = queue

    def _claim_exchange_if_new(self, vhost: str, exchange: str) -> None:
        with ignoring(ForeignQueueError):  # declaring it again changes nothing
            self._ownership.claim_exchange(vhost, exchange)

    def _check(self, function: Callable[..., object], *arguments: object) -> Check:
        return partial(function, self._vhost or "", *arguments)
