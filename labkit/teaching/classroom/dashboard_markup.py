"""Make the HTML of the views of the teacher's page: how to join, a question with its answers, the class's progress."""

from collections import Counter
from pathlib import Path

from labkit.base.markup import fragment, render
from labkit.base.package_files import read_text
from labkit.base.words import plural
from labkit.results.table_text import html_table
from labkit.teaching.classroom.vote_count import Poll, Tally, has_state

MAX_BARS = 8  # for typed answers; the rest are only counted
MAX_EXERCISES = 8  # rows that fit on a projector; the export has all of them
COLUMNS = {"right": "Solved", "wrong": "Not solved yet", "not attempted": "Not attempted"}  # by mark
ANSWERS_STYLE = read_text(Path(__file__).with_name("answers.css"))

_INVITATION = """\
<h1>Join the class</h1><p class="address">{{ address }}</p><p>Enter the code from your login slip.</p>
{% if fingerprint %}
<p class="note">Your browser will warn you about the certificate. \
Check that its SHA-256 fingerprint is<br><code>{{ fingerprint }}</code></p>
{% endif %}"""
_QUESTION = """\
<h1>{{ poll.text }}</h1>{{ body | safe }}
<p class="answered">{{ poll.answers | length }} of {{ audience | length }} answered
{%- if poll.closed %} · voting is closed{% endif %}</p>"""
_HISTOGRAM = """\
<div class="histogram">
{% for answer, count, is_outcome, share in bars %}
<span>{% if is_outcome %}✔ {% endif %}{{ answer }}</span><b>{{ count }}</b>
<span class="bar{% if is_outcome %} right{% endif %}" style="width:{{ share }}"></span>
{% endfor %}
</div>{% if others %}<p class="note">{{ plural(others, "learner") }} answered something else.</p>{% endif %}"""


def invitation(address: str, fingerprint: str) -> str:
    """Return how to join the class. Login codes are passwords, so there are none on it."""
    return render(_INVITATION, address=address, fingerprint=fingerprint)


def question(tally: Tally, poll: Poll | None, *, shown: bool) -> str:
    """Return a question and how many have answered; with ``shown`` also the answers, and the outcome once revealed."""
    if poll is None:
        return "<h1>No questions yet</h1><p>A question appears here when a learner reaches a prediction.</p>"
    if shown:
        body = answers(poll)
    elif poll.cells:
        body = _table(poll, shown=False)
    else:
        body = render("<ul>{% for option in poll.options %}<li>{{ option }}</li>{% endfor %}</ul>", poll=poll)
    return render(_QUESTION, poll=poll, body=body, audience=tally.audience(poll))


def answers(poll: Poll) -> str:
    """Return the answers as bars or as a table, and the outcome once revealed. ``ANSWERS_STYLE`` is their CSS."""
    if poll.closed and not poll.cells:
        return counts(poll) + render("<p>What happened: <b>{{ poll.outcome }}</b></p>", poll=poll)
    return counts(poll)


def counts(poll: Poll) -> str:
    """Return only the bars or the table, in which a check mark shows the outcome once it's revealed."""
    return _table(poll, shown=True) if poll.cells else _histogram(poll)


def _table(poll: Poll, *, shown: bool) -> str:
    """Return a row for each cell of a question's table; with ``shown``, also how many learners chose each state."""
    rows = [
        [cell, *(_count(poll, cell, state) if shown else "" for state in poll.states)] for cell in poll.cells
    ]
    table = html_table(rows, ["", *poll.states], row_heads=True)
    note = '<p class="note">✔ marks what happened.</p>' if shown and poll.closed else ""
    return f"{table}{note}"


def _count(poll: Poll, cell: str, state: str) -> str:
    count = poll.count_in_cell(cell, state)
    if poll.closed and has_state(poll.outcome, cell, state):
        return fragment('<span class="right">✔ {{ count }}</span>', count=count)
    return str(count)


def _histogram(poll: Poll) -> str:
    bars = []
    without_bar = 0
    for position, (answer, count) in enumerate(poll.counts.items()):
        is_outcome = poll.closed and answer == poll.outcome
        if position >= MAX_BARS and answer not in poll.options and not is_outcome:
            without_bar += count
        else:
            bars.append((answer, count, is_outcome, f"{count / max(1, len(poll.answers)):.1%}"))
    return render(_HISTOGRAM, bars=bars, others=without_bar, plural=plural)


def progress(tally: Tally) -> str:
    """Return how many learners are in each lesson, and the results of the latest exercises, without names."""
    lessons = sorted(Counter(tally.lessons.values()).items())
    where = " · ".join(f"{lesson_name(lesson)}: {plural(count, 'learner')}" for lesson, count in lessons)
    if not lessons and not tally.exercises:
        where = "Nobody has opened a lesson yet."
    rows = []
    # Sorted, so that the rows don't change places with every result.
    for lesson, title in sorted(list(tally.exercises)[-MAX_EXERCISES:]):
        counts = Counter(tally.exercises[lesson, title].values())
        rows.append([f"{lesson_name(lesson)}: {title}", *(counts[mark] for mark in COLUMNS)])
    table = html_table(rows, ["Exercise", *COLUMNS.values()], row_heads=True) if rows else ""
    return render("<h1>Progress</h1><p>{{ where }}</p>{{ table }}", where=where, table=table)


def lesson_name(notebook: str) -> str:
    """Return "Lesson 01" for "01_round_robin", and the name itself for a notebook without a number."""
    if notebook[:1].isdigit():
        return f"Lesson {notebook.partition('_')[0]}"
    return notebook or "Elsewhere"
