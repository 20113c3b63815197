"""Keep track of the deliveries that a program hasn't answered, on the channel that all of pika's adapters use."""

from __future__ import annotations

import functools
import threading
from collections import defaultdict
from collections.abc import Callable
from typing import Any

import pika.channel


class Holdings:
    """What a program has received and answered, however it consumes.

    Attributes:
        changes: The number of deliveries and answers so far.
    """

    def __init__(self, report: Callable[[str, str], object]) -> None:
        """``report`` gets a queue with "consuming" or "polled" before a request, and "receiving" once it's accepted."""
        self.changes = 0
        self._report = report
        self._tags: defaultdict[Any, set[int]] = defaultdict(set)  # by channel
        self._lock = threading.Lock()

    @property
    def unanswered(self) -> int:
        """The number of deliveries for which RabbitMQ is waiting for an answer."""
        return sum(len(tags) for channel, tags in self._tags.copy().items() if channel.is_open)

    def install(self) -> None:
        """Start observing this process."""
        core: Any = pika.channel.Channel
        consume = core.basic_consume
        get = core.basic_get

        def basic_consume(
            channel: Any,
            queue: str,
            on_message_callback: Any,
            auto_ack: bool = False,
            *args: Any,
            **kwargs: Any,
        ) -> Any:
            self._report("consuming", str(queue))
            callback = self._counting(on_message_callback, auto_ack)
            if channel.is_open:
                channel.add_callback(
                    lambda _: self._report("receiving", str(queue)), [pika.spec.Basic.ConsumeOk]
                )
            return consume(channel, queue, callback, auto_ack, *args, **kwargs)

        def basic_get(channel: Any, queue: str, callback: Any, auto_ack: bool = False) -> Any:
            self._report("polled", str(queue))
            return get(channel, queue, self._counting(callback, auto_ack), auto_ack)

        core.basic_consume = functools.wraps(consume)(basic_consume)
        core.basic_get = functools.wraps(get)(basic_get)
        for name in ("basic_ack", "basic_nack", "basic_reject"):
            setattr(core, name, self._wrap_answer(getattr(core, name)))

    def _counting(self, callback: Any, auto_ack: bool) -> Any:
        def on_delivery(channel: Any, method: Any, properties: Any, body: bytes) -> None:
            with self._lock:
                self.changes += 1
                if not auto_ack:
                    self._tags[channel].add(method.delivery_tag)
            callback(channel, method, properties, body)

        return on_delivery if callable(callback) else callback

    def _wrap_answer(self, answer: Callable[..., Any]) -> Callable[..., Any]:
        @functools.wraps(answer)
        def basic_answer(channel: Any, *args: Any, **kwargs: Any) -> Any:
            result = answer(channel, *args, **kwargs)
            tag, multiple = answered_tag(answer.__name__, args, kwargs)
            with self._lock:
                self.changes += 1
                if multiple:
                    self._tags[channel] = {held for held in self._tags[channel] if 0 < tag < held}
                else:
                    self._tags[channel].discard(tag)
            return result

        return basic_answer


def answered_tag(method: str, args: tuple[Any, ...], kwargs: dict[str, Any]) -> tuple[Any, bool]:
    """Return the delivery tag in the arguments of an answer, and whether the answer covers all earlier tags too."""
    tag = args[0] if args else kwargs.get("delivery_tag", 0)
    multiple = args[1] if len(args) > 1 else kwargs.get("multiple", False)
    return tag, bool(multiple) and method != "basic_reject"
