"""Every notebook is stored clean, and every lesson has its parts in order; nothing is run."""

import ast
import builtins
import importlib
import json
import re
import symtable
from collections import defaultdict

import nbformat
import pytest
from support.notebooks.kernels import core
from support.notebooks.lessons import (
    FOLDER,
    LESSONS,
    MAIN_PATH,
    NOTEBOOKS,
    NUMBERED,
    WITH_PREDICTIONS,
    named,
    number_of,
)

from labkit.lesson.lesson_file import HEADING, OUTCOME, find_lesson
from labkit.teaching.course.originals import as_original

MOST_LINES, WIDEST = 16, 88  # lines of a code cell, and characters of a line: it has to fit on a projector
MOST_LINES_FOLDED = 40  # of a cell that is not shown
MOST_LINES_KEPT = 100  # of a program that a cell writes, with its empty lines and the magic command
WIDEST_KEPT = 90  # characters of a line of such a program
RUNS_EXPERIMENT = re.compile(r"lab\.(run|finish|restart_broker|kill_broker)\(|^%%", re.M)
REVEALS = re.compile(r"answers_\w+\.reveal_")
CORE_MINUTES = 25
WRITES = "%%writefile ", "%%keep "
BRIDGE = "| pika | Celery | dramatiq | aio-pika | RabbitMQ's term |"
SLIDES = {"slide", "subslide", "skip", "notes", None}  # None: on the slide of the cell before


@pytest.mark.parametrize("path", named(LESSONS))
def test_every_queue_has_a_name_by_which_the_lab_can_delete_it_after_a_crash(path):
    source = "\n".join(
        cell.source for cell in nbformat.read(path, as_version=4).cells if cell.cell_type == "code"
    )
    named_by_hand = re.findall(
        r"^ *\w+ = f?\"[\w{}.()-]+\"(?=.*\n(?:.*\n){0,3}.*queue_declare)", source, re.M
    )
    assert not named_by_hand, "use lab.name(…)"


@pytest.mark.parametrize("path", named(NUMBERED))
def test_a_durable_queue_that_a_cell_declares_has_an_explicit_type(path):
    for cell in nbformat.read(path, as_version=4).cells:
        for node in ast.walk(tree(cell)) if cell.cell_type == "code" else ():
            if isinstance(node, ast.Call) and ast.unparse(node.func).endswith(".queue_declare"):
                said = {keyword.arg: ast.unparse(keyword.value) for keyword in node.keywords}
                if said.get("durable", "True") == "True" and ("durable" in said or "exclusive" in said):
                    assert "x-queue-type" in said.get("arguments", "") or "x-queue-type" in cell.source, (
                        ast.unparse(node)
                    )


@pytest.mark.parametrize("path", named(NOTEBOOKS))
def test_notes_for_teachers_are_folded(path):
    for cell in nbformat.read(path, as_version=4).cells:
        if cell.source.startswith("**For teachers.**"):
            assert folded(cell) and cell.source.startswith("**For teachers.**\n")


@pytest.mark.parametrize("path", named(NOTEBOOKS))
def test_a_notebook_is_stored_without_outputs(path):
    for cell in nbformat.read(path, as_version=4).cells:
        if cell.cell_type == "code":
            assert cell.outputs == []
            assert cell.execution_count is None


@pytest.mark.parametrize("path", named(NOTEBOOKS))
def test_the_checksums_of_the_cells_are_current(path):
    current = as_original(path) == json.loads(path.read_text("utf-8"))
    assert current, f"run: python3 -m labkit course notebooks {path.stem}"


@pytest.mark.parametrize("path", named(NOTEBOOKS))
def test_a_notebook_is_valid_and_opens_without_a_kernel_to_choose(path):
    notebook = nbformat.read(path, as_version=4)
    nbformat.validate(notebook)
    assert notebook.metadata.kernelspec.name == "python3"
    ids = [cell["id"] for cell in json.loads(path.read_text("utf-8"))["cells"]]  # nbformat renames duplicates
    assert len(set(ids)) == len(ids)
    assert all(re.fullmatch(r"[a-z0-9-]+", each) for each in ids)


