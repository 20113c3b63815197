"""The answers of a class are counted and shown."""

import csv
import json
import re
from types import SimpleNamespace

import pytest

from labkit import lesson
from labkit.lesson import votes
from labkit.lesson.given_answers import GivenAnswers
from labkit.teaching.classroom import dashboard, dashboard_markup, hub
from labkit.teaching.classroom.login_slips import write_slips
from labkit.teaching.classroom.results import Results
from labkit.teaching.classroom.roster import TEACHER, Roster
from labkit.teaching.classroom.vote_count import Tally

ASKED = {"lesson": "01_round_robin", "question": "Who gets more?", "options": ["Ada", "Ben"]}


def tally_of(*messages):
    tally = Tally()
    for kind, who, answer in messages:
        tally.add(kind, ASKED | {"who": who, "answer": answer})
    return tally


def question(tally):
    (only,) = tally.questions.values()
    return only


def test_only_the_last_answer_of_each_learner_counts():
    tally = tally_of(
        ("asked", "a", ""),
        ("vote", "a", "Ada"),
        ("vote", "a", "Ben"),
        ("vote", "b", "Ben"),
        ("asked", "c", ""),
    )
    assert question(tally).counts == {"Ada": 0, "Ben": 2}
    assert len(question(tally).seen) == 3
    tally.add("asked", ASKED | {"who": "b"})
    assert question(tally).counts == {"Ada": 0, "Ben": 1}


@pytest.fixture
def page(monkeypatch):
    """A teacher's page without a broker; messages go straight into its tally."""
    monkeypatch.setattr(dashboard, "VoteListener", lambda *_: None)
    return dashboard.Dashboard("", dashboard.Invitation("http://class"), teacher="teacher")


def send(page, kind, who, answer=""):
    page.tally.add(kind, ASKED | {"who": who, "answer": answer})


def test_the_answers_and_then_the_outcome_are_hidden_until_the_teacher_shows_them(page):
    assert "http://class" in page.state()["html"]
    send(page, "vote", "a", "Ada")
    send(page, "vote", "b", "Ben")
    send(page, "outcome", "a", "Ben")
    assert "2 of 2 answered" in page.state()["html"]
    assert "histogram" not in page.state()["html"]
    page.act("show")
    assert "histogram" in page.state()["html"]
    assert "✔" not in page.state()["html"]
    page.act("reveal")
    assert "✔ Ben" in page.state()["html"]


def bars(markup):
    return {answer: int(count) for answer, count in re.findall(r"<span>([^<]*)</span><b>(\d+)</b>", markup)}


def test_every_option_has_a_bar(page):
    options = list("abcdefghijkl")
    page.tally.add("vote", ASKED | {"options": options, "who": "a", "answer": "l"})
    page.act("show")
    assert bars(page.state()["html"]) == dict.fromkeys(options, 0) | {"l": 1}


def test_rare_typed_answers_are_counted_by_learner_and_the_right_one_gets_a_bar(page):
    for learner, number in enumerate([*range(11), *range(11), 99]):
        page.tally.add("vote", ASKED | {"options": [], "who": f"learner {learner}", "answer": str(number)})
    send(page, "outcome", "teacher", "99")
    for action, right_answers, others in (("show", None, 7), ("reveal", 1, 6)):
        page.act(action)
        markup = page.state()["html"]
        assert bars(markup).get("✔ 99") == right_answers
        assert sum(bars(markup).values()) == 23 - others
        assert re.findall(r'"note">(\d+)', markup) == [str(others)]


def test_a_vote_is_final_once_its_learner_has_seen_the_outcome():
    tally = tally_of(("vote", "a", "Ada"), ("outcome", "a", "Ben"), ("outcome", "b", "Ben"))
    for kind, who in (("asked", "a"), ("vote", "a"), ("asked", "b"), ("vote", "b"), ("vote", "c")):
        tally.add(kind, ASKED | {"who": who, "answer": "Ben"})
    assert question(tally).answers == {"a": "Ada", "c": "Ben"}


