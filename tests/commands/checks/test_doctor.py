"""``labkit doctor``: a line for each check, what to do where one fails, and the exit status."""

import re
from types import SimpleNamespace

import pytest
from support.base.servers import free_port, server
from support.brokers import stub_rabbitmq
from support.commands.terminal import BARE_PYTHON, labkit
from support.setup.checkouts import small_checkout

from labkit import __version__
from labkit.brokers import remote_broker
from labkit.brokers.compose_broker import ComposeBroker
from labkit.commands import cli
from labkit.commands.broker import broker_command
from labkit.commands.checks import doctor_command
from labkit.setup import bootstrap, python_packages

CHECKS = ["labkit", "Python", "environment", "packages", "Docker", "RabbitMQ", "broker", "management_API"]
CHECKS += ["ports", "kernel", "disk", "memory"]


def findings(text):
    """Return what was found by each check: name -> [(mark, sentence), …]."""
    found = {}
    for mark, name, sentence in re.findall(r"^\[(.{4})\] ([^:]+): +(.*)$", text, re.MULTILINE):
        found.setdefault(name.replace(" ", "_"), []).append((mark.strip(), sentence))
    return found


def test_every_check_passes_on_a_complete_machine(broker):
    answer = labkit("doctor")
    assert answer.returncode == 0, answer.stdout + answer.stderr
    found = findings(answer.stdout)
    assert list(found) == CHECKS
    assert not answer.stderr
    assert found["labkit"] == [("ok", __version__)]
    assert broker.address() in found["broker"][0][1]
    assert broker.management_url in found["management_API"][0][1]
    assert found["kernel"] == [("ok", "the Python kernel starts and responds")]


def test_before_the_installation_it_reports_what_is_missing_and_how_to_install_it(tmp_path):
    checkout = small_checkout(tmp_path / "checkout")
    (checkout / "requirements.txt").write_text('not-there-at-all==1.0; python_version >= "3"\n')
    answer = labkit("doctor", python=BARE_PYTHON, cwd=checkout, LABKIT_BROKER=None, LABKIT_HOME=None)
    assert answer.returncode == 1
    found = findings(answer.stdout)
    assert list(found) == CHECKS
    assert found["environment"] == [("FAIL", "There is no .venv.")]
    assert found["packages"][0][1].endswith(": not-there-at-all==1.0")
    assert re.search(r"→ Run `\S+ -m labkit`", answer.stdout)
    assert "Traceback" not in answer.stdout + answer.stderr
    assert not (checkout / ".venv").exists(), "a doctor installs nothing"


@pytest.fixture
def doctor(monkeypatch, capsys):
    """A function that makes one check, with variables set, or unset (None); returns the status and the output."""

    def check(name, **environment):
        for variable, value in environment.items():
            monkeypatch.delenv(variable, raising=False)
            if value is not None:
                monkeypatch.setenv(variable, str(value))
        monkeypatch.setattr(doctor_command, "CHECKS", {name: doctor_command.CHECKS[name]})
        return cli.main(["doctor"]), capsys.readouterr().out

    return check


@pytest.fixture
def requiring(tmp_path, monkeypatch):
    """A function that makes the lab pin an old segno and allow this range, in a checkout without a .venv."""

    def require(allowed):
        (tmp_path / "requirements.txt").write_text("segno==0.1\nonly-pinned==1.0\n")
        (tmp_path / "pyproject.toml").write_text(
            f"""[project]\ndependencies = ["segno{allowed}", "other; sys_platform == 'none'"]"""
        )

    for module in (bootstrap, python_packages):
        monkeypatch.setattr(module, "ROOT", tmp_path)
    monkeypatch.setattr(bootstrap, "VENV", tmp_path / ".venv")
    monkeypatch.setattr(bootstrap, "VENV_PYTHON", tmp_path / ".venv" / "python")
    monkeypatch.setattr(bootstrap, "STAMP", tmp_path / ".venv" / "labkit.json")
    monkeypatch.setattr(doctor_command, "CHECKS", dict(list(doctor_command.CHECKS.items())[2:4]))
    return require


@pytest.mark.parametrize(
    ("allowed", "installed_by_user", "marks"),
    [(">=0.1", True, ["ok", "ok"]), (">=0.1", False, ["note", "ok"]), ("<0.2", True, ["FAIL", "FAIL"])],
)
def test_newer_versions_than_the_pins_only_fail_outside_the_supported_range(
    requiring, monkeypatch, capsys, allowed, installed_by_user, marks
):
    requiring(allowed)
    monkeypatch.setattr(bootstrap, "_has_checkout", lambda _: installed_by_user)
    assert cli.main(["doctor"]) == ("FAIL" in marks)
    found = findings(capsys.readouterr().out)
    assert [found[name][0][0] for name in ("environment", "packages")] == marks
    assert "only-pinned" not in found["packages"][0][1]


def test_a_wrong_password_fails_with_a_remedy(broker, doctor):
    url = f"amqp://guest:wrong@{broker.address()}/%2F"
    status, said = doctor("broker", LABKIT_BROKER="remote", LABKIT_AMQP_URL=url)
    assert status == 1
    assert findings(said)["broker"][0][0] == "FAIL"
    assert "→ Check the username and password" in said


