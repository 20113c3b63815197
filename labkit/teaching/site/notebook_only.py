"""Leave out of a lesson whatever only makes sense in a running notebook.

A notebook marks such things itself, in ways that Jupyter, VS Code and GitHub don't show:

- A cell has the tag ``notebook-only``.
- Part of a paragraph is inside ``<span class="notebook-only">``. If the span has a ``data-web`` attribute, the website
  shows that Markdown instead.

Calls to an exercise's checker need no mark.
"""

import ast
import html
import re

from nbformat import NotebookNode

TAG = "notebook-only"
SPAN = re.compile(
    rf'(?P<space> ?)<span class="{TAG}"(?: data-web="(?P<instead>[^"]*)")?>.*?</span>(?P<space_after> ?)'
)
EMPTY_LIST_ITEM = re.compile(r"^(?:-|\d+\.) *(?:\n|\Z)", re.MULTILINE)
CHECKER = re.compile(r"lesson_\w+\.\w+\.check\(.*\)|\w+\.check\(.+\)", re.DOTALL)
BLANK = re.compile(r"\w+ = (?:\.\.\.|\[\.\.\.\])")  # for the learner to fill in


def cells_for_web(cells: list[NotebookNode]) -> list[NotebookNode]:
    """Return the cells that belong on the website, and change their text and code in place to suit it."""
    kept = []
    for cell in cells:
        if TAG in cell.metadata.get("tags", ()) or cell.cell_type == "raw":
            continue
        if cell.cell_type == "markdown":
            cell.source = text_for_web(cell.source)
        elif (starter := _starter_code(cell.source)) is not None:
            cell.source = starter
            cell.outputs = []
        if cell.source.strip():
            kept.append(cell)
    return kept


def text_for_web(markdown: str) -> str:
    """Return the Markdown with each marked span removed or replaced."""

    def replace(span: re.Match[str]) -> str:
        if span["instead"]:
            return span["space"] + html.unescape(span["instead"]) + span["space_after"]
        if span.start() == 0 or markdown[span.start() - 1] == "\n":
            return ""
        return span["space_after"]

    return EMPTY_LIST_ITEM.sub("", SPAN.sub(replace, markdown))


def _starter_code(source: str) -> str | None:
    """Return an exercise's code without its checker and its blanks, or None if the cell isn't an exercise."""
    try:
        statements = ast.parse(source).body
    except SyntaxError:  # a magic or a shell command
        return None
    if not statements or not CHECKER.fullmatch(ast.unparse(statements[-1])):
        return None
    lines = source.splitlines()
    for statement in reversed(statements):
        if statement is statements[-1] or BLANK.fullmatch(ast.unparse(statement)):
            del lines[statement.lineno - 1 : statement.end_lineno]
    return "\n".join(lines).strip()
