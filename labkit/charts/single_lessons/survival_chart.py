"""``survival``: show which messages survived a restart or a crash of the broker, by the kind of queue and message."""

from collections.abc import Mapping, Sequence
from typing import Any

from labkit.base.words import listed, plural
from labkit.charts.drawing.chart import LABEL_GAP, Chart, Style, empty_chart
from labkit.charts.drawing.colours import ALARM, PALE, PAPER, READY, TROUBLE
from labkit.charts.drawing.look import own_style
from labkit.charts.drawing.text_metrics import width_of
from labkit.errors import UsageError
from labkit.results.one_run.survival_result import Cell, SurvivalMatrix, SurvivalResult

KEPT = Style("kept", READY)
LOST = Style("lost", TROUBLE, "//")
QUEUE_GONE = Style("queue lost, with all its messages", PAPER, "xx", TROUBLE)
REFUSED = Style("this broker doesn't allow this kind of queue", PALE, "..")


@own_style()
def survival(
    matrix: SurvivalMatrix | Sequence[SurvivalMatrix], predicted: Mapping[tuple[str, str], str] | None = None
) -> Chart:
    """Draw how many messages survived a broker restart or crash, for each kind of queue and message.

    Args:
        matrix: The result of ``survival.survivors``, ``Survival.restart`` or ``Survival.kill``, or a list of them.
        predicted: The ``answer`` of a prediction, which is shown next to each outcome.

    Raises:
        UsageError: If ``matrix`` is anything else.
    """
    if (
        isinstance(matrix, list | tuple)
        and matrix
        and all(isinstance(each, SurvivalMatrix) for each in matrix)
    ):
        matrix = SurvivalMatrix(
            ", ".join(each.name for each in matrix),
            {
                (f"{queue}\n{each.name}", kind): result
                for each in matrix
                for (queue, kind), result in each.items()
            },
        )
    if not isinstance(matrix, SurvivalMatrix):
        raise UsageError(
            f"Expected the result of a survival experiment, got {type(matrix).__name__}.",
            do="Pass the result of survival.survivors(), Survival.restart() or Survival.kill().",
        )
    if not matrix:
        return empty_chart(
            "There is nothing to compare yet", "No message was published before the broker went down."
        )
    rows, columns = _headings(matrix)
    predicted = predicted or {}
    chart = Chart(_title(matrix), _sentence(matrix) + _predictions(matrix, predicted))
    (panel,) = chart.panels()
    panel.cells(rows, columns)
    parts = {cell: _parts(result) for cell, result in matrix.items()}
    chart.key(dict.fromkeys(style for each in parts.values() for style in each))
    chart.arrange((0.9 if predicted else 0.6) * len(rows))
    inch = len(columns) / panel.inches[0]
    full = 1 - (max(width_of(_label(result), bold=True) for result in matrix.values()) + 3 * LABEL_GAP) * inch
    height, up = (0.38, 0.2) if predicted else (0.57, 0.0)  # of a row
    for (row, column), result in matrix.items():
        left, middle = columns.index(column), rows.index(row)
        start = float(left)
        for style, share in parts[row, column].items():
            panel.barh(middle - up, share * full, height, start, **style.patch_style())
            start += share * full
        weight = "bold" if result.outcome == "kept" else "normal"
        panel.label(left + full, middle - up, _label(result), weight=weight)
        if (row, column) in predicted:
            right = predicted[row, column] == result.outcome
            look: dict[str, Any] = {} if right else {"color": ALARM, "weight": "bold"}
            verdict = "✔ as you predicted" if right else _wrong_prediction(predicted[row, column], 1 / inch)
            panel.write(left, middle + 0.27, verdict, **look)
    return chart


def _wrong_prediction(prediction: str, width: float) -> str:
    """Return the note for a wrong prediction, shortened if the column's ``width`` in inches requires it."""
    note = f"✘ you predicted: {prediction}"
    return note if width_of(note, bold=True) + LABEL_GAP <= width else f"✘ not “{prediction}”"


