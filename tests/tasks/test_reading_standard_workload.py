"""Files in the Standard Workload Format are read without options."""

import gzip
from datetime import datetime

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from labkit import tasks
from labkit.errors import UsageError

pytestmark = pytest.mark.quick


def job(number, submitted, ran, wait=-1, processors=1, status=1, user=-1):
    return f"{number} {submitted} {wait} {ran} {processors} -1 -1 -1 900 -1 {status} {user} 1 -1 2 1 -1 -1\n"


HEADER = '; Version: 2.2\n; Note: "a, b; c\n; UnixStartTime: 1600000000\n;\n'
JOBS = job(1, 20, 70, wait=3, user=7) + job(2, 25, -1, status=5) + job(3, 50, 1.125, wait=0, user=8)
FILES = {
    "jobs.swf": HEADER + JOBS,
    "jobs.swf.gz": HEADER + JOBS,
    "windows.txt": "\ufeff" + (HEADER + JOBS).replace("\n", "\r\n"),
    "no-header.log": JOBS,
    "tabs.tsv": JOBS.replace(" ", "\t"),
    "comments": JOBS.replace("\n", "\n\n  ; a remark\n   "),
    "more-fields.swf": JOBS.replace("\n", " gpu\n"),
}


@pytest.fixture(scope="module")
def read(tmp_path_factory):
    folder = tmp_path_factory.mktemp("logs")

    def read_text(text, name="jobs.swf", **options):
        (folder / name).write_bytes(gzip.compress(text.encode()) if name.endswith(".gz") else text.encode())
        return tasks.read(folder / name, **options)

    return read_text


@pytest.mark.parametrize("name", FILES)
def test_a_log_is_read_however_it_was_saved(read, name):
    workload = read(FILES[name], name)
    assert workload.arrivals.tolist() == [0, 30]
    assert workload.seconds.tolist() == [70, 1.125]
    assert workload.waits.tolist() == [3, 0]
    assert workload.keys.tolist() == ["7", "8"]
    assert "Skipped 1 job" in workload.understood
    assert not workload.caveats


@pytest.mark.parametrize("submitted", [20, 1_600_000_020])
def test_the_header_gives_the_date(read, submitted):
    assert read(HEADER + job(1, submitted, 5)).began == datetime(2020, 9, 13, 12, 27)


def test_parallel_jobs_keep_their_run_time_and_get_a_caveat(read):
    workload = read(job(1, 0, 5, processors=8) + job(2, 1, 6) + job(3, 2, -1, processors=4))
    assert workload.seconds.tolist() == [5, 6]
    assert workload.caveats[0].what.startswith("1 job ")


@pytest.mark.parametrize("summary", ["", job(1, 0, 30)], ids=["parts", "parts and summary"])
def test_a_preempted_job_counts_once(read, summary):
    workload = read(summary + job(1, 0, 10, status=2) + job(1, -1, 20, status=3) + job(2, 4, 5, status=0))
    assert (workload.arrivals.tolist(), workload.seconds.tolist()) == ([0, 4], [30, 5])


@pytest.mark.parametrize(
    ("text", "said"),
    [
        (HEADER, "no job"),
        (job(1, 0, -1), "no job"),
        (HEADER + JOBS + "4 60 0 1", "Line 8 "),
        (JOBS + job(4, 60, "1,5") + JOBS, "Line 4 "),
        (job(1, 1e30, 5), "2100"),
    ],
    ids=["only a header", "nothing ran", "cut off", "not a number", "not seconds"],
)
def test_a_damaged_log_is_refused(read, text, said):
    with pytest.raises(UsageError, match=said):
        read(text)


def test_options_are_followed_or_refused(read):
    workload = read(JOBS, key="none", task_class="column 15", took="column 4")
    assert (workload.keys, workload.classes.tolist()) == (None, ["2", "2"])
    assert read(FILES["tabs.tsv"], arrival="column 2", took="column 9").seconds.tolist() == [900] * 3
    with pytest.raises(UsageError, match="unit"):
        read(JOBS, unit="ms")


@pytest.mark.parametrize("name", ["jobs.csv", "jobs.swf"])
@pytest.mark.parametrize("text", [";runtime\n0;2,5\n1;4\n", ";arrived;runtime\n;0;2,5\n;1;4\n"])
def test_a_table_with_leading_semicolons_is_still_a_table(read, name, text):
    assert read(text, name).seconds.tolist() == [2.5, 4]


@settings(max_examples=30, derandomize=True, deadline=None)
@given(st.lists(st.tuples(st.just(-1) | st.integers(0, 10**8), st.just(-1) | st.integers(0, 10**6))))
def test_every_job_with_known_times_is_read(read, others):
    jobs = [(0, 1), *others]
    workload = read("".join(job(number, *times) for number, times in enumerate(jobs, 1)))
    known = sorted(times for times in jobs if -1 not in times)
    assert sorted(zip(workload.arrivals, workload.seconds, strict=True)) == known