def test_a_user_without_the_monitoring_tag_passes(lab, doctor):
    vhost = lab.broker.vhost
    name = f"learner-{vhost}"
    lab.management.put(f"users/{name}", {"password": "secret", "tags": "management"})
    try:
        lab.management.put(f"permissions/{vhost}/{name}", {"configure": ".*", "write": ".*", "read": ".*"})
        status, said = doctor(
            "management API",
            LABKIT_BROKER="remote",
            LABKIT_AMQP_URL=f"amqp://{name}:secret@{lab.broker.address()}/{vhost}",
            LABKIT_MANAGEMENT_URL=lab.broker.management_url,
        )
    finally:
        lab.management.delete_tenant("users", name)
    assert status == 0
    assert [mark for mark, _ in findings(said)["management_API"]] == ["ok", "ok"]


def test_a_remote_broker_that_is_down_fails(doctor):
    status, said = doctor("broker", LABKIT_BROKER="remote", LABKIT_AMQP_URL="amqp://127.0.0.1:9")
    assert status == 1
    assert findings(said)["broker"][0][0] == "FAIL"


@pytest.mark.parametrize(
    ("answer", "remedy"),
    [
        (b"\x15\x03\x03\x00\x02\x02\x46", "→ Use amqps:// instead of amqp://"),  # a TLS alert
        (b"HTTP/1.1 400 Bad Request\r\n\r\n", "→ Check the port (5672 is for AMQP"),
    ],
    ids=["TLS", "a web server"],
)
def test_a_wrong_address_of_a_remote_broker_is_explained(doctor, monkeypatch, capsys, answer, remedy):
    monkeypatch.setattr(remote_broker, "READY_TIMEOUT", 0)
    with server(answer) as port:
        status, said = doctor("broker", LABKIT_BROKER="remote", LABKIT_AMQP_URL=f"amqp://127.0.0.1:{port}")
        assert status == 1 and remedy in said
        assert cli.main(["broker", "status"]) == broker_command.DOWN
        assert remedy in capsys.readouterr().out
        assert cli.main(["broker", "start"]) == 1
        assert remedy in capsys.readouterr().err


def test_a_docker_engine_that_is_not_running_is_a_note(tmp_path, doctor):
    """tests/brokers/test_brokers_find.py has the other reasons why Docker is of no use."""
    message = (
        "Cannot connect to the Docker daemon at unix:///var/run/docker.sock. Is the docker daemon running?"
    )
    (tmp_path / "docker").write_text(f"#!/bin/sh\necho '{message}' >&2\nexit 1\n")
    (tmp_path / "docker").chmod(0o755)
    status, said = doctor("Docker", PATH=tmp_path)
    assert status == 0
    assert findings(said)["Docker"] == [("note", "Docker is installed, but its engine isn't running.")]
    assert "→ Start Docker Desktop" in said


def test_no_image_is_downloaded_for_a_check(tmp_path, monkeypatch):
    def download(self, **_):
        raise AssertionError("the image was asked for")

    monkeypatch.setenv("LABKIT_HOME", str(tmp_path))
    for name in ("LABKIT_BROKER", "LABKIT_AMQP_URL"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setattr(ComposeBroker, "require_engine", lambda self: None)
    monkeypatch.setattr(ComposeBroker, "in_use", lambda self: False)
    monkeypatch.setattr(ComposeBroker, "fetch_image", download)
    assert doctor_command._find_broker().kind == "compose"


def test_a_machine_without_rabbitmq_and_docker_fails(tmp_path, doctor):
    status, said = doctor("RabbitMQ", PATH=tmp_path, LABKIT_RABBITMQ_HOME=tmp_path, LABKIT_AMQP_URL=None)
    assert status == 1
    assert findings(said)["RabbitMQ"][0][0] == "FAIL"


def test_the_ports_of_the_environment_are_checked(doctor):
    chosen = {
        "LABKIT_AMQP_PORT": (amqp := free_port()),
        "LABKIT_MANAGEMENT_PORT": (management := free_port()),
    }
    _, said = doctor("ports", LABKIT_BROKER="remote", LABKIT_AMQP_URL="amqp://127.0.0.1:9", **chosen)
    assert f"{amqp} (AMQP) is free" in said and f"{management} (management) is free" in said
    assert "5672" not in said


def test_rabbitmq_3_9_is_used_with_a_note_about_dead_letters(tmp_path, doctor, monkeypatch):
    """Ubuntu 22.04 has it. Its metrics do not count dead letters."""
    monkeypatch.setattr(stub_rabbitmq, "VERSION", "3.9.13")
    status, said = doctor(
        "RabbitMQ", LABKIT_RABBITMQ_HOME=stub_rabbitmq.install(tmp_path), LABKIT_AMQP_URL=None
    )
    assert status == 0
    assert "[note] RabbitMQ:        3.9.13" in said and "→ Install RabbitMQ 3.10 or later" in said


def test_in_a_class_a_learner_is_sent_to_the_teacher_instead_of_the_machine(doctor, monkeypatch):
    monkeypatch.setattr("shutil.disk_usage", lambda _: SimpleNamespace(free=0))
    in_class = {"JUPYTERHUB_USER": "learner-01", "LABKIT_AMQP_URL": "amqp://127.0.0.1:9"}
    status, said = doctor("disk", **in_class)
    assert status == 1
    assert "teacher" in said
    assert "teacher" not in doctor("disk", JUPYTERHUB_USER=None)[1]


def test_in_a_class_docker_is_not_checked(doctor):
    _, said = doctor("Docker", JUPYTERHUB_USER="learner-01", LABKIT_AMQP_URL="amqp://127.0.0.1:9")
    assert findings(said) == {}
