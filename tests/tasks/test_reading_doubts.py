"""A file's guesses and skipped lines are stated, and never pass for something that was recorded."""

import json
from random import Random

import pytest

from labkit import tasks
from labkit.errors import UsageError
from labkit.tools.plan.report import recorded_waits

HEADER = "started_at,finished_at,job,status"
ROWS = [f"2026-05-04 {hour}:00:00,2026-05-04 {hour}:02:00,job{hour},ok" for hour in range(10, 18)]
MESSAGES = [
    "[cron] woke up at 2026-05-04 10:30:00",
    "WARNING: the disk is almost full",
    "INFO retrying, please wait",
    "2026-05-04 10:30:00 ERROR no connection",
    "2026-05-04 10:30:00,123 - INFO - connected",
    "[2026-05-04 10:30:00] connected",
]


@pytest.fixture
def read(tmp_path):
    def read(lines, **options):
        file = tmp_path / "jobs.txt"
        file.write_text("\n".join(lines), encoding="utf-8")
        return tasks.read(file, **options)

    return read


def timed(*columns):
    """Return a table in which each task waits for 30 s, and then takes 5 s."""
    rows = [f"2026-05-04 10:0{minute}:00,2026-05-04 10:0{minute}:30,5" for minute in range(6)]
    return [",".join(columns), *rows]


@pytest.mark.parametrize(
    ("columns", "option"),
    [
        (("zeitpunkt", "started_at", "runtime_s"), {"arrival": "zeitpunkt"}),
        (("enqueued_at", "build_started_at", "runtime_s"), {"start": "build_started_at"}),
    ],
)
def test_a_wait_is_only_recorded_once_its_columns_are_certain(read, columns, option):
    guessed = read(timed(*columns))
    assert (guessed.waits, recorded_waits(guessed)) == (None, [])
    assert read(timed(*columns), **option).waits.tolist() == [30] * 6


def test_a_start_that_follows_from_a_guessed_duration_gives_no_wait(read):
    assert read(timed("enqueued_at", "finished_at", "runtime_s")).waits.tolist() == [25] * 6
    assert read(timed("enqueued_at", "finished_at", "Dauer")).waits is None


@pytest.mark.parametrize("seed", range(10))
def test_log_messages_between_rows_are_counted_and_change_no_task(read, seed):
    random = Random(seed)
    lines = [HEADER, *ROWS]
    messages = random.sample(MESSAGES, random.randint(2, len(MESSAGES)))
    for message in messages:
        lines.insert(random.randint(2, len(lines)), message)
    workload = read(lines)
    assert workload.seconds.tolist() == [120] * 8
    assert workload.arrivals.tolist() == [3600 * hour for hour in range(8)]
    first = min(map(lines.index, messages)) + 1
    assert (
        f"Skipped {len(messages)} lines that look like log messages, such as line {first},"
        in workload.understood
    )


@pytest.mark.parametrize(
    "row",
    [
        "yesterday,2026-05-04 10:02:00,job,ok",
        "[INFO] 2026-05-04 10:00:00,2026-05-04 10:02:00,job,ok",
        "ERROR: no clock,2026-05-04 10:02:00,job,",
        "2026-05-04 10:00:00,ERROR no clock,job,",
        "not a time",
    ],
)
def test_a_bad_row_is_still_refused_by_its_line_number(read, row):
    with pytest.raises(UsageError, match="Row 4 "):
        read([HEADER, ROWS[0], MESSAGES[0], row, *ROWS[1:]])


def test_a_task_whose_name_looks_like_a_log_message_is_a_task(read):
    rows = [f"[nightly] build {letter},2," for letter in "abcde"]
    assert len(read(["name,runtime_s,note", *rows])) == 5
    with pytest.raises(UsageError, match="Row 2 "):
        read(["name,runtime_s,note", "[nightly] lint,slow,", *rows])


def test_log_messages_between_lines_of_json_are_skipped_unless_they_have_a_record(read):
    record = json.dumps({"runtime_s": 3})
    workload = read([record, "INFO connected", record])
    assert len(workload) == 2
    assert workload.understood.endswith("Skipped line 2, 'INFO connected', which looks like a log message")
    with pytest.raises(UsageError, match="in a line of JSON"):
        read([record, record, f"INFO {record} done"])


@pytest.mark.parametrize(
    ("document", "seconds"),
    [
        ({"lint": 1.5, "unit.fast": 4, "docs": 2}, [1.5, 4, 2]),
        ({"suite": {"lint": 1.5, "start": 4, "skipped": None}}, [1.5, 4]),
        ({"id": 7, "runtime_s": 3, "retries": 0}, [3]),
        ({"start": 10, "end": 14}, [4]),
    ],
)
def test_an_object_of_numbers_is_a_batch_unless_it_is_one_record(read, document, seconds):
    workload = read([json.dumps(document)])
    assert (workload.seconds.tolist(), workload.arrivals.any()) == (seconds, False)
