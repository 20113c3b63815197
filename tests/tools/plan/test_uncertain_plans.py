"""A plan is never more certain than its file: guesses qualify the answer, and start times prove nothing about waits."""

import json
import re

import pytest

from labkit import charts, tasks
from labkit.commands import cli
from labkit.errors import UsageError
from labkit.plan import plan

CIRCULAR = re.compile(
    r"(?i)no task has to wait|hardly any|wouldn't help|start immediately|wait less than|wait up to|yes"
)
# One worker that works off a backlog. Replayed from their starts, these tasks never wait.
BACKLOG = [{"started": 20 * number, "finished": 20 * number + 20} for number in range(30)]


def write(tmp_path, records):
    path = tmp_path / "jobs.json"
    path.write_text(json.dumps(records))
    return str(path)


@pytest.mark.parametrize("question", [{}, {"workers": 2}, {"workers": [1, 3]}, {"wait": "95% < 5s"}], ids=str)
def test_start_times_give_the_load_and_no_waiting_times(question):
    made = plan(tasks.read(BACKLOG), **question)
    assert not made.knows_waits
    assert made.title == "Waiting times are unknown: the file has no arrival times"
    assert (
        "The work adds up to 10.0 min over a period of 10.0 min, and the tasks ran one at a time."
        in made.text
    )
    assert not CIRCULAR.search(str(made) + made._repr_html_())


def test_the_chart_of_start_times_claims_no_waiting_times():
    chart = charts.plan(plan(tasks.read(BACKLOG)))
    texts = " ".join(text.get_text() for text in chart.findobj(lambda artist: hasattr(artist, "get_text")))
    assert "unknown" in texts and "Delay added" in texts
    assert "Wait time" not in texts and not CIRCULAR.search(texts)


def test_start_times_show_how_many_workers_are_too_few():
    made = plan(tasks.read(3 * BACKLOG), wait="95% < 5s")
    assert "up to 3 tasks ran at the same time" in made.text
    assert "With 2 workers, more than 5% of the tasks would start at least 5.0 s later" in made.text


def test_the_command_warns_in_every_form_of_output_and_has_nothing_to_check(tmp_path, capsys):
    path = write(tmp_path, BACKLOG)
    assert cli.main(["plan", path]) == 0
    output = capsys.readouterr().out
    assert "--arrival COLUMN" in output
    assert "broker" not in output and not CIRCULAR.search(output)
    assert cli.main(["plan", path, "--json"]) == 0
    printed = capsys.readouterr()
    assert all(row["warning"].startswith("Waiting times are unknown") for row in json.loads(printed.out))
    assert "--arrival COLUMN" in printed.err


def test_a_few_missing_arrivals_qualify_the_answer_and_the_others_show_the_real_waits():
    records = [{"sent": 0, "received": row["started"], "runtime": 20, **row} for row in BACKLOG]
    records[0]["sent"] = None
    made = plan(tasks.read(records), 1)
    assert made.best.waited_longest == 580
    assert "In the recording itself, the median wait was 290 s and the longest was 580 s" in " ".join(
        made.notes
    )
    assert made.title.endswith("(assuming the tasks without an arrival time didn't wait)")
    assert not CIRCULAR.search(str(plan(tasks.read(records), 30)))


def test_guessed_columns_qualify_the_title_until_options_settle_them(tmp_path, capsys):
    path = write(tmp_path, [{"time": 1_800_000_000 + 10 * number, "latency": 2} for number in range(9)])
    command = ["plan", path, "--workers", "2", "--no-check"]
    cli.main(command)
    output = " ".join(capsys.readouterr().out.split())
    assert "(assuming `time` is the arrival time and `latency` is the processing time)" in output
    assert "--arrival time, --start time or --end time" in output and "--took latency" in output
    assert not CIRCULAR.search(output)
    cli.main([*command, "--arrival", "time", "--took", "latency"])
    output = " ".join(capsys.readouterr().out.split())
    assert "assuming" not in output and "No task has to wait" in output


def test_large_durations_without_a_unit_qualify_the_title():
    records = [{"enqueued_at": 600 * number, "duration": 250} for number in range(9)]
    assert plan(tasks.read(records)).title.endswith("(assuming `duration` is in seconds)")
    assert "assuming" not in plan(tasks.read(records, unit="s")).title


def test_an_end_that_is_named_as_the_arrival_qualifies_the_title():
    assert plan(tasks.read(BACKLOG, arrival="finished")).title.endswith(
        "(assuming `finished` is the arrival time)"
    )


def test_durations_that_are_all_zero_are_refused_by_name():
    with pytest.raises(UsageError, match=r"a duration of 0.*`elapsed`"):
        plan(tasks.read([{"arrived": at, "elapsed": 0} for at in range(9)]))
