"""Questions, claims, and questions about the management page."""

import importlib
import pkgutil
from pathlib import Path
from types import SimpleNamespace

import pytest

from labkit import exercises, lesson
from labkit.errors import UsageError
from labkit.lab import Lab
from labkit.lesson import ClaimError, Question, Questions
from labkit.lesson.claims import AS_DESCRIBED
from labkit.lesson.management_page import login_advice

README = Path(__file__).parents[2] / "README.md"
LESSONS = [
    importlib.import_module(f"labkit.exercises.{module.name}")
    for module in pkgutil.iter_modules(exercises.__path__)
    if module.name.startswith("lesson_")
]
FIRST = Question(
    "Who gets the task?",
    options=["the next consumer", "the idle consumer"],
    right="the next consumer",
    why="The broker deals in turn.",
    wrong={"the idle consumer": "The broker does not know who is idle."},
)


def test_every_answer_gets_its_reason():
    assert FIRST.judge("the next consumer") == (True, "✔ Correct. The broker deals in turn.")
    assert FIRST.judge("the idle consumer") == (False, "✘ Not quite. The broker does not know who is idle.")


def test_a_terminal_shows_the_question_without_its_answer(capsys):
    Questions(FIRST).ask()
    said = capsys.readouterr().out
    assert "Who gets the task?\n  - the next consumer\n  - the idle consumer" in said
    assert "in turn" not in said


def test_an_answer_that_is_not_an_option_is_refused():
    with pytest.raises(UsageError, match="Who"):
        Question("Who?", options=["Ada"], right="Ben", why="")
    with pytest.raises(UsageError, match="Who"):
        Question("Who?", options=["Ada", "Ben"], right="Ben", why="", wrong={"Cleo": "no"})


@pytest.mark.parametrize("module", LESSONS, ids=lambda module: module.__name__[-2:])
def test_every_option_of_a_lessons_questions_has_a_reason(module):
    for questions in (value for value in vars(module).values() if isinstance(value, Questions)):
        for question in questions.questions:
            assert question.why
            assert {*(question.wrong or ())} == {*question.options} - {question.right}, question.text


# ---------------------------------------------------------------- claims


@pytest.fixture(scope="module")
def lab(broker):
    with Lab("test") as lab:
        yield lab


def test_true_claims_get_one_line(lab, capsys):
    lesson.claims(lab, {"ten each": ([10, 10], [10, 10]), "nothing is lost": True})
    assert capsys.readouterr().out == f"{AS_DESCRIBED}\n"


def test_a_false_claim_is_named_with_what_was_found(lab):
    with pytest.raises(ClaimError, match=r"ten each.*Expected \[10, 10\], but got \[9, 11\]") as caught:
        lesson.claims(lab, {"nothing is lost": True, "ten each": ([9, 11], [10, 10])})
    assert (caught.value.sentence, caught.value.found) == ("ten each", [9, 11])
    with pytest.raises(ClaimError, match="nothing is lost"):
        lesson.claims(lab, {"nothing is lost": False})


def test_lessons_and_readme_name_the_same_versions():
    versions = "on RabbitMQ 3.10, 3.13, 4.0, 4.2 and 4.3"
    known = f"The lessons have been tested {versions}"
    assert lesson.tested_versions("4.3.6") == f"{known}."
    assert lesson.tested_versions("4.4.1") == f"{known}, but not on 4.4."
    assert versions in README.read_text(encoding="utf-8")


# ---------------------------------------------------------------- the management page


def test_an_answer_is_checked_against_the_broker_at_that_moment(lab, capsys):
    queue = lab.queue("look")
    found = lesson.look(lab, "How many wait?", at="queues", queue=queue, answer=lambda: lab.depth(queue)[0])
    assert found.matches(" 0 ")
    with lab.channel() as channel:
        channel.basic_publish("", queue, b"one")
    lab.wait(lambda: lab.depth(queue)[0] == 1, "the message to arrive")
    assert found.matches("1") and not found.matches("0")
    assert found.matches("1 message") and not found.matches("10 messages") and not found.matches("1 of 2")
    said = capsys.readouterr().out
    assert "How many wait?" in said and f"{lab.broker.management_url}/#/queues/" in said


@pytest.mark.parametrize(
    ("right", "typed", "said"),
    [
        (7, "8", "a lower number than 8"),
        (7, "6 teapots", "a higher number than 6"),
        ([5, 7], "6", "a different number than 6"),
        (7, "teapots", "a single whole number"),
        ([], "Ada", "isn't reporting this yet"),
        (["ctag1"], "ctag2", "“ctag2” isn't the right answer. Take another look at Connections"),
        (["worker Ada", "worker Ben"], "Worker  ada", "That's right."),
    ],
)
def test_what_was_typed_is_answered(lab, right, typed, said):
    found = lesson.look(lab, "Which one?", at="connections", answer=lambda: right, hint="Scroll down.")
    style, feedback = found._judged(typed)
    assert said in feedback
    assert feedback.endswith("Scroll down.") == (style == "wrong")


def test_an_answer_after_the_experiment_is_not_called_wrong(lab):
    queue = lab.queue("late")
    found = lesson.look(lab, "How many wait?", at="queues", queue=queue, answer=lambda: lab.depth(queue)[0])
    assert found._judged("7")[0] == "wrong"
    lab.begin()
    assert found._judged("0")[0] == "right", "it can still be seen"
    assert "has ended" in found._judged("7")[1]
    lab.delete(queue)
    assert "has ended" in found._judged("0")[1]


def test_a_link_to_the_login_form_comes_with_the_login_but_never_with_a_secret():
    url = "http://127.0.0.1:15672"
    broker = SimpleNamespace(can_restart=True, management_url=url, username="guest", password_file=None)
    broker.management_credentials = ("guest", "guest")
    assert login_advice(broker, f"{url}/#/queues") == "Log in as guest, with the password guest."
    assert login_advice(broker, "/rabbitmq/127.0.0.1:15672/#/queues") == "", "JupyterLab logs in"
    broker.management_credentials = ("guest", "a secret")
    assert login_advice(broker, f"{url}/#/queues") == ""
    broker.password_file = "password.txt"
    assert login_advice(broker, f"{url}/#/queues") == "Log in as guest. The password is in password.txt."


def test_a_page_has_the_title_that_this_version_gives_it(lab):
    title, address = lesson.page(lab, "queues")
    assert title == ("Queues" if lab.version < (3, 12, 1) else "Queues and Streams")
    assert address.endswith("/#/queues") and "@" not in address
    with pytest.raises(UsageError, match="page"):
        lesson.page(lab, "queue")
