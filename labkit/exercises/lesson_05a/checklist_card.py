"""Show the checklist, as plain text and as HTML."""

import textwrap
from collections.abc import Iterable

from labkit.base.words import plain
from labkit.exercises.lesson_05a.checklist import ItemResult, Tick
from labkit.exercises.shared.exercise import code_block
from labkit.lesson.cards import Passage, with_code

# By number: the notebook's file, and what to revisit there
LESSONS = {
    "00": ("00_start_here.ipynb", "lesson 00 (producers and workers)"),
    "02": ("02_lost_messages.ipynb", "lesson 02 (lost messages)"),
    "03": ("03_manual_acknowledgement.ipynb", "lesson 03 (manual acknowledgement)"),
    "03b": ("03b_nack_reject_and_requeue.ipynb", "lesson 03b (nack, reject and requeue)"),
    "04": ("04_durability.ipynb", "lesson 04 (durability)"),
    "05": ("05_fair_dispatch.ipynb", "lesson 05 (fair dispatch)"),
    "05a": ("", "the specification in this lesson (05a)"),
}
# Lesson 03b is optional, so this lesson has the essentials.
ON_FAILURES = "“Answer a failure” above, or "
VERDICTS = {Tick.PASSED: "yes.", Tick.FAILED: "no.", Tick.NOT_CHECKED: "not checked."}
COLORS = {Tick.PASSED: "#009E73", Tick.FAILED: "#D55E00", Tick.NOT_CHECKED: "#8A8A8A"}


def checklist_passage(results: Iterable[ItemResult]) -> Passage:
    """Return a row for each item: its tick and title, its evidence, and for a failure the lesson to revisit."""
    rows = [_row(result) for result in results]
    return Passage("\n".join(row.text for row in rows), "".join(row.markup for row in rows))


def _row(result: ItemResult) -> Passage:
    evidence = plain(f"{VERDICTS[result.tick]} {result.evidence}".strip())
    text = f"{result.tick.value} {result.title}: {evidence}"
    markup = f'<b>{with_code(result.title)}:</b> <span style="font-size:.9em">{with_code(evidence)}</span>'
    if result.output:
        output = plain(result.output)
        text += f"\n{textwrap.indent(output, '    ')}"
        markup += code_block(output)
    if result.lesson:
        advice = _advice(result.lesson)
        text += f"\n  {advice.text}"
        markup += f'<div style="font-size:.9em">{advice.markup}</div>'
    symbol = f'<b style="color:{COLORS[result.tick]}; flex:0 0 1.4em">{result.tick.value}</b>'
    return Passage(
        text,
        f'<div style="display:flex; margin:.3em 0">{symbol}<div style="min-width:0">{markup}</div></div>',
    )


def _advice(lesson: str) -> Passage:
    file, label = LESSONS[lesson]
    opening = f"Revisit {ON_FAILURES}" if lesson == "03b" else "Revisit "
    link = f'<a href="{file}">{label}</a>' if file else label
    return Passage(f"{opening}{label}.", f"{opening}{link}.")
