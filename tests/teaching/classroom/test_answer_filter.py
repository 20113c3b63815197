"""Every answer to the course counts under its lesson, and no text of a learner's own reaches the teacher's side."""

import ast
import json
import os
import re
from types import SimpleNamespace

import nbformat
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from support.project.releases import RELEASE, ROOT, lessons, released

from labkit import lesson
from labkit.exercises import on_call
from labkit.lab import open_labs
from labkit.lesson import predictions, votes
from labkit.lesson.given_answers import GivenAnswers
from labkit.setup.course_folder import COURSE_VARIABLE, NOTEBOOKS, notebooks_in
from labkit.teaching.classroom import dashboard
from labkit.teaching.classroom.answer_filter import OTHER_OUTCOME, AnswerFilter
from labkit.teaching.classroom.results import Results
from labkit.teaching.classroom.roster import Roster

ADA = "learner-01"
EXAMPLE = ROOT / "labkit" / "teaching" / "course" / "example"
OWN_TEXT = "Zoë was here"
LOST = {
    "lesson": "02_lost_messages",
    "question": "Ben receives SIGTERM during task 3 of 10. Which tasks are lost?",
    "answer": "task 3",
}
COUNT = {
    "lesson": "01_round_robin",
    "question": "How many of the 20 tasks will Cleo receive?",
    "answer": "3 tasks",
}
TABLE = {
    "lesson": "04_durability",
    "question": "What will the restart do to each of the four queues?",
    "answer": "durable queue, persistent messages: kept",
}
SHARE = {"lesson": "01_round_robin", "question": "Share the tasks evenly", "answer": "right"}


def new_page():
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(dashboard, "VoteListener", lambda *_: None)
        return dashboard.Dashboard("", teacher="teacher")


def everything_shown(page):
    """Return the progress, the menu, and each question with its answers and its outcome."""
    page.act("progress")
    states = [page.state()]
    for position in range(len(page.tally.questions)):
        for action in ("choose", "show", "reveal"):
            page.act(action, position)
            states.append(page.state())
    return json.dumps(states, ensure_ascii=False)


def left_out(page):
    page.act("progress")
    return sum(map(int, re.findall(r'class="note">\D*(\d+)', page.state()["html"])))


@pytest.fixture
def room(monkeypatch, tmp_path):
    """A teacher's page and results that get what this process sends, as Ada's notebook."""
    roster = Roster(tmp_path / "class")
    roster.grow(1)
    room = SimpleNamespace(page=new_page(), results=Results(roster, {ADA: ADA}), roster=roster, omits=None)

    def put(kind, body, _on_reply):
        message = json.loads(body) | {"who": ADA}
        message.pop(room.omits, None)
        room.page._receive(kind, message)
        room.results.add(kind, message)

    monkeypatch.setenv(votes.CLASS, "amqp://class")
    monkeypatch.setattr(votes, "_outbox", lambda _: SimpleNamespace(put=put))
    monkeypatch.setattr(open_labs, "_open", {})
    monkeypatch.setattr(predictions, "answers", GivenAnswers())
    monkeypatch.setattr("labkit.lesson.asking.in_notebook", lambda: True)
    monkeypatch.setattr("labkit.lesson.asking.show_widget", lambda *_, **options: None)
    return room


def exported(room):
    """Return the exercises' headings in a new export, and the notes for the teacher."""
    file = room.roster.home / "results.csv"
    notes = Results(room.roster).export(file)
    return file.read_text("utf-8-sig").splitlines()[0].partition("solved")[2], notes


def take(cells):
    """Run a lesson's imports, predictions and exercises. Return the predictions and the exercises' titles."""
    asked = []
    titles = set()
    variables = {"lab": SimpleNamespace(version=(4, 2, 1))}
    for source in cells:
        if "predict(" in source or "Exercise(" in source:
            exec(source, variables)
        elif "lab = Lab(" in source:
            exec(source.partition("lab = Lab(")[0], variables)
        if "on_call.start(" in source:
            variables["incident"] = incident_without_programs()
        for name in re.findall(r"([\w.]+)\.check\(", source):
            titles.add(eval(name, variables).title)
        for value in variables.values():
            if isinstance(value, lesson.Prediction) and value not in asked:
                asked.append(value)
    assert len(asked) == sum(source.count("predict(") for source in cells)
    return asked, titles


def incident_without_programs():
    """Return an on-call incident whose constructor has stopped where it needs a lab."""
    incident = object.__new__(on_call.OnCallIncident)
    with pytest.raises(AttributeError, match="begin"):
        incident.__init__(None, next(iter(on_call.CAUSES.values())))
    return incident


def possible_answers(prediction):
    if hasattr(prediction, "states"):
        cells = [(row, column) for row in prediction.rows for column in prediction.columns]
        return [dict.fromkeys(part, state) for state in prediction.states for part in (cells[:1], cells)]
    return prediction.options or [0, 1, -3, 2.5, 1200, 1.5e-05]