@pytest.mark.parametrize("path", named(NUMBERED))
def test_a_lesson_can_be_shown_as_slides(path):
    cells = nbformat.read(path, as_version=4).cells
    kinds = [cell.metadata.get("slideshow", {}).get("slide_type") for cell in cells]
    assert set(kinds) <= SLIDES  # jupyterlab-slideshow never shows a cell with "-"
    setup = next(kind for cell, kind in zip(cells, kinds, strict=True) if "Lab(" in cell.source)
    assert setup in (None, "subslide"), "the set-up is on a slide, or else nothing after it runs"
    assert kinds[0] == "slide"
    assert kinds.count("slide") >= 5
    written = [kind for cell, kind in zip(cells, kinds, strict=True) if cell.source.startswith(WRITES)]
    assert "skip" not in written, "the next slides run that program"


def cells_of(path, kind):
    return [cell for cell in nbformat.read(path, as_version=4).cells if cell.cell_type == kind]


def folded(cell):
    return cell.metadata.get("jupyter", {}).get("source_hidden") is True


def tree(cell):
    """Return the syntax tree of a code cell; it is empty for a program that the cell only writes."""
    return ast.parse("" if cell.source.startswith(WRITES) else cell.source)


@pytest.mark.parametrize("path", named(NOTEBOOKS))
def test_a_code_cell_is_short_enough_for_a_projector(path):
    for cell in cells_of(path, "code"):
        lines, most = cell.source.splitlines(), MOST_LINES
        if cell.source.startswith(WRITES):
            most = MOST_LINES_KEPT
        elif folded(cell):
            most = MOST_LINES_FOLDED
        assert len(lines) <= most, cell.id
        widest = WIDEST_KEPT if cell.source.startswith(WRITES) else WIDEST
        assert folded(cell) or max(map(len, lines)) <= widest, cell.id


@pytest.mark.parametrize("path", named(LESSONS))
def test_no_cell_ends_with_workers_or_programs_whose_repr_would_be_printed(path):
    for cell in cells_of(path, "code"):
        last = ast.unparse((tree(cell).body or [ast.Pass()])[-1])
        assert not re.match(r"lab\.(workers|processes|program|publish)\(", last), last


@pytest.mark.parametrize("path", named(NUMBERED))
def test_claims_and_outcomes_are_in_folded_cells(path):
    for cell in cells_of(path, "code"):
        if not folded(cell):
            assert not any(isinstance(node, ast.Assert) for node in ast.walk(tree(cell))), cell.id
            assert not OUTCOME.search(cell.source), cell.id
        else:  # JupyterLab shows its first line
            assert cell.source.startswith(("# ", *WRITES)), cell.id


@pytest.mark.parametrize("path", named(WITH_PREDICTIONS))
def test_the_text_below_an_outcome_is_folded_or_begins_with_a_heading(path):
    """Otherwise it would explain the outcome while the question is still open."""
    cells = nbformat.read(path, as_version=4).cells
    for position, cell in enumerate(cells):
        if cell.cell_type == "code" and REVEALS.search(cell.source):
            text = next(later for later in cells[position:] if later.cell_type == "markdown")
            assert text.source.startswith(("#", "<details>")), text.id


@pytest.mark.parametrize("path", named(WITH_PREDICTIONS))
def test_the_code_behind_a_prediction_is_folded(path):
    for cell in cells_of(path, "code"):
        assert folded(cell) or "lesson.predict(" not in cell.source, cell.id


