"""Turn an executed notebook into a page for readers, who have no kernel.

The cell tags are MyST-NB's: https://myst-nb.readthedocs.io/en/latest/render/hiding.html. The classes that start with
``lk-`` are for the scripts and the style sheet in ``static``.
"""

from __future__ import annotations

import ast
import html
import re
from collections.abc import Collection, Iterator

from nbformat import NotebookNode
from nbformat.v4 import new_markdown_cell

from labkit.handout import for_readers, plain_text, with_working_links
from labkit.handout.executed_notebook import checks_in
from labkit.live.display import VIEW
from labkit.log import ignoring
from labkit.site.pictures import PICTURE, without_player

ANCHOR = re.compile(r"(\]\([^)\s]*#)([^)\s]+)(?=\))")
# The feedback on an exercise that nobody has done.
NOT_FOR_READERS = re.compile("○ Not attempted|✘ Not quite")
# A line that begins with how to run a cell, or a sentence about it.
KEYS = re.compile(r"^[^.\n]*Shift ?\+ ?Enter.*|[^.\n]*Shift ?\+ ?Enter[^.\n]*\.", re.MULTILINE)
PROGRAM = re.compile(r"%%(?:keep \S+|writefile) +(?P<file>\S+) *\n(?P<code>.*)", re.DOTALL)
OPENS_PLAYGROUND = re.compile(r'(?:\w+ = )?playground\.show\(scenario="(?P<scenario>[\w-]+)"\)')
PLAYGROUND_LINK = '<p class="lk-start"><a href="playground.html#{scenario}">Open the Playground</a></p>'
LANGUAGES = {"py": "python", "html": "html", "js": "javascript", "yml": "yaml", "yaml": "yaml"}  # by suffix
SECTION = re.compile(r"^#{1,3} ", re.MULTILINE)
MINOR_HEADING = re.compile(r"^(?=#{4,6} )", re.MULTILINE)
PREDICTION = "Predict: "
UI_QUESTION = "Find out: "
SCAFFOLDING = re.compile(r"# (Make a prediction|What happened\?|Hints)")
UI_NOTE = (
    '<p class="lk-aside">This step needs a running broker. <a href="#run-it-yourself">Run the lesson yourself</a>'
    " to try it.</p>"
)


def lesson_page(notebook: NotebookNode, pages: Collection[str]) -> NotebookNode:
    """Prepare the notebook for Sphinx and return it. ``pages`` are the names of the notebooks that it may link to."""
    cells = []
    questions: set[str] = set()
    has_picture = False
    for cell in notebook.cells:
        if _slide_type(cell) == "notes" or (cell.cell_type == "markdown" and _is_folded(cell)):
            continue  # for teachers
        if cell.cell_type == "markdown":
            cell.source = ANCHOR.sub(lambda link: link[1] + link[2].lower(), KEYS.sub("", cell.source))
            # Sphinx numbers heading levels by nesting, so a "####" below a "##" would look like a new section.
            cell.source = MINOR_HEADING.sub("\n{.lk-minor}\n", cell.source)
            has_picture = has_picture and not SECTION.search(cell.source)
        elif program := PROGRAM.fullmatch(cell.source):
            cell = new_markdown_cell(_listing(program["file"], program["code"], folded=_is_folded(cell)))
        elif playground := OPENS_PLAYGROUND.fullmatch(cell.source.strip()):
            cell = new_markdown_cell(PLAYGROUND_LINK.format(scenario=playground["scenario"]))
        else:
            cell.outputs = list(_outputs_for_readers(cell, has_picture=has_picture))
            has_picture = has_picture or any(map(_is_open_picture, cell.outputs))
            for output in cell.outputs:
                _mark_up(output, questions, pages)
            cell.metadata["tags"] = _tags(cell)
        cells.append(cell)
    notebook.cells = cells
    return for_readers(notebook)


def _slide_type(cell: NotebookNode) -> str:
    return str(cell.metadata.get("slideshow", {}).get("slide_type", ""))


