"""One color has one meaning, in both themes and for color-blind readers."""

import re
from itertools import combinations, product

import pytest
from matplotlib.colors import to_hex
from support.charts.color_vision import contrast, distance, hue_difference, worst_distance

from labkit import Strategy, charts, tasks
from labkit.charts.drawing import colours
from labkit.charts.drawing.chart import Style
from labkit.charts.drawing.strategy_lines import USUAL_COLORS, line_styles, run_colors
from labkit.charts.single_lessons import effects_chart, survival_chart
from labkit.charts.timelines import comparison_timeline
from labkit.charts.timelines.timeline_styles import STYLES
from labkit.compare import simulate, study
from labkit.compare.strategies import catalog
from labkit.compare.strategies.strategy import STRATEGIES
from labkit.compare.studies.design import MAX_STRATEGIES
from labkit.live import front_end
from labkit.plan import plan
from labkit.results.tables import Cell, DeliveryTable

SAME_HUE = 15  # degrees; the animation uses lighter shades than the charts
DISTINGUISHABLE = 8  # distances in Oklab
UNRELATED = 10
STATES = (
    colours.READY,
    colours.UNACKNOWLEDGED,
    colours.DONE,
    colours.REDELIVERED,
    colours.FAILED,
    colours.TROUBLE,
)
STRATEGY_COLORS = list(colours.STRATEGY_COLORS.values())


@pytest.fixture(params=["light", "dark"])
def themed(request):
    """A function that returns a color as it appears in the theme."""
    if request.param == "light":
        return to_hex
    return lambda color: to_hex(colours._replaced(color, colours._DARK))


def task_background(selector):
    """Return the first background color in the animation's rule for such a task."""
    css = front_end.style()
    for name, color in re.findall(r"(--lk-\w+): (#\w{6});", css):
        css = css.replace(f"var({name})", color)
    return re.search(rf"\.lk-task{re.escape(selector)} {{[^}}]*?background:[^;#]*(#\w{{6}})", css)[1]


def usual_color(strategy):
    return colours.STRATEGY_COLORS[USUAL_COLORS[strategy]]


def drawn_lines(strategies, vary=None):
    """Return the color, dash pattern and marker of each strategy's line in a study's chart."""
    curves = study(strategies, "poisson:count=50", 2, vary=vary or {"utilization": [0.3, 0.5]}, seeds=1)
    lines = [line for line in curves.chart().axes[0].lines if len(line.get_xdata()) > 1]
    return [(line.get_color(), line.get_linestyle(), line.get_marker()) for line in lines]


@pytest.mark.parametrize(
    ("state", "selector", "bar", "cell"),
    [
        (colours.READY, "", survival_chart.KEPT, None),
        (colours.BUFFERED, ":is(.held, .forgotten)", STYLES["waiting"], "held"),
        (colours.UNACKNOWLEDGED, ".work", STYLES["running"], "held"),
        (colours.DONE, ".done", STYLES["finished"], "done"),
        (colours.DONE, ".done", STYLES["acknowledged"], "acked"),
        (colours.REDELIVERED, ':not([data-badge=""], .sliver)::after', STYLES["redelivered"], "redone"),
        (colours.FAILED, ":is(.dead, .retrying)", STYLES["failed"], "dead-lettered"),
        (colours.TROUBLE, ":is(.lost, .rejected)", STYLES["crashed"], "lost"),
        (colours.TROUBLE, ".twice:not(.sliver)::after", comparison_timeline.OVERTAKEN, "done twice"),
    ],
)
def test_the_animation_the_charts_and_the_table_agree_on_each_state(themed, state, selector, bar, cell):
    assert bar.colour == state
    assert hue_difference(task_background(selector), themed(state)) < SAME_HUE
    if cell:
        table = DeliveryTable({"Ada": (Cell("1", cell),)}, "")._repr_html_()
        assert hue_difference(re.search(r"background:(#\w{6})", table)[1], themed(state)) < SAME_HUE


def test_no_class_has_a_color_that_is_close_to_a_state_in_the_same_timeline(themed):
    states = [colours.UNACKNOWLEDGED, colours.BUFFERED, colours.REDELIVERED, colours.FAILED, colours.TROUBLE]
    for color, state in product(colours.SERIES, states):
        assert distance(themed(color), themed(state)) >= 6, (color, state)


def test_plain_measures_are_neutral():
    bars = charts.amounts({"random": 1, "polling": 2}, "seconds").axes[0].patches
    assert {to_hex(bar.get_facecolor()) for bar in bars} == {colours.NEUTRAL}


