"""Give each strategy a color and a dash pattern of its own, the same in every chart of a comparison or a study."""

from collections.abc import Sequence
from itertools import chain, cycle, product
from typing import Any

from labkit.base.words import natural
from labkit.charts.drawing.colours import PAPER, STRATEGY_COLORS
from labkit.results.one_run.run import Run

LineStyle = dict[str, Any]  # the keyword arguments of a matplotlib line

# The color that each built-in strategy gets, unless a variant of it or an earlier strategy in this table has it
USUAL_COLORS = {
    "prefetch": "blue",
    "round-robin": "orange",
    "random": "purple",
    "two-choices": "green",
    "shortest-queue": "sky",
    "priority-queue": "green",
    "queue-per-worker": "purple",
    "polling": "black",
    "queue-per-customer": "green",
    "reserved-workers": "purple",
    "consumer-priorities": "sky",
    "single-active-consumer": "black",
}
# A run knows its strategy only by the name of the class.
KINDS_BY_CLASS = {kind.title().replace("-", ""): kind for kind in USUAL_COLORS} | {"RandomQueue": "random"}
DASHES = {
    "blue": "-",
    "orange": (0, (4, 1.2)),
    "green": (0, (1.2, 0.9)),
    "purple": (0, (4, 1, 1, 1)),
    "sky": (0, (6, 2.5)),
    "black": (0, (2.2, 1.6)),
    "vermillion": (0, (5, 1, 1, 1, 1, 1)),
}
# Circles, crosses and upright triangles have other meanings in a study's chart.
EXTRA_MARKERS = ("s", "v", "D", "P", "<", ">", "p", "d")


def run_colors(runs: Sequence[Run]) -> list[str]:
    """Return the color of each run. Up to seven runs all get different colors."""
    return [style["color"] for style in run_styles(runs)]


def run_styles(runs: Sequence[Run]) -> list[LineStyle]:
    """Return the style of each run's line."""
    return line_styles([_kind_of(run) for run in runs], [run.name for run in runs])


def line_styles(kinds: Sequence[str], labels: Sequence[str]) -> list[LineStyle]:
    """Return the style of each line, whatever their order. Once all colors are taken, further lines get markers.

    Args:
        kinds: For each line, the name of the built-in strategy that it's a variant of. Any other name is custom.
        labels: The label of each line.
    """
    ranks = {kind: rank for rank, kind in enumerate(USUAL_COLORS)}
    order = sorted(
        range(len(labels)), key=lambda line: (ranks.get(kinds[line], len(ranks)), natural(labels[line]))
    )
    colors: dict[int, str] = {}
    for line in order:
        usual = USUAL_COLORS.get(kinds[line])
        if usual and usual not in colors.values():
            colors[line] = usual
    unused = [(color, "") for color in STRATEGY_COLORS if color not in colors.values()]
    marked = [(color, marker) for marker, color in product(EXTRA_MARKERS, STRATEGY_COLORS)]
    spare = chain(unused, cycle(marked))
    styles = {line: _style(colors[line], "") if line in colors else _style(*next(spare)) for line in order}
    return [styles[line] for line in range(len(labels))]


def _style(color: str, marker: str) -> LineStyle:
    return {
        "color": STRATEGY_COLORS[color],
        "linestyle": DASHES[color],
        "marker": marker,
        "markersize": 10,
        "markeredgecolor": PAPER,
        "markeredgewidth": 0.6,
    }


def _kind_of(run: Run) -> str:
    """Return the name of the built-in strategy that the run's strategy is a variant of, or ""."""
    settings = run.facts.conditions.strategy
    if not settings:
        return ""
    if "class" in settings:
        return KINDS_BY_CLASS.get(str(settings["class"]), "")
    return "round-robin" if settings.get("prefetch") is None else "prefetch"
