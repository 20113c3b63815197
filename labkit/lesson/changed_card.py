"""Show the card that tells the learner what happened in their own version of an experiment."""

import html
from collections.abc import Sequence

from labkit.base.notebook import show
from labkit.base.words import listed
from labkit.lesson.cards import ANNOUNCED, Passage, bullets, card, paragraph
from labkit.results.comparisons.comparison import Comparison
from labkit.results.one_run.run import Run

TITLE = "What happened in your experiment"


def explanations(runs: Sequence[Run | Comparison]) -> list[Passage]:
    """Return each run's explanation or each comparison's verdict, oldest first, and named if there are several.

    Runs that share a name, such as their lab's, are numbered instead.
    """
    names = [run.name for run in runs if isinstance(run, Run)]
    passages = []
    for number, run in enumerate(sorted(runs, key=_start_time), start=1):
        if isinstance(run, Comparison):
            passages.append(paragraph(run.text, label=run.title if len(runs) > 1 else ""))
            continue
        explanation = run.explain()
        first, *others = explanation.sentences
        label = run.name if len(runs) > 1 else ""
        if names.count(run.name) > 1:
            label = f"Run {number}"
        markup = paragraph(first, label).markup + bullets(others).markup
        passages.append(Passage(paragraph(explanation, label).text, markup))
    return passages


def _start_time(run: Run | Comparison) -> float:
    if isinstance(run, Comparison):
        return min(map(_start_time, run.runs), default=0.0)
    return run.ledger.started_at


def show_changed(changes: Sequence[str], passages: Sequence[Passage], below: str = "") -> None:
    """Show these passages with a note on what the learner changed, if anything, and then the HTML ``below``."""
    title = TITLE if changes else "What happened"
    content = "".join(passage.markup for passage in passages)
    lines = [title, *(passage.text for passage in passages)]
    if changes:
        note = f"You {listed(changes)}, so this result comes from your own version."
        content += f'<div style="opacity:.75; font-size:.85em">{html.escape(note)}</div>'
        lines.append(note)
    show("\n".join(lines), card("neutral", title, content) + below, ANNOUNCED)
