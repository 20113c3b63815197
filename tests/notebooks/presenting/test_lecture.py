"""The lecture's plan, its topics in any order, and a teacher's edits. test_slides.py presents it."""

import itertools
import re

import nbformat
import pytest
from support.browser.lecture import quick_lecture
from support.notebooks.changed_lessons import YOUR_VERSION, Learner
from support.notebooks.kernels import client_of, kernel_of, problems, run, sections_of
from support.notebooks.lesson_checks import check_cells
from support.notebooks.lessons import FOLDER, LECTURE

from labkit.lesson.predictions import OUTCOME_KEY
from labkit.teaching.course.new_course import create_course
from labkit.teaching.course.originals import as_original

pytestmark = pytest.mark.timeout(600)

REUSES_ROUND_ROBIN = "runs[0].ledger is baseline._earlier.ledger"


def slide_type(cell):
    return cell.metadata.get("slideshow", {}).get("slide_type")


def test_the_speaker_notes_and_the_lesson_plan_account_for_every_slide_and_minute():
    plan = (FOLDER.parent / "docs/teaching/lesson-plans.md").read_text("utf-8")
    slides = 0
    covered = 0
    minute = 0
    for cell in nbformat.read(LECTURE, as_version=4).cells:
        if slide_type(cell) in ("slide", "subslide"):
            slides += 1
        elif slide_type(cell) == "notes":
            timing = re.search(r"Minutes (\d+)–(\d+):.*?slides (\d+)–(\d+)", cell.source)
            start, end, first, last = map(int, timing.groups())
            assert (start, first, last) == (minute, covered + 1, slides)
            assert f"| {start}–{end} | {first}–{last} |" in plan
            minute = end
            covered = last
    assert minute == 45
    assert covered == slides <= 30


def test_each_outcomes_heading_is_marked_as_the_labs_own():
    cells = nbformat.read(LECTURE, as_version=4).cells
    headings = [above for above, cell in itertools.pairwise(cells) if cell.id.endswith("-outcome")]
    assert len(headings) == 5
    assert [cell.metadata.labkit_finding for cell in headings] == [cell.source for cell in headings]


@pytest.mark.realtime
def test_the_topics_run_in_reverse_order_and_can_be_changed_in_class(broker, tmp_path):
    notebook = quick_lecture()
    with kernel_of(client_of(notebook, tmp_path)) as client:
        setup, _, *topics, _ = sections_of(notebook.cells)
        assert len(topics) == 5
        for section in [setup, *reversed(topics)]:
            for cell in section:
                run(client, cell)
        assert problems(notebook) == []
        check_cells(LECTURE, notebook)

        teacher = Learner(client, tmp_path)
        # The speaker notes suggest this edit.
        edits = {"manual-ack-run": ("crash_in=2", 'crash_in=2, crash_when="after"')}
        assert teacher.explained("manual-ack-outcome", edits, "run.counts.done_twice") == 1
        shown = teacher.outcome("fair-outcome", {"fair-run": ("limit = 1", "limit = 2")})
        assert YOUR_VERSION in shown and teacher.value("runs[1].explain()") in shown
        assert teacher.value(REUSES_ROUND_ROBIN)
        edits = {"fair-run": ('(2, "emails", names=["Ada", "Ben"]', '(3, "emails", names=["A", "B", "C"]')}
        teacher.outcome("fair-outcome", edits)
        assert not teacher.value(REUSES_ROUND_ROBIN)
        assert teacher.value("[worker.subscription.prefetch for worker in runs[0].team]") == [0, 0, 0]
        teacher.outcome("fair-outcome", {"fair-run": ("prefetch=limit", "prefetch=2, concurrency=2")})
        assert teacher.value("[worker.subscription.concurrency for worker in runs[0].team]") == [2, 2]
        if broker.can_restart:
            teacher.outcome("durability-outcome", {"durability-run": ("experiment.restart_broker()", "pass")})
            assert teacher.value("{result.kept for result in survived.values()}") == {3}
        teacher.run("close")


@pytest.mark.realtime
def test_an_adapted_lecture_reveals_the_teachers_own_result(broker, tmp_path):
    create_course(tmp_path / "course")
    path = tmp_path / "course" / LECTURE.name
    text = path.read_text("utf-8").replace("equal(8, cost=4)", "equal(6, cost=1)").replace("Ada", "Cleo")
    path.write_text(text, "utf-8")
    notebook = nbformat.v4.to_notebook(as_original(path))
    cells = {cell.id: cell for cell in notebook.cells}
    with kernel_of(client_of(notebook, tmp_path)) as client:
        for cell_id in ("setup", "manual-ack-predict", "manual-ack-run", "manual-ack-outcome", "close"):
            run(client, cells[cell_id])
    card = cells["manual-ack-outcome"].outputs[0]
    assert card.metadata[OUTCOME_KEY]["shown"] == "5 tasks"
    assert "Ada" not in card.data["text/plain"]
