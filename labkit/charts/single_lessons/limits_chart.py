"""``limits``: show after how many deliveries a message leaves its queue, by how it is given back and by version."""

from collections.abc import Mapping, Sequence

from labkit.base import checks
from labkit.base.words import listed, plural
from labkit.charts.drawing.chart import LABEL_GAP, Chart, Style
from labkit.charts.drawing.colours import NEUTRAL, TROUBLE
from labkit.charts.drawing.look import own_style

COUNTED = Style("a delivery that counts toward the limit", NEUTRAL)
NOT_COUNTED = Style("redelivered forever", TROUBLE, "//")
ENDLESS_BOXES = 4  # for a message that never leaves
ROW_HEIGHT, BOX_SIZE, BOX_GAP = 0.62, 0.26, 0.05  # inches


@own_style()
def limits(counts: Mapping[tuple[str, str], int | None]) -> Chart:
    """Draw how many deliveries it takes to hit the delivery limit, by RabbitMQ version and way of requeuing.

    Args:
        counts: The number of deliveries for each pair of way and version, as ``delivery_limits.matrix`` returns it.
            None means that the message is redelivered forever.

    Raises:
        UsageError: If ``counts`` is empty.
    """
    if not counts:
        raise checks.refused("counts", counts, "Pass the result of delivery_limits.matrix(lab).")
    ways, versions = (list(dict.fromkeys(cell[part] for cell in counts)) for part in (0, 1))
    chart = Chart(_title(counts, versions), _sentence(counts))
    (panel,) = chart.panels()
    panel.cells(ways, [f"RabbitMQ {version}" for version in versions])
    chart.key([COUNTED, *([NOT_COUNTED] if None in counts.values() else [])])
    chart.arrange(ROW_HEIGHT * len(ways))
    inch = len(versions) / panel.inches[0]
    for row, way in enumerate(ways):
        for column, version in enumerate(versions):
            if (way, version) not in counts:
                panel.write(column, row, "not tested")
                continue
            count = counts[way, version]
            boxes = range(count or ENDLESS_BOXES)
            lefts = [column + (BOX_SIZE + BOX_GAP) * inch * number for number in boxes]
            style = (COUNTED if count else NOT_COUNTED).patch_style()
            panel.barh([row] * len(lefts), BOX_SIZE * inch, BOX_SIZE / ROW_HEIGHT, lefts, **style)
            text, weight = (f"{count}, then removed", "normal") if count else ("forever", "bold")
            panel.write(lefts[-1], row, text, right=BOX_SIZE + LABEL_GAP, weight=weight)
    return chart


def _title(counts: Mapping[tuple[str, str], int | None], versions: Sequence[str]) -> str:
    versions_by_ways: dict[tuple[str, ...], list[str]] = {}  # the ways that don't count
    for version in versions:
        if ways := tuple(way for way, tested in counts if tested == version and not counts[way, version]):
            versions_by_ways.setdefault(ways, []).append(version)
    if not versions_by_ways:
        return f"On RabbitMQ {listed(versions)}, every failed delivery counts toward the limit"
    clauses = [
        f"{listed(ways)} on RabbitMQ {listed(affected)}" for ways, affected in versions_by_ways.items()
    ]
    return f"The delivery limit ignores {', and '.join(clauses)}"


def _sentence(counts: Mapping[tuple[str, str], int | None]) -> str:
    sentences = []
    for (way, version), count in counts.items():
        fate = (
            f"left the queue after {plural(count, 'delivery', 'deliveries')}" if count else "kept coming back"
        )
        sentences.append(f"With {way} on RabbitMQ {version}, the message {fate}.")
    return " ".join(sentences)
