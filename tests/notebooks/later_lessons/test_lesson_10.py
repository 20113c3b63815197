"""The checks of lesson 10 refuse typical mistakes and accept right answers."""

import json
import pickle
import re
import runpy
import ssl
import subprocess
import sys
from pathlib import Path

import nbformat
import pika
import pytest
from support.notebooks.exercise_answers import accepted, refused, variant
from support.notebooks.lessons import FOLDER
from support.waiting import until

from labkit import Lab
from labkit.brokers import node_config
from labkit.errors import UsageError
from labkit.exercises import lesson_10

NO_CHECK_TIME = 0x200000  # OpenSSL's flag, for which Python has no name

# ---------------------------------------------------------------- careful


def context(cafile=None, **checks):
    """Return a client's context with these attributes."""
    found = ssl.create_default_context(cafile=cafile)
    for name, value in checks.items():
        setattr(found, name, value)
    return found


def with_the_systems_authorities(cafile):
    trusting = context()
    trusting.load_verify_locations(cafile)
    return trusting


@pytest.mark.parametrize(
    ("careful", "said"),
    [
        (lambda cafile: context(check_hostname=False, verify_mode=ssl.CERT_NONE), "an attacker"),
        (lambda cafile: context(), "refuses the right broker"),
        (lambda cafile: ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT), "refuses the right broker"),
        (lambda cafile: context(cafile, check_hostname=False), "accepts a certificate for rabbit.bank"),
        (lambda cafile: context(cafile, verify_flags=NO_CHECK_TIME), "has expired"),
        (with_the_systems_authorities, "your system's CAs as well"),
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


def test_a_context_that_reads_the_file_itself_is_accepted():
    def careful(cafile):
        return ssl.create_default_context(cadata=Path(cafile).read_text("ascii"))

    accepted(lesson_10.careful, careful, only=[True])


def test_the_solution_connects_pika_to_the_right_server(lab, tmp_path):
    authority = lesson_10.Authority("rabbit.shop")
    cafile = tmp_path / "authority.pem"
    cafile.write_text(authority.certificate, encoding="ascii")
    login = lab.tap(certificate=authority.server).parameters_to(lab.parameters("careful"))
    login.ssl_options = pika.SSLOptions(variant(lesson_10.careful, {})(cafile), "rabbit.shop")
    with pika.Connection(login) as connection:
        assert connection.is_open


# ---------------------------------------------------------------- unpack

COUNTS_BRACKETS = {
    "    try:": "    if body.count(b'[') > 100:\n        return None\n    try:",
    "(ValueError, RecursionError)": "ValueError",
}
FALLS_BACK_ON_PICKLE = {
    "import json": "import json, pickle",
    "json.loads(body)": "pickle.loads(body) if body.endswith(b'.') else json.loads(body)",
}


@pytest.mark.parametrize(
    ("unpack", "said"),
    [
        (lambda body: json.loads(body), "JSONDecodeError"),
        (variant(lesson_10.unpack, {" if isinstance(job, dict) else None": ""}), "isn't a dictionary"),
        (variant(lesson_10.unpack, {"(ValueError, RecursionError)": "ValueError"}), "RecursionError"),
        (variant(lesson_10.unpack, {"ValueError": "json.JSONDecodeError"}), "UnicodeDecodeError"),
        (
            variant(lesson_10.unpack, {"ValueError": "json.JSONDecodeError, UnicodeDecodeError"}),
            "5,000 digits",
        ),
        (
            variant(lesson_10.unpack, {"json.loads": "eval", "(ValueError, RecursionError)": "Exception"}),
            "Python code",
        ),
        (variant(lesson_10.unpack, COUNTS_BRACKETS), "nested objects"),
        (variant(lesson_10.unpack, FALLS_BACK_ON_PICKLE), "a pickled dictionary"),
        (lambda body: {}, "a valid job"),
        (lambda body: pickle.loads(body), "UnpicklingError"),
    ],
)
def test_a_worker_that_a_message_can_end_is_refused(unpack, said):
    refused(lesson_10.unpack, unpack, said, only=[True])


@pytest.mark.parametrize(
    "changes",
    [
        COUNTS_BRACKETS | {"b'[') >": "b'[') + body.count(b'{') >"},
        {"json.loads(body)": "json.loads(body.decode())", "(ValueError, RecursionError)": "Exception"},
        {
            "isinstance(job, dict)": "isinstance(job, dict) and {'job_id', 'operation', 'payload'} <= job.keys()"
        },
    ],
)
def test_another_way_to_survive_every_message_is_accepted(changes):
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


def create_accounts(lab):
    """Run the cells that create users and a virtual host, and return their variables."""
    names = {"pika": pika, "lesson_10": lesson_10, "lab": lab}
    exec(cell_source("setup").replace('lab = Lab("10")', ""), names)
    for cell_id in ("rights-users", "limits-set"):
        exec(cell_source(cell_id), names)
    return names


def accounts_of(lab, prefix):
    return [name for kind in ("users", "vhosts") for name in lab.management.tenants(kind, prefix)]


def test_closing_the_lab_deletes_the_accounts_that_the_lesson_created_and_no_others(lab, shop):
    bystander = lab.user("web", shop).credentials.username
    # The name of this lab's virtual host is a prefix of the other lab's.
    with Lab(lab.lesson[:-1], broker=lab.broker.in_vhost(lab.broker.default_vhost)) as lesson_lab:
        create_accounts(lesson_lab)
        prefix = f"{lesson_lab.broker.vhost}."
        assert len(accounts_of(lab, prefix)) == 4
    assert accounts_of(lab, prefix) == []
    assert {bystander, shop} <= set(accounts_of(lab, ""))


def test_the_next_lab_deletes_the_accounts_of_a_killed_lesson(lab, shop):
    cells = [cell_source(cell_id) for cell_id in ("setup", "rights-users", "limits-set")]
    program = "\n".join([*cells, "print(VHOST, flush=True)", "input()"]).replace('Lab("10")', 'Lab("killed")')
    command = [sys.executable, "-c", program]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as lesson:
        prefix = next(line.strip() for line in lesson.stdout if line.startswith("lab-killed")) + "."
        created = accounts_of(lab, prefix)
        lesson.kill()
    assert len(created) == 4
    with Lab("next"):
        assert accounts_of(lab, prefix) == []


def test_no_user_is_named_if_the_lab_would_not_delete_it(lab, shop, monkeypatch):
    monkeypatch.setenv("LABKIT_VHOST", shop)
    with Lab("reserved") as guest, pytest.raises(UsageError, match="creates users"):
        lesson_10.credentials(guest, "web")


@pytest.mark.parametrize("cell_id", ["wire-run", "tls-run", "who-connect"])
def test_a_user_is_deleted_before_its_recorded_password_is_shown(cell_id):
    assert cell_source(cell_id).splitlines()[-2].startswith('api("DELETE", f"users/{web.username}")')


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
