"""Workers that acknowledge before they work are detected; those that are quick or have a light task are not."""

import pytest
from support.results.tapped_runs import ledger

from labkit import tasks

pytestmark = pytest.mark.quick


def run(*deliveries, mode="foreign 1"):
    """Return a ledger of one worker with these deliveries: (delivered, acknowledged), in seconds."""
    events = [(0, "a", "on", mode)]
    for number, (delivered, acknowledged) in enumerate(deliveries, 1):
        events += [(delivered, "a", "to", number), (acknowledged, "a", "ack", number)]
    return ledger(*events, published=len(deliveries))


@pytest.mark.parametrize(
    ("deliveries", "seconds"),
    [
        ([(0, 0.002), (1, 1.002), (2, 2.002)], 0.002),  # one by one
        ([(0, 0.002), (0.003, 0.3), (0.301, 0.6)], 0.002),  # the next one waits for the work at the first
        ([(0, 0.08), (0.081, 1), (1.001, 2)], 0.08),  # the same on a busy machine
    ],
)
def test_a_worker_that_acknowledges_before_it_works_is_detected(deliveries, seconds):
    assert run(*deliveries).early_acks() == {"a": pytest.approx(seconds)}


@pytest.mark.parametrize(
    "deliveries", [[(0, 0.3), (0.301, 0.6), (0.601, 0.9)], [(0, 0.2), (1, 1.2)], [(0, 0.08), (0.081, 0.16)]]
)
def test_a_worker_that_works_first_does_not_acknowledge_early(deliveries):
    assert run(*deliveries).early_acks() == {}


def test_a_worker_of_the_lab_with_light_tasks_does_not_acknowledge_early():
    assert run((0, 0.002), (1, 1.002), mode="foreign 1 declared").early_acks() == {}


def test_a_light_task_before_heavy_ones_proves_nothing():
    found = run((0, 0.002), (0.003, 0.3), (0.301, 0.6))
    found.add(
        [tasks.Task("message#1", b"", 0), tasks.Task("message#2", b"", 3), tasks.Task("message#3", b"", 3)]
    )
    assert found.early_acks() == {}
