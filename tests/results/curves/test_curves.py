"""What a study's headline, table and chart say, for made-up samples."""

import re
from dataclasses import replace
from itertools import combinations

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from matplotlib.text import Text
from support.charts.chart_text import words, written

from labkit.compare import Study
from labkit.results.curves import chance, text
from labkit.results.curves.curves import (
    AVERAGE_WAIT,
    LOAD,
    OUT_OF_ORDER,
    P95_WAIT,
    TOTAL_TIME,
    TREND,
    WORK,
    Axis,
    Dot,
)
from labkit.results.curves.leads import Lead, LowestCurves, lowest_curves


def made_up(levels, *, seeds=5, overloaded=(), incomplete=(), labels="ABCDEFGHIJKL", **settings):
    """Return a study of 1, 2, 3… workers whose waits are about these ``levels``, by value and strategy."""
    levels = np.array(levels, dtype=float)
    # Every strategy has the same luck with a seed.
    waits = levels[:, :, None] + np.linspace(0, 0.5, seeds)
    samples = {name: np.zeros(waits.shape) for name in (LOAD, WORK, "missing", "done_twice", *TREND)}
    for name, cells in ((LOAD, overloaded), ("missing", incomplete)):
        for cell in cells:
            samples[name][cell] = 1
    axis = Axis("workers", tuple(range(1, len(levels) + 1)))
    labels = tuple(labels[: levels.shape[1]])
    return Study(axis, labels, AVERAGE_WAIT, {AVERAGE_WAIT.column: waits, **samples}, **settings)


def with_noise(study, cells):
    """Return the study with so much noise in these cells that they neither win nor lose, but with the same means."""
    for cell in cells:
        samples = study.samples[AVERAGE_WAIT.column][cell]
        samples[:] = [0.0] * (len(samples) - 1) + [samples.sum()]
    return study


@st.composite
def studies(draw):
    values = draw(st.integers(1, 6))
    strategies = draw(st.integers(2, 5))
    row = st.lists(st.integers(1, 4), min_size=strategies, max_size=strategies)
    cells = st.sets(st.tuples(st.integers(0, values - 1), st.integers(0, strategies - 1)), max_size=4)
    levels = draw(st.lists(row, min_size=values, max_size=values))
    return levels, draw(cells), draw(cells), draw(cells)


@settings(max_examples=200)
@given(studies())
def test_a_headline_credits_only_the_lowest_curves_and_doubts_only_noisy_leads(case):
    levels, overloaded, incomplete, noisy = case
    study = with_noise(made_up(levels, overloaded=overloaded, incomplete=incomplete), noisy)
    lowest = {}
    for position, row in enumerate(levels):
        complete = [strategy for strategy in range(len(row)) if (position, strategy) not in incomplete]
        best = [strategy for strategy in complete if row[strategy] == min(row[other] for other in complete)]
        settles = overloaded.isdisjoint((position, strategy) for strategy in best)
        if settles and (len(best) == 1 or 0 < len(best) < len(complete)):
            lowest[position] = tuple("ABCDE"[strategy] for strategy in best)
    finding = lowest_curves(study)
    assert max(map(len, study.table(60).splitlines())) <= 60
    assert (finding is None) == (not lowest)
    if finding is None:
        return
    named = {position: lead.strategies for lead in finding.leads for position in lead.positions}
    assert all(set(names) == set(lowest[position]) for position, names in named.items())
    alone = {position: names for position, names in lowest.items() if len(names) == 1}
    assert alone.keys() <= named.keys() or len(finding.leads) == 3
    times_lowest = {name: sum(name in names for names in lowest.values()) for name in "ABCDE"}
    if len(alone) == len(lowest):
        assert times_lowest[finding.leads[0].strategies[0]] == max(times_lowest.values())
    assert set(finding.doubtful) <= named.keys() & {position for position, _ in noisy}
    for position in named.keys() & alone.keys():
        assert (position in finding.doubtful) != any(point.wins for point in study.points[position])
    assert finding.has_dropouts == any(position in named for position, _ in incomplete)
    assert study.headline == finding.text() or study.headline.startswith("Only")


def leads(study):
    return [("".join(lead.strategies), *lead.positions) for lead in lowest_curves(study).leads]


def test_the_curve_that_is_lowest_most_often_comes_first():
    assert leads(made_up([[3, 2], [1, 2], [2, 2], [1, 2]])) == [("A", 1, 3), ("B", 0)]
    assert leads(made_up([[1, 1, 2], [1, 1, 2], [3, 3, 2], [1, 2, 2]])) == [("A", 3), ("C", 2)]


