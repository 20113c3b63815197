"""Which leads of a study are significant, and the headlines, hints and warnings that say so."""

import math
from dataclasses import replace

import numpy as np
import pytest

from labkit.results.curves import chance, text
from labkit.results.curves.chance import Estimate
from labkit.results.curves.curves import (
    AVERAGE_FINISH,
    AVERAGE_WAIT,
    LOAD,
    OUT_OF_ORDER,
    P95_WAIT,
    TOTAL_TIME,
    TREND,
    WORK,
    Axis,
    Curves,
    Dot,
    Summary,
)

pytestmark = pytest.mark.quick

# With an average of 5, these samples are neither clearly above nor clearly below anything near them.
NOISY = [0, 0, 15]
MORE_SEEDS = "Where the result is close, more seeds may reveal a winner."


def study_of(levels, *, setting="prefetch", quantity=AVERAGE_WAIT, incomplete=(), overloaded=(), **settings):
    """Return a study with these samples by value and strategy. A single number stands for three equal seeds."""
    values = np.array([[np.broadcast_to(level, 3) for level in row] for row in levels], dtype=float)
    samples = {name: np.zeros(values.shape) for name in (LOAD, WORK, "missing", "done_twice", *TREND)}
    for cell in incomplete:
        samples["missing"][cell] = 2
    for cell in overloaded:
        samples[LOAD][cell] = 1
    axis = Axis(setting, tuple(range(1, len(levels) + 1)))
    labels = tuple("ABCDEF"[: values.shape[1]])
    return Curves(axis, labels, quantity, {quantity.column: values, **samples}, **settings)


def summarized(study):
    """Return the study as its table alone describes it: with the averages, but without the seeds."""
    averages = {name: values.mean(axis=2, keepdims=True) for name, values in study.samples.items()}
    averages[LOAD][:] = math.nan
    return replace(study, samples=averages, summary=Summary(study.points, study.seeds))


# Intervals and significance.


@pytest.mark.parametrize(
    ("samples", "expected"),
    [
        ([9, 10, 11], (10, 7.8004, 12.8199)),
        ([99, 101], (100, 88.0679, 113.5487)),
        ([0, 0], (0, 0, 0)),
        ([4], (4, math.nan, math.nan)),
        ([4, math.nan], (math.nan,) * 3),
    ],
)
def test_an_interval_is_symmetric_on_a_log_scale(samples, expected):
    assert Estimate.of(np.array(samples, dtype=float)) == pytest.approx(expected, abs=0.001, nan_ok=True)


@pytest.mark.parametrize(
    ("gaps", "contenders", "is_beaten"),
    [
        # In a t table, 4.303 and 12.706 are the limits for three and two seeds, and 7.649 is for three pairs.
        (4.4 / math.sqrt(3) + np.array([-1, 0, 1]), 2, True),
        (4.2 / math.sqrt(3) + np.array([-1, 0, 1]), 2, False),
        (7.7 / math.sqrt(3) + np.array([-1, 0, 1]), 3, True),
        (7.6 / math.sqrt(3) + np.array([-1, 0, 1]), 3, False),
        (12.8 + np.array([-1, 1]), 2, True),
        (12.6 + np.array([-1, 1]), 2, False),
    ],
)
def test_a_lead_must_be_clearer_with_fewer_seeds_or_more_contenders(gaps, contenders, is_beaten):
    best = np.full(len(gaps), 100.0)
    samples = np.array([best * np.exp(gaps / 10), *[best] * (contenders - 1)])
    assert (0 not in chance.leaders(samples, 0.05, 0)) == is_beaten


@pytest.mark.parametrize(("negligible", "leaders"), [(0.49, [1]), (0.5, [0, 1])])
def test_with_one_seed_any_lead_counts_that_is_not_negligible(negligible, leaders):
    assert chance.leaders(np.array([[10.5], [10]]), 0.05, negligible) == leaders


def test_waits_of_zero_and_of_a_few_milliseconds_can_be_told_apart():
    assert chance.leaders(np.array([[0, 0, 0], [0.01, 0.02, 0.04]]), 0.05, 0) == [0]


