"""Give each strategy's line the same color and dash pattern in every chart."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from typing import Any

from labkit.base.words import natural
from labkit.charts.colours import INK, PAPER, STRATEGY_LOOKS

LineStyle = dict[str, Any]  # the keyword arguments of a matplotlib line

CUSTOM_LOOK = (INK, INK, "dash-dot-dot")
DASHES = {
    "solid": "-",
    "dashed": "--",
    "dotted": ":",
    "long": (0, (8, 1.5)),
    "dash-dot": "-.",
    "dash-dot-dot": (0, (5, 1.2, 1, 1.2, 1, 1.2)),
}
# Circles, crosses and upright triangles have other meanings in a study's chart.
VARIANT_MARKERS = ("", "s", "v", "D", "*", "P", "<", ">", "p", "d", (4, 1, 0), (6, 1, 0))


def line_styles(kinds: Sequence[str], labels: Sequence[str]) -> list[LineStyle]:
    """Return the style of each line. Lines that share a color get different markers, in the order of their labels.

    Args:
        kinds: For each line, the name of the built-in strategy that it's a variant of. Any other name is custom.
        labels: The label of each line.
    """
    styles = {}
    uses: Counter[str] = Counter()
    for line in sorted(range(len(labels)), key=lambda line: natural(labels[line])):
        color, _, dashes = STRATEGY_LOOKS.get(kinds[line], CUSTOM_LOOK)
        styles[line] = {
            "color": color,
            "linestyle": DASHES[dashes],
            "marker": VARIANT_MARKERS[uses[color] % len(VARIANT_MARKERS)],
            "markersize": 10,
            "markeredgecolor": PAPER,
            "markeredgewidth": 0.6,
        }
        uses[color] += 1
    return [styles[line] for line in range(len(labels))]
