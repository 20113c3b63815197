"""The broker of compose.yaml, on a machine with a Docker engine."""

import json
import os
import signal
import socket
import subprocess
import sys
import uuid
from concurrent.futures import ThreadPoolExecutor

import pika
import psutil
import pytest
import yaml
from support.waiting import until

from labkit import brokers
from labkit.base.paths import ROOT
from labkit.brokers import compose_broker, node_config
from labkit.brokers.compose_broker import ComposeBroker
from labkit.brokers.connection import explain
from labkit.errors import AccessRefusedError, EngineError, FeatureRefusedError, ImageMissingError

IMAGES = ("rabbitmq:4.3-management", "rabbitmq:4.0-management", "rabbitmq:3.10-management")


def quiet(_sentence):
    """Pass this as ``on_progress`` to print nothing."""


def docker(*arguments):
    return subprocess.run(["docker", *arguments], capture_output=True, text=True, timeout=120)


@pytest.fixture(scope="module")
def image(rabbitmq):
    """An image that the engine has: these tests need no internet."""
    try:
        ComposeBroker().require_engine()
    except EngineError as error:
        pytest.skip(f"{error}")
    available = [each for each in IMAGES if docker("image", "inspect", each).returncode == 0]
    if not available:
        pytest.skip(f"Docker has no RabbitMQ image. Run: docker pull {IMAGES[0]}")
    return available[0]


@pytest.fixture(scope="module")
def shared(image, tmp_path_factory):
    """A broker that only these tests use, deleted at the end with its volume."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("RABBITMQ_IMAGE", image)
        patch.setenv("COMPOSE_PROJECT_NAME", f"labkit-test-{uuid.uuid4().hex[:8]}")
        patch.delenv("LABKIT_BROKER", raising=False)
        patch.delenv("LABKIT_AMQP_URL", raising=False)
        broker = ComposeBroker(root=tmp_path_factory.mktemp("checkout"))
        yield broker
        broker.delete(on_progress=quiet)


@pytest.fixture
def broker(shared):
    shared.start(on_progress=quiet)
    return shared


def test_the_log_has_no_escape_sequences(monkeypatch, tmp_path):
    line = "2026-12-20 17:00:00.1+00:00 [info] <0.9.0> started"
    monkeypatch.setattr(compose_broker, "docker", lambda *_, **__: f"\x1b[2K\x1b[38;5;87m{line}\x1b[0m\n")
    assert ComposeBroker(root=tmp_path, project="test").logs() == line


@pytest.mark.parametrize(
    ("existing", "requested", "started"),
    [
        (None, "", compose_broker.DEFAULT_IMAGE),
        ("rabbitmq:3.13-management", "", "rabbitmq:3.13-management"),
        ("rabbitmq:3.13-management", "rabbitmq:4.0-management", "rabbitmq:4.0-management"),
    ],
)
def test_a_container_keeps_its_image_unless_another_is_requested(
    monkeypatch, tmp_path, existing, requested, started
):
    images = []

    def engine(*arguments, environment=None, **_):
        if "up" in arguments:
            images.append(environment["RABBITMQ_IMAGE"])
        if "inspect" in arguments:
            return json.dumps([{"Config": {"Image": existing}, "State": {"Running": False}}])
        return "container-id" if existing and "--all" in arguments else ""

    monkeypatch.setattr(compose_broker, "docker", engine)
    monkeypatch.setenv("RABBITMQ_IMAGE", requested)
    ComposeBroker(root=tmp_path, project="test")._launch(["rabbitmq"], timeout=1)
    assert images == [started]


@pytest.mark.compose
def test_it_listens_on_loopback_only_and_has_a_status(broker, image):
    status = broker.status()
    assert (status.kind, status.running) == ("compose", True)
    assert status.rabbitmq_version.startswith(image.partition(":")[2].partition("-")[0])
    assert status.uptime < 300
    published = docker(
        "ps", "--filter", f"label=com.docker.compose.project={broker.project}", "--format", "{{.Ports}}"
    )
    outside = [port for port in published.stdout.split(", ") if "->" in port]
    assert len(outside) == 3
    assert all(port.startswith("127.0.0.1:") for port in outside)


@pytest.mark.compose
def test_it_refuses_the_default_password(broker):
    with pytest.raises(AccessRefusedError):
        brokers.connect(broker.parameters("test", credentials=pika.PlainCredentials("guest", "guest")))


@pytest.mark.skipif(os.name == "nt", reason="The containers' script needs bash.")
def test_the_nodes_of_a_cluster_agree_on_a_random_cookie_and_keep_it(tmp_path):
    services = yaml.safe_load((ROOT / "compose.yaml").read_text(encoding="utf-8"))["services"]

    def boot(cluster, node):
        """Run a container's entrypoint with folders for its volumes, and return the cookie that RabbitMQ would get."""
        service = services[f"rabbitmq-{node}"]
        assert not any("COOKIE" in name for name in service["environment"])
        *shell, script = service["entrypoint"]
        script = script.replace("$$", "$").replace("exec docker-entrypoint.sh", ":")
        for mount in service["volumes"]:
            name, inside = mount.split(":")
            (tmp_path / cluster / name).mkdir(parents=True, exist_ok=True)
            script = script.replace(f"{inside}/", f"{name}/")
        subprocess.run([*shell, script], cwd=tmp_path / cluster, check=True)
        return (tmp_path / cluster / f"data-{node}" / ".erlang.cookie").read_text()

    with ThreadPoolExecutor() as pool:
        (cookie,) = set(pool.map(lambda node: boot("one", node), "abc"))
    assert len(cookie) == 32
    assert boot("one", "b") == cookie != boot("another", "b")


