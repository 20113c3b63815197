"""The measure of uneven load counts what the samples show, wherever the messages are."""

import re
from dataclasses import replace

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from support.loads.sampled_runs import GONE, SILENT, sampled

from labkit.loads.series import LoadSeries
from labkit.loads.uneven import family, uneven_load

COURSE = st.lists(st.sampled_from([0, 0, 1, 2, 5]), min_size=11, max_size=11)


def measured(**numbers):
    return uneven_load(LoadSeries(sampled(**numbers).loads))


@settings(max_examples=150, derandomize=True, deadline=None)
@given(st.lists(COURSE, min_size=2, max_size=4), st.booleans())
def test_the_sentence_is_true_whether_the_messages_are_prefetched_or_in_sibling_queues(courses, is_queued):
    loads = {f"w{number}": course for number, course in enumerate(courses)}
    held = {name: [min(load, 1) for load in course] for name, course in loads.items()}
    ready = {name: [max(load - 1, 0) for load in course] for name, course in loads.items()}
    uneven = measured(own=ready, **held) if is_queued else measured(**loads)
    pattern = r"(\d+)% of the sampled time, (.+) had several tasks and (.+) (none|at most one)"
    percent, busy, idle, least = re.fullmatch(pattern, uneven.clause("tasks")).groups()
    highest = loads.get(busy) or map(max, *courses, strict=False)
    lowest = loads.get(idle) or map(min, *courses, strict=False)
    several, spare = (2, 0) if least == "none" else (4, 1)
    _, *seconds = zip(highest, lowest, strict=True)  # the first sample only starts the clock
    count = sum(high >= several and low <= spare for high, low in seconds)
    assert int(percent) == 10 * count == round(100 * uneven.share)


@pytest.mark.parametrize("unknown", [SILENT, GONE])
def test_a_worker_without_numbers_is_not_idle(unknown):
    assert measured(Ada=[5] * 8, Ben=[0, 0] + [unknown] * 6).share == 1 / 7


def test_faster_sampling_at_the_end_does_not_dilute_the_share():
    loads = sampled(Ada=[5] * 7 + [0] * 3, Ben=[0] * 10).loads
    loads.samples += [replace(loads.samples[-1], time=10 + tenth / 10) for tenth in range(1, 11)]
    assert uneven_load(LoadSeries(loads)).share == pytest.approx(0.6)


def test_the_worker_of_an_unrelated_queue_is_no_peer():
    assert measured(own={"Ada": [9] * 8, "Ben": [0] * 8}, Ada=[1] * 8, Ben=[0] * 8).share == 0


def test_a_worker_that_has_one_message_in_every_report_still_shows_the_difference():
    uneven = measured(Ada=[9] * 8, Ben=[1] * 8)
    assert (uneven.share, uneven.idle_load) == (1, 1)


def test_siblings_differ_in_their_numbers_or_their_last_word():
    groups = [
        ["jobs.0", "jobs.12"],
        ["s1.mail", "s2.mail"],
        ["s1.sms"],
        ["mail-eu", "mail-us"],
        ["mail"],
        ["sms"],
    ]
    assert [len(set(map(family, names))) for names in groups] == [1] * 6
    assert len({family(names[0]) for names in groups}) == 6
