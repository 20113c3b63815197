"""Render rows as a table: as text for a terminal, or as HTML for a notebook."""

import io
import itertools
from collections.abc import Iterable, Sequence

lazy from markupsafe import Markup
lazy from rich.console import Console
lazy from rich.rule import Rule
lazy from rich.table import Table
lazy from rich.text import Text

from labkit.base.markup import fragment

COLUMN_GAP = 2  # spaces
HEADING_MARGIN = 2  # characters by which a column is at least wider than its heading
UNLIMITED_WIDTH = 1_000_000  # characters, so that no cell is wrapped or cut off
_HTML_TABLE = """\
{% macro cells(row, first_tag, other_tag) %}
  {% for content in row %}
    {% set tag = first_tag if loop.first else other_tag %}
    {% set style = cell_css[loop.index0] | default(cell_css[-1]) -%}
    <{{ tag }}{{ {"style": style or none} | xmlattr }}>{{ content }}</{{ tag }}>
  {%- endfor %}
{% endmacro %}
<table style="{{ css }}">
{%- if heads %}<thead><tr>{{ cells(heads, "th", "th") }}</tr></thead>{% endif %}<tbody>
{%- for row in rows %}<tr style="background:transparent">{{ cells(row, first_tag, "td") }}</tr>{% endfor -%}
</tbody></table>"""


def text_table(
    rows: Iterable[Sequence[object]], heads: Sequence[str] = (), *, left: int | None = None, rule: bool = True
) -> str:
    """Return the rows as text, with a ``rule`` of dashes below the headings, if there are any.

    The first ``left`` columns are aligned left and the others right. By default, all are aligned left.
    """
    lines = [
        [Text(str(cell).strip().expandtabs()) for cell in row] for row in ([heads, *rows] if heads else rows)
    ]
    table = Table.grid(padding=(0, COLUMN_GAP))
    for position, column in enumerate(itertools.zip_longest(*lines, fillvalue=Text())):
        widths = [max(line.cell_len for line in cell.split(allow_blank=True)) for cell in column]
        if heads:
            widths[0] += HEADING_MARGIN
        table.add_column(justify="left" if left is None or position < left else "right", width=max(widths))
    for number, line in enumerate(lines):
        table.add_row(*line)
        if number == 0 and heads and rule:
            table.add_row(*[Rule(characters="-")] * len(heads))
    output = io.StringIO()
    Console(file=output, width=UNLIMITED_WIDTH, force_terminal=False, force_jupyter=False).print(table)
    return "\n".join(line.rstrip() for line in output.getvalue().removesuffix("\n").split("\n"))


def html_table(
    rows: Iterable[Sequence[object]],
    heads: Sequence[object] = (),
    *,
    css: str = "",
    cell_css: Sequence[str] = ("",),
    row_heads: bool = False,
) -> Markup:
    """Return the rows as a ``fragment`` of HTML. Cells and headings are escaped, unless they're fragments too.

    ``cell_css`` has the style of each column; the last one is for all further columns. With ``row_heads``, the first
    cell of each row is its heading.
    """
    first_tag = "th" if row_heads else "td"
    return fragment(_HTML_TABLE, rows=rows, heads=heads, css=css, cell_css=cell_css, first_tag=first_tag)