def test_a_noisy_rival_is_not_credited_and_cancels_no_other_lead():
    study = with_noise(made_up([[1, 2, 3]] * 3), [(2, 2)])
    assert study.leaders == [[0], [0], [0, 2]]
    assert lowest_curves(study) == LowestCurves(
        study.axis, AVERAGE_WAIT, (Lead(("A",), (0, 1, 2)),), (2,), "C"
    )
    assert study.caveats == ["The lead may be chance over “C” with 3 workers. More seeds may settle that."]


@pytest.mark.parametrize(
    ("levels", "noisy"),
    [
        ([[1, 2]], [(0, 1)]),
        ([[1, 2, 3]], [(0, 1), (0, 2)]),
        ([[1, 2, 3], [2, 1, 3]], [(0, 2)]),
        ([[1, 1, 3]], [(0, 2)]),
    ],
)
def test_a_doubt_names_a_rival_only_if_that_sets_it_apart(levels, noisy):
    finding = lowest_curves(with_noise(made_up(levels), noisy))
    assert (finding.doubtful, finding.rival) == ((0,), "")


@pytest.mark.parametrize(("strategies", "names_them"), [(2, False), (3, True), (4, False)])
def test_the_advice_names_up_to_two_of_several_rivals(strategies, names_them):
    study = with_noise(made_up([[1, 2, 3, 4][:strategies]]), [(0, rival) for rival in range(1, strategies)])
    (advice,) = study.caveats
    assert ("“B”" in advice) == names_them


def test_a_lead_that_may_be_chance_gives_way_to_a_clear_one():
    levels = [[1 if strategy == lowest else 2 for strategy in range(4)] for lowest in (0, 0, 0, 1, 1, 2, 3)]
    study = with_noise(made_up(levels), [(3, 0), (4, 0)])
    assert leads(study) == [("A", 0, 1, 2), ("C", 5), ("D", 6)]


@pytest.mark.parametrize(("second", "expected"), [(50.75, [("BA", 0)]), (50.8, [("B", 0)])])
def test_curves_tie_if_they_differ_by_up_to_two_percent(second, expected):
    assert leads(made_up([[second, 49.75, 99]])) == expected


def test_one_seed_of_a_random_workload_puts_every_lead_in_doubt():
    assert lowest_curves(made_up([[1, 2], [2, 2], [2, 1]], seeds=1, may_be_chance=True)).doubtful == (0, 2)


A_LEADS = LowestCurves(Axis("workers", (1, 2, 3, 4)), AVERAGE_WAIT, (Lead(("A",), (0, 1)),))


@pytest.mark.parametrize(
    ("changes", "expected"),
    [
        ({}, "“A” has the shortest average wait with 1 to 2 workers"),
        ({"axis": Axis(), "quantity": OUT_OF_ORDER}, "“A” has the fewest tasks out of order"),
        (
            {"doubtful": (0, 1), "overloaded": (3,)},
            "“A” has the shortest average wait with 1 to 2 workers, but the lead may be chance; no backlog settles"
            " with 4 workers",
        ),
        (
            {"doubtful": (0,), "rival": "B", "has_dropouts": True},
            "Of the strategies that got every task done, “A” has the shortest average wait with 1 to 2 workers, but"
            " the lead over “B” may be chance with 1 worker",
        ),
        (
            {"leads": (Lead(("A", "B"), (0, 2)), Lead(("C",), (1,)), Lead(("D",), (3,)))},
            "“A” and “B” virtually tie for the shortest average wait with 1 or 3 workers, “C” with 2 workers, and"
            " “D” with 4 workers",
        ),
    ],
)
def test_the_words_for_the_lowest_curves(changes, expected):
    assert replace(A_LEADS, **changes).text() == expected


@pytest.mark.parametrize(
    ("study", "expected"),
    [
        (made_up([[1, 1], [2, 2]]), "There's no clear winner on the average wait with 1 to 2 workers"),
        (made_up([[1, 2]], overloaded=[(0, 0), (0, 1)]), "No strategy's backlog settles with 1 worker"),
        (made_up([[1, 2]], incomplete=[(0, 0), (0, 1)]), "No strategy gets every task done"),
        (made_up([[1], [1]]), "With “A”, the average wait shows no clear difference with 1 to 2 workers"),
        (made_up([[1.75]]), "With “A”, the average wait is 2.0 s with 1 worker"),
        (made_up([[1]], overloaded=[(0, 0)]), "With “A”, the backlog keeps growing"),
        (made_up([[1]], incomplete=[(0, 0)]), "With “A”, some tasks aren't done"),
        (
            made_up([[2.75], [1], [0.75]]),
            "With “A”, the average wait goes from 3.0 s with 1 worker to 1.0 s with 3 workers",
        ),
    ],
)
def test_a_headline_without_a_lead(study, expected):
    assert study.headline == expected