@pytest.mark.parametrize("path", named(LESSONS))
def test_the_experiments_of_a_core_are_open(path):
    """No folded cell on the way to an outcome runs the experiment or writes its program."""
    since_outcome = []
    for cell in core(path).cells:
        if cell.cell_type != "code":
            if HEADING.match(cell.source):
                since_outcome = []
            continue
        if not REVEALS.search(cell.source):
            since_outcome.append(cell)
            continue
        hidden = [step.id for step in since_outcome if folded(step) and RUNS_EXPERIMENT.search(step.source)]
        assert hidden == [], cell.id
        since_outcome = []


@pytest.mark.parametrize("path", named([path for path in LESSONS if number_of(path) <= "06"]))
def test_a_central_lesson_has_the_picture_a_chart_and_a_panel(path):
    code = "\n".join(
        cell.source for cell in core(path).cells if cell.cell_type == "code" and not folded(cell)
    )
    assert "live.watch(lab" in code
    assert "charts." in code or number_of(path) == "04"  # its chart is the recap's still
    assert "panels." in code or "playground.show(" in code


@pytest.mark.parametrize("path", named(LESSONS))
def test_a_core_shows_the_picture_and_its_recap_opens_with_a_still(path):
    cells = core(path).cells
    assert any(
        "live.watch(" in cell.source for cell in cells if cell.cell_type == "code" and not folded(cell)
    )
    recap = next(cell.source for cell in cells if cell.source.startswith("## Recap"))
    assert re.match(rf"## Recap\n\n!\[.+\]\(images/{number_of(path)}-[\w-]+\.png\)\n\n\*.+\*", recap)


@pytest.mark.parametrize("path", named([path for path in LESSONS if number_of(path) >= "06"]))
def test_the_right_answers_of_a_review_are_in_different_positions(path):
    questions = importlib.import_module(f"labkit.exercises.lesson_{number_of(path)}").before.questions
    assert len({question.options.index(question.right) for question in questions}) > 1


@pytest.mark.parametrize("path", named(LESSONS))
def test_a_lesson_has_its_parts_in_their_order(path):
    cells = nbformat.read(path, as_version=4).cells
    number, title = number_of(path), cells[0].source
    assert title.startswith(f"# {number} · ") and "**In this lesson you will**" in title
    minutes = re.search(r"\*\*Time:\*\* about (\d+) minutes, plus (\d+)", title)
    assert minutes and int(minutes[1]) <= CORE_MINUTES
    heads = [line for cell in cells_of(path, "markdown") for line in cell.source.splitlines()[:1]]
    wanted = [
        *([] if path in MAIN_PATH else ["## Quick review"]),
        *(
            "## See it in the management UI",
            "## Your turn (",
            "## Recap",
            "## Deeper",
            "## Common questions",
        ),
    ]
    places = [next((n for n, head in enumerate(heads) if head.startswith(each)), each) for each in wanted]
    assert all(isinstance(place, int) for place in places), places
    assert places == sorted(places)
    code = "\n".join(cell.source for cell in cells_of(path, "code"))
    # Lesson 10 only changes how the existing programs connect.
    assert any(words in code for words in WRITES) or number == "10"
    for words in (
        *("pika.Connection(", "lesson.predict(", ".reveal_", ".ask_ui_question("),
        *(".check(", ".hint(1)", ".solution()", "pager.ask()"),
        *(["before.ask()"] if number > "00" else []),
    ):
        assert words in code, words
    assert re.search(r"lab\.(tap|program|processes)\(", code)
    assert cells[-1].source.startswith("lab.close()")


@pytest.mark.parametrize("path", named(WITH_PREDICTIONS))
def test_a_section_needs_no_other_one_and_leaves_the_set_up_as_it_is(path):
    cells = nbformat.read(path, as_version=4).cells
    set_up, *others = [cell for cell in cells if cell.cell_type == "code"]
    lesson = find_lesson({"__vsc_ipynb_file__": path}, "")
    assert lesson.independent, "its metadata says so to the kernel"
    section_of = {cell.id: cell.section for cell in lesson.cells}
    given, defined = names(set_up)[1], defaultdict(lambda: {*dir(builtins), *given})
    for cell in others:
        used, assigned = names(cell)
        here = defined[section_of[cell.id]]
        here |= assigned
        assert used - here == set(), f"{cell.id} uses names of another section"
        assert assigned & given == set(), f"{cell.id} changes names of the set-up cell"


