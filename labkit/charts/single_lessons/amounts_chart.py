"""``amounts``: compare a few measured numbers; every measurement is a dot on the lower half of its bar."""

from collections.abc import Mapping, Sequence
from statistics import median
from typing import Any

from labkit.base import checks
from labkit.base.words import listed
from labkit.charts.drawing.chart import Chart, Style
from labkit.charts.drawing.colours import INK, NEUTRAL, PAPER
from labkit.charts.drawing.look import own_style

ROW_HEIGHT = 0.62  # inches
EQUAL_FACTOR = 1.05  # within it two amounts are called the same
DOTS_DOWN, NUMBER_UP = 0.18, 0.1  # from the middle of a row, if there are dots: in rows, and in inches
TIME_UNITS = ("seconds", "s", "milliseconds", "ms", "minutes")
RATE_ENDINGS = ("per second", "a second", "/s")


@own_style()
def amounts(measured: Mapping[str, float | Sequence[float]], unit: str, title: str = "") -> Chart:
    """Draw a bar chart that compares a few measurements.

    If a name has several measurements, its bar shows the median, and dots show the individual values.

    Args:
        measured: A number or a list of numbers for each name.
        unit: The unit, such as "seconds" or "messages per second".
        title: The title. By default, it compares the largest value with the smallest.

    Raises:
        UsageError: If there are no measurements, or if one of them is negative or not a number.
    """
    rows = {
        str(name): [
            float(checks.number(f"A measurement for {name}", value))
            for value in (values if isinstance(values, Sequence) else [values])
        ]
        for name, values in checks.mapping("measured", measured).items()
    }
    if not rows or not all(rows.values()):
        raise checks.refused(
            "measured", measured, 'Use a dictionary of numbers, such as {"one worker": [3.1, 3.3]}.'
        )
    few, many = min(map(len, rows.values())), max(map(len, rows.values()))
    times = f"{many}" if few == many else f"{few} to {many}"
    results = listed([f"{_with_range(values)} for “{name}”" for name, values in rows.items()])
    text = f"Measured in {unit.partition(';')[0]}, the result was {results}."
    text += f" Each value is the median of {times} measurements." if many > 1 else ""
    chart = Chart(title or _title(rows, unit), text)
    (panel,) = chart.panels()
    panel.rows(list(rows), max(max(values) for values in rows.values()))
    for row, (name, values) in enumerate(rows.items()):
        panel.barh(row, median(values), 0.7, **Style(name, NEUTRAL).patch_style())
        if len(values) > 1:
            dot: dict[str, Any] = {"color": PAPER, "markeredgecolor": INK, "markersize": 8, "clip_on": False}
            panel.plot(values, [row + DOTS_DOWN] * len(values), "o", **dot)
        up = NUMBER_UP if len(values) > 1 else 0.0
        panel.label(median(values), row, _number(median(values)), up=up, weight="bold")
    panel.foot(f"{unit} (bar: median, dots: {times} measurements)" if many > 1 else unit)
    return chart.arrange(ROW_HEIGHT * len(rows))


def _title(rows: Mapping[str, Sequence[float]], unit: str) -> str:
    """Return how the largest amount compares with the smallest."""
    medians = {name: median(values) for name, values in rows.items()}
    largest = max(medians, key=medians.__getitem__)
    smallest = min(medians, key=medians.__getitem__)
    unit = unit.partition(";")[0]
    if len(rows) == 1:
        return f"The result for “{largest}” was {_number(medians[largest])} {unit}"
    if medians[largest] <= medians[smallest] * EQUAL_FACTOR:
        names = listed([f"“{name}”" for name in rows]) if len(rows) == 2 else f"All {len(rows)} results"
        return f"{names} are about the same"
    if not medians[smallest]:
        return f"The result was {_number(medians[largest])} {unit} for “{largest}” and zero for “{smallest}”"
    if len(rows[largest]) > 1 and min(rows[largest]) <= max(rows[smallest]):
        return f"No clear difference: the measurements for “{smallest}” and “{largest}” overlap"
    ratio = medians[largest] / medians[smallest]
    times = f"{ratio:,.0f} times" if ratio >= 9.95 else f"{ratio:.1f} times"
    if unit in TIME_UNITS:
        return f"“{largest}” took {times} as long as “{smallest}”"
    if unit.endswith(RATE_ENDINGS):
        return f"“{largest}” was {times} as fast as “{smallest}”"
    return f"“{largest}” had {times} as many {unit} as “{smallest}”"


def _with_range(values: Sequence[float]) -> str:
    """Return the median, with the lowest and the highest value if these differ."""
    low, middle, high = (_number(choose(values)) for choose in (min, median, max))
    return middle if low == high else f"{middle} (range: {low} to {high})"


def _number(value: float) -> str:
    """Return the value with at least two digits that count: 1,234 and 12.3, but 0.45."""
    if value < 1:
        return f"{value:.2g}"
    return f"{value:,.0f}" if value >= 100 or value == int(value) else f"{value:.1f}"