def _is_folded(cell: NotebookNode) -> bool:
    return bool(cell.metadata.get("jupyter", {}).get("source_hidden"))


def _markup(output: NotebookNode) -> str:
    return str(output.get("data", {}).get("text/html", ""))


def _listing(file: str, code: str, *, folded: bool) -> str:
    """Return MyST Markdown that shows a program under its file name, with its new lines highlighted."""
    language = LANGUAGES.get(file.rpartition(".")[2], "text")
    options = [":class: lk-program", f":caption: '`{file}`'"]
    if new_lines := list(_new_lines(code)):
        options.append(f":emphasize-lines: {','.join(map(str, new_lines))}")
    listing = "\n".join([f"``````{{code-block}} {language}", *options, "", code.rstrip(), "``````"])
    if not folded:
        return listing
    return (
        f'<details class="lk-folded"><summary>Show {html.escape(file)}</summary>\n\n{listing}\n\n</details>'
    )


def _new_lines(code: str) -> Iterator[int]:
    """Yield the numbers of the lines that the lesson marks as new."""
    in_block = False
    for number, line in enumerate(code.splitlines(), 1):
        if line.strip() == "# --- new ---":
            in_block = True
        if in_block or line.endswith("  # new"):
            yield number
        if line.strip() == "# --- end of new ---":
            in_block = False


def _is_open_picture(output: NotebookNode) -> bool:
    return PICTURE in _markup(output) and not _markup(output).startswith("<details>")


def _outputs_for_readers(cell: NotebookNode, *, has_picture: bool) -> Iterator[NotebookNode]:
    """Yield the outputs worth reading. A chart's folded player is redundant if the section ``has_picture``."""
    for output in cell.outputs:
        is_blank = "data" in output and not any(output.data.values())  # a progress line that was erased
        is_redundant = has_picture and PICTURE in _markup(output) and not _is_open_picture(output)
        if not (is_blank or is_redundant or checks_in(output) or NOT_FOR_READERS.match(plain_text(output))):
            yield output


def _mark_up(output: NotebookNode, questions: set[str], pages: Collection[str]) -> None:
    """Fix the output's links, and label it if it's a prediction or the outcome of one of the ``questions`` so far."""
    if not _markup(output):
        return
    markup = with_working_links(without_player(_markup(output)), pages)
    first_line, _, choices = plain_text(output).partition("\n")
    if first_line.startswith(PREDICTION):
        question = first_line.removeprefix(PREDICTION)
        questions.add(question)
        if not choices:
            kind = "number"
        elif choices.startswith("  - "):
            kind = "options"
        else:
            kind = "grid"
        markup = f'<div class="lk-prediction" data-kind="{kind}" data-question="{html.escape(question)}">{markup}</div>'
    elif first_line in questions:
        markup = f'<div class="lk-outcome" data-question="{html.escape(first_line)}">{markup}</div>'
    elif first_line.startswith(UI_QUESTION):
        markup += UI_NOTE
    output.data["text/html"] = markup


def _tags(cell: NotebookNode) -> list[str]:
    """Return the tags that show an open cell's code, drop scaffolding, and put other folded code behind a toggle."""
    has_widget = any(VIEW in output.get("data", {}) for output in cell.outputs)
    if _slide_type(cell) == "skip":  # hints
        return ["remove-input"]
    if not _is_folded(cell):
        return ["remove-input"] if has_widget and _is_one_statement(cell.source) else []
    if not cell.outputs:
        return ["remove-cell"]
    has_outcome = any(_markup(output).startswith('<div class="lk-outcome"') for output in cell.outputs)
    if has_widget or has_outcome or SCAFFOLDING.match(cell.source):
        return ["remove-input"]
    return ["hide-input"]


def _is_one_statement(source: str) -> bool:
    """Return True for a cell with a single simple statement, such as a call that shows a quiz or a panel."""
    with ignoring(SyntaxError):  # a magic
        statements = ast.parse(source).body
        return len(statements) == 1 and isinstance(statements[0], ast.Expr | ast.Assign)
    return False
