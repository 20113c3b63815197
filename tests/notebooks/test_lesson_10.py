"""The checks of lesson 10 refuse typical mistakes and accept right answers."""

import json
import pickle
import re
import runpy
import ssl

import nbformat
import pika
import pytest
from support.exercise_answers import accepted, refused, variant
from support.lessons import FOLDER
from support.waiting import until

from labkit.brokers import node_config
from labkit.exercises import lesson_10

# ---------------------------------------------------------------- careful


def context(cafile=None, **checks):
    """Return a client's context with these attributes."""
    found = ssl.create_default_context(cafile=cafile)
    for name, value in checks.items():
        setattr(found, name, value)
    return found


@pytest.mark.parametrize(
    ("careful", "said"),
    [
        (lambda cafile: context(check_hostname=False, verify_mode=ssl.CERT_NONE), "an attacker"),
        (lambda cafile: context(), "refuses the right broker"),
        (lambda cafile: ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT), "refuses the right broker"),
        (lambda cafile: context(cafile, check_hostname=False), "accepts a certificate for rabbit.bank"),
        (lambda cafile: cafile, "Return the ssl.SSLContext"),
    ],
)
def test_a_client_that_does_not_verify_the_broker_or_refuses_it_is_refused(careful, said):
    refused(lesson_10.careful, careful, said, only=[True])


def test_a_context_that_loads_the_authority_by_hand_is_accepted():
    def careful(cafile):
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.load_verify_locations(cafile)
        return context

    accepted(lesson_10.careful, careful, only=[True])


# ---------------------------------------------------------------- unpack


@pytest.mark.parametrize(
    ("unpack", "said"),
    [
        (lambda body: json.loads(body), "JSONDecodeError"),
        (variant(lesson_10.unpack, {" if isinstance(job, dict) else None": ""}), "isn't a dictionary"),
        (variant(lesson_10.unpack, {"(ValueError, RecursionError)": "ValueError"}), "RecursionError"),
        (lambda body: {}, "a valid job"),
        (lambda body: pickle.loads(body), "UnpicklingError"),
    ],
)
def test_a_worker_that_a_message_can_end_is_refused(unpack, said):
    refused(lesson_10.unpack, unpack, said, only=[True])


def test_a_worker_that_checks_the_body_first_is_accepted():
    first = "    if body.count(b'[') > 100:\n        return None\n    try:"
    changes = {"    try:": first, "(ValueError, RecursionError)": "ValueError"}
    accepted(lesson_10.unpack, variant(lesson_10.unpack, changes), only=[True])


# ---------------------------------------------------------------- the settings that the lesson recommends


def cell_source(cell_id):
    cells = nbformat.read(FOLDER / "10_security.ipynb", as_version=4).cells
    return next(cell.source for cell in cells if cell.id == cell_id)


def permissions_of(user):
    """Return a row of the lesson's table of permissions."""
    row = re.search(rf"^\| {user} \| `(.+)` \| `(.+)` \| `(.+)` \|$", cell_source("questions"), re.M)
    return dict(zip(("configure", "write", "read"), row.groups(), strict=True))


@pytest.fixture
def shop(lab):
    if "administrator" not in lab.management.get("whoami")["tags"]:
        pytest.skip("It creates users, and the lab is not an administrator of this broker.")
    return lab.vhost("shop")


def test_the_production_worker_needs_the_permissions_in_the_table(lab, shop, monkeypatch):
    monkeypatch.delenv("QUEUE", raising=False)
    declare_queues = runpy.run_path(str(FOLDER / "production" / "worker.py"))["declare_queues"]
    permissions = permissions_of("worker")
    with (
        pika.BlockingConnection(lab.user("reader", shop, **permissions | {"write": "^$"})) as connection,
        pytest.raises(pika.exceptions.ChannelClosedByBroker, match=r"403.*amq\.default"),
    ):
        declare_queues(connection.channel())
    with pika.BlockingConnection(lab.user("worker", shop, **permissions)) as connection:
        channel = connection.channel()
        declare_queues(channel)
        with pika.BlockingConnection(lab.user("producer", shop, **permissions_of("producer"))) as producer:
            producer.channel().basic_publish("", "tasks", b"a task")
        assert until(lambda: channel.basic_get("tasks")[2], "the task") == b"a task"


def test_rabbitmq_refuses_the_user_id_of_another_user(lab, shop):
    login = lab.user("web", shop, write=".*")
    with pika.BlockingConnection(login) as connection:
        channel = connection.channel()
        channel.confirm_delivery()
        channel.basic_publish("", "orders", b"", pika.BasicProperties(user_id=login.credentials.username))
        with pytest.raises(pika.exceptions.ChannelClosedByBroker, match=r"406.*user_id"):
            channel.basic_publish("", "orders", b"", pika.BasicProperties(user_id="kitchen"))


def test_the_lesson_lists_every_setting_that_the_lab_uses_for_certificate_login():
    text = cell_source("external-why")
    listed = set(re.findall(r"^[\w.]+ = \w+$", text, re.M))
    needed = {line for line in node_config.TLS.splitlines() if not re.search("file =|fail_if", line)}
    assert listed == needed
    assert re.search(r"rabbitmq-plugins enable (\w+)", text)[1] in node_config.PLUGINS


# ---------------------------------------------------------------- what is shown


def test_recorded_bytes_and_errors_are_shown_as_escaped_text(monkeypatch):
    shown = []
    monkeypatch.setattr(lesson_10, "show", lambda text, markup: shown.append(markup))
    assert lesson_10.show_bytes([b"\x00<img src=x ", b"onerror=alert(1)> secret"], "secret").endswith(
        "secret"
    )
    lesson_10.show_results({"<b>one</b>": OSError("<script>")})
    assert "<img" not in shown[0]
    assert ">secret</b>" in shown[0]
    assert "<script>" not in shown[1]
    assert "<b>one" not in shown[1]


@pytest.mark.parametrize(
    ("message", "shown"),
    [
        (
            "ConnectionClosedByBroker: (403) 'ACCESS_REFUSED - Login was refused.' (host='localhost', port=5671)",
            "403 ACCESS_REFUSED - Login was refused.",
        ),
        (
            "ConnectionClosedByBroker: (530) \"NOT_ALLOWED - access to vhost 'bank' refused for user 'teller'\"",
            "530 NOT_ALLOWED - access to vhost 'bank' refused for user 'teller'",
        ),
        (
            """StreamLostError: ("Stream connection lost: SSLEOFError(8, 'EOF occurred (_ssl.c:1006)')",)""",
            "EOF occurred",
        ),
    ],
)
def test_an_error_that_pika_has_wrapped_is_shown_in_the_words_of_its_cause(message, shown):
    assert lesson_10.error_text(pika.exceptions.IncompatibleProtocolError(message)) == shown