def test_all_votes_are_final_once_the_outcome_was_on_the_projector(page):
    send(page, "vote", "a", "Ada")
    send(page, "outcome", "teacher", "Ben")
    for action in ("show", "reveal", "hide"):
        page.act(action)
    for kind, who in (("asked", "a"), ("vote", "a"), ("vote", "b")):
        send(page, kind, who, "Ben")
    assert page.asked.counts == {"Ada": 1, "Ben": 0}


def test_everyone_in_the_lesson_is_expected_to_answer_except_the_teacher(page):
    send(page, "vote", "a", "Ada")
    send(page, "vote", "teacher", "Ben")
    page.tally.add("asked", {"who": "b", "lesson": ASKED["lesson"], "question": ""})
    page.tally.add("asked", {"who": "c", "lesson": "00_start_here", "question": ""})
    assert "1 of 2 answered" in page.state()["html"]


def test_the_page_stays_on_a_question_while_its_answers_are_shown_or_it_is_chosen(page):
    send(page, "vote", "a", "Ada")
    page.act("show")
    page.tally.add("asked", ASKED | {"who": "a", "question": "Next?"})
    assert page.asked.text == ASKED["question"]
    page.act("hide")
    assert page.asked.text == "Next?"
    page.act("choose", 0)
    assert page.asked.text == ASKED["question"]
    page.act("choose", -1)
    assert page.asked.text == "Next?"


def test_coming_back_from_another_view_leaves_a_closed_vote_that_the_class_has_left(page):
    send(page, "outcome", "a", "Ada")
    for action in ("show", "reveal", "progress", "question"):
        page.act(action)
    assert page.state()["actions"] == ["hide"]
    page.tally.add("asked", ASKED | {"who": "a", "question": "Next?"})
    page.act("question")
    assert page.asked.text == "Next?"


def test_each_learner_has_a_slip_and_the_teachers_code_is_on_none(tmp_path):
    roster = Roster(tmp_path)
    roster.grow(2)
    slips = write_slips(roster, "http://class").read_text(encoding="utf-8").split("<section>")[1:]
    codes = [[member.name for member in roster if member.code in slip] for slip in slips]
    assert codes == [["learner-01"], ["learner-02"]]


def test_the_present_question_is_that_of_most_learners_and_not_of_the_quickest():
    tally = Tally()
    assert tally.present is None
    for who, text in (("a", "1"), ("b", "1"), ("c", "1"), ("a", "2"), ("a", "3")):
        tally.add("asked", {"who": who, "lesson": "01", "question": text})
    assert tally.present.text == "1"
    for who in "bc":
        tally.add("asked", {"who": who, "lesson": "01", "question": "2"})
    assert tally.present.text == "2"
    tally.add("vote", {"who": "b", "lesson": "01", "question": "3", "answer": "x"})
    assert tally.present.text == "3"


def test_a_learner_with_several_kernels_is_counted_once(monkeypatch, tmp_path):
    roster, tally = Roster(tmp_path), Tally()
    outbox = SimpleNamespace(put=lambda kind, body, _: tally.add(kind, json.loads(body)))
    roster.grow(1)
    broker = SimpleNamespace(kind="node", amqp_url="amqp://127.0.0.1", management_url="", prometheus_url="")
    monkeypatch.setattr(votes, "_outbox", lambda _: outbox)
    for name, value in hub.environment(roster[TEACHER], roster, broker).items():
        monkeypatch.setenv(name, value)
    for notebook in ("01_round_robin", "02_lost_messages"):
        votes._sender.cache_clear()  # another notebook has another kernel
        monkeypatch.setenv("JPY_SESSION_NAME", f"{notebook}.ipynb")
        votes.send("asked", "Who gets more?")
    assert [poll.lesson for poll in tally.latest.values()] == ["02_lost_messages"]


