"""A typed duration means real seconds, however long a dot takes."""

import re

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from labkit import tasks
from labkit.compare import simulate
from labkit.errors import UsageError
from labkit.tasks.typed_costs import MAX_TYPED_TASKS, parse_costs
from labkit.tasks.typed_durations import parse_duration, split_values

pytestmark = pytest.mark.quick

seeded = settings(max_examples=150, derandomize=True, deadline=None)
UNITS = {"ms": 0.001, "s": 1, "Sec": 1, "seconds": 1, "m": 60, "min": 60, "h": 3600}


@pytest.mark.parametrize(
    ("text", "seconds"),
    [
        ("2s, 500ms", [2, 0.5]),
        ("2s 500ms", [2, 0.5]),
        ("1min\n30s", [60, 30]),
        ("1,5s", [1.5]),
        ("1m30s, 0", [90, 0]),
        ("2s x 2, 2 × 1 s", [2, 2, 1, 1]),
        ("alternating:count=2,heavy=2s,light=500 ms", [2, 0.5]),
    ],
)
def test_durations_are_read_as_people_type_them(text, seconds):
    assert [task.cost * 0.25 for task in tasks.from_text(text, seconds_per_dot=0.25)] == seconds


@pytest.mark.parametrize(
    ("text", "said"),
    [
        ("2s, 5", "'5' has no unit"),
        ("2,3,5s", "'2' has no unit"),
        ("0,5,2s", "'0' has no unit"),
        ("2 min 30 s", "'2 min 30 s' is ambiguous"),
        ("2s 500ms, 1s", "'2s 500ms' is ambiguous"),
        ("1,500ms", "'1,500ms' is ambiguous"),
        ("−2s", "'-2s' is negative"),
        ("3h", "'3h' is too long"),
        ("1e999s", "'1e999s' is too long"),
        ("2s x 3s", "'2s x 3s' is not a valid duration"),
        ("2s, 2 days", "'2 days' is not a valid duration"),
        ("2s x 0", "asks for 0 tasks"),
        ("1s x 100001", "more than 100,000 tasks"),
        ("equal:cost=2x1s", "single duration"),
        ("equal:count=2s", "count can't be '2s'"),
    ],
)
def test_an_invalid_or_ambiguous_duration_is_refused_by_name(text, said):
    with pytest.raises(UsageError, match=re.escape(said)):
        tasks.from_text(text)


def test_only_durations_need_a_dot_that_takes_time():
    assert parse_costs("5, 1", 0) == [5, 1]
    with pytest.raises(UsageError) as refusal:
        parse_costs("5s", 0)
    assert refusal.value.field == "seconds_per_dot"


def test_a_pause_stays_in_seconds():
    assert tasks.from_text("steady:count=2,every=500ms", seconds_per_dot=2)[1].delay == 0.5


@pytest.mark.parametrize("dot", [0.01, 2])
def test_a_run_takes_as_long_as_was_typed(dot):
    workload = tasks.from_costs("2s, 500ms", seconds_per_dot=dot)
    (result,) = simulate(["round-robin"], workload, 1, seconds_per_dot=dot)
    assert result.makespan == pytest.approx(2.5, abs=0.02)


@seeded
@given(
    groups=st.lists(
        st.tuples(
            st.sampled_from([("{}", 1), ("3x{}", 3), ("2 x {}", 2), ("{} x 4", 4), ("{}*2", 2)]),
            st.integers(0, 200),
            st.sampled_from(sorted(UNITS)),
        ),
        min_size=1,
        max_size=6,
    ),
    separator=st.sampled_from([", ", ";", "\n", "\r\n", "\t"]),
    decimal=st.sampled_from(".,"),
    space=st.sampled_from(["", " ", "\u00a0"]),
    dot=st.sampled_from([0.1, 0.3, 1, 60]),
)
def test_durations_are_read_as_they_were_written(groups, separator, decimal, space, dot):
    items = []
    seconds = []
    for (form, count), hundredths, unit in groups:
        items.append(form.format(f"{hundredths / 100:g}{space}{unit}".replace(".", decimal)))
        seconds += [hundredths / 100 * UNITS[unit]] * count
    assert [cost * dot for cost in parse_costs(separator.join(items), dot)] == pytest.approx(seconds)


@seeded
@given(st.lists(st.sampled_from([*"0159,.;x -e٣", "s", "ms", "m", "h", "2s"]), max_size=8).map("".join))
def test_any_text_gives_valid_costs_or_a_usage_error(text):
    try:
        costs = parse_costs(text)
    except UsageError as error:
        assert error.do
    else:
        assert 0 < len(costs) <= MAX_TYPED_TASKS
        assert all(0 <= cost <= tasks.MAX_COST for cost in costs)


@seeded
@given(st.floats(0, 1e9))
def test_a_bare_number_keeps_its_exact_value(number):
    assert parse_duration(repr(number)) == number
    assert parse_duration(repr(number), unit="ms") == parse_duration(f"{number!r}ms") == number / 1000


@seeded
@given(st.lists(st.sampled_from([*"0159,.;x -e٣", "s", "ms", "m", "h", "2s"]), max_size=6).map("".join))
def test_any_text_is_a_duration_or_is_refused_by_name(text):
    try:
        seconds = parse_duration(text, "pause")
    except UsageError as error:
        assert error.field == "pause"
        assert repr(text) in error.what
    else:
        assert 0 <= seconds < float("inf")


@pytest.mark.parametrize(
    ("text", "seconds"),
    [
        ("0,25ms", [0, 0.025]),
        ("0.01,25 ms", [0.01, 0.025]),
        ("100,200s", [100, 200]),
        ("1, 500ms", [1, 0.5]),
        ("30,1min", [30, 60]),
        ("0,025; 1,5s", [0.025, 1.5]),
        ("30s 1min", [30, 60]),
    ],
)
def test_a_list_of_values_may_mix_numbers_and_durations(text, seconds):
    assert [parse_duration(value) for value in split_values(text, "latency")] == seconds


@pytest.mark.parametrize("text", ["1,000ms", "1,500ms", "1,000ms;2s", "0,025", "10,20,50ms", "1min 30s"])
def test_an_ambiguous_list_of_values_is_refused(text):
    with pytest.raises(UsageError, match=re.escape(text)):
        split_values(text, "latency")