def test_a_lead_must_be_clearer_if_the_study_has_more_values():
    row = [100, 100 * np.exp([0.2, 0.3, 0.4])]
    assert study_of([row]).leaders == [[0]]
    assert study_of([row, row]).leaders == [[0, 1], [0, 1]]
    assert study_of([row]).best_of([(0, 0), (0, 1)]) == [0]


def test_a_strategy_without_a_value_for_some_seed_does_not_compete():
    assert study_of([[[1, math.nan, 1], 2, 3]]).leaders == [[1]]


@pytest.mark.parametrize(("load", "settles"), [(0.999, True), (1 - 1e-12, False), (math.nan, True)])
def test_a_backlog_never_settles_at_full_load(load, settles):
    study = study_of([[1]])
    study.samples[LOAD][:] = load
    assert study.settles(0, 0) is settles


def test_only_totals_grow_with_the_number_of_tasks():
    quantities = [AVERAGE_WAIT, P95_WAIT, AVERAGE_FINISH, TOTAL_TIME, OUT_OF_ORDER]
    assert {quantity.column: quantity.grows_with_tasks for quantity in quantities} == {
        "waiting_mean_seconds": False,
        "waiting_95_percent_seconds": False,
        "finish_mean_seconds": False,
        "makespan_seconds": True,
        "out_of_order": True,
    }


@pytest.mark.parametrize(
    ("study", "overlaps"),
    [
        (study_of([[[9, 10, 11], [10.8, 12, 13.2]]]), True),
        (study_of([[[9, 10, 11], [18, 20, 22]]]), False),
        (study_of([[[9, 10, 11], [9, 10, 11]]]), False),
        (study_of([[[9, 10, 11], [10.8, 12, 13.2]]], incomplete=[(0, 1)]), False),
    ],
)
def test_an_overlap_needs_explaining_only_between_a_leader_and_a_rival_that_it_beat(study, overlaps):
    assert text.has_overlapping_winner(study) is overlaps


# Headlines.


@pytest.mark.parametrize(
    ("study", "headline"),
    [
        (study_of([[1, 1]], setting=""), "There's no clear winner on the average wait"),
        (study_of([[1, 2]], setting="", incomplete=[(0, 0)]), "Only “B” got every task done"),
        (study_of([[1, 2]], setting="", overloaded=[(0, 0), (0, 1)]), "No strategy's backlog settles"),
        (study_of([[2]], setting=""), "With “A”, the average wait is 2.0 s"),
        (summarized(study_of([[1, 2]], setting="")), "Average wait"),
        (summarized(study_of([[1, 2], [1, 2]])), "Average wait when prefetch is 1 to 2"),
    ],
)
def test_a_headline_says_where_it_holds_only_if_a_setting_was_varied(study, headline):
    assert text.headline(study) == headline


@pytest.mark.parametrize(
    ("study", "finding"),
    [
        (study_of([[3], [1], [2]]), "lowest when prefetch is 2"),
        (study_of([[3], [1], [1]]), "lowest, or too close to call, when prefetch is 2 to 3"),
        (study_of([[3], [1]], may_be_chance=True), "lowest when prefetch is 2, but that may be chance"),
        (study_of([[1], [3], [2]], overloaded=[(0, 0)]), "lowest when prefetch is 3"),
        (
            study_of([[1], [3], [2]], incomplete=[(0, 0)]),
            "lowest when prefetch is 3, of the runs that did every task",
        ),
    ],
)
def test_the_headline_of_a_single_strategy_names_its_best_usable_setting(study, finding):
    assert text.headline(study) == f"With “A”, the average wait is {finding}"


@pytest.mark.parametrize(
    ("quantity", "value", "shown"),
    [
        (OUT_OF_ORDER, 1234.4, "1,234"),
        (AVERAGE_WAIT, 0, "0 s"),
        (AVERAGE_WAIT, 0.00123, "1.2 ms"),
        (AVERAGE_WAIT, 0.00994, "9.9 ms"),
        (AVERAGE_WAIT, 0.5, "0.50 s"),
    ],
)
def test_an_amount_has_its_unit_and_keeps_fractions_of_a_millisecond(quantity, value, shown):
    assert text.amount(study_of([[1]], quantity=quantity), value) == shown


