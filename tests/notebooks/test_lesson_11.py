"""The exercise of lesson 11 refuses programs that do an order twice or not at all; its shop counts correctly."""

import re
import shutil
import smtplib
import uuid
from email.message import EmailMessage
from pathlib import Path

import pytest
from support.exercise_answers import written

from labkit.exercises import Mark, lesson_11
from labkit.exercises.lesson_11 import answers as answers_11
from labkit.exercises.lesson_11.shop_effects import Shop
from labkit.exercises.shared import recorded_runs
from labkit.ledger import Kind

NOTEBOOK = Path(__file__).parents[2] / "notebooks" / "11_a_job_service.ipynb"
(FIRST,) = written(NOTEBOOK, "orders.py")
KEPT = answers_11.SAFE_ORDERS
PROGRAMS = {"orders.py": FIRST, "safe_orders.py": KEPT}
ORDER = {"customer": "zoe@example.org", "euros": 12, "photo": "shop/photo.jpg"}

# The starter code with the exercise's solution in place of its database code.
START, END = FIRST.index("    with sqlite3"), FIRST.index("\n\ndef validate")
SOLVED = FIRST[:START] + lesson_11.once.solution_code.partition("…\n")[2] + "\n" + FIRST[END:]
NEW_SALE = 'books.execute("insert or ignore into sales values (?, ?)", [order_id, order["euros"]])'
SEND = "        send_email(order_id, order)\n"
RECORD = 'into emailed values (?)", [order_id])\n'

MISTAKES = [  # what is changed in the solution, and why it is refused
    ({SOLVED: FIRST}, "order 1 a second time.*2 sales and 2 emails.$"),
    (
        {
            "if not books": "if True or books",
            "    port =": '    email["Message-ID"] = f"<{order_id}@x>"\n    port =',
        },
        "now has 2 emails. A Message-ID doesn't prevent",
    ),
    ({"[order_id])": '[order["customer"]])'}, "a separate order.*now has no email"),
    ({" primary key, euros int": ", euros int primary key"}, "a separate order.*now has no sale"),
    ({NEW_SALE: f"if not {NEW_SALE}.rowcount: return"}, "Order 3 failed between the sale.*now has no email"),
    ({SEND: "", RECORD: RECORD + SEND}, "and the email.*now has no email"),
    (
        {
            "\n\ndef do": "\ndone = set()\n\ndef do",  # which only this process has
            " primary key": "",
            NEW_SALE: f"order_id in done or {NEW_SALE}; done.add(order_id)",
        },
        "in a new process. The order now has 2 sales",
    ),
    (
        {"    with smtplib": "    import contextlib\n    with contextlib.suppress(OSError), smtplib"},
        "didn't raise an error",
    ),
    ({"insert or ignore": "insert"}, "order 1 a second time.*IntegrityError"),
    ({"EmailMessage()": "EmialMessage()"}, "order 1 once. It failed with NameError"),
]


@pytest.fixture
def check(tmp_path):
    """Return a function that checks the solution after these changes."""

    def check(changes):
        text = SOLVED
        for old, new in changes.items():
            assert old in text
            text = text.replace(old, new)
        (tmp_path / "orders.py").write_text(text, encoding="utf-8")
        return lesson_11.once.check(tmp_path / "orders.py")

    return check


@pytest.mark.parametrize(("changes", "said"), MISTAKES, ids=[said for _, said in MISTAKES])
def test_a_program_that_does_an_order_twice_or_not_at_all_is_refused(check, changes, said):
    result = check(changes)
    assert result.mark is Mark.WRONG and re.search(said, result.message), result.message


def test_the_exercise_begins_with_the_program_of_the_bad_week():
    assert written(NOTEBOOK, "my_orders.py") == [FIRST]


def test_the_solution_and_safe_orders_are_accepted_and_so_is_looking_for_the_sale_first(check):
    looks = 'books.execute("select 1 from sales where id = ?", [order_id]).fetchone() or '
    for changes in ({}, {SOLVED: KEPT}, {" primary key": "", NEW_SALE: looks + NEW_SALE}):
        assert check(changes).mark is Mark.RIGHT


