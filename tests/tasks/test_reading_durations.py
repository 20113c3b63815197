"""A file with durations alone is a workload whose tasks all arrive at once."""

import pandas as pd
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from labkit import tasks
from labkit.errors import UsageError

SECONDS = [3.5, 83.0, 0.25]
DURATIONS_ALONE = {
    "no header": "3.5\n83\n0.25\n",
    "an unknown header": "Dauer\n3.5\n83\n0.25",
    "the header 'time', with a unit": "Time (ms)\n3500\n83000\n250\n",
    "empty lines first": "\n\nduration\n3.5\n\n83\n0.25\n",
    "titles with a comma and a date": "Jobs, all of them\n2026-11-16 09:00\n\nduration\n3.5\n83\n0.25\n",
    "decimal commas": "3,5\n83\n0,25\n",
    "decimal commas in every row": "duration\n3,50\n83,00\n0,25\n",
    "decimal commas in quotes": 'duration\n"3,5"\n83\n"0,25"\n',
    "decimal commas and thousands": "Duration, ms\n3.500,0\n83.000,0\n250,0\n",
    "decimal commas and units": "3,5 s\n83 s\n250 ms\n",
    "decimal commas and trailing semicolons": "3,5;\n83,0;\n0,25;\n",
    "decimal commas beside names": "3,5;mail\n83,0;report\n0,25;mail\n",
    "a row with the unit": "customer,duration\n,ms\na,3500\nb,83000\nc,250\n",
    "a database's shell": " duration\n----------\n 3.5\n 83\n 0.25\n(3 rows)\n",
    "clocks": "00:00:03.5\n00:01:23\n00:00:00.25\n",
    "pandas' index": ",duration\n0,3.5\n1,83\n2,0.25\n",
    "task numbers": "task_id,runtime\n7,3.5\n8,83\n12,0.25\n",
    "names and a total": "name,duration,state\nmail,3.5,done\nreport,83,done\nmail,0.25,done\nTotal,86.75,\n",
    "priorities": "priority,duration\n1,3.5\n2,83\n3,0.25\n",
    "a key and a count of retries": "customer,duration,retries\na,3.5,2\nb,83,0\na,0.25,1\n",
    "a list in JSON": "[3.5, 83, 0.25]",
}


def read(tmp_path, text, **options):
    path = tmp_path / "durations.csv"
    path.write_text(text, encoding="utf-8")
    return tasks.read(path, **options)


@pytest.mark.parametrize("what", DURATIONS_ALONE)
def test_durations_alone_are_tasks_that_arrive_at_once(tmp_path, what):
    workload = read(tmp_path, DURATIONS_ALONE[what])
    assert workload.seconds.tolist() == pytest.approx(SECONDS)
    assert [task.delay for task in workload] == [0, 0, 0]
    assert workload.understood.startswith(
        "Read 3 tasks. There are no arrival times, so all tasks arrive at once"
    )


@pytest.mark.parametrize("source", [SECONDS, pd.Series(SECONDS), pd.DataFrame(SECONDS)], ids=type)
def test_durations_alone_may_come_from_python(source):
    assert tasks.read(source).seconds.tolist() == SECONDS


@pytest.mark.parametrize(
    ("text", "seconds", "said", "decimal", "otherwise"),
    [
        ("2,5\n0,5\n1,5\n", [2.5, 0.5, 1.5], "'2,5' was read as one number", "point", [5, 5, 5]),
        ("0,5\n1,5\n2,5\n", [5, 5, 5], "'0,5' was read as two values", "comma", [0.5, 1.5, 2.5]),
    ],
)
def test_a_guess_about_commas_is_reported_and_can_be_overruled(
    tmp_path, text, seconds, said, decimal, otherwise
):
    workload = read(tmp_path, text)
    assert workload.seconds.tolist() == seconds
    assert said in workload.understood
    assert read(tmp_path, text, decimal=decimal).seconds.tolist() == otherwise


@pytest.mark.parametrize(
    ("text", "said"),
    [
        ("arrived\n0\n5\n", "how long a task took"),
        ("1763283600\n1763283660\n", "how long a task took"),
        ("time\n09:00:03\n09:00:05\n", "how long a task took"),
        ("received,state,retries\n0,done,1\n5,done,2\n", "how long a task took"),
        ("von,bis,duration\n2026-11-16,2026-11-17,1\n", "when a task arrived"),
        ("duration\n1,234\n2,345\n", "fraction or a number with a thousands separator"),
        ("duration\n1\nsoon\n2\n3\n", "Row 3 has 'soon'"),
        ("duration\n#DIV/0!\n2\n3\n", "Row 2 has '#DIV/0!'"),
        ("zeit,state,duration\n1763283600,done,1\n1763283660,done,2\n", "when a task arrived"),
        (",customer,received\n0,a,2026-11-16\n1,b,2026-11-17\n", "how long a task took"),
        ("duration\n-1\n", "duration is missing or negative"),
    ],
)
def test_a_column_that_may_hold_something_else_is_not_taken_for_durations(tmp_path, text, said):
    with pytest.raises(UsageError, match=said):
        read(tmp_path, text)


@settings(max_examples=60, derandomize=True, deadline=None)
@given(
    hundredths=st.lists(st.integers(0, 10**6), min_size=1, max_size=8),
    header=st.sampled_from(["", "duration\n", "Länge\n", "Jobs of May\n\nRuntime [s]\n"]),
    decimal=st.sampled_from(".,"),
    number_format=st.sampled_from(["g", ".2f"]),
    encoding=st.sampled_from(["utf-8", "utf-8-sig", "utf-16", "cp1252"]),
    line_end=st.sampled_from(["\n", "\r\n", "\r"]),
)
def test_a_column_is_read_as_it_was_written_or_the_guess_is_reported(
    tmp_path_factory, hundredths, header, decimal, number_format, encoding, line_end
):
    seconds = [value / 100 for value in hundredths]
    rows = "".join(f"{value:{number_format}}\n".replace(".", decimal) for value in seconds)
    path = tmp_path_factory.mktemp("column") / "durations.csv"
    path.write_text(header + rows, encoding=encoding, newline=line_end)
    workload = tasks.read(path)
    if "read as two values" in workload.understood:
        assert not header
        workload = tasks.read(path, decimal="comma")
    assert workload.seconds.tolist() == seconds
    assert not workload.arrivals.any()