NOTEBOOK_CASES = [
    *(pytest.param(path, None, id=path.stem) for path in notebooks_in(NOTEBOOKS) + notebooks_in(EXAMPLE)),
    *(pytest.param(NOTEBOOKS / f"{name}.ipynb", RELEASE, id=f"released {name}") for name in lessons(RELEASE)),
]


@pytest.mark.parametrize(("path", "release"), NOTEBOOK_CASES)
def test_every_prediction_and_exercise_counts_for_its_lesson_in_a_renamed_notebook(
    path, release, room, monkeypatch
):
    text = released(release, f"notebooks/{path.name}") if release else path.read_text("utf-8")
    cells = ["".join(cell["source"]) for cell in json.loads(text)["cells"] if cell["cell_type"] == "code"]
    if path.parent == EXAMPLE:
        monkeypatch.setenv(COURSE_VARIABLE, str(EXAMPLE))
    # The file has another lesson's name, and no lab's name gives a hint.
    monkeypatch.setenv("JPY_SESSION_NAME", "03_manual_acknowledgement.ipynb")
    room.omits = "lab"
    asked, titles = take(cells)
    for prediction in asked:
        poll = room.page.tally.questions[path.stem, prediction.question]
        for answer in possible_answers(prediction):
            prediction.answer = answer
            prediction._answered()
            assert poll.answers == {ADA: prediction._as_text(answer)}
        prediction.reveal(answer)
        assert poll.outcome == prediction._as_text(answer)
        assert list(poll.options) == list(prediction.options)
    for title in titles:
        votes.send("check", title, answer="right")
    assert set(room.page.tally.exercises) == {(path.stem, title) for title in titles}
    marks = {f"{path.stem.partition('_')[0]}: {title}": "right" for title in titles}
    assert room.results._marks.get(ADA, {}) == marks
    assert left_out(room.page) == 0


@pytest.mark.parametrize(
    ("name", "outcome"),
    [
        ("01_round_robin", "2.4 times as fast"),
        ("02_lost_messages", "tasks 5 to 10"),
        ("05_fair_dispatch", "3 of the 11 that were left"),
        ("12_throughput", "too close to call: the measurements overlap"),
        ("lecture", "19.5 seconds"),
    ],
)
def test_an_outcome_between_the_options_is_shown_if_the_lesson_can_produce_it(name, outcome):
    notebook = nbformat.read(NOTEBOOKS / f"{name}.ipynb", as_version=4)
    source = next(cell.source for cell in notebook.cells if "options=[" in cell.source)
    question = next(node.args[0].value for node in ast.walk(ast.parse(source)) if isinstance(node, ast.Call))
    for sent, shown in ((outcome, outcome), (f"{outcome}, Zoë", OTHER_OUTCOME)):
        filtered = AnswerFilter().apply("outcome", {"who": "a", "question": question, "answer": sent})
        assert filtered.message["answer"] == shown


def save(path, *sources):
    path.parent.mkdir(parents=True, exist_ok=True)
    nbformat.write(nbformat.v4.new_notebook(cells=[*map(nbformat.v4.new_code_cell, sources)]), path)
    return path


@pytest.mark.parametrize("name", [OWN_TEXT, "02_lost_messages-Copy1", "week 1/mine", "01_round_robin"])
@pytest.mark.parametrize("moment", ["before the kernel started", "afterward", "afterward, and replaced"])
def test_a_learner_is_in_the_lesson_of_a_renamed_notebook(room, tmp_path, monkeypatch, name, moment):
    path = tmp_path / f"{name}.ipynb"
    monkeypatch.setenv("JPY_SESSION_NAME", str(path))
    if moment == "before the kernel started":
        save(path, 'lab = Lab("02")')
    else:
        open_labs.add(SimpleNamespace(lesson="02"))
        open_labs.add(SimpleNamespace(lesson="a-panel"))
    if moment.endswith("replaced"):
        save(path, 'lab = Lab("05")')
    votes.send("asked", "")
    assert room.page.tally.lessons == {ADA: "02_lost_messages"}


@pytest.mark.parametrize(
    ("file", "lesson_name"),
    [
        ("lecture-Copy1", "lecture"),
        (OWN_TEXT, None),
    ],
)
def test_a_notebook_without_a_lab_is_placed_by_its_file_name_as_far_as_that_goes(file, lesson_name):
    filtered = AnswerFilter().apply("asked", {"who": "a", "lesson": file, "question": ""})
    assert filtered.message.get("lesson") == lesson_name


FIELDS = ["lesson", "lab", "question", "answer", "options", "cells", "states", "unit"]
JSON_VALUES = st.none() | st.integers() | st.text(max_size=5) | st.lists(st.just(OWN_TEXT), max_size=2)


def shown_after(message):
    page = new_page()
    for kind in votes.KINDS:
        page._receive(kind, message | {"who": "a"})
    return everything_shown(page)