class AsGenerators(ast.NodeTransformer):
    """Keeps the variables of comprehensions local: symtable lists them in the outer scope."""

    def visit_ListComp(self, node):
        self.generic_visit(node)
        element = ast.Tuple([node.key, node.value]) if isinstance(node, ast.DictComp) else node.elt
        return ast.GeneratorExp(element, node.generators)

    visit_SetComp = visit_DictComp = visit_ListComp


def names(cell):
    """Return the global names that a cell uses, and those that it assigns or imports."""
    used, assigned = set(), set()
    tables = [symtable.symtable(ast.unparse(AsGenerators().visit(tree(cell))), cell.id, "exec")]
    for table in tables:
        tables += table.get_children()
        for symbol in table.get_symbols():
            if table.get_type() == "module" or symbol.is_global():
                used |= {symbol.get_name()} if symbol.is_referenced() else set()
                assigned |= {symbol.get_name()} if symbol.is_assigned() or symbol.is_imported() else set()
    return used, assigned


@pytest.mark.parametrize("path", named(LESSONS))
def test_every_section_of_deeper_is_folded_and_has_its_minutes(path):
    cells = nbformat.read(path, as_version=4).cells
    heads = {
        name: next(n for n, cell in enumerate(cells) if cell.source.startswith(f"## {name}"))
        for name in ("Deeper", "Common questions")
    }
    deeper = cells[heads["Deeper"] + 1 : heads["Common questions"]]
    sections = [cell for cell in deeper if cell.source.startswith("### ")]
    assert sections
    for cell in sections:
        assert cell.metadata.get("jp-MarkdownHeadingCollapsed") is True, cell.id
        assert re.match(r"### .+ \(\d+ minutes?\)$", cell.source.splitlines()[0]), cell.id


@pytest.mark.parametrize("path", named(LESSONS))
def test_a_lesson_ends_with_a_recap_a_table_of_other_clients_and_folded_answers(path):
    texts = [cell.source for cell in cells_of(path, "markdown")]
    recap, _, rest = "\n".join(texts).partition("## Recap")[2].partition("\n## ")
    assert len(re.findall(r"^(?:-|\d\.) ", recap, re.M)) >= 3
    # A beginner has no use for the table yet.
    assert BRIDGE in (rest if path in MAIN_PATH else recap)
    assert "**What's still unsafe:**" in recap
    questions = next(text for text in texts if text.startswith("## Common questions"))
    assert questions.count("<details><summary>") == questions.count("</details>") >= 2
    for words in ("Version differences", "**Next:**"):
        assert any(words in text for text in texts), words


@pytest.mark.parametrize("path", named(LESSONS))
def test_no_outcome_is_a_fixed_value(path):
    answers = FOLDER.parent / "labkit" / "exercises" / f"lesson_{number_of(path)}" / "answers.py"
    for node in ast.walk(ast.parse(answers.read_text("utf-8"))):
        if isinstance(node, ast.Call) and ast.unparse(node.func).endswith(".reveal"):
            assert any(isinstance(part, ast.Name) for part in ast.walk(node.args[0])), node.lineno


@pytest.mark.parametrize("path", named(NOTEBOOKS))
def test_the_pictures_and_notebooks_that_are_linked_exist(path):
    for cell in nbformat.read(path, as_version=4).cells:
        for link in re.findall(r"\]\(([^)#]+)\)", cell.source if cell.cell_type == "markdown" else ""):
            if not link.startswith("http"):
                assert (FOLDER / link).exists(), link
