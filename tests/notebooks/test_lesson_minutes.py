"""A beginner finishes the core of a lesson in the minutes that it states, and lesson 00 introduces few names."""

import ast
import re

import nbformat
import pytest
from lessons import FOLDER, LESSONS, named, number_of

WORDS = 120  # that a reader of English as a second language reads and understands in a minute
NEW_LINES, KNOWN_LINES = 6, 30  # of code, in a minute
QUESTION, PREDICTION, PANEL, EXERCISE, TERMINALS = 0.5, 1.0, 2.0, 3.0, 3.0  # minutes
MOST = 25  # minutes
IN_ORDER = sorted(LESSONS, key=number_of)


def folded(cell):
    return cell.metadata.get("jupyter", {}).get("source_hidden", False)


def core(path):
    """Return the cells up to *Deeper* that a learner sees, without hints and solutions."""
    cells = nbformat.read(path, as_version=4).cells
    heads = [cell.source.partition("\n")[0] for cell in cells]
    return [
        cell
        for cell in cells[: heads.index("## Deeper")]
        if ".hint(" not in cell.source and (not folded(cell) or "predict(" in cell.source)
    ]


def minutes(cells, known):
    """Return how long it takes to read and do these cells. ``known`` has the lines of code seen before."""
    total = 0.0
    for cell in cells:
        if cell.cell_type == "markdown":
            total += len(re.findall(r"\w[\w'’-]*", re.sub(r"\]\([^)]*\)", "", cell.source))) / WORDS
            total += TERMINALS * ("erminal" in cell.source and "python " in cell.source)
            continue
        if folded(cell):
            total += PREDICTION
            continue
        lines = [line.strip() for line in cell.source.splitlines() if line.strip() and line[:2] != "%%"]
        total += sum(1 / KNOWN_LINES if line in known else 1 / NEW_LINES for line in lines)
        known.update(lines)
        total += QUESTION * cell.source.count(".ask(") + PREDICTION * cell.source.count("predict(")
        total += EXERCISE * cell.source.count(".check(")
        total += PANEL * len(re.findall(r"panels\.|playground\.show\(", cell.source))
    return total


@pytest.fixture(scope="module")
def estimated():
    """The minutes of each core, by lesson, for someone who has read the lessons before it."""
    known = set()
    return {number_of(path): minutes(core(path), known) for path in IN_ORDER}


@pytest.mark.parametrize("path", named(IN_ORDER))
def test_a_beginner_needs_the_stated_minutes(path, estimated):
    cells = nbformat.read(path, as_version=4).cells
    stated, deeper = map(int, re.search(r"about (\d+) minutes, plus (\d+)", cells[0].source).groups())
    assert stated <= MOST
    assert abs(stated - estimated[number_of(path)]) <= 1, f"{estimated[number_of(path)]:.1f} minutes"
    sections = "\n".join(cell.source for cell in cells if cell.source.startswith("### "))
    assert deeper == sum(int(each) for each in re.findall(r"^### .*\((\d+) minutes?\)$", sections, re.M))


def test_lesson_00_introduces_at_most_26_names():
    """About a dozen are pika's and Python's; the rest run and draw the open experiments."""
    names = set()
    for cell in core(FOLDER / "00_start_here.ipynb"):
        if folded(cell):
            continue
        for node in ast.walk(
            ast.parse(re.sub(r"^%%.*", "", cell.source) if cell.cell_type == "code" else "")
        ):
            names |= {node.attr} if isinstance(node, ast.Attribute) else set()
            names |= {node.arg} if isinstance(node, ast.keyword) else set()
    assert len(names) <= 26, names