@pytest.mark.parametrize(
    "message", [LOST, COUNT, TABLE, SHARE], ids=["options", "number", "table", "exercise"]
)
def test_no_text_that_a_learner_puts_into_a_field_reaches_the_projector(message):
    assert message["question"] in shown_after(message)
    for field in FIELDS:
        before = message.get(field, "")
        for edit in (
            [OWN_TEXT],
            f"{before} {OWN_TEXT}",
            f"{OWN_TEXT}{before}",
            f"{before}; {OWN_TEXT}: kept",
        ):
            assert "Zo" not in shown_after(message | {field: edit})


@settings(max_examples=40, derandomize=True, deadline=None)
@given(st.sampled_from([LOST, COUNT, TABLE, SHARE]), st.dictionaries(st.sampled_from(FIELDS), JSON_VALUES))
def test_values_of_any_type_neither_break_the_projector_nor_reach_it(message, edits):
    assert OWN_TEXT not in shown_after(message | edits)


def test_answers_that_are_left_out_are_counted_once_until_they_are_corrected():
    page = new_page()
    page._receive("vote", LOST | {"who": "a"})
    for _ in range(2):
        page._receive("vote", LOST | {"who": "a", "answer": OWN_TEXT})
        page._receive("vote", LOST | {"who": "b", "question": OWN_TEXT})
        page._receive("check", SHARE | {"who": "b", "question": "My own exercise"})
    assert (left_out(page), page.asked.answers, len(page.tally.audience(page.asked))) == (3, {}, 2)
    page._receive("vote", LOST | {"who": "a"})
    assert (left_out(page), page.asked.answers) == (2, {"a": "task 3"})


def test_the_grade_table_has_only_the_courses_exercises_and_the_teacher_is_told_about_others(room):
    for edit in (
        {"lesson": OWN_TEXT},
        {"lesson": "02_lost_messages"},
        {"question": OWN_TEXT},
        {"answer": OWN_TEXT},
    ):
        room.results.add("check", SHARE | {"who": ADA} | edit)
    headings, (note,) = exported(room)
    assert headings == ",01: Share the tasks evenly"
    assert re.findall(r"\d+", note) == ["01", "2"]


def test_a_question_counts_once_the_teacher_has_asked_it():
    page = new_page()
    improvised = {"lesson": "Untitled", "question": "Coffee or tea?", "options": ["coffee", "tea"]}
    page._receive("vote", improvised | {"who": "a", "answer": "tea"})
    assert page.asked is None
    page._receive("asked", improvised | {"who": "teacher"})
    page._receive("vote", improvised | {"who": "b", "answer": OWN_TEXT, "options": [OWN_TEXT]})
    page._receive("vote", improvised | {"who": "a", "answer": "tea"})
    page._receive("outcome", improvised | {"who": "teacher", "answer": "water"})
    assert (page.asked.counts, page.asked.outcome) == ({"coffee": 0, "tea": 1}, "water")


COMPUTED = """
%time counts = None
names = ["Ada", "Ben"]
text = f"Wie viele bekommt {names[0]} mit RabbitMQ {lab.version[0]}?"
guess = lesson.predict(question=text, options=[f"{count} Aufgaben" for count in range(3)])
"""


def test_a_teachers_course_is_read_with_its_computed_texts_its_modules_and_its_later_edits(
    room, tmp_path, monkeypatch
):
    def lesson_of(kind, question, answer, **clues):
        message = {"who": "a", "question": question, "answer": answer, **clues}
        filtered = AnswerFilter().apply(kind, message)
        return None if filtered.left_out else filtered.message["lesson"]

    course = tmp_path / "course"
    monkeypatch.setenv(COURSE_VARIABLE, str(course))
    first = save(course / "1_eins.ipynb", 'import aufgaben\nlab = Lab("eins")', COMPUTED)
    save(course / "2_zwei.ipynb", 'lab = Lab("zwei")', COMPUTED, "lesson_01.share.check(share)")
    (course / "3_damaged.ipynb").write_text("{")
    (course / "aufgaben.py").write_text("def make(title): return Exercise(title)\nfair = make('Teile fair')")
    question = "Wie viele bekommt Ada mit RabbitMQ 4?"
    assert lesson_of("vote", question, "2 Aufgaben", lab="zwei", lesson="1_eins") == "2_zwei"
    assert lesson_of("vote", question, "2 Aufgaben", lab="eins", lesson="2_zwei") == "1_eins"
    assert lesson_of("vote", question, "3 Aufgaben") is None
    assert lesson_of("vote", question.replace("4", "Zoë"), "2 Aufgaben") is None
    assert lesson_of("check", "Teile fair", "right") == "1_eins"
    assert lesson_of("check", SHARE["question"], "right") == "2_zwei"
    assert lesson_of("vote", LOST["question"], LOST["answer"]) == LOST["lesson"]
    save(first, 'predict("Neu?", options=["ja"])', 'predict("Neu?", options=["nein"])')
    os.utime(first, (0, 0))
    assert lesson_of("vote", "Neu?", "nein") == "1_eins"
