"""Turn the frames of one connection, in the order in which they pass, into events. It has no socket."""

from collections.abc import Callable, Iterable, Iterator
from typing import Any

from pika import spec

from labkit.base.words import as_text as text
from labkit.management.api_objects import Exchange
from labkit.tap import amqp_events
from labkit.tap.amqp_frames import BODY, CONTENT, METHOD, Frame, by_first_bytes, decode_properties
from labkit.tap.channel_state import ChannelState, routes_changed

_B, _Q, _X, _CLIENT, _BROKER = spec.Basic, spec.Queue, spec.Exchange, True, False
_NO_PROPERTIES = spec.BasicProperties()
_CLOSE_OK = spec.Channel.CloseOk.INDEX.to_bytes(4, "big")


class IncompleteMessage:
    """A method whose message is still arriving; ``handler`` gets both when it is complete."""

    __slots__ = ("body", "handler", "header", "method", "missing")

    def __init__(self, method: Any, handler: Callable[..., Any]) -> None:
        self.method, self.handler = method, handler
        self.header, self.body = b"", list[bytes]()
        self.missing = -1  # bytes of the body; -1 before the header

    def add(self, frame_type: int, payload: bytes) -> bool:
        """Add a frame that is not a method; return True if the message is complete now."""
        if frame_type == CONTENT:
            self.header, self.missing = payload, int.from_bytes(payload[4:12], "big")
        elif frame_type == BODY:
            self.body.append(payload)
            self.missing -= len(payload)
        else:  # a heartbeat where none belongs
            return False
        return self.missing <= 0


class Channels(dict[int, ChannelState]):
    """The channels by number; one that is not known yet is new."""

    def __missing__(self, number: int) -> ChannelState:
        self[number] = channel = ChannelState(number)
        return channel


class ProtocolState:
    """Feed it the frames of both directions as they pass; it returns the events in them."""

    def __init__(self) -> None:
        self._channels = Channels()
        self._closed = False  # by the broker
        self._incomplete: dict[bool, dict[int, IncompleteMessage]] = {_CLIENT: {}, _BROKER: {}}

    def feed(self, frames: Iterable[Frame], *, client: bool) -> list[Any]:
        """Return the events in frames from the ``client``, or from the broker. Never raises."""
        events: list[Any] = []
        handlers, own_handlers, incomplete = (
            _HANDLERS[client],
            _OWN_HANDLERS[client],
            self._incomplete[client],
        )
        for frame_type, number, payload in frames:
            channel = self._channels[number]
            if client and (self._closed or (channel.closed and payload[:4] != _CLOSE_OK)):
                continue
            found: Iterable[Any] = ()
            try:
                if frame_type == METHOD:
                    if (known := handlers.get(payload[:4])) is not None:
                        decode, handler, with_content = known
                        if with_content:  # the handler is called when the message is complete
                            incomplete[number] = IncompleteMessage(decode(payload), handler)
                        else:
                            found = handler(channel, decode(payload))
                    elif (known := own_handlers.get(payload[:4])) is not None:
                        found = known[1](self, number, known[0](payload))
                elif (message := incomplete.get(number)) is not None and message.add(frame_type, payload):
                    del incomplete[number]
                    found = (self._message_complete(channel, message, events),)
                in_transaction = client and channel.transaction is not None
                events += channel.in_transaction(found) if in_transaction else found
            except Exception as error:  # the frame is forwarded all the same
                channel.complete = False
                events.append(_undecoded(error))
        return events

    def channels_with_deliveries(self) -> list[int]:
        """Return the channels that consume or fetch, without those on which the client is sending a message."""
        used = [one.number for one in self._channels.values() if one.consumers or one.fetches]
        return [number for number in used if number not in self._incomplete[_CLIENT]]

    def _message_complete(self, channel: ChannelState, message: IncompleteMessage, events: list[Any]) -> Any:
        """Return the event of a message; add one to ``events`` if its properties cannot be decoded."""
        try:
            properties = decode_properties(message.header)
        except Exception as error:  # it is a task all the same
            properties = _NO_PROPERTIES
            events.append(_undecoded(error)._replace(missed=False))
        known = amqp_events.Message.of(properties, b"".join(message.body))
        return message.handler(channel, message.method, known)

    def _connection_close(self, by: str, method: Any) -> Iterator[Any]:
        closed = amqp_events.ConnectionClosed(by, method.reply_code or 0, text(method.reply_text))
        if by == "client":
            yield closed
            return
        for channel in self._channels.values():
            yield from channel.ignored_by_broker(method)
        yield closed
        for number in list(self._channels):
            yield from self._channel_ended(number, _closed_because("connection", method))
        self._closed = True

    def _channel_close(self, number: int, method: Any) -> Iterator[Any]:
        """The broker closes a channel, and requeues what was held on it."""
        yield from self._channels[number].ignored_by_broker(method)
        yield amqp_events.ChannelClosed(number, method.reply_code or 0, text(method.reply_text))
        yield from self._channel_ended(number, _closed_because("channel", method))
        self._channels[number].closed = True  # until the client answers

    def _channel_ended(self, number: int, reason: str = "") -> Iterator[Any]:
        for incomplete in self._incomplete.values():
            incomplete.pop(number, None)
        yield from self._channels.pop(number).ended(reason)


