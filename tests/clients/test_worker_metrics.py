"""A worker's own metrics, as its listener calls produce them."""

from types import SimpleNamespace

import pytest

from labkit.clients import worker_metrics
from labkit.clients.worker_listener import Listener
from labkit.tasks import dots


@pytest.mark.parametrize("reported_late", [False, True])
def test_a_failed_task_counts_as_work_also_if_its_failure_is_reported_during_the_next_task(
    monkeypatch, reported_late
):
    """A dead letter is reported when the broker has confirmed it."""
    clock = [0.0]
    monkeypatch.setattr(worker_metrics, "time", SimpleNamespace(perf_counter=lambda: clock[0]))
    metrics = worker_metrics.WorkerMetrics("worker", "tasks", Listener(), lambda: 0)
    bad, good = dots(1, "bad"), dots(1, "good")
    metrics.received(bad, False)
    clock[0] = 2.0
    if not reported_late:
        metrics.failed(bad.body, ValueError(), "dead-lettered")
    metrics.received(good, False)
    clock[0] = 2.5
    if reported_late:
        metrics.failed(bad.body, ValueError(), "dead-lettered")
    clock[0] = 3.0
    metrics.done(good, None)
    labels = {"worker": "worker", "queue": "tasks"}
    assert metrics.registry.get_sample_value("worker_busy_seconds_total", labels) == 3.0


def test_the_busy_time_of_a_pool_is_added_up_over_its_slots(monkeypatch):
    clock = [0.0]
    monkeypatch.setattr(worker_metrics, "time", SimpleNamespace(perf_counter=lambda: clock[0]))
    metrics = worker_metrics.WorkerMetrics("worker", "tasks", Listener(), lambda: 0, concurrency=2)
    long, short = dots(3, "long"), dots(1, "short")
    metrics.received(long, False)
    metrics.received(short, False)
    clock[0] = 1.0
    metrics.done(short, None)
    clock[0] = 3.0
    metrics.done(long, None)
    labels = {"worker": "worker", "queue": "tasks"}
    assert metrics.registry.get_sample_value("worker_busy_seconds_total", labels) == 4.0
