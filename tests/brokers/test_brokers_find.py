"""Which broker ``find()`` chooses, and the errors if there is none."""

import os
import stat

import pytest

from labkit import brokers
from labkit.brokers.compose_broker import ComposeBroker
from labkit.brokers.private_broker import PrivateBroker
from labkit.brokers.remote_broker import RemoteBroker
from labkit.brokers.state_file import StateFile
from labkit.errors import (
    BrokerNotInstalledError,
    EngineError,
    ImageMissingError,
    UsageError,
    WaitTimeoutError,
)
from labkit.setup import docker_cli

NO_DOCKER = EngineError("Docker is not installed.", do="Install Docker.")
NO_IMAGE = ImageMissingError("The image rabbitmq:4.3-management is not on this machine.", do="Connect.")
NO_RABBITMQ = BrokerNotInstalledError("RabbitMQ is not installed on this machine.", do="Install it.")


@pytest.fixture(autouse=True)
def bare_environment(monkeypatch):
    """Remove the variables that would decide the choice."""
    for name in (
        "LABKIT_BROKER",
        "LABKIT_AMQP_URL",
        "LABKIT_MANAGEMENT_URL",
        "LABKIT_PRIVATE",
        "LABKIT_RABBITMQ_HOME",
        "RABBITMQ_IMAGE",
    ):
        monkeypatch.delenv(name, raising=False)


@pytest.fixture
def machine_with(monkeypatch):
    """A function that sets what this machine has: the errors of Docker, the image and RabbitMQ, and running brokers."""

    def configure(*, engine=None, image=None, rabbitmq=None, node=False, compose=False):
        def raising(trouble):
            def method(self, **_):
                if trouble:
                    raise trouble

            return method

        monkeypatch.setattr(ComposeBroker, "require_engine", raising(engine))
        monkeypatch.setattr(ComposeBroker, "fetch_image", raising(image))
        monkeypatch.setattr(PrivateBroker, "require_program", raising(rabbitmq))
        monkeypatch.setattr(PrivateBroker, "in_use", lambda self: node)
        monkeypatch.setattr(ComposeBroker, "in_use", lambda self: compose)
        monkeypatch.setattr(ComposeBroker, "uptime", lambda self: None)  # leave a real container alone

    return configure


def kind(tmp_path, **more):
    return brokers.find(root=tmp_path, **more).kind


ELSEWHERE = {"LABKIT_AMQP_URL": "amqp://rabbit.example/"}


@pytest.mark.parametrize(
    ("machine", "environment", "expected"),
    [
        ({"node": True, "compose": True}, ELSEWHERE, "remote"),
        ({"node": True}, {}, "node"),  # the one that runs is preferred to a new one
        ({"compose": True, "engine": NO_DOCKER}, {}, "compose"),
        ({}, {}, "compose"),
        ({"compose": True}, {"JUPYTERHUB_USER": "student"}, "node"),  # all users would share the container
        ({}, {"JUPYTERHUB_USER": "student", "LABKIT_BROKER": "compose"}, "compose"),
        ({}, {"JUPYTERHUB_USER": "student", **ELSEWHERE}, "remote"),
        ({"engine": NO_DOCKER}, {}, "node"),
        ({"compose": True}, {**ELSEWHERE, "LABKIT_BROKER": "node"}, "node"),
        ({"node": True}, {**ELSEWHERE, "LABKIT_BROKER": "compose"}, "compose"),
    ],
)
def test_the_broker_is_chosen_by_the_environment_and_by_what_runs_and_can_run(
    machine_with, tmp_path, monkeypatch, machine, environment, expected
):
    machine_with(**machine)
    for name, value in environment.items():
        monkeypatch.setenv(name, value)
    assert kind(tmp_path) == expected


def test_a_private_node_that_was_used_before_docker_was_there_stays_in_use(
    machine_with, tmp_path, monkeypatch
):
    """Its messages would be missing, and open terminals have its port."""
    machine_with()
    monkeypatch.setattr(PrivateBroker, "exists", lambda self: True)
    monkeypatch.setattr(ComposeBroker, "exists", lambda self: False)
    assert kind(tmp_path) == "node"
    monkeypatch.setattr(ComposeBroker, "exists", lambda self: True)
    assert kind(tmp_path) == "compose"
    monkeypatch.setattr(ComposeBroker, "exists", lambda self: False)
    machine_with(rabbitmq=NO_RABBITMQ)
    assert kind(tmp_path) == "compose"


