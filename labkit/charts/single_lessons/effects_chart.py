"""``effects``: show how often each effect of each job exists; once is right."""

from collections.abc import Mapping, Sequence
from typing import Any

from labkit.base import checks
from labkit.base.words import listed, plural
from labkit.charts.drawing.chart import WIDTH, Chart, Style
from labkit.charts.drawing.colours import DONE, PAPER, TROUBLE, ink_on
from labkit.charts.drawing.look import own_style
from labkit.charts.drawing.text_metrics import width_of

ONCE = Style("once", DONE)
REPEATED = Style("more than once", PAPER, "//", TROUBLE)
MISSING = Style("missing", TROUBLE, "xx")
ROW_HEIGHT = 0.5  # inches
MOST_JOBS = 30


@own_style()
def effects(counts: Mapping[str, Mapping[str, int]], jobs: Sequence[str]) -> Chart:
    """Draw a grid that shows whether each side effect of each job happened once, more than once or not at all.

    Args:
        counts: For each kind of effect, how often it happened per job, as in ``{"email": {"1": 1, "2": 2}}``. Name
            each kind in the singular.
        jobs: All jobs, including those that had no effects.

    Raises:
        UsageError: If there are no effects, no jobs or more than 30 jobs.
    """
    jobs = [str(job) for job in jobs]
    if not counts or not 0 < len(jobs) <= MOST_JOBS:
        raise checks.refused("jobs", jobs, f"Pass at least one kind of effect and 1 to {MOST_JOBS} jobs.")
    rows = {kind: [by_job.get(job, 0) for job in jobs] for kind, by_job in counts.items()}
    chart = Chart(_title(rows), _sentence(rows, jobs))
    (panel,) = chart.panels()
    room = WIDTH - 0.5 - max(width_of(f"{kind}s", bold=True) for kind in rows)
    heads = jobs if max(map(width_of, jobs)) < room / len(jobs) else [""] * len(jobs)
    panel.cells([f"{kind}s" for kind in rows], heads, centred=True)
    used = set()
    for row, each in enumerate(rows.values()):
        for column, count in enumerate(each):
            style = (MISSING, ONCE)[count] if count < 2 else REPEATED
            used.add(style)
            panel.barh(row, 0.94, 0.88, column + 0.03, **style.patch_style())
            if style is not ONCE:
                ground = {"facecolor": style.colour, "edgecolor": "none", "pad": 4}  # instead of the hatching
                look: dict[str, Any] = {"ha": "center", "weight": "bold", "bbox": ground}
                panel.write(column + 0.5, row, str(count), color=ink_on(style.colour), **look)
    chart.key([style for style in (ONCE, REPEATED, MISSING) if style in used])
    return chart.arrange(ROW_HEIGHT * len(rows))


def _title(counts: Mapping[str, Sequence[int]]) -> str:
    missing = {kind: row.count(0) for kind, row in counts.items() if 0 in row}
    duplicates = {
        kind: sum(count - 1 for count in row if count) for kind, row in counts.items() if max(row) > 1
    }
    clauses = []
    if missing:
        subject = listed([plural(number, kind) for kind, number in missing.items()])
        clauses.append(f"{subject} {'is' if sum(missing.values()) == 1 else 'are'} missing")
    if duplicates:
        subject = listed([plural(number, f"duplicate {kind}") for kind, number in duplicates.items()])
        clauses.append(f"there {'is' if sum(duplicates.values()) == 1 else 'are'} {subject}")
    title = ", and ".join(clauses) or "nothing is missing or duplicated"
    return title[0].upper() + title[1:]


def _sentence(counts: Mapping[str, Sequence[int]], jobs: Sequence[str]) -> str:
    """Return a sentence for each kind of effect, naming the jobs that don't have exactly one."""
    sentences = []
    for kind, row in counts.items():
        clauses = []
        for count in sorted(set(row) - {1}):
            names = [job for job, job_count in zip(jobs, row, strict=True) if job_count == count]
            amount = plural(count, kind) if count else f"no {kind}"
            if len(names) == 1:
                clauses.append(f"job {names[0]} has {amount}")
            else:
                clauses.append(f"jobs {listed(names)} {'each have' if count else 'have'} {amount}")
        if not clauses:
            clauses.append(f"every job has exactly one {kind}")
        elif 1 in row:
            clauses.append("every other job has one")
        text = "; ".join(clauses)
        sentences.append(f"{text[0].upper()}{text[1:]}.")
    return " ".join(sentences)
