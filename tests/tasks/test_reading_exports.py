"""The same five tasks, as real job systems export them: each column gets its true meaning, or the doubt is reported."""

import json
from datetime import UTC, datetime
from typing import NamedTuple

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from labkit import tasks
from labkit.errors import UsageError

NINE = datetime(2026, 11, 16, 9, tzinfo=UTC).timestamp()


class Job(NamedTuple):
    arrived: float
    started: float
    ended: float

    @property
    def took(self):
        return self.ended - self.started

    @property
    def waited(self):
        return self.started - self.arrived


# One worker that falls behind, and catches up before the last task.
ARRIVALS = [0, 7, 11, 18, 400]
STARTS = [2, 42, 67, 158, 401]
SECONDS = [40, 25, 91, 13, 32]
JOBS = [
    Job(NINE + at, NINE + start, NINE + start + took)
    for at, start, took in zip(ARRIVALS, STARTS, SECONDS, strict=True)
]


def iso(seconds):
    return datetime.fromtimestamp(seconds, UTC).isoformat()


def ms(seconds):
    return round(seconds * 1000)


def read(tmp_path, fields, **options):
    """Write a record for each job, as JSON if it has nested fields and as CSV otherwise, and read the file."""
    records = [fields(job) for job in JOBS]
    path = tmp_path / "export"
    if any(isinstance(value, dict) for value in records[0].values()):
        path.write_text(json.dumps(records))
    else:
        rows = [records[0], *(record.values() for record in records)]
        path.write_text(
            "".join(",".join("" if cell is None else str(cell) for cell in row) + "\n" for row in rows)
        )
    return tasks.read(path, **options)


def unless(job, number, value):
    """Return the value, except for the job with this index, which has none."""
    return None if job is JOBS[number] else value


def created(job):
    """Return when the job's row was created: the last one was scheduled five minutes ahead."""
    return job.arrived - 300 * (job is JOBS[-1])


