"""Turn the blocks of a report into lines of text, or into HTML."""

import textwrap
from collections.abc import Iterable

from labkit.base.markup import fragment, render
from labkit.base.words import called, plain
from labkit.results.table_text import html_table
from labkit.tools.diagnosis.output.summary import Block, Heading, Table
from labkit.tools.diagnosis.symptoms.findings import QueueFinding

MIN_NAME_LENGTH = 12  # characters
INDENT = " " * 5
COLUMN_GAP = 2  # spaces, or one if the table is too wide
_FINDING_HTML = """\
{% if finding.is_over %}
<p style="opacity:.8">{{ finding.sentence }}</p>
{% else %}
<div style="border-left:4px solid {{ '#d55e00' if finding.warning else '#888' }}; padding-left:.8em; margin:1em 0">
<b>{{ "Warning" if finding.warning else "Inconclusive" }}: {{ finding.sentence }}</b><br>
{{ finding.evidence }} {{ causes_heading }}
<ol style="margin:.3em 0">
{% for cause in finding.causes %}
<li>{{ cause.summary }}<br><i>Check:</i> {{ cause.check }}<br><i>Fix:</i> {{ cause.fix }}</li>
{% endfor %}
</ol><i>Lesson:</i> {{ lesson }}</div>
{% endif %}"""


def lesson(finding: QueueFinding) -> str:
    """Return the number and the topic of the lesson that explains a finding, as in "05 (fair dispatch)"."""
    number, _, topic = finding.lesson.removesuffix(".ipynb").partition("_")
    return f"{number} ({topic.replace('_', ' ')})"


def text_lines(blocks: Iterable[Block], width: int, *, brief: bool = False) -> list[str]:
    """Return the blocks as lines of at most ``width`` characters. If ``brief``, findings have only their titles."""
    lines: list[str] = []
    previous: Block | None = None
    for block in blocks:
        follows_closely = isinstance(previous, Heading) or (
            isinstance(block, str) and not isinstance(previous, QueueFinding)
        )
        is_listed = (
            isinstance(block, QueueFinding)
            and isinstance(previous, QueueFinding)
            and (brief or previous.is_over)
        )
        if lines and not follows_closely and not is_listed:
            lines.append("")
        if isinstance(block, Heading):
            lines += wrapped(f"== {block.text} ==", width)
        elif isinstance(block, Table):
            lines += table_lines(block, width)
        elif isinstance(block, QueueFinding):
            lines += _finding_lines(block, width, brief=brief)
        else:
            lines += wrapped(block, width)
        previous = block
    return list(map(plain, lines))


def table_lines(table: Table, width: int) -> list[str]:
    """Return the table as lines of at most ``width`` characters. To fit, it shortens names and then drops columns."""
    rows = [table.heads, *table.rows]
    name_width, *widths = (max(map(len, column)) for column in zip(*rows, strict=True))
    gap = COLUMN_GAP if spare_width(table, width + COLUMN_GAP) >= 0 else 1
    widths = [gap + column for column in widths]
    while len(widths) > 1 and min(name_width, MIN_NAME_LENGTH) + sum(widths) > width:
        widths.pop()
    name_width = min(name_width, max(MIN_NAME_LENGTH // 2, width - sum(widths)))
    lines = []
    for name, *numbers in rows:
        cells = [number.rjust(column) for number, column in zip(numbers, widths, strict=False)]
        lines.append((called(name, name_width).ljust(name_width) + "".join(cells)).rstrip())
    return [lines[0], "-" * len(lines[0]), *lines[1:]]


def spare_width(table: Table, width: int) -> int:
    """Return how many characters are left for one more column, which is negative if there is no room."""
    columns = zip(table.heads, *table.rows, strict=True)
    return width - sum(max(map(len, column)) + COLUMN_GAP for column in columns)


def wrapped(text: str, width: int, prefix: str = "") -> list[str]:
    """Return the text as lines of at most ``width`` characters, indented behind a prefix."""
    indent = " " * len(prefix)
    return textwrap.wrap(text, width, initial_indent=prefix, subsequent_indent=indent, break_on_hyphens=False)


def markup(blocks: Iterable[Block]) -> str:
    """Return the blocks as HTML."""
    # JupyterLab would typeset the text between two dollar signs as a formula.
    template = '<div class="mathjax_ignore tex2jax_ignore" style="max-width:60em">{{ parts | join }}</div>'
    return render(template, parts=map(_block_markup, blocks))


def _block_markup(block: Block) -> str:
    if isinstance(block, Heading):
        return fragment("<h2>{{ text }}</h2>", text=block.text)
    if isinstance(block, Table):
        styles = ("text-align:left", "text-align:right")
        return html_table(block.rows, block.heads, css="margin-left:0; font-size:14px", cell_css=styles)
    if isinstance(block, QueueFinding):
        return fragment(
            _FINDING_HTML, finding=block, causes_heading=_causes_heading(block), lesson=lesson(block)
        )
    return fragment("<p>{{ text }}</p>", text=block)


def _causes_heading(finding: QueueFinding) -> str:
    heading = "Possible cause:" if len(finding.causes) == 1 else "Possible causes, the most likely first:"
    return heading if finding.warning else f"A healthy system can look like this too. {heading}"


def _finding_lines(finding: QueueFinding, width: int, *, brief: bool) -> list[str]:
    marker = " [-] " if finding.is_over else " [!] " if finding.warning else " [?] "
    lines = wrapped(finding.sentence, width, marker)
    if brief or finding.is_over:
        return lines
    lines += wrapped(finding.evidence, width, INDENT) + wrapped(_causes_heading(finding), width, INDENT)
    for number, cause in enumerate(finding.causes, 1):
        lines += wrapped(cause.summary, width, f"{INDENT}{number}. ")
        lines += wrapped(f"Check: {cause.check}", width, f"{INDENT}   ")
        lines += wrapped(f"Fix: {cause.fix}", width, f"{INDENT}   ")
    return lines + wrapped(f"Lesson: {lesson(finding)}", width, INDENT)
