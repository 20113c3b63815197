"""A saved run is the same when it is loaded, and a file that is something else is refused."""

import json
from dataclasses import replace

import pytest

from labkit import tasks
from labkit.errors import SavedRunError
from labkit.ledger import Kind, Ledger, ledger_file
from labkit.results.one_run.run import Run

pytestmark = pytest.mark.quick


def test_a_saved_ledger_is_the_same_when_it_is_loaded(tmp_path):
    workload = tasks.alternating(4)
    ledger = Ledger()
    ledger.add(workload)
    ledger.record(Kind.CONNECTED, None, "w", "manual")
    for tag, task in enumerate(workload, 1):
        ledger.record(Kind.PUBLISHED, task.id)
        for kind in (Kind.DELIVERED, Kind.STARTED, Kind.FINISHED):
            ledger.record(kind, task.id, "w", "fine", tag)
    ledger.record(Kind.BROKER_DOWN)
    ledger.record(Kind.BROKER_UP)
    again = Run.load(Run("r", ledger).save(tmp_path / "run.jsonl")).ledger
    assert [(again.task(task.id).cost, again.task(task.id).label) for task in workload] == [
        (5, "1"), (1, "2"), (5, "3"), (1, "4"),
    ]  # fmt: skip
    for event, saved in zip(ledger.events(), again.events(), strict=True):
        assert replace(saved, time=event.time) == event
        assert saved.time == pytest.approx(event.time, abs=1e-4)
    assert again.now() == saved.time, "a task that is still held would grow with every look at its chart"


@pytest.mark.parametrize(
    ("spoil", "why"),
    [
        (lambda lines: [], "not a saved run"),
        (lambda lines: lines[1:], "not a saved run"),
        (lambda lines: lines[:-2], "is incomplete"),
        (lambda lines: [*lines[:-1], lines[-1][:5]], "damaged at line"),
        (lambda lines: [*lines[:2], '[1.0, "EXPLODED", null, "w", null, 0]'], "damaged at line 3"),
        (lambda lines: [*lines[:2], '[1.0, "FINISHED", "nobody-9", "w", null, 0]'], "damaged at line 3"),
        (lambda lines: [json.dumps({"ledger": 99, "started_at": 0})], "format 99"),
        (lambda lines: ["\u0000\u0001 not json"], "damaged at line 1"),
        (lambda lines: ["3"], "damaged at line 1"),
    ],
)
def test_a_damaged_ledger_is_refused_with_the_line(spoil, why):
    ledger = Ledger()
    ledger.record(Kind.PUBLISHED, "a-1")
    ledger.record(Kind.CONNECTED, None, "w", "manual")
    with pytest.raises(SavedRunError, match=why):
        ledger_file.from_lines(spoil(list(ledger_file.to_lines(ledger))))


def test_a_missing_or_binary_file_is_refused(tmp_path):
    with pytest.raises(SavedRunError, match="cannot be read"):
        Run.load(tmp_path / "nothing.jsonl")
    (tmp_path / "picture.png").write_bytes(b"\x89PNG\xff\xfe")
    with pytest.raises(SavedRunError, match="cannot be read"):
        Run.load(tmp_path / "picture.png")


def test_a_ledger_that_is_still_written_to_gives_a_file_that_can_be_loaded():
    ledger = Ledger()
    ledger.record(Kind.PUBLISHED, "first")
    lines = ledger_file.to_lines(ledger)
    written = [next(lines), next(lines)]
    ledger.record(Kind.PUBLISHED, "second")
    assert ledger_file.from_lines([*written, *lines]).task_ids() == ["first"]