def _headings(matrix: SurvivalMatrix) -> tuple[list[str], list[str]]:
    """Return the kinds of queues and the kinds of messages, in the order of their first appearance."""
    return list(dict.fromkeys(queue for queue, _ in matrix)), list(dict.fromkeys(kind for _, kind in matrix))


def _parts(result: SurvivalResult) -> dict[Style, float]:
    """Return the shares of the bar of a cell."""
    if result.refused or result.kept is None:
        return {REFUSED if result.refused else QUEUE_GONE: 1.0}
    kept = result.kept / result.sent if result.sent else 0.0
    return {style: share for style, share in ((KEPT, kept), (LOST, 1 - kept)) if share}


def _label(result: SurvivalResult) -> str:
    if result.refused:
        return "refused"
    return "queue lost" if result.kept is None else f"{result.kept:,} of {result.sent:,}"


def _title(matrix: SurvivalMatrix) -> str:
    name = f"{matrix.name[:1].upper()}{matrix.name[1:]}"
    separator = "," if name.startswith(("After ", "Without ")) else ":"
    return f"{name}{separator} {_finding(matrix)}"


def _finding(matrix: SurvivalMatrix) -> str:
    """Return which messages survived, as the simplest statement that is true of every cell."""
    results = {cell: result for cell, result in matrix.items() if result.sent}
    intact = [cell for cell, result in results.items() if result.outcome == "kept"]
    damaged = [cell for cell in results if cell not in intact]
    published = sum(result.sent for result in results.values())
    kept = sum(result.kept or 0 for result in results.values())
    if not published:
        return "there were no messages to lose"
    if kept == published:
        return "every message survived"
    if not kept:
        return "no message survived"
    safe_kinds = [kind for kind in _headings(matrix)[1] if all(kind != other for _, other in damaged)]
    if len(safe_kinds) == 1 and _adjective(safe_kinds[0]) == "confirmed":
        return f"every confirmed message survived; {plural(published - kept, 'unconfirmed one')} didn't"
    if len(damaged) == 1 and len(intact) > 1 and not results[damaged[0]].kept:
        return f"only {_describe(damaged[0], matrix)} were lost"
    if len(intact) == 1 and kept == results[intact[0]].sent:
        return f"only {_describe(intact[0], matrix)} survived"
    return f"{kept:,} of {plural(published, 'message')} survived"


def _adjective(kind: str) -> str:
    """Return "persistent" for the heading "persistent messages", on one line."""
    return " ".join(kind.split()).removesuffix(" messages")


def _quoted_if_long(adjective: str) -> str:
    """Put a heading of several words in quotes, so that it can stand before a noun."""
    return f"“{adjective}”" if " " in adjective else adjective


def _describe(cell: Cell, matrix: SurvivalMatrix) -> str:
    """Return a phrase such as "persistent messages in the durable queue"."""
    queue, kind = cell
    which = _quoted_if_long(_adjective(kind)) if len(_headings(matrix)[1]) > 1 else "the"
    return f"{which} messages in the {' '.join(queue.split()).removesuffix(' queue')} queue"


def _sentence(matrix: SurvivalMatrix) -> str:
    rows, _ = _headings(matrix)
    sentences = []
    for row in rows:
        name = " ".join(row.split()).capitalize()
        results = {column: result for (queue, column), result in matrix.items() if queue == row}
        parts = [
            f"{result.kept or 0:,} of {result.sent:,} {_quoted_if_long(_adjective(column))}"
            for column, result in results.items()
        ]
        if all(result.refused for result in results.values()):
            sentences.append(f"{name}: this broker doesn't allow it.")
        elif all(result.kept is None for result in results.values()):
            sentences.append(f"{name}: the queue was gone, along with all its messages.")
        else:
            sentences.append(f"{name}: {listed(parts)} messages survived.")
    return " ".join(sentences)


def _predictions(matrix: SurvivalMatrix, predicted: Mapping[tuple[str, str], str]) -> str:
    """Return how many predictions were right, if there are any."""
    known = [cell for cell in predicted if cell in matrix]
    right = sum(predicted[cell] == matrix[cell].outcome for cell in known)
    return f" You got {right} of {plural(len(known), 'prediction')} right." if known else ""