@pytest.mark.compose
def test_find_returns_the_running_broker(broker):
    again = brokers.find(root=broker.directory.parent)
    assert again.kind == "compose"
    assert again.address() == broker.address()


@pytest.mark.compose
def test_its_container_has_the_configuration_of_a_private_node(broker):
    effective = broker._compose("exec", "-T", "rabbitmq", "cat", "/etc/rabbitmq/conf.d/90-lab.conf")
    assert set(node_config.FRESH_STATISTICS.splitlines()) <= set(effective.splitlines())
    assert f"disk_free_limit.absolute = {node_config.DISK_FREE_LIMIT}" in effective
    with brokers.connect(broker.parameters("test")) as connection:
        channel = connection.channel()
        channel.queue_declare("for a moment", durable=False)
        channel.queue_delete("for a moment")


@pytest.mark.compose
@pytest.mark.parametrize("how", ["restart", "kill", "stop"])
def test_ports_and_messages_survive_a_restart_a_crash_and_a_stop(broker, how):
    with brokers.connect(broker.parameters("test")) as connection:
        channel = connection.channel()
        channel.queue_declare("kept", durable=True)
        channel.queue_purge("kept")
        channel.confirm_delivery()
        channel.basic_publish("", "kept", b"a task", pika.BasicProperties(delivery_mode=2))
    before = broker.amqp_url
    getattr(broker, how)(on_progress=quiet)
    assert broker.running() == (how == "restart")
    assert broker.in_use() == (how != "stop")
    broker.start(on_progress=quiet)
    assert broker.amqp_url == before
    with brokers.connect(broker.parameters("test")) as connection:
        assert connection.channel().queue_declare("kept", passive=True).method.message_count == 1


@pytest.mark.compose
def test_a_broker_that_was_started_by_hand_is_reused(broker, tmp_path):
    newcomer = ComposeBroker(root=tmp_path)
    newcomer.start(on_progress=quiet)
    assert newcomer.address() == broker.address()


@pytest.mark.compose
def test_another_checkouts_broker_at_the_same_port_is_not_ours(broker, tmp_path, monkeypatch):
    """Otherwise `labkit start` would not stop its own broker at the end, because one seemed to run before."""
    monkeypatch.setenv("LABKIT_AMQP_PORT", broker.address().rpartition(":")[2])
    monkeypatch.setenv("COMPOSE_PROJECT_NAME", "labkit-test-other")
    mine = ComposeBroker(root=tmp_path)
    assert mine.address() == broker.address()
    assert mine.greeting()
    assert not mine.running()


