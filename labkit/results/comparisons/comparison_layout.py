"""Lay out a comparison's verdict and table, on one screen or in full, as plain text or as HTML."""

import textwrap
from collections.abc import Sequence

from labkit.base.markup import fragment, render
from labkit.base.words import called
from labkit.results.comparisons import comparison_table
from labkit.results.comparisons.comparison_summary import key_rows
from labkit.results.comparisons.comparison_table import Row
from labkit.results.phrases import MAX_NAME_LENGTH, one_line
from labkit.results.ranking.verdict import Verdict
from labkit.results.table_text import html_table, text_table
from labkit.results.verdict_wording import verdict_text
from labkit.results.verdict_wording.circumstances import label_caveats

WIDTH = 80  # characters of a terminal
MAX_LINES = 30  # of a summary
MAX_STRATEGIES = 6  # that fit in so many lines
MIN_TEXT_WIDTH = 20  # characters of the verdict in a line
NAME_WIDTH = 13  # characters of a name above a column; four strategies then fit a terminal
ROW_NAME_WIDTHS = (44, 34, 28, 22, 16)  # characters of a name at the start of a row, from best to worst
HEADING_WIDTH = 14  # characters of a measure's name above a column
FULL_TABLE_HINT = "Print comparison.table() to see every measure."
_HTML = """\
<div style="overflow-x:auto; font-size:1.05em">
{% if not text_first %}{{ key_table }}{% endif %}
<div style="margin:.3em 0; font-size:1.3em; line-height:1.35">{{ text }}</div>
{% if text_first %}{{ key_table }}{% endif %}
<details><summary style="cursor:pointer; opacity:.8">The full table, and what its rows mean</summary>{{ full_table }}
{%- for note in notes %}<p>{{ note }}</p>{% endfor %}
{% for row in rows if row.meaning %}<div><b>{{ row.heading }}</b>: {{ row.meaning }}</div>{% endfor %}
</details></div>"""


def summary(verdict: Verdict, width: int = WIDTH, hint: str = FULL_TABLE_HINT) -> str:
    """Return the verdict, the rows that decide or differ, and a ``hint`` at how to get the full table.

    At the default width, up to six strategies take at most 30 lines, unless long names or warnings need more room.
    """
    paragraphs = _paragraphs(verdict, width)
    ending = textwrap.fill(hint, max(width, MIN_TEXT_WIDTH))
    room = MAX_LINES - len("\n\n".join([*_paragraphs(verdict, max(width, WIDTH)), hint]).splitlines())
    room += 2 * max(0, len(verdict.results) - MAX_STRATEGIES)
    table = _summary_table(verdict, width, room)
    return "\n\n".join([*paragraphs, f"{table}\n{ending}"]) if table else paragraphs[0]


def full_text(verdict: Verdict, width: int = WIDTH) -> str:
    """Return the verdict, every row of the table, and the notes on how the comparison ran."""
    tables = _side_by_side(verdict, comparison_table.rows(verdict), width)
    notes = _wrapped(" ".join(verdict_text.notes(verdict)), width)
    return "\n\n".join(filter(None, [*_paragraphs(verdict, width), *tables, notes]))


def as_html(verdict: Verdict) -> str:
    """Return the summary for a notebook, with the full table, its notes and its meanings folded away."""
    rows = comparison_table.rows(verdict)
    return render(
        _HTML,
        text=verdict_text.text(verdict),
        text_first=label_caveats(verdict.results),
        key_table=_html_table(verdict, _in_table_order(rows, key_rows(verdict))),
        full_table=_html_table(verdict, rows),
        notes=verdict_text.notes(verdict),
        rows=rows,
    )


def _paragraphs(verdict: Verdict, width: int) -> list[str]:
    paragraphs = [f"{verdict_text.headline(verdict)}.", verdict_text.details(verdict)]
    return [_wrapped(paragraph, width) for paragraph in paragraphs if paragraph]


def _wrapped(text: str, width: int) -> str:
    return textwrap.fill(text, max(width, MIN_TEXT_WIDTH), break_on_hyphens=False)


def _summary_table(verdict: Verdict, width: int, room: int) -> str:
    """Return one table of as many key rows as fit in ``room`` lines. Many strategies get a line each."""
    if not verdict.results:
        return ""
    all_rows = comparison_table.rows(verdict)
    important = key_rows(verdict)
    table = ""
    for count in range(len(important), 0, -1):
        rows = _in_table_order(all_rows, important[:count])
        blocks = _side_by_side(verdict, rows, width)
        table = "\n\n".join(blocks)
        # Only a terminal of the usual width can be promised one screen.
        if width < WIDTH:
            break
        candidates = blocks if len(blocks) == 1 else []
        candidates += [_line_per_strategy(verdict, rows, name_width) for name_width in ROW_NAME_WIDTHS]
        narrow = [candidate for candidate in candidates if _width(candidate) <= width]
        for candidate in narrow:
            if len(candidate.splitlines()) <= room:
                return candidate
    return table


def _in_table_order(all_rows: Sequence[Row], chosen: Sequence[Row]) -> list[Row]:
    return [row for row in all_rows if row in chosen]


def _side_by_side(verdict: Verdict, rows: Sequence[Row], width: int) -> list[str]:
    """Return tables with a column per strategy. Strategies that don't fit continue in the next table."""
    heads = [_corner(verdict), *(row.heading for row in rows)]
    tables: list[str] = []
    columns: list[list[str]] = []  # of the last table
    for position, result in enumerate(verdict.results):
        columns.append([_folded(result.name, NAME_WIDTH), *(row.texts[position] for row in rows)])
        table = _table([heads, *columns])
        if len(columns) > 1 and _width(table) > width:
            columns = columns[-1:]
            tables.append(_table([heads, *columns]))
        else:
            tables[-1:] = [table]
    return tables


def _line_per_strategy(verdict: Verdict, rows: Sequence[Row], name_width: int) -> str:
    names = [
        _folded(called(one_line(result.name), MAX_NAME_LENGTH), name_width) for result in verdict.results
    ]
    columns = [[_folded(row.heading, HEADING_WIDTH), *row.texts] for row in rows]
    return _table([[_folded(_corner(verdict), name_width), *names], *columns])


def _folded(name: str, width: int) -> str:
    return "\n".join(textwrap.wrap(one_line(name), width, break_on_hyphens=False))


def _width(table: str) -> int:
    return max(map(len, table.splitlines()))


def _table(columns: list[list[str]]) -> str:
    """Return the table as text, the first row as its head."""
    heads, *rows = zip(*columns, strict=True)
    return text_table(rows, heads, left=1)


def _html_table(verdict: Verdict, rows: Sequence[Row]) -> str:
    cells = [[fragment("<b>{{ row.heading }}</b>", row=row), *row.texts] for row in rows]
    heads = [_corner(verdict), *(result.name for result in verdict.results)]
    cell = "padding:.2em .6em; vertical-align:bottom; white-space:nowrap; text-align:"
    return html_table(
        cells, heads, css="font-size:1em; margin:.3em 0", cell_css=(f"{cell}left", f"{cell}right")
    )


def _corner(verdict: Verdict) -> str:
    is_simulated = any(result.facts.conditions.simulated for result in verdict.results)
    return "Strategy (simulated)" if is_simulated else "Strategy"
