"""Put the histories of tasks under a picture of their run: a click on a task opens its history.

It is plain HTML, so it works without a kernel, in an exported page, and with the keyboard (Tab, then Enter).
"""

import html
from collections.abc import Iterator, Mapping, Sequence

from labkit.ledger import Ledger
from labkit.results.one_run.task_history import STYLE, task_histories
from labkit.results.run_facts.scaling import Scaling

MOST_TASKS = 60  # of a picture; more of them are too small to click on, and the page grows large
Spot = tuple[float, float, float, float]  # left, top, width and height, in percent of the picture's width

# The picture's frame must have the class lk-clickable. Positions count from its left and top, in cqw: what stands
# below the picture does not move them.
_RULES = """
.lk-clickable {position:relative; container-type:inline-size}
.lk-task-histories {display:flex; flex-wrap:wrap; align-items:center; margin:.2em 0 .2em 22px; font-size:14px}
.lk-task-histories > span {margin-right:.5em}
.lk-task-histories details[open] {flex:1 0 100%; margin:.5em 0}
.lk-task-histories summary {cursor:pointer; list-style:none}
.lk-task-histories summary::-webkit-details-marker {display:none}
.lk-task-histories summary b {display:inline-block; min-width:1.6em; padding:0 .3em; margin:.1em; text-align:center;
  border:1px solid; border-radius:3px}
.lk-task-histories summary i {position:absolute; border-radius:2px}
.lk-task-histories summary i ~ b {display:none}
.lk-task-histories summary:hover i {outline:2px solid}
.lk-task-histories details[open] i, .lk-task-histories details[open] summary b {outline:3px solid}
.lk-task-histories summary:focus-visible {outline:none}
.lk-task-histories summary:focus-visible i, .lk-task-histories summary:focus-visible b {outline:4px solid #0072b2}
"""


def task_popups(
    pictured: Sequence[tuple[Ledger, Mapping[str, Sequence[Spot]]]],
    scalings: Mapping[Ledger, Scaling | None] | None = None,
) -> str:
    """Return the HTML to put below a picture of ledgers; "" for no tasks, or more than ``MOST_TASKS``.

    ``pictured``: each ledger, with the places of its tasks in the picture by their ids. A task without a place gets a
    button. ``scalings`` has the record of each ledger's scaler, with the ledger's times.
    """
    if not 0 < sum(len(ledger.task_ids()) for ledger, _ in pictured) <= MOST_TASKS:
        return ""
    scalings = scalings or {}
    found = " ".join(
        each for ledger, spots in pictured for each in _popups(ledger, spots, scalings.get(ledger))
    )
    return (
        f'<div class="lk-task-histories"><style>{_RULES}{STYLE}</style>'
        f"<span>Click a task to see its history.</span> {found}</div>"
    )


def _popups(ledger: Ledger, spots: Mapping[str, Sequence[Spot]], scaling: Scaling | None) -> Iterator[str]:
    """Yield the HTML of every task's history, folded."""
    for task_id, history in task_histories(ledger, ledger.task_ids(), scaling).items():
        label = html.escape(ledger.label(task_id))
        places = "".join(
            f'<i style="left:{x:.2f}cqw;top:{y:.2f}cqw;width:{width:.2f}cqw;height:{height:.2f}cqw"></i>'
            for x, y, width, height in spots.get(task_id, ())
        )
        head = f'<summary title="Task {label}" aria-label="Task {label}">{places}<b>{label}</b></summary>'
        # In a notebook that is not trusted only this much of the style is left.
        yield f'<details style="display:inline-block">{head}{history.markup()}</details>'
