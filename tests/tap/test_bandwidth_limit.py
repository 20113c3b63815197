"""A bandwidth limit paces the bytes without blocking the tap's other connections."""

from itertools import count
from unittest.mock import Mock

import pytest

from labkit.tap.byte_forwarder import BURST, ByteForwarder


def test_a_limit_keeps_its_rate_and_yields_to_the_loop_even_if_writing_is_slow():
    rate = 75_000
    data = bytes(range(250)) * 300
    waits = []
    pieces = []
    work = count(step=2 / rate)  # every step takes longer than a byte
    loop = Mock(time=lambda: next(work) + sum(waits))
    forwarder = ByteForwarder(loop, Mock(is_closing=lambda: False), write=pieces.append)
    forwarder.set_rate(rate)
    forwarder.send(data)
    assert len(data) - forwarder.held <= rate * BURST
    while forwarder.held:
        seconds, callback = loop.call_later.call_args.args
        waits.append(seconds)
        callback()
    assert b"".join(pieces) == data
    assert loop.time() == pytest.approx(1.0, abs=BURST)
