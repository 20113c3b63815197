"""Lesson 11's check refuses programs that lose or repeat an effect of an order, and accepts any that don't."""

import re
import textwrap
from pathlib import Path

import pytest
from support.notebooks.exercise_answers import written

from labkit.exercises import Mark, lesson_11
from labkit.exercises.lesson_11 import order_trial
from labkit.exercises.shared.closed_port import free_port

NOTEBOOK = Path(__file__).parents[3] / "notebooks" / "11_a_job_service.ipynb"
(ORDERS,) = written(NOTEBOOK, "orders.py")
(STARTER,) = written(NOTEBOOK, "my_orders.py")
SOLUTION = lesson_11.once.solution_code + "\n"

NO_KEY = {"id text primary key, euros": "id text, euros"}
NEW_SALE = 'books.execute("insert or ignore into sales values (?, ?)", sale)'
OLD_SALE = 'books.execute("select 1 from sales where id = ?", [order_id]).fetchall()'
EMAIL_STEP = SOLUTION[SOLUTION.index("    if not books") :]
SEND = "        send_email(order_id, order)\n"


def email_step(code):
    """Return the change that replaces the last part of the solution."""
    return {EMAIL_STEP: textwrap.indent(textwrap.dedent(code), "    ")}


def sending_ignores(exception):
    return {SEND: f"        try: send_email(order_id, order)\n        except {exception}: return\n"}


MARK_FIRST = """
    import os
    if not os.path.exists(f"shop/{order_id}.sent"):
        open(f"shop/{order_id}.sent", "w").close()
        try:
            send_email(order_id, order)
        except BaseException:
            os.remove(f"shop/{order_id}.sent")
            raise
"""
# The port is a lock that the operating system releases after a kill.
SKIP_IF_BUSY = """
    import os, socket
    with socket.socket() as lock:
        try:
            lock.bind(("127.0.0.1", PORT))
        except OSError:
            return
        if not os.path.exists(f"shop/{order_id}.sent"):
            send_email(order_id, order)
            open(f"shop/{order_id}.sent", "w").close()
"""
REFUSALS = {"SMTPSenderRefused": "sender", "SMTPRecipientsRefused": "recipient", "SMTPDataError": "content"}
MISTAKES = {  # what is changed in the solution, and why it is refused
    "starter": ({SOLUTION: STARTER}, "order 1 a second time.*2 sales and 2 emails.$"),
    "no key": (NO_KEY, "order 1 a second time.*has 2 sales.$"),
    "no record of emails": ({"if not books": "if True or books"}, "order 1 a second time.*has 2 emails.$"),
    "no commit": ({"with books:": "if True:"}, "order 1 a second time.*has 2 emails.$"),
    "keyed by customer": ({"[order_id])": '[order["customer"]])'}, "a separate order.*has no email"),
    "replaces other sales": (
        {
            "id text primary key, euros int": "id text, euros int unique",
            "ignore into sales": "replace into sales",
        },
        "looked at order 1 again.*has no sale",
    ),
    "adds up": (
        {"?, ?)": "?, ?) on conflict (id) do update set euros = euros + 12"},
        "a sale of 24 euros instead of 12",
    ),
    "no ignore": ({"insert or ignore": "insert"}, "order 1 a second time.*IntegrityError"),
    "returns early": (
        {NEW_SALE: f"if not {NEW_SALE}.rowcount: return"},
        "mail server was down, and then the order was redelivered.*has no email",
    ),
    "ignores an outage": (sending_ignores("ConnectionError"), "was down, but do.. didn't raise.*no email"),
    **{
        f"ignores {error}": (
            sending_ignores(f"__import__('smtplib').{error}"),
            f"{part} with .try again later., but do.. didn't raise.*no email",
        )
        for error, part in REFUSALS.items()
    },
    "ignores a locked database": (
        {NEW_SALE: f"try: {NEW_SALE}\n        except sqlite3.Error: return"},
        "locked the database, but do.. didn't raise.*no sale",
    ),
    "marks first": (email_step(MARK_FIRST), r"killed your worker at line \d+.*has no email"),
    "never retries": (
        email_step(
            MARK_FIRST.replace("if not os", "if os.path.exists('busy'): raise OSError('busy')\n    if not os")
        )
        | {"os.remove(": "open('busy', 'w'); os.remove("},
        "failed 3 times, so RabbitMQ would dead-letter it.*OSError: busy",
    ),
    "selects first": (
        NO_KEY | {NEW_SALE: f"{OLD_SALE} or {NEW_SALE}"},
        r"paused at line \d+ while a second worker.*has 2 sales.$",
    ),
    "leaves it to the other worker": (
        email_step(SKIP_IF_BUSY),
        "In the second worker, do.. didn't raise.*no email",
    ),
    "trusts an existing picture": (
        {"    Image.open(": "    __import__('os').path.exists(f'shop/{order_id}.png') or Image.open("},
        "killed your worker.*an empty picture file",
    ),
    "typo": ({"Image.open": "Imgae.open"}, "order 1 once. It failed with NameError"),
    "syntax error": ({"def do": "df do"}, "order 1 once. It failed with SyntaxError"),
    "exits": ({SEND: "        raise SystemExit('bye')\n"}, "made the worker's process exit.*bye"),
}
CORRECT = {
    "solution": {},
    "no key, but a lock": NO_KEY
    | {NEW_SALE: f'books.execute("begin immediate")\n        {OLD_SALE} or {NEW_SALE}'},
    "one transaction around the email": {
        "id text primary key, euros int": "euros int, order_id text unique",
        'order_id, order["euros"]': 'order["euros"], order_id',
        NEW_SALE: f"if {NEW_SALE}.rowcount: send_email(order_id, order)",
        EMAIL_STEP: "",
    },
    "an exception and a marker file": {
        NEW_SALE: f"try: {NEW_SALE.replace(' or ignore', '')}\n        except sqlite3.IntegrityError: pass",
        **email_step("""
            from pathlib import Path
            if not Path(f"{order_id}.sent").exists():
                send_email(order_id, order)
                Path(f"{order_id}.sent").touch()
        """),
    },
}


