"""The record of an autoscaler survives a trip through JSON, and says what held at any time."""

import json
from math import inf

import pytest

from labkit.results.run_facts.scaling import NO_API, NO_PROGRESS, Reading, ScalerSettings, Scaling, Shift

pytestmark = pytest.mark.quick

STRATEGY = {"min_workers": 0, "max_workers": 40, "target": 2.5}
RECORD = Scaling(
    began=10,
    readings=(Reading(11, 7, 2, 3), Reading(13, None, None, 3), Reading(15, 0, 1, 0)),
    shifts=(Shift("Ada", 11, 14, 15, True), Shift("Ben", 12), Shift("Ada", 16)),
    gave_up=NO_API,
)


@pytest.mark.parametrize(("metric", "only_ready"), [("ready", True), ("messages", False)])
def test_the_settings_are_read_from_the_strategy(metric, only_ready):
    assert ScalerSettings.of({**STRATEGY, "metric": metric}) == (0, 40, 2.5, only_ready)


@pytest.mark.parametrize("setting", STRATEGY)
def test_there_are_no_settings_if_one_is_missing(setting):
    assert ScalerSettings.of({**STRATEGY, setting: None}) is None


@pytest.mark.parametrize(
    ("fewest", "target", "messages", "workers"),
    [
        (0, 5, 0, 0),
        (2, 5, 0, 2),
        (0, 5, 10, 2),
        (0, 5, 11, 3),
        (0, 1, 41, 40),
        (0, 0.7, 21, 30),
        (0, 1e12, 5, 1),
    ],
)
def test_a_scaler_wants_enough_workers_for_its_target_within_its_limits(fewest, target, messages, workers):
    assert ScalerSettings(fewest, 40, target, False).wanted(messages) == workers


def test_the_record_is_valid_json_and_is_read_back_unchanged():
    text = json.dumps(RECORD.to_about(), allow_nan=False)
    assert Scaling.from_about(json.loads(text)) == RECORD


def test_all_times_count_from_the_origin():
    record = RECORD.since(8)
    assert record.began == 2
    assert [reading.time for reading in record.readings] == [3, 5, 7]
    assert record.shifts[:2] == (("Ada", 3, 6, 7, True), ("Ben", 4, inf, inf, False))


def test_damaged_entries_are_left_out_or_get_neutral_values():
    readings = [None, {"time": "soon"}, {"time": 2, "ready": "many"}]
    shifts = [[], {"worker": "Ada"}, {"requested": 3, "left": "later", "was_killed": "yes"}]
    record = Scaling.from_about({"began": 1, "readings": readings, "shifts": shifts, "gave_up": 5})
    assert record == Scaling(1, (Reading(2, None, None, 0),), (Shift("", 3),))
    assert Scaling.from_about({"readings": readings}) is None


@pytest.mark.parametrize(("saved", "reason"), [("no progress", NO_PROGRESS), ("no API", NO_API)])
def test_the_reason_for_giving_up_is_recognized_in_a_saved_run(saved, reason):
    assert Scaling.from_about({"began": 0, "gave_up": saved}).gave_up == reason


@pytest.mark.parametrize(("time", "taken_at"), [(11, 11), (12.9, 11), (13, 13), (99, 15)])
def test_a_reading_holds_until_the_next_one(time, taken_at):
    assert RECORD.reading_at(time).time == taken_at


def test_nothing_holds_before_the_first_reading_or_request():
    assert RECORD.reading_at(10.9) is None
    assert RECORD.shift_at("Ben", 11.9) is None


@pytest.mark.parametrize(("time", "requested"), [(11, 11), (15.9, 11), (16, 16)])
def test_a_name_stands_for_the_latest_worker_that_had_it(time, requested):
    assert RECORD.shift_at("Ada", time).requested == requested


@pytest.mark.parametrize(
    ("time", "removed"), [(10, False), (13.9, False), (14, True), (15.9, True), (16, False)]
)
def test_a_worker_counts_as_removed_from_its_dismissal_until_a_namesake_is_requested(time, removed):
    assert RECORD.removed("Ada", time) is removed


def test_only_a_shift_with_a_dismissal_was_dismissed():
    assert [shift.was_dismissed for shift in RECORD.shifts] == [True, False, False]