def test_without_the_image_a_private_node_is_used_and_the_reason_is_printed(machine_with, tmp_path):
    machine_with(image=NO_IMAGE)
    said = []
    assert kind(tmp_path, on_progress=said.append) == "node"
    assert said == [f"{NO_IMAGE.what} The lab will run the installed RabbitMQ as a private node instead."]


def test_without_fetch_no_image_is_downloaded(machine_with, tmp_path):
    machine_with(image=AssertionError("downloaded"))
    assert kind(tmp_path, fetch=False) == "compose"


def test_without_docker_and_rabbitmq_the_error_has_both_reasons(machine_with, tmp_path):
    machine_with(engine=NO_DOCKER, rabbitmq=NO_RABBITMQ)
    with pytest.raises(BrokerNotInstalledError) as caught:
        kind(tmp_path)
    assert "RabbitMQ is not installed" in caught.value.what
    assert "Docker is not installed" in caught.value.what
    assert caught.value.do


def test_a_forced_kind_that_is_missing_is_not_replaced(machine_with, tmp_path, monkeypatch):
    machine_with(engine=NO_DOCKER, rabbitmq=NO_RABBITMQ)
    monkeypatch.setenv("LABKIT_BROKER", "compose")
    with pytest.raises(EngineError):
        kind(tmp_path)
    monkeypatch.setenv("LABKIT_BROKER", "node")
    with pytest.raises(BrokerNotInstalledError):
        kind(tmp_path)
    monkeypatch.setenv("LABKIT_BROKER", "remote")
    with pytest.raises(UsageError, match="LABKIT_AMQP_URL"):
        kind(tmp_path)


def test_labkit_private_is_checked_but_does_not_choose_the_broker(machine_with, tmp_path, monkeypatch):
    machine_with(compose=True)
    monkeypatch.setenv("LABKIT_PRIVATE", "1")
    assert kind(tmp_path) == "compose"
    monkeypatch.setenv("LABKIT_PRIVATE", "perhaps")
    with pytest.raises(UsageError, match="perhaps"):
        kind(tmp_path)


def test_in_a_class_a_lesson_that_restarts_brokers_gets_a_private_node(machine_with, tmp_path, monkeypatch):
    machine_with()
    for name, value in {"BROKER": "remote", "AMQP_URL": "amqp://class.example/", "ALONE": "04 08 09"}.items():
        monkeypatch.setenv(f"LABKIT_{name}", value)
    assert kind(tmp_path, lesson="01") == "remote"
    assert kind(tmp_path, lesson="04") == "node"
    assert kind(tmp_path, lesson="exercise-of-04") == "node"
    assert brokers.find(root=tmp_path, lesson="09", nodes=3).addresses.keys() == {"a", "b", "c"}


def test_an_unknown_kind_is_refused(tmp_path, monkeypatch):
    monkeypatch.setenv("LABKIT_BROKER", "kafka")
    with pytest.raises(UsageError, match="(?s)'kafka'.*node, compose, remote"):
        kind(tmp_path)


# ---- Docker -----------------------------------------------------------------------------------------


@pytest.fixture
def docker(tmp_path, monkeypatch):
    """A function that puts a ``docker`` on the PATH that prints a message and fails."""

    def fail_with(stderr, *, status=1, stdout=""):
        program = tmp_path / "docker"
        program.write_text(
            f"#!/bin/sh\ncat <<'END'\n{stdout}\nEND\ncat >&2 <<'END'\n{stderr}\nEND\nexit {status}\n"
        )
        program.chmod(program.stat().st_mode | stat.S_IXUSR)
        monkeypatch.setenv("PATH", f"{tmp_path}{os.pathsep}/usr/bin{os.pathsep}/bin")

    return fail_with