CERTAIN = {
    "TeamCity-style names in milliseconds": lambda job: {
        "queueTime": ms(job.arrived),
        "startTime": ms(job.started),
        "finishTime": ms(job.ended),
    },
    "Delayed Job, whose run_at is when a job is due": lambda job: {
        "created_at": iso(created(job)),
        "run_at": iso(job.arrived),
        "locked_at": iso(job.started),
        "runtime": job.took,
    },
    "an end, a runtime and a wait": lambda job: {
        "finished_at": iso(job.ended),
        "queue_time_ms": ms(job.waited),
        "runtime_ms": ms(job.took),
    },
    "a column that was renamed": lambda job: {
        "enqueued_at": iso(job.arrived),
        "runtime": unless(job, 3, job.took),
        "duration_ms": ms(job.took) if job is JOBS[3] else None,
    },
    "Sidekiq, whose latency is the wait": lambda job: {
        "created_at": created(job),
        "enqueued_at": job.arrived,
        "started_at": job.started,
        "finished_at": job.ended,
        "latency": job.waited,
    },
    "GitLab's Sidekiq log": lambda job: {
        "time": iso(job.ended),
        "meta": {"user": "ada"},
        "db_duration_s": 0.2,
        "scheduling_latency_s": job.waited,
        "cpu_s": 1.5,
        "enqueued_at": iso(job.arrived),
        "completed_at": iso(job.ended),
        "duration_s": job.took,
    },
    "RQ": lambda job: {
        "created_at": iso(created(job)),
        "enqueued_at": iso(job.arrived),
        "last_heartbeat": iso(job.ended),
        "started_at": iso(job.started),
        "ended_at": iso(job.ended),
        "timeout": 180,
        "result_ttl": 500,
    },
    "BullMQ, with a delayed job": lambda job: {
        "opts": {"delay": ms(job.arrived - created(job))},
        "timestamp": ms(created(job)),
        "finishedOn": ms(job.ended),
        "processedOn": ms(job.started),
        "data": {"duration": 7, "createdAt": iso(0)},
    },
    "Airflow": lambda job: {
        "execution_date": iso(NINE - 86_400),
        "start_date": iso(job.started),
        "end_date": iso(job.ended),
        "duration": job.took,
        "scheduled_dttm": iso(job.arrived - 1),
        "queued_dttm": iso(job.arrived),
        "updated_at": iso(job.ended),
    },
    "Flower, with a failed task": lambda job: {
        "uuid": "a",
        "received": job.started,
        "sent": job.arrived,
        "started": job.started,
        "succeeded": unless(job, 2, job.ended),
        "failed": job.ended if job is JOBS[2] else None,
        "runtime": unless(job, 2, job.took),
        "timestamp": job.ended,
    },
    "GitLab's jobs": lambda job: {
        "commit": {"created_at": iso(NINE - 900)},
        "user": {"created_at": iso(NINE - 1e7)},
        "pipeline": {"created_at": iso(NINE), "updated_at": iso(NINE + 999)},
        "queued_duration": job.waited,
        "created_at": iso(job.arrived),
        "started_at": iso(job.started),
        "finished_at": iso(job.ended),
        "duration": job.took,
    },
    "GitHub's jobs": lambda job: {
        "status": "completed",
        "createdAt": iso(job.arrived),
        "startedAt": iso(job.started),
        "completedAt": iso(job.ended),
    },
    "Oban, with a scheduled job": lambda job: {
        "attempted_by": "web.1",
        "inserted_at": iso(created(job)),
        "scheduled_at": iso(job.arrived),
        "attempted_at": iso(job.started),
        "completed_at": unless(job, 1, iso(job.ended)),
        "discarded_at": iso(job.ended) if job is JOBS[1] else None,
        "cancelled_at": None,
    },
    "Hangfire, in milliseconds that no name mentions": lambda job: {
        "EnqueuedAt": iso(job.arrived),
        "StartedAt": iso(job.started),
        "SucceededAt": iso(job.ended),
        "Latency": ms(job.waited),
        "TotalDuration": ms(job.ended - job.arrived),
        "PerformanceDuration": ms(job.took),
    },
    "GoodJob": lambda job: {
        "created_at": iso(created(job)),
        "updated_at": iso(job.ended),
        "scheduled_at": iso(job.arrived),
        "performed_at": iso(job.started),
        "finished_at": iso(job.ended),
    },
    "pg-boss": lambda job: {
        "startafter": iso(job.arrived),
        "startedon": iso(job.started),
        "createdon": iso(created(job)),
        "completedon": iso(job.ended),
        "keepuntil": iso(NINE + 1e6),
    },
    "a prefix on every column": lambda job: {
        "exportRequestedAt": iso(job.arrived),
        "exportStartedAt": iso(job.started),
        "exportFinishedAt": iso(job.ended),
    },
    "a duration that includes the wait": lambda job: {
        "queued_at": iso(job.arrived),
        "started_at": iso(job.started),
        "done_at": iso(job.ended),
        "duration": job.ended - job.arrived,
    },
    "a gap in the best arrival column, and a zero for 'never'": lambda job: {
        "enqueued_at": unless(job, 0, job.arrived) or 0,
        "created_at": job.arrived,
        "runtime": job.took,
    },
    "flags and lengths that are named like timestamps": lambda job: {
        "queued": job.waited,
        "done": "true",
        "started": 1,
        "created_at": iso(job.arrived),
        "runtime": job.took,
    },
    "dates in the task's data": lambda job: {
        "period_start": iso(NINE - 1e6),
        "period_end": iso(NINE - 1e5),
        "created_at": iso(job.arrived),
        "runtime": job.took,
    },
}

