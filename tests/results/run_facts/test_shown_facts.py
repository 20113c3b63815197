"""The facts that timelines, load charts and panels need."""

import pytest

from labkit.ledger import Kind, Ledger
from labkit.results.phrases import speed_up_note
from labkit.results.run_facts.facts import RunFacts

pytestmark = pytest.mark.quick


def attempt(start, task, worker, ending, delivery=Kind.DELIVERED):
    return [
        (start, delivery, task, worker, None),
        (start, Kind.STARTED, task, worker, None),
        (start + 1, ending, task, worker, None),
    ]


def test_repeated_work_is_counted_by_task():
    events = [
        (0, Kind.CONNECTED, None, "Ada", "manual"),
        (0, Kind.CONNECTED, None, "Ben", "manual"),
        (1, Kind.DISCONNECTED, None, "Ben", None),
        (2, Kind.CONNECTED, None, "Ben", "manual"),
        (3, Kind.PUBLISHED, "a", None, None),
        (3, Kind.PUBLISHED, "b", None, None),
        *attempt(3, "a", "Ada", Kind.FINISHED),
        (4, Kind.DISCONNECTED, None, "Ada", None),
        (5, Kind.CONNECTED, None, "Ada", "manual"),
        *attempt(5, "a", "Ada", Kind.FINISHED, Kind.REDELIVERED),
        (6, Kind.ACKNOWLEDGED, "a", "Ada", None),
        *attempt(6, "b", "Ben", Kind.FAILED),
    ]
    facts = RunFacts(Ledger.from_events(events), {})
    assert facts.times_processed == {"a": 2}
    assert facts.times_redelivered == {"a": 1}
    assert facts.done_twice == ["a"]
    assert facts.failed_attempts == 1
    assert facts.reconnected == ["Ada"], "Ben reconnected before the run"


def test_only_a_changed_speed_has_a_note():
    assert speed_up_note(1) == ""
    assert speed_up_note(1500).startswith("Sped up to 1,500×")
    assert speed_up_note(0.5).startswith("Slowed down to 0.5×")
