"""Draw each worker's totals as bars, for runs whose load cannot be shown over time."""

from collections.abc import Mapping, Sequence

from matplotlib.lines import Line2D

from labkit.charts.drawing.chart import NAME_WIDTH, Chart, Format, Panel, Style
from labkit.charts.drawing.chart_input import ChartInput, run_names, with_names
from labkit.charts.drawing.colours import DONE, GREY, INK, NEUTRAL, REDELIVERED, UNACKNOWLEDGED
from labkit.charts.worker_loads import loads_text
from labkit.charts.worker_loads.loads_text import count_prefix, is_unknown, loads_of
from labkit.loads import Load

PLAIN_TITLE = "Deliveries per worker"
STYLES = {
    "delivered": Style("delivered", NEUTRAL),
    "acknowledged": Style("acknowledged", DONE, ".."),
    "redelivered": Style("redelivered", REDELIVERED, "//"),
    "unacknowledged": Style("unacknowledged", UNACKNOWLEDGED, "xx"),
}
BAR_HEIGHT, WORKER_GAP = 0.3, 0.24  # inches
MOST_WITH_ALL_BARS = 8  # workers that get a bar for each count; more of them get one bar each
MOST_IN_COLUMN = 16  # workers below each other, if they have one bar each


def titled_chart(given: list[ChartInput], format: Format) -> Chart:
    """Return an empty chart with the totals in its description, and for a single run, in its title."""
    if len(given) == 1:
        return Chart(loads_text.title(given[0]), loads_text.sentence(given[0]), format=format)
    return Chart(PLAIN_TITLE, " ".join(with_names(given, map(loads_text.sentence, given))), format=format)


def draw(chart: Chart, given: list[ChartInput]) -> float:
    """Draw each worker's totals, all on one scale, and return the height that the bars need, in inches."""
    heads = run_names(given) if len(given) > 1 else [""]
    every = [load for run in given for load in loads_of(run)]
    most = max(load.delivered for load in every)
    used = [what for what in STYLES if what == "delivered" or any(getattr(load, what) for load in every)]
    parts = [loads_of(run) for run in given]
    low = max(map(len, parts)) > MOST_WITH_ALL_BARS
    columns = 2 if len(given) in (2, 4) and not low else 1
    if low and len(given) == 1:
        columns = -(-len(every) // MOST_IN_COLUMN)
        size = -(-len(every) // columns)
        parts = [every[at : at + size] for at in range(0, len(every), size)]
    lines = [max(map(len, parts[at : at + columns])) or 1 for at in range(0, len(parts), columns)]
    panels = chart.panels(len(lines), columns, height_ratios=lines)
    width = min(NAME_WIDTH, chart.width / columns * (0.5 if low else 0.4))
    room = None if len(given) == 1 else chart.width / columns - width - 0.5
    for at, (panel, rows) in enumerate(zip(panels, parts, strict=False)):
        run = given[min(at, len(given) - 1)]  # a single run may fill several panels
        names = [f"{load.worker} (gone)" if run.loads.is_gone(load) else load.worker for load in rows]
        panel.rows(names, most, width=width)
        panel.set_ylim(lines[at // columns] - 0.5, -0.5)
        known = {row: load for row, load in enumerate(rows) if not is_unknown(run, load)}
        (_draw_low if low else _draw_all)(panel, known, used, run)
        for row in set(range(len(rows) or 1)) - known.keys():
            panel.label(0, row, "no data", color=GREY)
        if len(given) == len(parts):
            panel.head(heads[at], room)
            panel.foot(loads_text.counted_by(given[at]), room)
    for panel in panels[len(parts) :]:
        panel.set_axis_off()
    if low:
        counted = "" if len(given) == len(parts) else loads_text.counted_by(given[0])
        note = Line2D([], [], linestyle="", label=counted)
        chart.key([STYLES["delivered"], Style("/ acknowledged", DONE, ".."), note])
    return sum(lines) * (BAR_HEIGHT if low else len(used) * BAR_HEIGHT + WORKER_GAP)


def _draw_all(panel: Panel, loads: Mapping[int, Load], used: Sequence[str], run: ChartInput) -> None:
    """Draw a bar for each count of each worker."""
    height = BAR_HEIGHT / (len(used) * BAR_HEIGHT + WORKER_GAP)  # of a row
    for row, load in loads.items():
        prefix = count_prefix(run, load)
        for number, what in enumerate(used):
            y, value = row + (number - (len(used) - 1) / 2) * height, getattr(load, what)
            if value:
                panel.barh(y, value, height * 0.92, **STYLES[what].patch_style())
            panel.label(value, y, f"{prefix}{value:,} {STYLES[what].label}", color=INK if value else GREY)


def _draw_low(panel: Panel, loads: Mapping[int, Load], used: Sequence[str], run: ChartInput) -> None:
    """Draw one bar for each worker, with what it acknowledged inside."""
    for row, load in loads.items():
        panel.barh(row, load.delivered, 0.8, **STYLES["delivered"].patch_style())
        panel.barh(row, load.acknowledged, 0.45, **STYLES["acknowledged"].patch_style())
        prefix = count_prefix(run, load)
        label = f"{prefix}{load.delivered:,}"
        if len(used) > 1:
            label += f" / {prefix}{load.acknowledged:,}"
        panel.label(load.delivered, row, label)