# With the option that the caveat must name, and that settles it.
GUESSED = {
    "run_at beside an end": (
        lambda job: {
            "enqueued_at": iso(job.arrived),
            "run_at": iso(job.started),
            "finished_at": iso(job.ended),
        },
        {"start": "run_at", "end": "finished_at"},
    ),
    "run_at alone": (lambda job: {"run_at": iso(job.arrived), "runtime": job.took}, {"arrival": "run_at"}),
    "a time that is a duration": (
        lambda job: {"enqueued_at": iso(job.arrived), "time": job.took},
        {"took": "time"},
    ),
    "a prefixed name that mentions the queue": (
        lambda job: {"created_at": iso(NINE), "email_enqueued_at": iso(job.arrived), "runtime": job.took},
        {"arrival": "email_enqueued_at"},
    ),
    "a prefixed creation time": (
        lambda job: {
            "customer_created_at": iso(NINE - 1e7),
            "invoiceCreatedAt": iso(job.arrived),
            "started_at": iso(job.started),
            "finished_at": iso(job.ended),
        },
        {"arrival": "invoiceCreatedAt"},
    ),
    "GitHub's workflow runs": (
        lambda job: {
            "created_at": iso(job.arrived),
            "updated_at": iso(job.ended),
            "run_started_at": iso(job.started),
        },
        {"start": "run_started_at", "end": "updated_at"},
    ),
    "a bare timestamp": (
        lambda job: {"timestamp": iso(job.arrived), "runtime": job.took},
        {"arrival": "timestamp"},
    ),
    "an unknown date": (
        lambda job: {"Eingang": iso(job.arrived), "runtime": job.took},
        {"arrival": "Eingang"},
    ),
    "an unknown number": (
        lambda job: {"enqueued_at": iso(job.arrived), "Dauer": job.took},
        {"took": "Dauer"},
    ),
    "a latency alone": (
        lambda job: {"enqueued_at": iso(job.arrived), "latency": job.took},
        {"took": "latency"},
    ),
    "the duration of a video": (
        lambda job: {
            "created_at": iso(job.arrived),
            "started_at": iso(job.started),
            "finished_at": iso(job.ended),
            "duration": 55,
        },
        {"start": "started_at", "end": "finished_at"},
    ),
    "a worker that receives": (
        lambda job: {
            "enqueued_at": iso(job.arrived),
            "received_at": iso(job.started),
            "finished_at": iso(job.ended),
        },
        {"start": "received_at", "end": "finished_at"},
    ),
    "a table of emails": (
        lambda job: {
            "created_at": iso(job.arrived),
            "locked_at": iso(job.started),
            "sent_at": iso(job.ended),
        },
        {"start": "locked_at", "end": "sent_at"},
    ),
}

WITHOUT_ARRIVALS = {
    "start and end": lambda job: {"StartTime": iso(job.started), "EndTime": iso(job.ended)},
    "end and runtime": lambda job: {"date_done": iso(job.ended), "runtime": job.took},
    "a prefixed end": lambda job: {"reportCompletedAt": iso(job.ended), "elapsed_ms": ms(job.took)},
    "the last update": lambda job: {"updated_at": iso(job.ended), "runtime": job.took},
    "a log's timestamp at the end": lambda job: {
        "ts": iso(job.ended),
        "start": iso(job.started),
        "took": job.took,
    },
    "a row created at the end": lambda job: {
        "created_at": iso(job.ended),
        "finished_at": iso(job.ended),
        "runtime": job.took,
    },
    "a row created at the start": lambda job: {
        "created_at": iso(job.started - 0.001),
        "started_at": iso(job.started),
        "finished_at": iso(job.ended),
    },
    "the creation of the user": lambda job: {
        "user": {"created_at": iso(NINE - 1e7)},
        "started_at": iso(job.started),
        "finished_at": iso(job.ended),
    },
    "Flower without sent events": lambda job: {
        "uuid": "a",
        "sent": None,
        "received": job.started,
        "runtime": job.took,
        "timestamp": job.ended,
    },
}