@pytest.fixture
def shop(tmp_path, monkeypatch):
    shop = Shop(tmp_path)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("SMTP_PORT", str(shop.port))
    yield shop
    shop.close()


def do_of(source):
    names = {}
    exec(source, names)
    return names["do"]


@pytest.mark.parametrize("program", PROGRAMS)
def test_an_order_with_a_bad_id_or_photo_is_refused_before_it_has_any_effect(shop, tmp_path, program):
    do = do_of(PROGRAMS[program])
    shutil.copy(ORDER["photo"], "private.jpg")
    files = set(tmp_path.rglob("*"))
    for order_id in ("../outside", "..\\outside", str(tmp_path / "outside"), None, "", "1\n", "1" * 300):
        with pytest.raises(ValueError, match="invalid order id"):
            do(order_id, ORDER)
    for photo in ("private.jpg", "shop/../private.jpg", str(tmp_path / "private.jpg")):
        with pytest.raises(ValueError, match="invalid photo"):
            do("1", {**ORDER, "photo": photo})
    assert set(tmp_path.rglob("*")) == files and not shop.emails
    do(str(uuid.uuid4()), ORDER)
    assert len(shop.emails) == 1


@pytest.mark.parametrize("program", PROGRAMS)
def test_an_order_fails_when_the_mail_server_does_not_answer(shop, program):
    assert PROGRAMS[program].count("timeout=30") == 1
    do = do_of(PROGRAMS[program].replace("timeout=30", "timeout=0.3"))
    with shop.stalled(), pytest.raises(OSError, match="timed out"):
        do("1", ORDER)


def test_a_different_order_with_a_used_id_is_an_error_and_not_a_duplicate(shop):
    do = do_of(KEPT)
    do("1", ORDER)
    do("1", dict(reversed(ORDER.items())))
    with pytest.raises(ValueError, match="already belongs to a different order"):
        do("1", {**ORDER, "customer": "max@example.org"})
    assert shop.counts == {"picture": {"1": 1}, "sale": {"1": 1}, "email": {"1": 1}}


def test_the_message_for_a_missing_file_names_it():
    assert "no file named nowhere.py" in lesson_11.once.check("nowhere.py").message


def send(shop, subject, message_id=None):
    mail = EmailMessage()
    mail["To"], mail["Subject"] = "zoe@example.org", subject
    if message_id:
        mail["Message-ID"] = message_id
    with smtplib.SMTP("localhost", shop.port) as server:
        server.send_message(mail, "shop@shop.example")


def test_the_shop_counts_emails_with_the_same_message_id_and_escapes_html(tmp_path):
    shop = Shop(tmp_path)
    try:
        for subject, name in [
            ("order 1", None),
            ("order 1", None),
            ("order 2", "<2@x>"),
            ("order 2", "<2@x>"),
        ]:
            send(shop, subject, name)
        assert shop.counts["email"] == {"1": 2, "2": 2}
        assert shop.effects["mail"] == {"1": 2, "2": 1}, "as released notebooks expect"
        send(shop, "<script>order 3</script>")
        assert "<script>" not in shop._repr_html_() and "&lt;script&gt;order 3" in shop._repr_html_()
    finally:
        shop.close()
        shop.close()
    with pytest.raises(OSError):
        smtplib.SMTP("localhost", shop.port)


def test_the_learners_own_files_stay_in_the_shops_folder(tmp_path):
    folder = tmp_path / "shop"
    folder.mkdir()
    for name in ("web.py", "logo.png", "7.png", "books.db"):
        (folder / name).write_text(name)
    Shop(tmp_path).close()
    kept = {file.name for file in folder.iterdir() if file.read_bytes() == file.name.encode()}
    assert kept == {"web.py", "logo.png"}


def test_the_recorded_run_fits_the_on_call_question():
    ledger = recorded_runs.recorded("11-pager").ledger
    assert {event.task_id for event in ledger.events({Kind.REDELIVERED})} == {"6"}
