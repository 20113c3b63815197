"""A task takes as long as its cost says, even if that isn't a whole number of milliseconds."""

import math
from unittest.mock import Mock

import pytest
from support.waiting import until

from labkit import tasks
from labkit.clients import event_loop
from labkit.clients.link import Link


@pytest.mark.parametrize("seconds", [0.0003, 0.0012, 0.01, 0.0102, 0.0499, 1.0])
@pytest.mark.parametrize("speed", [1, 0.7])
def test_a_timer_is_exact_on_a_loop_that_rounds_up_to_milliseconds(monkeypatch, seconds, speed):
    waits = []
    monkeypatch.setattr(event_loop, "time", Mock(perf_counter=lambda: sum(waits), sleep=waits.append))
    loop = Mock()
    finished = []
    event_loop.PausableTimer(loop, seconds, speed, done=lambda: finished.append(sum(waits)))
    delay, callback = loop.call_later.call_args.args
    waits.append(math.ceil(delay * 1000) / 1000)
    callback()
    assert finished == [pytest.approx(seconds / speed)]
    assert sum(waits[1:]) <= event_loop.LOOP_RESOLUTION * 1.001, "it must not block the connection for longer"


def test_json_tasks_wait_for_nothing_but_their_own_time(lab, monkeypatch):
    """A handler that computes has to wait until earlier acknowledgements are sent, which can take a millisecond."""
    waits = Mock(side_effect=lambda then: then())
    queue = lab.queue("fractions")
    workload = [tasks.timed(cost) for cost in (0.003, 0.012, 0.102, 0.05, 0.0, 0.0, 0.0)]
    lab.publish(queue, workload, confirms=100)
    monkeypatch.setattr(Link, "has_unsent_data", True)
    monkeypatch.setattr(Link, "call_when_sent", waits)
    lab.workers(1, queue, loads=False, seconds_per_dot=0.1)
    until(lambda: lab.ledger.counts().done == len(workload), "all tasks to be done")
    waits.assert_not_called()
    for task, span in zip(workload, lab.ledger.spans(), strict=True):
        assert span.ended - span.started >= task.cost * 0.1 - 1e-4