def test_exercises_are_counted_by_their_last_result_until_they_are_solved():
    tally = Tally()
    for who, mark in (("a", "wrong"), ("a", "right"), ("a", "wrong"), ("b", "wrong"), ("c", "not attempted")):
        tally.add("check", {"who": who, "lesson": "03", "question": "settle", "answer": mark})
    assert "settle</th><td" in (page := dashboard_markup.progress(tally))
    assert page.count(">1</td>") == 3  # right, not yet right, not attempted


def test_an_exercise_returns_to_the_page_when_someone_works_on_it_again():
    tally = Tally()
    for number in [*range(dashboard_markup.MAX_EXERCISES + 1), 0]:
        tally.add("check", {"who": "a", "lesson": "03", "question": f"part {number}", "answer": "wrong"})
    assert re.findall(r"part (\d)", dashboard_markup.progress(tally)) == [*"02345678"]


def test_html_and_half_a_character_in_a_message_are_shown_as_text():
    evil, tally = json.loads('"<script>alert(1)</script>\\ud83d"'), Tally()
    tally.add("vote", {"who": "x", "lesson": evil, "question": evil, "answer": evil, "options": [evil]})
    tally.add("check", {"who": "x", "lesson": evil, "question": evil, "answer": evil})
    tally.add("outcome", {"who": "x", "lesson": evil, "question": evil, "answer": evil})
    question(tally).closed = True
    for shown in (True, False):
        page = dashboard_markup.question(tally, question(tally), shown=shown) + dashboard_markup.progress(
            tally
        )
        assert "<script" not in page
        assert page.encode()


def test_an_invalid_message_is_ignored():
    tally = Tally()
    for message in (
        {},
        {"who": None, "question": 1},
        {"who": "x"},
        {"who": "x", "question": ["a"], "options": 3},
    ):
        tally.add("vote", message)
    assert len(tally.questions) == 1


def test_results_saved_with_a_lone_surrogate_or_a_formula_can_be_exported(tmp_path):
    roster = Roster(tmp_path)
    roster.grow(1)
    saved = {"learner-01": {"03: \ud800\0": "right", "03: keep": "\t=1+1"}}
    (tmp_path / "results.json").write_text(json.dumps(saved))
    Results(roster).export(tmp_path / "results.csv")
    with (tmp_path / "results.csv").open(encoding="utf-8-sig", newline="") as file:
        (row,) = csv.DictReader(file)
    assert (row["solved"], row["03: ??"], row["03: keep"]) == ("1", "right", "'\t=1+1")


def test_the_answers_to_a_table_are_counted_cell_by_cell(page, monkeypatch):
    def forward(kind, text, on_reply=None, **facts):
        page.tally.add(kind, {"who": learner, "question": text, **facts})

    def numbers():
        return re.findall(r"<td>(?:<span[^>]*>)?([^<]*)", page.state()["html"])

    monkeypatch.setattr(votes, "send", forward)
    monkeypatch.setattr("labkit.lesson.predictions.answers", GivenAnswers())
    monkeypatch.setattr("labkit.lesson.asking.in_notebook", lambda: True)
    monkeypatch.setattr("labkit.lesson.asking.show_widget", lambda *_, **options: None)
    column = "a long name " * 15
    rows = ["durable", "non-durable"]
    for choices in (["kept", "kept"], ["lost", "kept"], ["kept", "?"]):
        learner = str(choices)
        prediction = lesson.predict("What survives here?", grid=(rows, [column]))
        for menu, choice in zip(prediction._entries, choices, strict=True):
            menu.value = choice
    assert numbers() == [""] * 4
    page.act("show")
    assert numbers() == ["2", "1", "2", "0"]
    prediction.reveal({(rows[0], column): "kept", (rows[1], column): "lost"})
    page.act("reveal")
    assert numbers() == ["✔ 2", "1", "2", "✔ 0"]
