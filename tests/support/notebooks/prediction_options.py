"""Compare the outcomes in a lesson that has run with the options that its predictions offered."""

import itertools
import re

from labkit.base.machine_load import TOO_BUSY
from labkit.lesson.changes import PAUSED
from support.runner import undecided

ASKED = "Predict: "
# By lesson and outcome cell: the results between two options, which depend on the speed of the computer or on the
# broker. No pattern may match the usual outcome, or the test would miss a reworded option.
BETWEEN_OPTIONS = {
    ("01", "rare-outcome"): r"\d+\.\d times as fast",
    ("02", "deploy-outcome"): r"tasks? ([5-9]|10)\b.*",
    ("03", "silent-claims"): r"after \d\.\d seconds",
    ("03b", "patience-claims"): r"not tested: .*",
    ("05", "prefetch-outcome"): r"\d+\.\d seconds",
    ("05", "third-outcome"): r"\d+ of the \d+ that were left",
    ("07", "frames-outcome"): r"[\d,]+\.\d\d times as fast",
    ("09", "outcome-alone"): r"every order was confirmed before .*",
    ("12", "reuse-outcome"): r"\d\.\d times as fast",
    ("12", "type-outcome"): r"too close to call: .*",
    ("13", "reveal-wait"): r"\d\.\d times as long",
    ("lecture", "round-robin-outcome"): r"\d+\.\d seconds",
    ("lecture", "fair-outcome"): r"\d+\.\d seconds",
}
# The lab can't measure this on a broker that it didn't start.
MAY_STAY_OPEN = "fsync"


def mismatches(number, notebook):
    """Return a description of each outcome that its prediction didn't offer, and of each missing outcome."""
    offered = {}
    revealed = set()
    problems = []
    for cell in notebook.cells:
        texts = [output.get("data", {}).get("text/plain", "") for output in cell.get("outputs", ())]
        for text in texts:
            question, *lines = text.split("\n")
            if question.startswith(ASKED) and lines:
                offered[question.removeprefix(ASKED)] = _possible_lines(lines)
            elif question.startswith(PAUSED):  # the machine stalled, so the runner repeats this section
                undecided.note_cell(cell.id)
                revealed.update(list(offered)[-1:])
            elif question in offered:
                revealed.add(question)
                if TOO_BUSY not in "".join(texts):
                    problems += _unexpected(number, cell.id, lines, offered[question])
    unanswered = [question for question in offered.keys() - revealed if MAY_STAY_OPEN not in question]
    return problems + [f"no outcome for {question!r}" for question in unanswered]


def _possible_lines(choices):
    """Return the lines that an outcome card may have, given the lines below a question."""
    if choices[0].startswith("  - "):
        return {f"What happened: {choice.removeprefix('  - ')}" for choice in choices}
    rows, columns, options = re.fullmatch(r"  (.+)  ×  (.+): (.+)", choices[0]).groups()
    # A dash stands for a kind of queue that this broker refuses.
    cells = itertools.product(rows.split(" | "), columns.split(" | "), [*options.split(" or "), "–"])
    return {f"{row}, {column}: {option}" for row, column, option in cells}


def _unexpected(number, cell_id, lines, possible):
    outcomes = [line.strip() for line in lines if line.startswith("  ")]
    assert outcomes, f"{cell_id} shows no outcome"
    if between := BETWEEN_OPTIONS.get((number, cell_id)):
        outcomes = [line for line in outcomes if not re.fullmatch(f"What happened: {between}", line)]
    return [f"{cell_id}: {line!r} is not in {sorted(possible)}" for line in outcomes if line not in possible]