@pytest.mark.compose
@pytest.mark.skipif(os.name == "nt", reason="there are no process groups")
def test_deletion_completes_even_if_the_process_is_killed(image, tmp_path):
    """Jupyter kills a kernel with its children if it does not end within five seconds."""
    project = f"labkit-test-{uuid.uuid4().hex[:8]}"
    settings = f"root=pathlib.Path({str(tmp_path)!r}), project={project!r}, image={image!r}"
    ComposeBroker(root=tmp_path, project=project, image=image).start(on_progress=quiet)
    code = f"import pathlib, labkit.brokers.compose_broker as c; c.ComposeBroker({settings}).delete()"
    kernel = psutil.Popen([sys.executable, "-c", code], start_new_session=True)
    until(lambda: any("down" in child.cmdline() for child in kernel.children()), "its `docker compose down`")
    os.killpg(kernel.pid, signal.SIGKILL)
    kernel.wait()

    def left():
        mine = f"--filter=label=com.docker.compose.project={project}"
        return docker("ps", "--all", "--quiet", mine).stdout + docker("volume", "ls", "--quiet", mine).stdout

    until(lambda: not left(), "the end of its container and its volume")


@pytest.mark.compose
def test_transient_queues_can_be_refused_as_rabbitmq_does_by_default(broker, monkeypatch):
    if broker.status().rabbitmq_version.startswith("3."):
        pytest.skip("this RabbitMQ has no deprecated features yet")
    monkeypatch.setenv("LABKIT_PERMIT_TRANSIENT", "false")
    broker._compose("up", "--detach", "--wait", "--force-recreate", timeout=120)
    broker.wait_ready(60)
    connection = brokers.connect(broker.parameters("test"))
    with pytest.raises(pika.exceptions.ConnectionClosed) as refused:
        connection.channel().queue_declare("for a moment", durable=False)
    assert isinstance(explain(refused.value), FeatureRefusedError)


@pytest.mark.compose
def test_an_image_that_cannot_be_downloaded_is_reported(image, tmp_path, monkeypatch):
    # An address on this machine where nothing listens: no internet is needed, and none is used.
    monkeypatch.setenv("RABBITMQ_IMAGE", "127.0.0.1:9/rabbitmq:none")
    with pytest.raises(ImageMissingError, match="127.0.0.1:9/rabbitmq:none is not on this machine") as caught:
        ComposeBroker(root=tmp_path).fetch_image(on_progress=quiet)
    assert "docker load" in caught.value.do


@pytest.mark.compose
def test_brokers_that_start_at_the_same_time_get_different_ports(image, tmp_path):
    project = f"labkit-test-{uuid.uuid4().hex[:8]}"
    several = [ComposeBroker(root=tmp_path / str(n), project=f"{project}-{n}", image=image) for n in range(6)]
    try:
        with ThreadPoolExecutor(len(several)) as pool:
            list(pool.map(lambda each: each.start(on_progress=quiet), several))
        assert len({each.address() for each in several}) == len(several)
    finally:
        for each in several:
            each.delete(on_progress=quiet)


@pytest.mark.compose
def test_a_dead_node_whose_port_was_taken_gets_another_one(image, tmp_path):
    cluster = ComposeBroker(
        root=tmp_path, cluster=True, project=f"labkit-test-{uuid.uuid4().hex[:8]}", image=image
    )
    try:
        cluster.start(on_progress=quiet)
        before = cluster.addresses
        cluster.kill("c", on_progress=quiet)
        port = pika.URLParameters(before["c"].amqp).port
        with socket.create_server(("127.0.0.1", port)):
            cluster.start(on_progress=quiet)
        assert cluster.is_up("c")
        changed = {node for node, address in cluster.addresses.items() if address != before[node]}
        assert changed == {"c"}
    finally:
        cluster.delete(on_progress=quiet)


@pytest.mark.skipif(os.name == "nt", reason="the engine is reached in another way there")
def test_a_docker_engine_that_is_not_running_is_reported_as_such(tmp_path, monkeypatch):
    monkeypatch.setenv("DOCKER_HOST", f"unix://{tmp_path}/no-engine.sock")
    with pytest.raises(EngineError) as caught:
        ComposeBroker(root=tmp_path).require_engine()
    assert "isn't running" in caught.value.what or "not installed" in caught.value.what


def test_compose_yaml_has_the_host_name_by_which_the_lab_recognizes_it():
    text = (ROOT / "compose.yaml").read_text(encoding="utf-8")
    assert f"hostname: {compose_broker.CLUSTER_NAME.partition('@')[2]}" in text
