"""``labkit loads --strict`` fails if the broker is unreachable at the end, and not if it has come back."""

import json
import math
from types import SimpleNamespace

import pytest
from support.base.servers import saying
from support.commands.command_line import labkit_here
from support.tools.recorded_api import fake_api

from labkit.tools.diagnosis.sampler import QueueSampler

END = 50  # seconds; the outage begins at 4 s, and the back-off puts its samples at 4, 8, 16, 32 and 62 s


@pytest.mark.parametrize(
    ("options", "back_at", "status"),
    [
        (["--strict", "--seconds", str(END)], math.inf, 1),
        (["--strict", "--seconds", str(END)], 10, 0),
        (["--strict", "--seconds", str(END)], END - 1, 0),
        (["--seconds", str(END)], math.inf, 0),
        (["--strict"], math.inf, 1),
        (["--strict"], END - 1, 0),
    ],
)
def test_only_an_outage_that_lasts_until_the_end_fails(monkeypatch, capsys, options, back_at, status):
    def fail(handler, count):
        is_down = 4 <= clock.now < back_at
        if is_down:
            saying(503, b"")(handler, count)
        return is_down

    def sleep(seconds):
        clock.now += seconds
        if clock.now > END:
            clock.now = END
            raise KeyboardInterrupt

    clock = SimpleNamespace(now=0)
    monkeypatch.setattr("labkit.tools.diagnosis.sampler.time", SimpleNamespace(sleep=sleep))
    monkeypatch.setitem(QueueSampler.__init__.__kwdefaults__, "clock", lambda: clock.now)
    with fake_api([], before=fail) as server:
        assert labkit_here("loads", "--queue", "jobs", "--url", server.url, "--json", *options) == status
    printed = capsys.readouterr()
    (queue,) = json.loads(printed.out)["queues"]
    assert len(queue["gaps"]) == 1
    assert ("503" in printed.err) == bool(status)
