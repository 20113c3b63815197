"""A lesson's page leaves out whatever only makes sense in a notebook. These tests need no build and no broker."""

import inspect
import re
import socket

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from nbformat.v4 import new_code_cell, new_output
from support.notebooks.lessons import FOLDER, NOTEBOOKS, named
from support.teaching.notebook_wording import notebook_wording

from labkit.teaching.site import PLAYGROUND, with_example
from labkit.teaching.site.build_machine import without_build_machine
from labkit.teaching.site.home_page import home_page
from labkit.teaching.site.lesson_page import lesson_page
from labkit.teaching.site.notebook_only import cells_for_web, text_for_web
from labkit.teaching.site.opening_recorder import find_opening

PAGES = [path for path in NOTEBOOKS if path.stem != PLAYGROUND]
WITH_CODE = [path for path in PAGES if path.stem != "on_call"]  # its page shows only the incident
WORDS = st.lists(st.sampled_from(["Ada", "**acks**", "`work`,", "(twice).", "[01](a.ipynb)"]), max_size=3)


def visible_cells(path):
    """Return the cells whose source a reader can see. Without outputs, a folded cell has nothing to show."""
    cells = lesson_page(with_example(path), []).cells
    hidden = {"remove-cell", "remove-input"}
    return [cell for cell in cells if not hidden & {*cell.metadata.get("tags", ())}]


@pytest.mark.parametrize("path", named(PAGES))
def test_no_notebook_wording_reaches_the_website(path):
    text = "\n".join(cell.source for cell in visible_cells(path))
    assert notebook_wording(text) == [], (
        'Mark these as "notebook-only": see labkit/teaching/site/notebook_only.py.'
    )
    assert "notebook-only" not in text, "A marked span must be closed on the line where it starts."


@pytest.mark.parametrize("path", named(WITH_CODE))
def test_the_setup_code_is_folded_above_the_first_code_that_needs_it(path):
    cells = visible_cells(path)
    (setup,) = [index for index, cell in enumerate(cells) if "lab = Lab(" in cell.source]
    assert cells[setup].source.startswith("<details")
    assert not any(cell.cell_type == "code" and "lab." in cell.source for cell in cells[:setup])
    assert any(cell.source.startswith("## ") for cell in cells[:setup])


@pytest.mark.parametrize("path", named(PAGES))
def test_no_heading_loses_its_whole_section(path):
    cells = lesson_page(with_example(path), []).cells
    text = "\n".join(cell.source.strip() if cell.cell_type == "markdown" else "code" for cell in cells)
    assert re.findall(r"^(##+) (.*)\n+(?!\1#)#+ ", text, re.MULTILINE) == []


def test_every_opening_belongs_to_a_notebook_but_a_notebook_needs_no_opening():
    openings = [opening for path in PAGES if (opening := find_opening(path.stem))]
    files = (FOLDER.parent / "labkit" / "exercises").rglob("*opening.py")
    assert {inspect.getfile(opening.experiment) for opening in openings} == {str(file) for file in files}
    assert all(opening.caption and callable(opening.experiment) for opening in openings)
    assert find_opening("99_new") is None


@settings(derandomize=True, deadline=None)
@given(WORDS, WORDS, WORDS, WORDS)
def test_a_marked_span_is_removed_or_replaced_without_stray_spaces(before, marked, instead, after):
    attribute = f' data-web="{" ".join(instead)}"' if instead else ""
    span = f'<span class="notebook-only"{attribute}>{" ".join(marked)}</span>'
    text = text_for_web("First.\n\n" + " ".join([*before, span, *after]))
    assert text == "First.\n\n" + " ".join([*before, *instead, *after])


def test_a_list_item_that_is_all_marked_leaves_no_bullet():
    assert text_for_web('- one\n- <span class="notebook-only">two</span>\n- three') == "- one\n- three"


def test_an_exercise_keeps_its_starter_code_but_not_its_blank_or_its_checker():
    starter = "def hasty(order):\n    return ..."
    exercise = new_code_cell(f"{starter}\n\n\ndeliver = ...  # yours\n\nlesson_04.deliver.check(deliver)")
    exercise.outputs = [new_output("stream", text="Any feedback")]
    only_a_blank = new_code_cell("risky = [...]\n\nlesson_02.risky.check(risky)")
    assert [(cell.source, cell.outputs) for cell in cells_for_web([exercise, only_a_blank])] == [
        (starter, [])
    ]


@pytest.mark.parametrize(
    ("printed", "shown"),
    [
        ("127.0.0.1:51932 -> 127.0.0.1:5682 (1) holds 10", "127.0.0.1:PORT -> 127.0.0.1:PORT (1) holds 10"),
        (
            "Starting RabbitMQ 4.2.5…\nRabbitMQ is ready at 127.0.0.1:5681 (took 9 s).",
            "RabbitMQ is ready (took 9 s).",
        ),
        ('File "/tmp/labkit-1a2b/production/worker.py", line 9', 'File "worker.py", line 9'),
        ('File "C:\\Users\\Ada\\worker.py", line 9', 'File "worker.py", line 9'),
        ('<a href="http://127.0.0.1:15681/#/" target="_blank">Management UI → Overview</a>', ""),
        (f"Leader: a@{socket.gethostname()}", "Leader: a@HOST"),
        ("amqp://guest@localhost:5672/%2F", "amqp://guest@localhost:5672/%2F"),
    ],
    ids=["ports", "restart", "path", "windows path", "link", "host", "default port"],
)
def test_outputs_say_nothing_about_the_build_machine(printed, shown):
    assert without_build_machine(printed) == shown


def test_the_home_page_has_the_player_in_place_of_the_gif():
    readme = (FOLDER.parent / "README.md").read_text("utf-8")
    assert ".gif" in readme
    assert ".gif" not in home_page(readme)
