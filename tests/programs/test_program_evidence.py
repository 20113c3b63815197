"""What the lab concludes from a program's output and its probe's reports, without running anything."""

import json
import random
import sqlite3
from types import SimpleNamespace

import pika
import pytest
from pika.adapters.thread_safe_connection import Channel

from labkit.clients.connection_classes import advice_for_error
from labkit.ledger import Kind, Ledger
from labkit.programs import suspicions
from labkit.programs.awaited_lines import AwaitedLine
from labkit.programs.probe_reports import ProbeReports
from labkit.programs.rejections import diagnose_rejections
from labkit.programs.tracebacks import HEADER, without_pika_log
from labkit.tasks import Task

TRACEBACK = f'{HEADER}\n  File "worker.py", line 3, in work\n    count()\nTypeError: no'
SEEDS = range(50)


def verdict(diagnosis):
    if diagnosis is None:
        return "silent"
    return "stop" if diagnosis.fatal else "warn"


def delivered_to_ada(bodies, mode="automatic"):
    ledger = Ledger()
    ledger.session("Ben").connected(mode)
    ledger.session("Ada").connected(mode)
    for tag, body in enumerate(bodies, 1):
        ledger.add([Task(str(tag), body)])
        ledger.record(Kind.PUBLISHED, str(tag))
        ledger.session("Ada").delivered(str(tag), tag)
    return ledger


@pytest.mark.parametrize(
    ("bugs", "seconds_apart", "tasks_remain", "expected"),
    [
        ([True] * 3, 0, False, "warn"),
        ([True] * 3, 0, True, "silent"),
        ([True] * 3, 1, True, "warn"),
        ([True] * 200, 0, True, "warn"),
        ([True, False, True, True], 0, False, "warn"),
        ([True, False, False], 0, False, "warn"),
        ([False] * 200, 1, True, "warn"),
        ([True], 0, False, "warn"),
        ([False] * 2, 9, False, "silent"),
    ],
)
def test_repeated_rejections_get_a_warning(tmp_path, bugs, seconds_apart, tasks_remain, expected):
    ada = ProbeReports(tmp_path)
    ada.first = {kind: {"traceback": TRACEBACK} for kind in ("caught bug", "caught error")}
    ada.rejections = [{"time": number * seconds_apart, "bug": bug} for number, bug in enumerate(bugs)]
    ben = ProbeReports(tmp_path)
    assert verdict(diagnose_rejections("worker.py", [ada, ben], tasks_remain=tasks_remain)) == expected
    ben.first["called"] = {}
    assert diagnose_rejections("worker.py", [ada, ben], tasks_remain=tasks_remain) is None


@pytest.mark.parametrize(
    ("text", "output", "strings", "expected"),
    [
        ("started b'task 3", "started task 1\n", "started", "stop"),
        ("started b'task 3", "started on b'task 1'\n", "started on", "stop"),
        ("started task 3", "started b'task 1'\n", "started", "stop"),
        ("started b'task 3", "worker started\n", "started", "silent"),
        ("sent", "started b'task 1'\n", "started done", "stop"),
        ("sent", "started b'task 1'\n", None, "silent"),
        ("published email 4", "published 1\npublished 2\n", "published", "stop"),
        ("all done", "published 1\npublished 2\n", "published all done", "silent"),
        ("TimeoutError", "published 1\n", "published", "warn"),
    ],
)
def test_only_a_wait_for_one_of_the_courses_lines_is_given_up(text, output, strings, expected):
    assert verdict(AwaitedLine("Ben", text, output, strings).diagnose_wording()) == expected


def test_a_correct_program_is_never_accused_however_little_it_has_printed():
    for seed in SEEDS:
        rng = random.Random(seed)
        line = rng.choice(["started b'task {}", "sent b'email {}", "started task {}", "published email {}"])
        prefix = rng.choice(["", "[x] ", "12:00 "])
        output = "".join(f"{prefix}{line.format(number)} ...\n" for number in rng.sample(range(50), 5))
        for length in range(len(output)):
            assert AwaitedLine("Ben", line.format(77), output[:length], line).diagnose_wording() is None, seed


@pytest.mark.parametrize(
    ("name", "number", "mode", "expected"),
    [
        ("Ada", 2, "automatic", "silent"),
        ("Ada", 3, "automatic", "stop"),
        ("Ben", 2, "automatic", "stop"),
        ("Ben", 2, "manual", "silent"),
    ],
)
def test_a_wait_ends_if_the_worker_cannot_get_the_task(name, number, mode, expected):
    ledger = delivered_to_ada([b"task 1 ..", b"task 2 .."], mode)
    assert (
        verdict(AwaitedLine(name, f"started b'task {number}", "", "started").diagnose_task(ledger))
        == expected
    )


def test_reports_are_counted_once_wherever_a_read_cuts_them(tmp_path):
    data = (json.dumps({"kind": "started", "body": "é\n"}) + "\n").encode() * 20
    reports = ProbeReports(tmp_path / "reports")
    for length in sorted(random.Random(1).choices(range(len(data)), k=100)):
        reports.file.write_bytes(data[:length])
        reports.read()
        assert len(reports.work) == data[:length].count(b"\n")


def test_pikas_log_is_left_out_of_a_programs_output():
    own_lines = ["started b'task 1'", "done", "ERROR:root:mine"]
    records = ["WARNING:pika.channel:closed", f"ERROR:pika.adapters:lost\n{TRACEBACK}"]
    for seed in SEEDS:
        parts = random.Random(seed).choices(own_lines + records, k=12)
        assert without_pika_log("\n".join(parts)) == [part for part in parts if part in own_lines], seed


def test_a_stall_does_not_confirm_a_suspicion(monkeypatch):
    times = iter([0, 60, 60.25, 60.5, 60.75])
    monkeypatch.setattr(suspicions, "time", SimpleNamespace(monotonic=lambda: next(times)))
    pending = suspicions.Suspicions()
    assert [pending.has_lasted("Ben", True, 1) for _ in range(5)] == [False] * 4 + [True]


@pytest.mark.parametrize(
    ("owner", "method", "replacement"),
    [
        (Channel, "start_consuming", "input("),
        (Channel, "stop_consuming", "basic_cancel"),
        (Channel, "tx_select", "BlockingConnection"),
        (Channel, "confirm_delivery", "confirm_delivery(callback)"),
        (pika.Connection, "sleep", "time.sleep"),
        (Channel, "basic_akc", ""),
        (sqlite3.Connection, "sleep", ""),
    ],
)
def test_a_method_of_blocking_connection_gets_a_replacement(owner, method, replacement):
    with pytest.raises((AttributeError, TypeError)) as raised:
        getattr(owner.__new__(owner), method)()
    advice = advice_for_error(raised.value)
    assert replacement in advice
    assert bool(advice) == bool(replacement)
