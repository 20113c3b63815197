"""Turn an executed notebook into a page for readers, who have no kernel.

The cell tags are MyST-NB's: https://myst-nb.readthedocs.io/en/latest/render/hiding.html. The classes that start with
``lk-`` are for the scripts and the style sheet in ``static``.

Whatever needs a broker is left out: *Try it* panels, questions about the management UI, and the exercises' checkers.
An exercise keeps its starter code, hints and solution. A cell that opens the playground becomes a link to its scenario.
"""

import ast
import html
import re
import string
from collections.abc import Collection, Iterator

from nbformat import NotebookNode
from nbformat.v4 import new_markdown_cell

from labkit.base.log import ignoring
from labkit.lesson.handout import for_readers, plain_text, with_working_links
from labkit.lesson.handout.executed_notebook import checks_in
from labkit.live.display import VIEW
from labkit.teaching.site.build_machine import remove_build_machine
from labkit.teaching.site.notebook_only import cells_for_web
from labkit.teaching.site.pictures import PICTURE, without_player
from labkit.teaching.site.playground import site_scenarios
from labkit.teaching.site.programs import PROGRAM, listing

ANCHOR = re.compile(r"(\]\([^)\s]*#)([^)\s]+)(?=\))")
OPENS_PLAYGROUND = re.compile(r'(?:\w+ = )?playground\.show\(scenario="(?P<scenario>[\w-]+)"\)')
PLAYGROUND_LINK = '<p class="lk-start"><a href="playground.html#{scenario}">Open the Playground</a></p>'
CREATES_LAB = re.compile(r"^lab = Lab\(", re.MULTILINE)
CONTENT = re.compile(r"lk-film|lk-chart|Predict: ")  # an animation, a chart or a prediction
TITLE = re.compile(r"^# +\S", re.MULTILINE)
SECTION = re.compile(r"^#{1,3} ", re.MULTILINE)
MINOR_HEADING = re.compile(r"^(?=#{4,6} )", re.MULTILINE)
PREDICTION = "Predict: "
CARDS = ('<div class="lk-prediction"', '<div class="lk-outcome"')
SCAFFOLDING = re.compile(r"# (Make a prediction|What happened\?|Hints)")
LESSON_IMPORT = re.compile(r"(?<=from labkit\.exercises import )[\w, ]+")
SETUP = """\
<details class="lk-folded"><summary>The experiments use <code>labkit</code>, the course's Python package, to start and
watch programs. Show the setup code.</summary>

```python
{code}
```

</details>"""
OPENING = """\
````{{raw}} html
<figure class="lk-opening">{player}<figcaption>A recording of a real run. {caption}</figcaption></figure>
````"""


def lesson_page(notebook: NotebookNode, pages: Collection[str]) -> NotebookNode:
    """Prepare the notebook for Sphinx and return it. ``pages`` are the names of the notebooks that it may link to."""
    setup = _remove_setup(notebook)
    cells = []
    questions: set[str] = set()
    has_picture = False
    for cell in cells_for_web(notebook.cells):
        if _slide_type(cell) == "notes" or (cell.cell_type == "markdown" and _is_folded(cell)):
            continue  # for teachers
        if cell.cell_type == "markdown":
            cell.source = ANCHOR.sub(lambda link: link[1] + link[2].lower(), cell.source)
            for name, formats in cell.pop("attachments", {}).items():
                for media_type, content in formats.items():
                    cell.source = cell.source.replace(
                        f"attachment:{name}", f"data:{media_type};base64,{content}"
                    )
            # Sphinx numbers heading levels by nesting, so a "####" below a "##" would look like a new section.
            cell.source = MINOR_HEADING.sub("\n{.lk-minor}\n", cell.source)
            has_picture = has_picture and not SECTION.search(cell.source)
        elif program := PROGRAM.fullmatch(cell.source):
            cell = new_markdown_cell(listing(program["file"], program["code"], folded=_is_folded(cell)))
        elif playground := OPENS_PLAYGROUND.fullmatch(cell.source.strip()):
            if playground["scenario"] not in site_scenarios():
                continue
            cell = new_markdown_cell(PLAYGROUND_LINK.format(scenario=playground["scenario"]))
        else:
            cell.outputs = list(_outputs_for_readers(cell, has_picture=has_picture))
            has_picture = has_picture or any(map(_is_open_picture, cell.outputs))
            for output in cell.outputs:
                _mark_up(output, questions, pages)
            cell.metadata["tags"] = _tags(cell)
        cells.append(cell)
    if setup:
        _insert_setup(cells, setup)
    notebook.cells = cells
    return for_readers(notebook)


