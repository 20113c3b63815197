"""The answers of a class are counted and shown."""

import csv
import json
from types import SimpleNamespace

from labkit.classroom import dashboard_markup, hub
from labkit.classroom.results import Results
from labkit.classroom.roster import TEACHER, Roster
from labkit.classroom.vote_count import Tally
from labkit.lesson import votes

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


def test_the_answers_are_hidden_until_they_are_shown():
    tally = tally_of(("vote", "a", "Ada"), ("vote", "b", "Ben"), ("outcome", "a", "Ben"))
    hidden = dashboard_markup.question(question(tally), shown=False)
    assert "2 of 2 answered" in hidden
    assert "What happened" not in hidden
    shown = dashboard_markup.question(question(tally), shown=True)
    assert "What happened: " in shown
    assert "✔ Ben" in shown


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
    outbox = SimpleNamespace(put=lambda kind, body: tally.add(kind, json.loads(body)))
    roster.grow(1)
    broker = SimpleNamespace(kind="node", amqp_url="amqp://127.0.0.1", management_url="", prometheus_url="")
    monkeypatch.setattr(votes, "_outbox", lambda _: outbox)
    for name, value in hub.environment(roster[TEACHER], roster, broker).items():
        monkeypatch.setenv(name, value)
    for lesson in ("01_round_robin", "02_lost_messages"):
        votes._sender.cache_clear()  # another notebook has another kernel
        monkeypatch.setenv("JPY_SESSION_NAME", f"{lesson}.ipynb")
        votes.send("asked", "Who gets more?")
    assert [poll.lesson for poll in tally.latest.values()] == ["02_lost_messages"]


def test_exercises_are_counted_by_their_last_result():
    tally = Tally()
    for who, mark in (("a", "wrong"), ("a", "right"), ("b", "wrong"), ("c", "not attempted")):
        tally.add("check", {"who": who, "lesson": "03", "question": "settle", "answer": mark})
    assert "settle</td><td" in (page := dashboard_markup.progress(tally))
    assert page.count(">1</td>") == 3  # right, not yet right, not attempted


def test_html_and_half_a_character_in_a_message_are_shown_as_text():
    evil, tally = json.loads('"<script>alert(1)</script>\\ud83d"'), Tally()
    tally.add("vote", {"who": "x", "lesson": evil, "question": evil, "answer": evil, "options": [evil]})
    tally.add("check", {"who": "x", "lesson": evil, "question": evil, "answer": evil})
    for shown in (True, False):
        page = dashboard_markup.question(question(tally), shown=shown) + dashboard_markup.progress(tally)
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