def test_being_the_only_one_to_finish_is_stated_for_every_value_and_not_put_down_to_chance():
    study = made_up(
        [[1, 2], [1, 2]], seeds=1, incomplete=[(0, 0), (1, 0)], overloaded=[(1, 1)], may_be_chance=True
    )
    assert study.headline == "Only “B” got every task done with 1 to 2 workers"
    assert not re.search("chance|seeds", study.table())


def test_a_value_that_is_merely_not_proven_worse_is_not_called_the_best():
    line = replace(with_noise(made_up([[1], [2], [3]]), [(2, 0)]), axis=Axis("prefetch", (1, 2, 3)))
    assert line.headline == "With “A”, the average wait is lowest when prefetch is 1, but that may be chance"
    tuned = with_noise(made_up([[1, 9], [2, 9], [3, 9]], tuned=(0,)), [(2, 0)])
    assert tuned.caveats[0] == "“A” does best with 1 worker, but that may be chance."


def test_the_comparison_is_paired_so_that_bands_may_overlap():
    ((first, second),) = made_up([[1, 1.1]]).points
    assert (
        first.wins and first.estimates[AVERAGE_WAIT.column].high > second.estimates[AVERAGE_WAIT.column].low
    )


def test_one_seed_with_a_huge_lead_doesn_t_hide_a_consistent_one():
    study = made_up([[1, 3]], seeds=10)
    study.samples[AVERAGE_WAIT.column][0, 1, 0] = 60
    assert study.leaders == [[0]]


def test_a_difference_too_small_to_matter_has_no_winner():
    assert made_up([[100, 101], [100, 103]]).leaders == [[0, 1], [0]]


def test_the_best_value_of_a_strategy_s_own_setting_is_named():
    (hint,) = made_up([[3, 9], [1, 9], [1, 9], [2, 9]], tuned=(0,)).caveats
    assert hint == "“A” does best with 2 to 3 workers."


def test_more_seeds_are_suggested_only_for_a_lead_that_might_matter():
    study = made_up([[1, 1]])
    assert not study.has_open_leads
    study.samples[AVERAGE_WAIT.column][0, 1, 0] += 3
    assert study.has_open_leads and len(study.caveats) == 1


def test_the_broker_s_largest_distance_from_the_model_is_stated():
    dots = (Dot(0, 0, 1.2, 1.1, 50, True), Dot(1, 1, 4.0, 2.5, 50, True), Dot(1, 0, 1.0, 1.2, 50, True))
    (sentence,) = made_up([[1, 2], [1, 2]], dots=dots).caveats
    assert re.findall(r"[\d.]+ s\b|“.”", sentence) == ["0.20 s", "“B”", "4.0 s", "2.5 s"]


@pytest.mark.parametrize(
    ("freedom", "expected"), [(1, 12.706), (2, 4.303), (5, 2.571), (6, 2.447), (9, 2.262)]
)
def test_the_critical_values_are_those_in_a_t_table(freedom, expected):
    assert chance.critical_t(freedom, 0.05) == pytest.approx(expected, abs=0.001)


@pytest.mark.parametrize(
    ("quantity", "seeds", "simulated", "lowest", "margin"),
    [
        (P95_WAIT, 2, True, 100, 2),
        (AVERAGE_WAIT, 2, True, 100, 3),
        (P95_WAIT, 2, False, 100, 5),
        (P95_WAIT, 1, False, 100, 10),
        (TOTAL_TIME, 1, False, 100, 5),
        (TOTAL_TIME, 1, False, 0.5, 0.05),
        (TOTAL_TIME, 2, False, 0.5, 0.025),
        (OUT_OF_ORDER, 1, True, 50, 20),
        (OUT_OF_ORDER, 2, True, 50, 1),
    ],
)
def test_how_large_a_lead_must_be_to_matter(quantity, seeds, simulated, lowest, margin):
    study = replace(made_up([[0, 0, 0]], seeds=seeds), quantity=quantity, simulated=simulated)
    study.samples[WORK][:] = 50
    values = [lowest, lowest + 0.99 * margin, lowest + 1.01 * margin]
    study.samples[quantity.column] = np.tile(np.array(values)[:, None], (1, 1, seeds))
    assert (study.leaders, leads(study)) == ([[0, 1]], [("AB", 0)])


@pytest.mark.parametrize(
    ("trend", "work", "growing_seeds", "settles"),
    [
        ((10, 11, 12, 16.1), 5.3, 5, False),
        ((10, 11, 12, 16), 1, 5, True),
        ((10, 11, 11, 30), 1, 5, True),
        ((10, 11, 12, 18), 6, 5, True),
        ((10, 20, 30, 90), 1, 4, False),
        ((10, 20, 30, 90), 1, 3, True),
    ],
)
def test_a_backlog_counts_as_growing_only_if_it_grew_steadily_and_far(trend, work, growing_seeds, settles):
    study = made_up([[1]])
    study.samples[WORK][:] = work
    for fifth, wait in zip(TREND, trend, strict=True):
        study.samples[fifth][:] = wait
    study.samples[TREND[-1]][0, 0, growing_seeds:] = trend[0]
    (point,) = study.points[0]
    assert (point.settles, point.wins) == (settles, False)


