"""A saved run that was altered, or is none, is refused or can be used."""

import json
import math
from random import Random

import pytest

from labkit import tasks
from labkit.errors import LabError, SavedRunError
from labkit.ledger import Kind, Ledger
from labkit.loads import Load, Loads, Sample
from labkit.results.one_run.run import Run


@pytest.fixture(scope="module")
def saved(tmp_path_factory):
    """A small run in a file, made without a broker."""
    ledger, workload = Ledger(), tasks.alternating(6)
    ledger.add(workload)
    ledger.record(Kind.CONNECTED, worker="ann", note="manual")
    for task in workload:
        for kind in (Kind.PUBLISHED, Kind.CONFIRMED):
            ledger.record(kind, task.id)
        for kind in (Kind.DELIVERED, Kind.STARTED, Kind.FINISHED, Kind.ACKNOWLEDGED):
            ledger.record(kind, task.id, "ann")
    ledger.record_depths({"work": 0})
    load = Load("ann", 6, 6)
    loads = Loads({"ann": load}, [Sample(0.1, (load,), 3, 1)], total=load)
    return Run("six", ledger, loads, {"rabbitmq": "4.3.6"}).save(
        tmp_path_factory.mktemp("saved") / "run.jsonl"
    )


def spoil(text, random):
    """Return the text with one random error in it."""
    at, length = random.randrange(len(text)), random.randint(1, 12)
    lines = text.splitlines(keepends=True)
    line = random.randrange(len(lines))
    kinds = {
        "truncated": lambda: text[:at],
        "a piece is missing": lambda: text[:at] + text[at + length :],
        "a piece is repeated": lambda: text[: at + length] + text[at:],
        "other characters": lambda: text[:at] + random.choice('0-9"{}[],:eE.nul\0ü') + text[at + 1 :],
        "a line is missing": lambda: "".join(lines[:line] + lines[line + 1 :]),
        "lines changed places": lambda: "".join(random.sample(lines, len(lines))),
        "another value": lambda: other_value(lines, line, random),
    }
    return random.choice(list(kinds.values()))()


def other_value(lines, number, random):
    values = [None, True, -1, 1e308, math.nan, math.inf, "x", [], {}, [[1]], 10**400, -(10**30)]
    entry = json.loads(lines[number])
    key = random.choice(list(entry) if isinstance(entry, dict) else range(len(entry)))
    entry[key] = random.choice(values)
    return "".join([*lines[:number], json.dumps(entry) + "\n", *lines[number + 1 :]])


def check_run(path):
    run = Run.load(path)
    # The workload is the tasks that the file lists: none of them may vanish unnoticed.
    entries = [json.loads(line) for line in path.read_text(encoding="utf-8").splitlines()]
    listed = {entry["task"] for entry in entries if isinstance(entry, dict) and "cost" in entry}
    if not listed <= set(run.ledger.task_ids()):
        assert not run.counts.adds_up
    assert listed <= {*run.ledger.task_ids(), *(task.id for task in run.ledger.unrecorded_tasks())}
    assert repr(run) and run.loads.reconcile(run.ledger).sentence
    assert run.ledger.spans() is not None
    assert all(math.isfinite(event.time) for event in run.ledger.events())
    assert math.isfinite(run.makespan) and run.workers is not None


def check_workload(path):
    workload = tasks.read(path)
    assert workload.began
    assert all(map(math.isfinite, [*workload.arrivals, *workload.seconds]))


@pytest.mark.parametrize("seed", range(4))
@pytest.mark.parametrize(("check", "refusal"), [(check_run, SavedRunError), (check_workload, LabError)])
def test_a_saved_run_that_was_altered_is_refused_or_can_be_used(saved, tmp_path, seed, check, refusal):
    random, whole, path = Random(seed), saved.read_text(encoding="utf-8"), tmp_path / "run.jsonl"
    refused = 0
    for _ in range(125):
        path.write_text(spoil(whole, random), encoding="utf-8")
        try:
            check(path)
        except refusal as error:
            refused += 1
            assert error.do
    assert refused > 50


def test_a_saved_run_that_ends_too_early_is_refused_as_a_workload(saved, tmp_path):
    path, whole = tmp_path / "run.jsonl", saved.read_text(encoding="utf-8")
    assert len(tasks.read(saved)) == 6
    path.write_text(whole[:-200], encoding="utf-8")
    with pytest.raises(SavedRunError, match=r"run\.jsonl"):
        tasks.read(path)


HUGE = {
    "a number": b'{"run": ' + b"9" * 5000 + b"}",
    "nested": b"[" * 100_000,
    "nested further down": b'{"run": "x", "about": {}, "loads": {}}\n' + b"[" * 100_000,
    "no numbers": b'{"run": "x", "about": {}, "loads": {"final": [], "samples": [[NaN, [], 1, 1]]}}\n',
    "a long string": b'"' + b"x" * 5_000_000,
    "a picture": b"\x89PNG\r\n\x1a\n" + bytes(range(256)) * 100,
    "nothing": b"",
    "a compressed one": b"\x1f\x8b\x08" + bytes(100),
}


@pytest.mark.parametrize("what", HUGE)
def test_a_file_that_is_no_saved_run_is_refused(tmp_path, what):
    path = tmp_path / "run.jsonl"
    path.write_bytes(HUGE[what])
    with pytest.raises(SavedRunError) as caught:
        Run.load(path)
    assert caught.value.do
    assert len(str(caught.value)) < 1000


def test_a_line_that_is_too_long_is_refused(tmp_path, monkeypatch):
    monkeypatch.setattr("labkit.ledger.ledger_file.LONGEST_LINE", 1000)
    path = tmp_path / "run.jsonl"
    path.write_text('{"run": "' + "x" * 10_000)
    with pytest.raises(SavedRunError):
        Run.load(path)


def test_a_failed_save_keeps_the_earlier_file(saved, tmp_path, monkeypatch):
    path = tmp_path / "run.jsonl"
    run = Run.load(saved)
    run.save(path)
    before = path.read_bytes()
    with pytest.raises(SavedRunError):
        Run("worse", run.ledger, about={1: {2}}).save(path)

    def full(*_):
        raise OSError(28, "No space left on device")

    monkeypatch.setattr("pathlib.Path.replace", full)
    with pytest.raises(SavedRunError, match="the disk is full"):
        run.save(path)
    assert path.read_bytes() == before
    assert [each.name for each in tmp_path.iterdir()] == ["run.jsonl"]
