"""Lesson 11's programs refuse bad orders, and its shop and its bad week are counted correctly."""

import shutil
import smtplib
import sys
import uuid
from email.message import EmailMessage
from pathlib import Path
from types import SimpleNamespace

import pytest
from support.notebooks.exercise_answers import written

from labkit.exercises import lesson_11
from labkit.exercises.lesson_11.shop_effects import Shop
from labkit.exercises.shared import recorded_runs
from labkit.ledger import Kind
from labkit.ledger.lab_actions import Action, LabAction

NOTEBOOK = Path(__file__).parents[3] / "notebooks" / "11_a_job_service.ipynb"
PROGRAMS = {name: written(NOTEBOOK, name)[0] for name in ("orders.py", "safe_orders.py")}
ORDER = {"customer": "zoe@example.org", "euros": 12, "photo": "shop/photo.jpg"}


@pytest.fixture
def shop(tmp_path, monkeypatch):
    shop = Shop(tmp_path, mail_seconds=0)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setitem(sys.modules, "orders", module_of(PROGRAMS["orders.py"]))
    monkeypatch.setenv("SMTP_PORT", str(shop.port))
    yield shop
    shop.close()


def module_of(source):
    names = {}
    exec(source, names)
    return SimpleNamespace(**names)


@pytest.mark.parametrize("program", PROGRAMS)
def test_an_order_with_a_bad_id_or_photo_is_refused_before_it_has_any_effect(shop, tmp_path, program):
    do = module_of(PROGRAMS[program]).do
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


def test_an_order_fails_when_the_mail_server_does_not_answer(shop):
    assert PROGRAMS["orders.py"].count("timeout=30") == 1
    do = module_of(PROGRAMS["orders.py"].replace("timeout=30", "timeout=0.3")).do
    with shop.stalled(), pytest.raises(OSError, match="timed out"):
        do("1", ORDER)


@pytest.mark.parametrize(
    ("action", "client", "expected"),
    [
        (Action.KILL, "Ada", {"kill": {"Ada's"}}),
        (Action.DROP_ACK, "Ben", {"lost ack": {"Ben's"}}),
        (Action.RESTART_BROKER, "", {"restart": {"Ada's", "Ben's"}}),
    ],
)
def test_a_redelivery_is_only_blamed_on_a_fault_that_happened(action, client, expected):
    deliveries = [
        SimpleNamespace(time=time, task_id=f"{worker}'s", worker=worker)
        for time in (1, 3)
        for worker in ("Ada", "Ben")
    ]
    ledger = SimpleNamespace(actions=[LabAction(2, action, client)], events=lambda kinds: deliveries)
    struck = lesson_11.orders_struck(SimpleNamespace(ledger=ledger))
    assert {fault: orders for fault, orders in struck.items() if orders} == expected


def send(shop, subject, message_id=None):
    mail = EmailMessage()
    mail["To"], mail["Subject"] = "zoe@example.org", subject
    if message_id:
        mail["Message-ID"] = message_id
    with smtplib.SMTP("localhost", shop.port) as server:
        server.send_message(mail, "shop@shop.example")


def test_the_shop_counts_emails_with_the_same_message_id_and_escapes_html(tmp_path):
    shop = Shop(tmp_path, mail_seconds=0)
    try:
        for subject, name in [
            ("order 1", None),
            ("order 1", None),
            ("order 2", "<2@x>"),
            ("order 2", "<2@x>"),
        ]:
            send(shop, subject, name)
        assert shop.counts["email"] == {"1": 2, "2": 2}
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
    kept = {file.name for file in folder.glob("*.*") if file.read_bytes() == file.name.encode()}
    assert kept == {"web.py", "logo.png"}


def test_the_recorded_run_fits_the_on_call_question():
    ledger = recorded_runs.recorded("11-pager").ledger
    assert {event.task_id for event in ledger.events({Kind.REDELIVERED})} == {"6"}