# Hints and warnings.


@pytest.mark.parametrize(
    ("study", "hints"),
    [
        (study_of([[9, 3], [9, 1]], tuned=(1,)), ["“B” does best when prefetch is 2."]),
        (study_of([[9, 1], [9, 1]], tuned=(1,)), []),
        (study_of([[3], [1]], tuned=(0,)), []),
        (study_of([[9, 3], [9, 1]], tuned=(1,), may_be_chance=True), [MORE_SEEDS]),
        (study_of([[9, 3], [9, 1]], tuned=(1,), overloaded=[(1, 1)]), []),
        (study_of([[9, 3], [9, 1]], tuned=(1,), incomplete=[(0, 1), (1, 1)]), []),
    ],
)
def test_a_strategy_has_a_best_setting_only_if_it_clearly_beats_another_usable_one(study, hints):
    assert list(text.hints(study)) == hints


@pytest.mark.parametrize(
    ("study", "rivals"),
    [
        (study_of([[1, NOISY, 9]], setting=""), "over “B”"),
        (
            study_of([[1, NOISY, 9], [1, NOISY, NOISY]]),
            "over “B” when prefetch is 1 to 2, and over “C” when prefetch is 2",
        ),
    ],
)
def test_the_advice_to_add_seeds_says_which_rival_is_close_and_where(study, rivals):
    assert list(text.hints(study)) == [f"The lead may be chance {rivals}. More seeds may settle that."]


def test_the_advice_names_no_rival_if_every_lead_may_be_chance():
    assert list(text.hints(study_of([[1, 2, 3]], may_be_chance=True))) == [MORE_SEEDS]


@pytest.mark.parametrize(("count", "ending"), [(5, "“D” and “E”."), (6, "“D” and 2 more.")])
def test_a_warning_names_up_to_five_strategies(count, ending):
    study = study_of([[1] * count], setting="")
    study.samples["done_twice"][:] = 1
    assert list(text.warnings(study)) == [f"Some tasks were done twice for “A”, “B”, “C”, {ending}"]


def test_a_study_without_its_seeds_keeps_its_winners_and_warnings():
    study = summarized(study_of([[2, 1], [1, 2]], overloaded=[(1, 0)], incomplete=[(1, 1)]))
    assert (study.seeds, study.leaders) == (3, [[1], []])
    assert [study.settles(1, strategy) for strategy in (0, 1)] == [False, True]
    _, undone = text.warnings(study)
    assert undone.startswith("Some tasks went undone for “B” when prefetch is 2;")


@pytest.mark.parametrize(("duration", "share"), [(0, []), (0.02, ["10%"])])
def test_the_overhead_is_no_share_of_tasks_that_take_no_time(duration, share):
    study = study_of([[1]], overhead=0.002)
    study.samples[WORK][:] = duration
    assert [warning.split()[5] for warning in text.warnings(study)] == share


def test_the_check_on_the_broker_counts_the_races_and_names_the_largest_gap():
    dots = (Dot(0, 0, 1.5, 1.0, 1200, True), Dot(1, 0, 2.0, 5.0, 50, True), Dot(1, 1, 1.0, 2.0, 300, True))
    assert text.broker_check(study_of([[1, 2], [1, 2]], dots=dots)) == (
        "In 2 races of 50 to 1,200 tasks on RabbitMQ, the average wait was typically 1.0 s from the model's on the"
        " same tasks. The largest gap was for “A” when prefetch is 2: 2.0 s measured, 5.0 s simulated."
    )


def test_a_single_race_has_one_size_and_no_race_has_no_sentence():
    sentence = text.broker_check(study_of([[1]], setting="", dots=(Dot(0, 0, 1.5, 1.0, 50, True),)))
    assert sentence.startswith("In 1 race of 50 tasks on")
    assert "for “A”: 1.5 s measured" in sentence
    assert text.broker_check(study_of([[1]])) == ""


def test_the_source_states_the_overhead_that_the_model_assumed():
    assert text.source(study_of([[1]], overhead=0.0008)).endswith(" and 0.8 ms of overhead per delivery")