def insert_opening(notebook: NotebookNode, player: str, caption: str) -> None:
    """Put a recorded run, given as HTML, below the lesson's title and its first paragraph."""
    title, introduction, *rest = notebook.cells[0].source.split("\n\n")
    opening = OPENING.format(player=without_player(player), caption=caption)
    notebook.cells[0].source = "\n\n".join([title, introduction, opening, *rest])


def with_title(markdown: str, name: str) -> str:
    """Return the Markdown, with the plain text ``name`` as its title if it has none."""
    escaped = "".join(f"\\{letter}" if letter in string.punctuation else letter for letter in name)
    return markdown if TITLE.search(markdown) else f"# {escaped}\n\n{markdown}"


def _remove_setup(notebook: NotebookNode) -> str:
    """Remove the first code cell if it only sets up the lab. Return its code, or an empty string."""
    cell = next((cell for cell in notebook.cells if cell.cell_type == "code"), None)
    if (
        cell is None
        or not CREATES_LAB.search(cell.source)
        or any(map(CONTENT.search, map(_markup, cell.outputs)))
    ):
        return ""
    notebook.cells.remove(cell)
    return str(cell.source)


def _insert_setup(cells: list[NotebookNode], code: str) -> None:
    """Put the setup code, folded, above the first visible code that depends on it."""
    names = "|".join(["lab", *LESSON_IMPORT.findall(code)]).replace(", ", "|")
    uses_lab = re.compile(rf"\b(?:{names})[.,)]")
    for index, cell in enumerate(cells):
        if cell.cell_type == "code" and not cell.metadata["tags"] and uses_lab.search(cell.source):
            cells.insert(index, new_markdown_cell(SETUP.format(code=code)))
            return


def _slide_type(cell: NotebookNode) -> str:
    return str(cell.metadata.get("slideshow", {}).get("slide_type", ""))


def _is_folded(cell: NotebookNode) -> bool:
    return bool(cell.metadata.get("jupyter", {}).get("source_hidden"))


def _markup(output: NotebookNode) -> str:
    return str(output.get("data", {}).get("text/html", ""))


def _is_open_picture(output: NotebookNode) -> bool:
    return PICTURE in _markup(output) and not _markup(output).startswith("<details>")


def _outputs_for_readers(cell: NotebookNode, *, has_picture: bool) -> Iterator[NotebookNode]:
    """Yield the outputs worth reading. A chart's folded player is redundant if the section ``has_picture``."""
    for output in cell.outputs:
        remove_build_machine(output)
        # A progress line that was erased or removed leaves an empty output.
        is_blank = output.get("text") == "" or ("data" in output and not any(output.data.values()))
        is_redundant = has_picture and PICTURE in _markup(output) and not _is_open_picture(output)
        if not (is_blank or is_redundant or checks_in(output)):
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
    output.data["text/html"] = markup


def _tags(cell: NotebookNode) -> list[str]:
    """Return the tags that show an open cell's code, drop scaffolding, and put other folded code behind a toggle."""
    has_widget = any(VIEW in output.get("data", {}) for output in cell.outputs)
    if _slide_type(cell) == "skip":  # hints, or the lesson's cleanup
        return ["remove-input" if cell.outputs else "remove-cell"]
    if not _is_folded(cell):
        has_prose = any("text/markdown" in output.get("data", {}) for output in cell.outputs)
        return ["remove-input"] if (has_widget or has_prose) and _is_one_statement(cell.source) else []
    if not cell.outputs:
        return ["remove-cell"]
    has_card = any(_markup(output).startswith(CARDS) for output in cell.outputs)
    if has_widget or has_card or SCAFFOLDING.match(cell.source) or _is_one_statement(cell.source):
        return ["remove-input"]
    return ["hide-input"]


def _is_one_statement(source: str) -> bool:
    """Return True for a cell with a single simple statement, such as a call that shows a quiz or a listing."""
    with ignoring(SyntaxError):  # a magic
        statements = ast.parse(source).body
        return len(statements) == 1 and isinstance(statements[0], ast.Expr | ast.Assign)
    return False
