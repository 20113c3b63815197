"""Split bytes into AMQP 0-9-1 frames, and decode with pika those that matter.

https://www.rabbitmq.com/resources/specs/amqp0-9-1.pdf, section 4.2
"""

import struct
from collections.abc import Callable, Mapping
from typing import Any

from pika import frame, spec

from labkit.base.log import logger

HEADER = b"AMQP\x00\x00\x09\x01"  # the first bytes of an AMQP 0-9-1 client
# Older clients announce 0-9 or 0-8, and RabbitMQ speaks 0-9-1 with them as well.
# https://github.com/rabbitmq/rabbitmq-server/blob/main/deps/rabbit/src/rabbit_reader.erl (handshake)
HEADERS = (HEADER, b"AMQP\x01\x01\x00\x09", b"AMQP\x01\x01\x08\x00", b"AMQP\x01\x01\x09\x01")
OTHER_PROTOCOL = "another protocol"  # neither TLS nor any version of AMQP
METHOD, CONTENT, BODY = spec.FRAME_METHOD, spec.FRAME_HEADER, spec.FRAME_BODY
_FRAME_TYPES = (METHOD, CONTENT, BODY, spec.FRAME_HEARTBEAT)
_FRAME_HEAD = struct.Struct(">BHI")  # type, channel, size of the payload
_unpack_head, _HEAD_SIZE = _FRAME_HEAD.unpack_from, _FRAME_HEAD.size
_FRAME_END = spec.FRAME_END
FRAME_OVERHEAD = _HEAD_SIZE + 1  # bytes of a frame beside its payload
LARGEST_FRAME = 1 << 29  # bytes; RabbitMQ takes no larger message
_TAG_AND_FLAG = struct.Struct(">Q?")  # a delivery tag, and whether it is redelivered, or the answer multiple


Frame = tuple[int, int, bytes]  # its type, its channel, its payload


class NotAmqpError(ValueError):
    """The bytes are not AMQP 0-9-1; the text says what they are."""


class FrameSplitter:
    """Split one direction of a connection into frames; the ``client`` begins with the protocol header."""

    def __init__(self, *, client: bool) -> None:
        self._client = client
        self._at_start = True
        self._buffer = bytearray()

    @property
    def pending(self) -> int:
        """The number of bytes of a frame that is not complete yet."""
        return len(self._buffer)

    def feed(self, data: bytes) -> list[Frame]:
        """Take the next bytes, and return the frames that are complete now.

        NotAmqpError for other bytes; frames before them are returned first, and the next call raises.
        """
        buffer: bytes | bytearray = data
        if self._buffer or self._at_start:  # else complete frames need not be copied
            buffer = self._buffer
            buffer += data
        if self._at_start:
            if len(buffer) < len(HEADER):
                if self._client and not HEADER.startswith(bytes(buffer[:4])):
                    raise NotAmqpError(_protocol_name(bytes(buffer)))
                return []
            self._at_start = False
            if self._client or buffer.startswith(b"AMQP"):
                if bytes(buffer[:8]) not in HEADERS or not self._client:
                    raise NotAmqpError(_protocol_name(bytes(buffer[:8])))
                del self._buffer[:8]
        frames: list[Frame] = []
        at, last, copied = 0, len(buffer) - 1, buffer is not data
        while last - at >= _HEAD_SIZE:
            frame_type, channel, size = _unpack_head(buffer, at)
            start = at + _HEAD_SIZE
            end = start + size
            if frame_type not in _FRAME_TYPES or (
                buffer[end] != _FRAME_END if end <= last else size > LARGEST_FRAME
            ):
                if frames:
                    break
                raise NotAmqpError("an unknown frame format")
            if end > last:
                break
            payload = bytes(buffer[start:end]) if copied else data[start:end]
            frames.append((frame_type, channel, payload))
            at = end + 1
        if copied:
            del self._buffer[:at]
        elif at <= last:
            self._buffer += data[at:]
        return frames


class MethodRewriter:
    """Change the first method of one kind on its way to the other side, such as connection.open."""

    def __init__(self, method: Any, change: Callable[[Any], object], *, client: bool) -> None:
        """``change`` is called with the decoded method that the ``client`` sends, or the broker."""
        self._method, self._change = method, change
        self._splitter, self._held = FrameSplitter(client=client), b""
        self.done = False  # True once it has changed one, or cannot

    def feed(self, data: bytes) -> bytes:
        """Take the next bytes, and return those that may be sent now: only complete frames."""
        data = self._held + data
        try:
            frames = self._splitter.feed(data[len(self._held) :])
            complete = len(data) - self._splitter.pending
            ready, self._held = data[:complete], data[complete:]
            for _, channel, payload in frames:
                if not self.done and payload.startswith(self._method.INDEX.to_bytes(4, "big")):
                    method = self._method().decode(payload, 4)
                    self._change(method)
                    size = len(payload).to_bytes(4, "big")
                    ready = ready.replace(size + payload, frame.Method(channel, method).marshal()[3:-1], 1)
                    self.done = True
        except Exception:  # it is another protocol, and passes as it is
            logger.debug("Could not decode the start of a connection", exc_info=True)
            self.done = True
            return data
        return ready + self._held if self.done else ready


def _protocol_name(first: bytes) -> str:
    if first[:1] == b"\x16":
        return "TLS"
    if first[:4] == b"AMQP":
        return f"AMQP {first[5]}.{first[6]}" if len(first) >= 7 and first[5] else "another version of AMQP"
    return OTHER_PROTOCOL


def by_first_bytes(handlers: Mapping[Any, Any]) -> dict[bytes, tuple[Callable[[bytes], Any], Any, bool]]:
    """Return each method's decoder and handler, by the four bytes that the method begins with.

    The third value is True if a message follows the method.
    """
    return {
        method.INDEX.to_bytes(4, "big"): (
            _DECODERS.get(method) or _decoder(method),
            handler,
            spec.has_content(method.INDEX),
        )
        for method, handler in handlers.items()
    }


def _decoder(method: Any) -> Callable[[bytes], Any]:
    """Return a function that decodes a payload as this ``method``; it skips __init__, as decoding sets every field."""
    return lambda payload: method.__new__(method).decode(payload, 4)


def _decode_deliver(payload: bytes) -> tuple[str, int, bool]:
    """Return the consumer tag, the delivery tag and the redelivered flag."""
    end = payload[4] + 5
    delivery_tag, redelivered = _TAG_AND_FLAG.unpack_from(payload, end)
    return payload[5:end].decode("utf-8", "replace"), delivery_tag, redelivered


def _decode_ack(payload: bytes) -> tuple[int, bool]:
    """Return the delivery tag and the multiple flag."""
    return _TAG_AND_FLAG.unpack_from(payload, 4)


_DECODERS = {spec.Basic.Deliver: _decode_deliver, spec.Basic.Ack: _decode_ack}  # what every message has


def decode_properties(payload: bytes) -> spec.BasicProperties:
    return spec.BasicProperties.__new__(spec.BasicProperties).decode(payload, 12)