REFUSED = {
    "dates of no known use": (
        lambda job: {"last_run_at": iso(job.started), "runtime": job.took},
        "when a task arrived.*'last_run_at'",
    ),
    "timestamps written in one go": (
        lambda job: {
            "started_at": iso(job.ended),
            "finished_at": iso(job.ended + 0.00002),
        },
        "'started_at' and 'finished_at' are only 20 µs apart",
    ),
    "django-celery-results": (
        lambda job: {
            "date_done": iso(job.ended + 0.00002),
            "date_created": iso(job.ended),
        },
        "'date_created' and 'date_done' are less than 1 ms apart",
    ),
    "Solid Queue, which has no start": (
        lambda job: {
            "created_at": iso(job.arrived),
            "finished_at": iso(job.ended),
        },
        "between 'created_at' and 'finished_at' includes its wait",
    ),
    "an end before the start": (
        lambda job: {
            "started_at": iso(job.started),
            "finished_at": iso(job.ended - 3600),
        },
        "'finished_at' is earlier than 'started_at'",
    ),
    "a latency that is the wait": (
        lambda job: {
            "enqueued_at": iso(job.arrived),
            "started_at": iso(job.started),
            "latency": job.waited,
        },
        "'latency' is the time from a task's arrival to its start",
    ),
    "a latency between arrival and end": (
        lambda job: {
            "enqueued_at": iso(job.arrived),
            "finished_at": iso(job.ended),
            "latency": job.waited,
        },
        "'latency' may include the wait",
    ),
    "only a wait": (
        lambda job: {"enqueued_at": iso(job.arrived), "queueTimeMs": ms(job.waited)},
        "'queueTimeMs' is how",
    ),
    "a wait alone": (lambda job: {"wait_seconds": job.waited}, "'wait_seconds' is how long it waited"),
    "two creation times": (
        lambda job: {
            "order_created_at": iso(NINE),
            "invoice_created_at": iso(job.arrived),
            "runtime": job.took,
        },
        "'order_created_at' and 'invoice_created_at' could each be",
    ),
    "two durations": (
        lambda job: {
            "enqueued_at": iso(job.arrived),
            "render_duration": job.took,
            "upload_duration": 3,
        },
        "'render_duration' and 'upload_duration' could each be",
    ),
    "milliseconds that don't fit between arrival and end": (
        lambda job: {
            "enqueued_at": iso(job.arrived),
            "finished_at": iso(job.arrived + 0.5),
            "runtime": 90,
        },
        "'runtime' have no unit",
    ),
}


@pytest.mark.parametrize("system", CERTAIN)
def test_an_export_is_read_correctly_and_without_caveats(tmp_path, system):
    workload = read(tmp_path, CERTAIN[system])
    assert workload.arrivals.tolist() == pytest.approx(ARRIVALS)
    assert workload.seconds.tolist() == pytest.approx(SECONDS)
    assert workload.caveats == ()


@pytest.mark.parametrize("what", GUESSED)
def test_a_guess_is_reported_with_the_option_that_settles_it(tmp_path, what):
    fields, options = GUESSED[what]
    workload = read(tmp_path, fields)
    assert workload.arrivals.tolist() == pytest.approx(ARRIVALS)
    assert workload.seconds.tolist() == pytest.approx(SECONDS)
    (caveat,) = workload.caveats
    assert caveat.assumption
    assert " ".join(f"--{option} {name}" for option, name in options.items()) in caveat.text("command line")
    assert "--" not in caveat.text("python") + caveat.text("upload")
    settled = read(tmp_path, fields, **options)
    assert settled.caveats == ()
    assert settled.arrivals.tolist() == pytest.approx(ARRIVALS)
    assert settled.seconds.tolist() == pytest.approx(SECONDS)


@pytest.mark.parametrize("what", WITHOUT_ARRIVALS)
def test_without_arrivals_the_start_stands_in_and_never_the_end(tmp_path, what):
    workload = read(tmp_path, WITHOUT_ARRIVALS[what])
    assert workload.arrivals.tolist() == pytest.approx([start - STARTS[0] for start in STARTS], abs=0.01)
    assert workload.seconds.tolist() == pytest.approx(SECONDS)
    assert workload.stand_in_share == 1
    assert "doesn't say when the tasks entered the queue" in str(workload.caveats[0])


@pytest.mark.parametrize("what", REFUSED)
def test_columns_that_cannot_give_an_answer_are_refused_by_name(tmp_path, what):
    fields, reason = REFUSED[what]
    with pytest.raises(tasks.ReadingError, match=reason):
        read(tmp_path, fields)