def test_each_kind_of_unreliable_point_gets_a_warning():
    study = made_up([[1, 2], [1, 2]], overloaded=[(1, 0), (1, 1)], incomplete=[(0, 1)])
    study.samples["done_twice"][0, 0] = study.samples["done_twice"][1, 1] = 0.5
    assert list(text.warnings(study)) == [
        "The backlog was still growing for “A” and “B” with 2 workers, so longer runs may have longer waits.",
        "Up to 1 task per run went undone for “B” with 1 worker; those numbers cover only the other tasks.",
        "Some tasks were done twice for “A” with 1 worker, and for “B” with 2 workers.",
    ]


@pytest.mark.parametrize(
    ("durations", "share"),
    [
        ((100, 100), ""),
        ((99, 99), "1% of the average task's duration"),
        ((11, 10), "10% of the average task's duration"),
        ((12, 10), "10% of the average task's duration for “B”"),
    ],
)
def test_an_overhead_of_more_than_one_percent_gets_a_warning(durations, share):
    study = made_up([[1, 2], [1, 2]], overhead=1.0)
    study.samples[WORK][0] = 500
    study.samples[WORK][1] = np.array(durations)[:, None]
    warning = (
        f"The overhead is up to {share}, so the results may differ from textbook formulas, which ignore it."
    )
    assert list(text.warnings(study)) == ([warning] if share else [])


@pytest.mark.parametrize(
    ("values", "settings", "expected"),
    [
        (1, {"seeds": 1, "simulated": False}, "Raced on RabbitMQ once"),
        (2, {"seeds": 1, "overhead": 0}, "Simulated once per point with no overhead per delivery"),
        (2, {"seeds": 2, "overhead": 0}, "Simulated with 2 seeds and no overhead per delivery"),
    ],
)
def test_where_the_numbers_come_from(values, settings, expected):
    assert text.source(made_up([[1, 2]] * values, **settings)) == expected


@pytest.mark.parametrize(
    ("axis", "positions", "heading", "place"),
    [
        (Axis("utilization", (0.1, 0.5, 0.9)), [0, 2], "Utilization", "at 10% or 90% utilization"),
        (Axis("latency", (0.005, 0.9), 1), [0, 1], "One-way latency", "at a latency of 5 ms to 900 ms"),
        (Axis("mean", (5, 10), 0.1), [0], "Mean duration", "when mean is 0.5 s"),
        (Axis("spread", (0.5, 2)), [1], "Spread of durations", "at a spread of 2"),
        (Axis("count", (1000, 2000)), [0], "Number of tasks", "when count is 1,000"),
        (Axis("max_length", tuple(range(7))), [0, 2, 4], "Max length", "when max length is 0, 2 or 4"),
        (Axis("workers", tuple(range(7))), [0, 2, 4, 6], "Workers", "at 4 of the 7 points"),
    ],
)
def test_the_words_for_an_axis(axis, positions, heading, place):
    assert (axis.heading, axis.where(positions)) == (heading, place)


@pytest.mark.parametrize("count", [2, 12])
def test_every_line_has_a_band_and_a_label_of_its_own(count):
    labels = [f"$strategy$ {number}" for number in range(count)]
    dots = (Dot(1, 0, 2.5, 2.4, 50, True), Dot(0, 0, 1.5, 1.4, 50, False))
    study = made_up([[1] * count, [2] * count, [3] * count], labels=labels, overloaded=[(2, 1)], dots=dots)
    chart = study.chart()
    (panel,) = chart.axes
    chart.canvas.draw()
    boxes = [Text.get_window_extent(text) for text in written(chart) if text.get_text() in labels]
    assert len(boxes) == len(panel.collections) == count
    assert not any(box.padded(-1).overlaps(other.padded(-1)) for box, other in combinations(boxes, 2))
    assert all(box.x1 <= chart.bbox.x1 for box in boxes)
    marks = {
        line.get_marker(): line.get_xydata().tolist()
        for line in panel.lines
        if len(line.get_xdata()) == 1 and line.get_transform() is panel.transData
    }
    assert marks == {"^": [[3, 3250]], "o": [[2, 2500]], "_": [[2, 2400]]}
    assert chart.title == study.headline


def test_a_single_value_is_drawn_as_bars():
    chart = made_up([[10, 20]]).chart()
    assert [bar.get_width() for bar in chart.axes[0].patches] == [10.25, 20.25]
    assert {"A", "B"} <= set(words(chart))