@pytest.mark.skipif(os.name == "nt", reason="the stub for Docker is a shell script")
@pytest.mark.parametrize(
    ("stderr", "what"),
    [
        (
            "Cannot connect to the Docker daemon at unix:///var/run/docker.sock. Is the docker daemon running?",
            "isn't running",
        ),
        (
            "error during connect: this error may indicate that the docker daemon is not running: "
            'Get "http://%2F%2F.%2Fpipe%2Fdocker_engine/v1.24/version": open //./pipe/docker_engine: no such file',
            "isn't running",
        ),
        (
            "permission denied while trying to connect to the Docker daemon socket at unix:///var/run/docker.sock: "
            'Get "http://%2Fvar%2Frun%2Fdocker.sock/v1.24/version": dial unix /var/run/docker.sock: connect: '
            "permission denied",
            "don't have permission",
        ),
    ],
)
def test_the_error_names_why_the_engine_is_not_available(docker, stderr, what, tmp_path):
    docker(stderr)
    with pytest.raises(EngineError, match=what) as caught:
        ComposeBroker(root=tmp_path).require_engine()
    assert caught.value.do
    assert stderr.split()[0] in str(caught.value.__cause__)


@pytest.mark.skipif(os.name == "nt", reason="the stub for Docker is a shell script")
def test_a_missing_docker_and_a_missing_or_old_compose_are_reported(docker, tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", str(tmp_path))
    with pytest.raises(EngineError, match="Docker is not installed"):
        ComposeBroker(root=tmp_path).require_engine()
    docker("docker: 'compose' is not a docker command.")
    with pytest.raises(EngineError, match="Compose plugin is not"):
        docker_cli.docker("compose", "version")
    docker("", status=0, stdout="2.20.3")
    with pytest.raises(EngineError, match=r"Compose 2\.20\.3 is too old"):
        ComposeBroker(root=tmp_path).require_engine()


@pytest.mark.skipif(os.name == "nt", reason="the stub for Docker is a shell script")
def test_waiting_for_a_silent_docker_engine_ends_at_the_time_limit(docker, tmp_path):
    docker("")
    program = tmp_path / "docker"
    program.write_text("#!/bin/sh\nexec sleep 60\n")
    with pytest.raises(EngineError, match=r"`docker version` didn't finish within 0 s"):
        docker_cli.docker("version", timeout=0.2)


# ---- a remote broker --------------------------------------------------------------------------------


@pytest.mark.parametrize(
    "url", ["rabbit.example:5672", "http://u:geheim@rabbit.example", "amqp://", "amqp://u:geheim@h:x/"]
)
def test_the_error_for_a_bad_address_does_not_repeat_the_password(monkeypatch, url):
    monkeypatch.setenv("LABKIT_AMQP_URL", url)
    with pytest.raises(UsageError, match="LABKIT_AMQP_URL is not a valid URL") as caught:
        brokers.find()
    assert "geheim" not in str(caught.value)


def test_user_password_and_vhost_come_from_the_url():
    remote = RemoteBroker("amqps://me:p%40ss@rabbit.example/team%2Fa")
    assert (remote.username, remote.password, remote.vhost) == ("me", "p@ss", "team/a")
    assert remote.address() == "rabbit.example:5671"
    assert "p%40ss" not in repr(remote.addresses)
    parameters = remote.parameters("worker-1", heartbeat=5)
    assert parameters.virtual_host == "team/a"
    assert parameters.ssl_options is not None
    assert parameters.heartbeat == 5
    assert parameters.client_properties["connection_name"] == "worker-1"
    assert "p@ss" not in repr(parameters)


def test_the_management_address_is_shown_without_its_credentials():
    remote = RemoteBroker("amqp://u:p@rabbit.example/", "https://admin:geheim@page.example/rabbit")
    assert remote.management_url == "https://page.example/rabbit"
    assert remote.management_credentials == ("admin", "geheim")
    assert RemoteBroker("amqp://u:p@rabbit.example/", "").management_url is None
    remote = RemoteBroker("amqp://u:geheim@h/", "http://u:geheim@h:15672", "http://u:geheim@h:15692")
    assert "geheim" not in repr(remote.addresses)
    assert remote.prometheus_url == "http://u:geheim@h:15692"


# ---- the state file ----------------------------------------------------------------------------------


def test_a_second_process_waits_for_the_lock_until_the_time_limit(tmp_path):
    first, second = (StateFile(tmp_path / "state", lock=tmp_path / "lock", ports=()) for _ in range(2))
    with first.locked(1), pytest.raises(WaitTimeoutError) as caught, second.locked(0.1):
        pass
    assert caught.value.limit == 0.1
    with second.locked(0.1):
        pass