@pytest.mark.parametrize(
    "styles",
    [
        list(STYLES.values()),
        [comparison_timeline.IN_ORDER, comparison_timeline.OVERTAKEN, STYLES["crashed"], STYLES["failed"]],
        [effects_chart.ONCE, effects_chart.REPEATED, effects_chart.MISSING],
        [Style("", color) for color in (*colours.SERIES[:3], colours.MIDDLE)],
        [Style("", color) for color in STATES if color != colours.READY],
    ],
    ids=["timeline", "order", "effects", "classes", "too thin for hatches"],
)
def test_color_blind_readers_can_tell_the_bars_of_a_chart_apart(themed, styles):
    # An unknown stretch has a dashed outline and says what it is.
    looks = {(style.colour, style.hatch, style.thin) for style in styles if style is not STYLES["unknown"]}
    for (first, *first_shape), (second, *second_shape) in combinations(looks, 2):
        if first_shape == second_shape:
            assert worst_distance(themed(first), themed(second)) >= DISTINGUISHABLE, (first, second)


@pytest.mark.parametrize("vision", ["normal", "protanopia", "deuteranopia"])
def test_red_green_blind_readers_can_tell_all_six_classes_apart(vision):
    for first, second in combinations(colours.SERIES, 2):
        assert distance(first, second, vision) >= DISTINGUISHABLE, (first, second)


def test_color_blind_readers_can_tell_strategies_apart(themed):
    for first, second in combinations(map(themed, STRATEGY_COLORS), 2):
        assert worst_distance(first, second) >= DISTINGUISHABLE, (first, second)
        assert distance(first, second) >= UNRELATED, (first, second)


def test_lines_bars_and_their_labels_stand_out(themed):
    paper = themed(colours.PAPER)
    for color in (*STATES, *STRATEGY_COLORS, colours.NEUTRAL):
        assert contrast(themed(color), paper) >= 2.1, color
    for color in (*STATES, colours.NEUTRAL, colours.MIDDLE, *colours.SERIES):
        assert worst_distance(themed(color), paper) >= DISTINGUISHABLE, color
        # The labels are large text, for which WCAG asks for 3:1.
        assert contrast(themed(colours.ink_on(color)), themed(color)) >= 3, color


def test_every_built_in_strategy_has_a_color():
    names = {name for name, strategy in STRATEGIES.items() if type(strategy).__module__ == catalog.__name__}
    assert set(USUAL_COLORS) == names | {"prefetch"}


def test_a_strategy_keeps_its_line_in_any_order_and_company_and_under_any_name():
    random, fair, round_robin = drawn_lines(["random", "prefetch", "round-robin"])
    lines = drawn_lines(["prefetch=10", Strategy(), Strategy.named("random", name="Dice"), "prefetch"])
    assert lines[1:] == [round_robin, random, fair]
    assert random[0] == usual_color("random")
    assert drawn_lines([Strategy()], {"prefetch": [1, 2]}) == [fair]


def test_a_custom_strategy_does_not_take_the_color_of_its_base_class():
    class LoadedDice(catalog.RandomQueue):
        pass

    ((color, _, _),) = drawn_lines([LoadedDice(prefetch=1)])
    assert color != usual_color("random")


@pytest.mark.parametrize("kind", ["prefetch", ""])
def test_variants_and_custom_strategies_have_different_colors_and_then_markers(kind):
    styles = line_styles([kind] * MAX_STRATEGIES, [str(number) for number in range(MAX_STRATEGIES)])
    assert {style["color"] for style in styles[:7]} == set(STRATEGY_COLORS)
    assert len({(style["color"], style["marker"]) for style in styles}) == MAX_STRATEGIES


def test_any_seven_built_in_strategies_have_different_colors():
    for kinds in combinations(USUAL_COLORS, 7):
        assert len({style["color"] for style in line_styles(kinds, kinds)}) == 7, kinds


def test_a_strategy_has_the_same_color_in_a_study_and_in_every_chart_of_a_comparison():
    strategies = ["prefetch=8", "random", "consumer-priorities", "prefetch=1", "round-robin", "two-choices"]
    comparison = simulate(strategies, tasks.poisson(50), 2)
    expected = [color for color, _, _ in drawn_lines(strategies)]
    assert len(set(expected)) == len(strategies)
    assert run_colors(comparison.runs) == expected
    for draw in (charts.waits, charts.backlog):
        lines, _ = draw(comparison).axes[0].get_legend_handles_labels()
        assert [line.get_color() for line in lines] == expected


def test_a_plan_uses_the_colors_of_the_strategies():
    workload = tasks.read([{"arrived": second, "took": 1 + 5 * (second % 2)} for second in range(40)])
    lines = charts.plan(plan(workload, [4, 5], prefetch=[1, None])).axes[0].lines
    expected = [usual_color(name) for name in ("prefetch", "round-robin")]
    assert [line.get_color() for line in lines] == expected