def _undecoded(error: Exception) -> amqp_events.Undecoded:
    return amqp_events.Undecoded(f"{type(error).__name__}: {error}")


def _closed_because(what: str, method: Any) -> str:
    return f"the broker closed the {what}: {method.reply_code} {text(method.reply_text)}"


def _exchange_declared(_: ChannelState, method: Any) -> Iterator[Any]:
    if not method.passive:  # else it only asks whether the exchange exists
        alternate = text((method.arguments or {}).get("alternate-exchange"))
        exchange = Exchange(method.exchange or "", method.type or "", alternate)
        yield amqp_events.RoutesChanged("declare_exchange", exchange)


def _exchange_deleted(_: ChannelState, method: Any) -> Iterable[Any]:
    return (amqp_events.RoutesChanged("delete_exchange", method.exchange or ""),)


def _exchange_bound(_: ChannelState, method: Any) -> Iterable[Any]:
    return (routes_changed(method, method.source, method.destination),)


# The methods that matter, by who sends them; all others pass undecoded. A handler gets the message with its method.
_HANDLERS = {
    _CLIENT: by_first_bytes(
        {
            **dict.fromkeys((_Q.Declare, _Q.Purge, _Q.Delete, _B.Consume, _B.Get), ChannelState.requested),
            **dict.fromkeys((_Q.Bind, _Q.Unbind), ChannelState.bound),
            **dict.fromkeys((_X.Bind, _X.Unbind), _exchange_bound),
            **dict.fromkeys((_B.Nack, _B.Reject), ChannelState.refused),
            **dict.fromkeys((_B.Recover, _B.RecoverAsync), ChannelState.recovered),
            _X.Declare: _exchange_declared,
            _X.Delete: _exchange_deleted,
            spec.Confirm.Select: ChannelState.numbers_publishes,
            spec.Tx.Select: ChannelState.began_transactions,
            _B.Qos: ChannelState.limited,
            _B.Cancel: ChannelState.cancel_requested,
            _B.Publish: ChannelState.published,
            _B.Ack: ChannelState.acked,
        }
    ),
    _BROKER: by_first_bytes(
        {
            **dict.fromkeys(
                (_Q.DeclareOk, _Q.PurgeOk, _Q.DeleteOk, _B.ConsumeOk, _B.GetEmpty), ChannelState.carried_out
            ),
            spec.Tx.CommitOk: ChannelState.committed,
            spec.Tx.RollbackOk: ChannelState.rolled_back,
            _B.CancelOk: ChannelState.unsubscribed,
            _B.Cancel: ChannelState.cancelled,
            _B.Return: ChannelState.returned,
            _B.Deliver: ChannelState.delivered,
            _B.GetOk: ChannelState.fetched,
            _B.Ack: ChannelState.confirmed,
            _B.Nack: lambda channel, nack: channel.confirmed((nack.delivery_tag, nack.multiple), False),
        }
    ),
}
# Those that are about the connection, or end a channel.
_OWN_HANDLERS = {
    _CLIENT: by_first_bytes(
        {
            spec.Connection.StartOk: lambda self, _, method: (amqp_events.LoggedIn.of(method),),
            spec.Connection.TuneOk: lambda self, _, method: (
                amqp_events.HeartbeatAgreed(method.heartbeat or 0),
            ),
            spec.Connection.Close: lambda self, _, method: self._connection_close("client", method),
            # After close the client still receives deliveries, until the broker's close-ok.
            spec.Channel.CloseOk: lambda self, number, _: self._channel_ended(number),
        }
    ),
    _BROKER: by_first_bytes(
        {
            spec.Connection.Close: lambda self, _, method: self._connection_close("broker", method),
            spec.Connection.Blocked: lambda *_: (amqp_events.ConnectionBlocked(True),),
            spec.Connection.Unblocked: lambda *_: (amqp_events.ConnectionBlocked(False),),
            spec.Channel.Close: ProtocolState._channel_close,
            spec.Channel.CloseOk: lambda self, number, _: self._channel_ended(number),
        }
    ),
}
