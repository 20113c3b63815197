"""The log of a Celery worker is a workload, and any other log is refused with what to export instead."""

import json
from datetime import datetime, timedelta

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from labkit import tasks
from labkit.errors import UsageError

NINE = datetime(2026, 11, 16, 9)
BANNER = " -------------- celery@box v5.5.3 (immunity)\n[tasks]\n  . mail.send\n\n"
TRACEBACK = 'Traceback (most recent call last):\n  File "mail.py", line 3, in send\nKeyError: 7'


def stamp(time):
    return f"{time:%Y-%m-%d %H:%M:%S,%f}"[:-3]


def default(time, message):
    return f"[{stamp(time)}: INFO/ForkPoolWorker-2] {message}"


FORMATS = {
    "default": default,
    "colors": lambda time, message: f"\x1b[1;32m{default(time, message)}\x1b[0m",
    "copied from a web page": lambda time, message: default(time, message).replace(" in ", "\xa0in\xa0"),
    "Docker Compose": lambda time, message: f"worker-1  | {default(time, message)}",
    "kubectl --timestamps": lambda time, message: f"2026-11-16T23:00:00.123456789Z {default(time, message)}",
    "journald": lambda time, message: f"{time:%b %d %H:%M:%S} box celery[812]: {default(time, message)}",
    "Django's logging": lambda time, message: f"INFO {stamp(time)} trace 812 {message}",
    "JSON": lambda time, message: json.dumps({"message": message, "asctime": stamp(time)}),
    "Docker's JSON": lambda time, message: json.dumps({"log": default(time, message), "stream": "stderr"}),
    "a log viewer's CSV": lambda time, message: f'{time.isoformat()}Z,worker,"{message}"',
}
EVENTS = [
    (0, "Task mail.send[a-1] received"),
    (1, "Task mail.send[b-2] received"),
    (1.5, "Task mail.send[b-2] succeeded in 0.5s: '2020-01-01 00:00:00'"),
    (3, "Task mail.send[a-1] succeeded in 3.0s: None"),
    (8, "Received task: mail.send[c-3]  "),
    (10, "Task mail.send[c-3] succeeded in 2s: None"),
]


def read(tmp_path, text):
    path = tmp_path / "worker.log"
    path.write_text(text, encoding="utf-8")
    return tasks.read(path)


def log(events, line=default):
    return "".join(line(NINE + timedelta(seconds=at), message) + "\n" for at, message in events)


@pytest.mark.parametrize("name", FORMATS)
def test_a_celery_log_is_read_in_its_usual_formats(tmp_path, name):
    workload = read(tmp_path, log(EVENTS, FORMATS[name]))
    assert workload.arrivals.tolist() == [0, 1, 8]
    assert workload.seconds.tolist() == [3, 0.5, 2]
    assert workload.began == NINE
    assert workload.stand_in_share == 1
    assert "task_send_sent_event" in str(workload.caveats[0])


def test_failed_attempts_are_counted_and_a_task_from_before_the_log_is_kept(tmp_path):
    events = [
        (5, "Task mail.send[old] succeeded in 5.0s: None"),
        (6, "Task mail.send[a] received"),
        (7, f"Task mail.send[a] raised unexpected: KeyError(7)\n{TRACEBACK}"),
        (8, "Task mail.send[b] received"),
        (9, "Task mail.send[b] retry: Retry in 1s"),
        (10, "Task mail.send[b] received"),
        (11, "Task mail.send[b] succeeded in 9.5e-05s: None"),
    ]
    workload = read(tmp_path, BANNER + log(events))
    assert workload.arrivals.tolist() == [0, 10]
    assert workload.seconds.tolist() == [5, 9.5e-05]
    assert "Skipped 2 tasks that didn't finish" in workload.understood


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        (BANNER + "[2026-11-16 09:00:00,000: WARNING/MainProcess] Hello\n", "--loglevel INFO"),
        ("Task mail.send[a] succeeded in 1.0s: None\n", "Line 1 of worker.log .* no timestamp"),
        (
            "2026-11-16T09:00:00.120Z pid=7 tid=x class=Mail jid=a1 elapsed=0.4 INFO: done\n" * 3,
            "looks like a log",
        ),
        ("09:00:00 default: mail.send(7) (a1)\n09:00:02 default: Job OK (a1)\n", "looks like a log"),
        (
            "[2026-11-16 09:00:00,120] [PID 7] [Thread-4] [dramatiq.worker] [INFO] Ready\n" * 3,
            "looks like a log",
        ),
        ('127.0.0.1 - - [16/Nov/2026:09:00:00 +0000] "GET / HTTP/1.1" 200 17\n' * 3, "looks like a log"),
        ("2026-11-16 09:00:00,120 INFO job done\n" * 3, "looks like a log"),
    ],
)
def test_a_log_without_tasks_is_refused_with_what_to_do(tmp_path, text, reason):
    with pytest.raises(UsageError, match=reason):
        read(tmp_path, text)


def test_a_table_that_quotes_log_messages_is_still_a_table(tmp_path):
    row = "2026-11-16 09:00:00,7,[INFO] Task mail.send[a] succeeded in 1.0s\n"
    assert read(tmp_path, "enqueued_at,runtime,message\n" + row * 3).seconds.tolist() == [7, 7, 7]


@settings(max_examples=25, derandomize=True, deadline=None)
@given(
    jobs=st.lists(
        st.tuples(st.integers(0, 10**5), st.integers(1, 10**6)),
        min_size=1,
        max_size=8,
        unique_by=lambda job: job[0],
    ),
    name=st.sampled_from(sorted(FORMATS)),
    newest_first=st.booleans(),
    noise=st.text(max_size=30),
)
def test_overlapping_tasks_are_found_among_other_lines(tmp_path_factory, jobs, name, newest_first, noise):
    events = []
    for at, milliseconds in jobs:
        took = milliseconds / 1000
        events += [
            (at, f"Task a.b[{at}] received"),
            (at + took, f"Task a.b[{at}] succeeded in {took}s: {noise}"),
        ]
        events.append((at, noise))
    workload = read(tmp_path_factory.mktemp("log"), log(sorted(events, reverse=newest_first), FORMATS[name]))
    jobs.sort()
    assert workload.arrivals.tolist() == [at - jobs[0][0] for at, _ in jobs]
    assert workload.seconds.tolist() == pytest.approx([milliseconds / 1000 for _, milliseconds in jobs])
