"""The charts of amounts, of alerts and of effects: the title and the sentence have the numbers that are drawn."""

import pytest
from support.charts.chart_text import words, written

from labkit import charts
from labkit.alerts import Detection
from labkit.errors import UsageError

pytestmark = pytest.mark.quick

# Amounts.


def test_the_sentence_has_the_range_of_each_amount():
    chart = charts.amounts(
        {"auto": [9000, 10_000, 12_000], "one by one": [900, 1000, 1100]}, "messages a second"
    )
    assert chart.sentence == (
        "Measured in messages a second, the result was 10,000 (range: 9,000 to 12,000) for “auto” "
        "and 1,000 (range: 900 to 1,100) for “one by one”. "
        "Each value is the median of 3 measurements."
    )
    assert chart.title == "“auto” was 10 times as fast as “one by one”"
    assert "messages a second (bar: median, dots: 3 measurements)" in words(chart)


def test_a_single_number_has_no_range():
    chart = charts.amounts({"auto": 30.25, "limited": 0.5}, "MB", title="Memory")
    assert chart.sentence == "Measured in MB, the result was 30.2 for “auto” and 0.5 for “limited”."
    assert chart.title == "Memory"


@pytest.mark.parametrize(
    ("measured", "title"),
    [
        ({"classic": [90, 91], "quorum": [89, 92]}, "“classic” and “quorum” are about the same"),
        ({"a": 100, "b": 101, "c": 99}, "All 3 results are about the same"),
        (
            {"classic": 90, "quorum": 100},
            "“quorum” had 1.1 times as many tasks as “classic”",
        ),  # never 0.9 times
        ({"a": 9.96, "b": 1}, "“a” had 10 times as many tasks as “b”"),
        ({"a": [2, 5, 6], "b": [1, 1, 3]}, "No clear difference: the measurements for “b” and “a” overlap"),
        ({"a": 3, "b": 0}, "The result was 3 tasks for “a” and zero for “b”"),
        ({"a": 0, "b": [0, 0]}, "“a” and “b” are about the same"),
        ({"a": [1, 2, 3]}, "The result for “a” was 2 tasks"),
    ],
)
def test_the_title_has_the_ratio_and_never_one_below_1(measured, title):
    assert charts.amounts(measured, "tasks").title == title


def test_a_ratio_of_times_says_how_long_it_took():
    chart = charts.amounts({"1 worker": 8.4, "3 workers": 3}, "seconds; less is better")
    assert chart.title == "“1 worker” took 2.8 times as long as “3 workers”"


def test_the_number_stands_at_the_end_of_its_bar_and_the_dots_below_it():
    chart = charts.amounts({"even": [10, 10, 10], "spread": [2, 3, 40]}, "s")
    (axes,) = chart.axes
    numbers = {text.get_text(): text.get_position() for text in axes.texts}
    for bar, (said, median) in zip(axes.patches, [("10", 10), ("3", 3)], strict=True):
        x, y = numbers[said]
        assert bar.get_width() == median
        assert x == median, "right after the bar, not after the outermost dot"
        dots = min(axes.lines, key=lambda line: abs(line.get_ydata()[0] - y))
        assert min(dots.get_ydata()) > y  # rows go down: the dots are lower


# Detection.


QUICK = Detection("a wrong name", "Unroutable", started=10.0, visible=10.4, raised=10.4)
SLOW = Detection("a forgotten acknowledgement", "NothingAcknowledged", started=0.0, visible=2.5, raised=6.0)


def test_the_sentence_has_the_times_of_each_failure():
    chart = charts.detection([QUICK, SLOW])
    assert chart.title == "The slowest alert, for a forgotten acknowledgement, took 6.0 s to fire"
    assert (
        "With a wrong name, the metrics showed the problem after 0.40 s, and Unroutable fired after 0.40 s."
        in chart.sentence
    )
    assert "after 2.5 s, and NothingAcknowledged fired after 6.0 s." in chart.sentence


def test_the_bars_are_as_long_as_the_delays():
    (axes,) = charts.detection([QUICK, SLOW]).axes
    assert [round(bar.get_width(), 3) for bar in axes.patches] == [0.4, 0.0, 2.5, 3.5]
    assert [line.get_xdata()[0] for line in axes.lines] == [pytest.approx(0.4), 6.0]


# Effects.


def cells(chart):
    """Return the numbers in the boxes; a box for exactly one effect has none."""
    return [text.get_text() for text in written(chart) if text.get_text() in "0234" and text.get_bbox_patch()]


@pytest.mark.parametrize(
    ("emails", "title"),
    [
        ({"1": 1, "2": 1, "3": 1}, "Nothing is missing or duplicated"),
        ({"1": 1, "2": 3, "3": 1}, "There are 2 duplicate emails"),
        (
            {"1": 2, "2": 0, "3": 1},
            "1 email is missing, and there is 1 duplicate email",
        ),  # three emails all the same
        ({}, "3 emails are missing"),
    ],
)
def test_the_title_counts_what_is_wrong(emails, title):
    chart = charts.effects({"picture": dict.fromkeys("123", 1), "email": emails}, ["1", "2", "3"])
    assert chart.title == title
    assert sorted(cells(chart)) == sorted(str(emails.get(job, 0)) for job in "123" if emails.get(job, 0) != 1)


def test_the_sentence_names_the_jobs():
    chart = charts.effects({"sale": {"1": 1, "2": 2}, "email": {"1": 1}}, range(1, 4))
    assert chart.sentence == (
        "Job 3 has no sale; job 2 has 2 sales; every other job has one. "
        "Jobs 2 and 3 have no email; every other job has one."
    )


# All of them.


@pytest.mark.parametrize(
    "draw",
    [
        *(
            lambda wrong=wrong: charts.amounts(wrong, "tasks")
            for wrong in ({}, [3], {"a": []}, {"a": [1, -1]}, {"a": "much"}, {"a": ["much"]}, {"a": True})
        ),
        *(lambda wrong=wrong: charts.detection(wrong) for wrong in ([], [1], "x")),
        lambda: charts.effects({}, ["1"]),
        lambda: charts.effects({"email": {}}, []),
        lambda: charts.effects({"email": {}}, range(31)),
    ],
)
def test_anything_else_is_refused(draw):
    with pytest.raises(UsageError):
        draw()
