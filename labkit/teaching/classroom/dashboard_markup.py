"""Make the HTML of the views of the teacher's page: how to join, a question with its answers, the class's progress."""

from collections import Counter
from html import escape
from pathlib import Path

from labkit.base.package_files import read_text
from labkit.base.words import plural
from labkit.teaching.classroom.vote_count import Poll, Tally, has_state

MAX_BARS = 8  # for typed answers; the rest are only counted
MAX_EXERCISES = 8  # rows that fit on a projector; the export has all of them
COLUMNS = {"right": "Solved", "wrong": "Not solved yet", "not attempted": "Not attempted"}  # by mark
ANSWERS_STYLE = read_text(Path(__file__).with_name("answers.css"))


def invitation(address: str, fingerprint: str) -> str:
    """Return how to join the class. Login codes are passwords, so there are none on it."""
    html = f'<h1>Join the class</h1><p class="address">{escape(address)}</p><p>Enter the code from your login slip.</p>'
    if fingerprint:
        html += (
            '<p class="note">Your browser will warn you about the certificate.'
            f" Check that its SHA-256 fingerprint is<br><code>{escape(fingerprint)}</code></p>"
        )
    return html


def question(tally: Tally, poll: Poll | None, *, shown: bool) -> str:
    """Return a question and how many have answered; with ``shown`` also the answers, and the outcome once revealed."""
    if poll is None:
        return "<h1>No questions yet</h1><p>A question appears here when a learner reaches a prediction.</p>"
    if shown:
        body = answers(poll)
    elif poll.cells:
        body = _table(poll, shown=False)
    else:
        body = "<ul>" + "".join(f"<li>{escape(option)}</li>" for option in poll.options) + "</ul>"
    answered = f"{len(poll.answers)} of {len(tally.audience(poll))} answered"
    closed = " · voting is closed" if poll.closed else ""
    return f'<h1>{escape(poll.text)}</h1>{body}<p class="answered">{answered}{closed}</p>'


def answers(poll: Poll) -> str:
    """Return the answers as bars or as a table, and the outcome once revealed. ``ANSWERS_STYLE`` is their CSS."""
    if poll.closed and not poll.cells:
        return f"{counts(poll)}<p>What happened: <b>{escape(poll.outcome)}</b></p>"
    return counts(poll)


def counts(poll: Poll) -> str:
    """Return only the bars or the table, in which a check mark shows the outcome once it's revealed."""
    return _table(poll, shown=True) if poll.cells else _histogram(poll)


def _table(poll: Poll, *, shown: bool) -> str:
    """Return a row for each cell of a question's table; with ``shown``, also how many learners chose each state."""
    rows = ""
    for cell in poll.cells:
        rows += f"<tr><th>{escape(cell)}</th>"
        for state in poll.states:
            if not shown:
                rows += "<td></td>"
            elif poll.closed and has_state(poll.outcome, cell, state):
                rows += f'<td class="right">✔ {poll.count_in_cell(cell, state)}</td>'
            else:
                rows += f"<td>{poll.count_in_cell(cell, state)}</td>"
        rows += "</tr>"
    head = "".join(f"<th>{escape(state)}</th>" for state in ("", *poll.states))
    note = '<p class="note">✔ marks what happened.</p>' if shown and poll.closed else ""
    return f"<table><thead><tr>{head}</tr></thead><tbody>{rows}</tbody></table>{note}"


def _histogram(poll: Poll) -> str:
    rows = ""
    without_bar = 0
    for position, (answer, count) in enumerate(poll.counts.items()):
        is_outcome = poll.closed and answer == poll.outcome
        if position >= MAX_BARS and answer not in poll.options and not is_outcome:
            without_bar += count
            continue
        label = f"✔ {answer}" if is_outcome else answer
        style = "bar right" if is_outcome else "bar"
        share = count / max(1, len(poll.answers))
        rows += f'<span>{escape(label)}</span><b>{count}</b><span class="{style}" style="width:{share:.1%}"></span>'
    html = f'<div class="histogram">{rows}</div>'
    if without_bar:
        html += f'<p class="note">{plural(without_bar, "learner")} answered something else.</p>'
    return html


def progress(tally: Tally) -> str:
    """Return how many learners are in each lesson, and the results of the latest exercises, without names."""
    lessons = sorted(Counter(tally.lessons.values()).items())
    where = " · ".join(f"{lesson_name(lesson)}: {plural(count, 'learner')}" for lesson, count in lessons)
    if not lessons and not tally.exercises:
        where = "Nobody has opened a lesson yet."
    html = f"<h1>Progress</h1><p>{escape(where)}</p>"
    rows = ""
    # Sorted, so that the rows don't change places with every result.
    for lesson, title in sorted(list(tally.exercises)[-MAX_EXERCISES:]):
        counts = Counter(tally.exercises[lesson, title].values())
        numbers = "".join(f"<td>{counts[mark]}</td>" for mark in COLUMNS)
        rows += f"<tr><th>{escape(lesson_name(lesson))}: {escape(title)}</th>{numbers}</tr>"
    if rows:
        head = "".join(f"<th>{column}</th>" for column in ("Exercise", *COLUMNS.values()))
        html += f"<table><thead><tr>{head}</tr></thead><tbody>{rows}</tbody></table>"
    return html


def lesson_name(notebook: str) -> str:
    """Return "Lesson 01" for "01_round_robin", and the name itself for a notebook without a number."""
    if notebook[:1].isdigit():
        return f"Lesson {notebook.partition('_')[0]}"
    return notebook or "Elsewhere"