def test_a_duration_that_equals_the_wait_and_dates_without_a_time_get_caveats():
    records = [
        {"enqueued_at": iso(job.arrived), "started_at": iso(job.started), "elapsed": job.waited}
        for job in JOBS
    ]
    assert "may be the wait" in str(tasks.read(records).caveats[0])
    records = [{"created": "2026-11-16", "runtime": job.took} for job in JOBS]
    assert "`created` has only dates" in str(tasks.read(records).caveats[0])


def test_a_timestamp_can_be_declared_to_be_the_start_or_the_end(tmp_path):
    for option, moment in (("start", "started"), ("end", "ended")):
        records = [{"time": iso(getattr(job, moment)), "elapsed": job.took} for job in JOBS]
        workload = tasks.read(records, **{option: "time"})
        assert workload.arrivals.tolist() == [start - STARTS[0] for start in STARTS]
        assert workload.stand_in_share == 1


def test_calling_the_start_an_arrival_does_not_make_it_one(tmp_path):
    assert read(tmp_path, WITHOUT_ARRIVALS["start and end"], arrival="StartTime").stand_in_share == 1
    workload = read(tmp_path, REFUSED["Solid Queue, which has no start"][0], start="created_at")
    assert workload.stand_in_share == 1


def test_chosen_columns_that_cannot_measure_the_work_are_refused_too(tmp_path):
    with pytest.raises(UsageError, match="'date_created' and 'date_done' are only 20 µs apart"):
        read(tmp_path, REFUSED["django-celery-results"][0], start="date_created", end="date_done")


@pytest.mark.parametrize("form", ["list", "lines", "nested"])
def test_a_field_that_only_later_records_have_is_used_where_it_has_values(tmp_path, form):
    records = [{"uuid": "a", "received": NINE + 10 * number, "runtime": 10} for number in range(100)]
    for record in records[70:]:
        record["sent"] = NINE + 700
    if form == "nested":
        records = [{"_source": record} for record in records]
    path = tmp_path / "tasks.json"
    path.write_text(json.dumps(records) if form == "list" else "\n".join(map(json.dumps, records)))
    workload = tasks.read(path)
    assert workload.arrivals.tolist() == [*range(0, 700, 10), *[700] * 30]
    assert workload.stand_in_share == 0.7
    assert "For 70 tasks, it is" in workload.understood


STYLES = (
    "_".join,
    lambda words: " ".join(words).title(),
    lambda words: words[0] + "".join(map(str.title, words[1:])),
    lambda words: "-".join(words).upper(),
)


@settings(max_examples=25, derandomize=True, deadline=None)
@given(data=st.data())
def test_the_spelling_and_order_of_columns_and_a_few_gaps_do_not_change_the_tasks(data):
    def any_of(*values):
        return data.draw(st.sampled_from(values))

    style = any_of(*STYLES)
    prefix = any_of([], ["job"], ["thumbnail"])
    suffix = any_of("at", "on", "time")
    write = any_of(iso, float, ms)
    gap = any_of(*range(len(JOBS)))
    columns = {
        style([*prefix, any_of("enqueued", "created", "submitted"), suffix]): lambda job: write(job.arrived),
        style([*prefix, any_of("started", "dequeued", "begin"), suffix]): lambda job: write(job.started),
        style([*prefix, any_of("finished", "completed", "end"), suffix]): lambda job: write(job.ended),
    }
    decoys = {
        "latency": lambda job: job.waited,
        style(["queue", "duration"]): lambda job: job.waited,
        style(["user", "created", "at"]): lambda job: write(NINE - 1e6),
        "timestamp": lambda job: write(job.ended),
        "runtime": lambda job: unless(job, gap, job.took),
    }
    columns |= {name: decoys[name] for name in data.draw(st.lists(st.sampled_from(list(decoys))))}
    names = data.draw(st.permutations(list(columns)))
    workload = tasks.read(
        [{name: columns[name](job) for name in names} for job in data.draw(st.permutations(JOBS))]
    )
    assert workload.arrivals.tolist() == pytest.approx(ARRIVALS)
    assert workload.seconds.tolist() == pytest.approx(SECONDS)
    assert workload.stand_in_share == 0