@pytest.fixture
def check(tmp_path, monkeypatch):
    """Return a function that checks the solution after these changes."""
    monkeypatch.setattr(order_trial, "RETRY_DELAY", 0)
    (tmp_path / "orders.py").write_text(ORDERS, encoding="utf-8")

    def check(changes):
        text = SOLUTION
        for old, new in changes.items():
            assert old in text
            text = text.replace(old, new)
        (tmp_path / "my_orders.py").write_text(text.replace("PORT", str(free_port())), encoding="utf-8")
        return lesson_11.once.check(tmp_path / "my_orders.py")

    return check


@pytest.mark.parametrize("name", MISTAKES)
def test_a_mistake_is_refused_with_its_reason(check, name):
    changes, reason = MISTAKES[name]
    result = check(changes)
    assert result.mark is Mark.WRONG, result.message
    assert re.search(reason, result.message), result.message


@pytest.mark.parametrize("name", CORRECT)
def test_a_correct_answer_is_accepted_however_it_is_written(check, name):
    result = check(CORRECT[name])
    assert result.mark is Mark.RIGHT, result.message


def test_the_exercise_begins_with_the_function_of_the_bad_week():
    assert STARTER[STARTER.index("def do") :] in ORDERS


def test_the_solution_is_the_program_that_the_lesson_runs_in_the_service():
    (program,) = written(NOTEBOOK, "safe_orders.py")
    assert re.sub(r"  # \(\d\)", "", program) == lesson_11.once.solution_code


def test_the_message_for_a_missing_file_names_it():
    assert "no file named nowhere.py" in lesson_11.once.check("nowhere.py").message
