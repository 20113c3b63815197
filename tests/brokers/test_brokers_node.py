"""The private node with a real RabbitMQ: its configuration, its messages after a restart or a crash, its errors."""

import contextlib
import json
import os
import re
import shutil
import stat
import subprocess
import sys
import tempfile
import threading
import traceback
from pathlib import Path
from types import SimpleNamespace

import pika
import pytest
from support.base.processes import dead, listening
from support.brokers import stub_docker
from support.runner.needs import missing_broker
from support.waiting import until

from labkit import brokers, management
from labkit.base import launcher, processes
from labkit.brokers import first_boot, node_config, ports
from labkit.brokers.compose_broker import ComposeBroker
from labkit.brokers.guest_password import GuestPassword
from labkit.brokers.private_broker import PrivateBroker
from labkit.brokers.remote_broker import RemoteBroker
from labkit.errors import (
    AccessRefusedError,
    BrokerStartError,
    LabError,
    ResourceAlarmError,
)
from labkit.setup.downloads import downloaded
from labkit.setup.find_programs import find_rabbitmq

CHECKOUT = Path(__file__).resolve().parents[2]
START = "import sys; from labkit.brokers.private_broker import PrivateBroker; PrivateBroker(root=sys.argv[1]).start()"
IS_MQTT_LOADED = "code:is_loaded(rabbit_mqtt)."
AVAILABLE_PLUGINS = "[element(2, Plugin) || Plugin <- rabbit_plugins:list(rabbit_plugins:plugins_dir())]."


def quiet(_sentence):
    """Pass this as ``on_progress`` to print nothing."""


@pytest.fixture(scope="module")
def folders(tmp_path_factory):
    """Where the node runs, in a checkout whose path has characters that RabbitMQ cannot handle."""
    base = tmp_path_factory.mktemp("node")
    strange = "a checkout" if os.name == "nt" else "Übung \\ 漢 ' \" $HOME `x` ; &"
    found = SimpleNamespace(root=base / strange, home=base / "home", links=base / "links")
    for folder in (found.root, found.home, found.links):
        folder.mkdir()
    found.modules = base / "modules"  # written by the first start: what was loaded before RabbitMQ began
    return found


@pytest.fixture(scope="module")
def shared(rabbitmq, folders):
    """The folders of a node that only these tests use; it is deleted at the end."""
    try:
        PrivateBroker(root=folders.root).require_program()
    except LabError as error:
        missing_broker(error)
    count = f'file:write_file("{folders.modules.as_posix()}", io_lib:format("~p", [code:all_loaded()])).\n'
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("tempfile.tempdir", str(folders.links))
        with pytest.MonkeyPatch.context() as first:
            first.setenv("HOME", str(folders.home))
            first.setattr(node_config, "DOT_ERLANG", node_config.DOT_ERLANG + count)
            new_node = PrivateBroker(root=folders.root)
            new_node.start(on_progress=quiet)
        # Later boots use another plugins folder, and any test may restart the node.
        folders.first_boot = [new_node.ctl("eval", code) for code in (IS_MQTT_LOADED, AVAILABLE_PLUGINS)]
        yield folders
        PrivateBroker(root=folders.root).delete(on_progress=quiet)


@pytest.fixture
def node(shared):
    """The node, running again after the test before."""
    found = PrivateBroker(root=shared.root)
    found.start(on_progress=quiet)
    return found


def state_of(node):
    return json.loads((node.directory / "state.json").read_text(encoding="utf-8"))


def publish(node, queue="kept"):
    """Publish a confirmed, persistent message to a durable queue."""
    with brokers.connect(node.parameters("test")) as connection:
        channel = connection.channel()
        channel.queue_declare(queue, durable=True)
        channel.queue_purge(queue)
        channel.confirm_delivery()
        channel.basic_publish("", queue, b"a task", pika.BasicProperties(delivery_mode=2))


def messages_in(node, queue="kept"):
    with brokers.connect(node.parameters("test")) as connection:
        return connection.channel().queue_declare(queue, passive=True).method.message_count


def graceful_stops(node):
    """Return how many times it was stopped gracefully, according to its log."""
    log = node.directory / "log" / "rabbit.log"
    text = log.read_text(encoding="utf-8", errors="replace")
    assert "SIGTERM" not in text, "it was stopped through Erlang, which also works on Windows"
    return text.count("stopped TCP listener on")


def test_a_new_node_boots_without_loading_disabled_plugins_but_can_still_find_them(node, folders):
    if sys.platform == "win32" or node.require_program().version < first_boot.FIRST_WITH_KHEPRI:
        pytest.skip("This node boots with RabbitMQ's own plugins folder.")
    is_loaded, available = folders.first_boot
    assert is_loaded == "false" and "rabbitmq_mqtt" in available


def test_it_listens_on_loopback_alone_with_epmd_and_distribution(node):
    belongs = [processes.alive(state_of(node)[name]) for name in ("broker", "epmd")]
    addresses = listening(belongs)
    assert {address for address, _ in addresses} <= {"127.0.0.1", "::1"}
    assert {port for _, port in addresses} == set(state_of(node)["ports"].values())


def test_the_status_has_the_address_the_versions_and_the_uptime(node):
    status = node.status()
    assert (status.kind, status.running, status.amqp) == ("node", True, node.address())
    assert status.rabbitmq_version == node.require_program().version_text
    assert int(status.erlang_version.split(".")[0]) >= 23
    assert 0 < status.uptime < 600


def test_every_file_is_written_under_dot_labkit(node, folders):
    assert list(folders.home.iterdir()) == []
    assert [entry.name for entry in folders.root.iterdir()] == [".labkit"]
    opened = processes.alive(state_of(node)["broker"]).open_files()
    written = [Path(file.path) for file in opened if getattr(file, "mode", "") != "r"]  # Linux knows the mode
    assert written
    assert not [path for path in written if not path.is_relative_to(folders.root / ".labkit")]


def test_modules_are_loaded_before_rabbitmq_starts(node, folders):
    """Loaded one by one, they would take half of the start."""
    assert {"rabbit_channel", "rabbit_mgmt_wm_queues", "ra_server"} <= set(
        re.findall(r"\w+", folders.modules.read_text())
    )


def test_a_temporary_node_like_that_of_peer_discovery_loads_no_modules_in_advance(node):
    """Each node of a new cluster starts one or more, and they would take a third of its boot."""
    if node.require_program().version < (4,):
        pytest.skip("This RabbitMQ discovers its peers without a temporary node.")
    found_and_loaded = """
        {ok, Peer, _} = peer:start(#{connection => standard_io, wait_boot => infinity}),
        Found = is_list(peer:call(Peer, code, which, [rabbit_channel], infinity)),
        Loaded = peer:call(Peer, erlang, module_loaded, [rabbit_channel], infinity),
        peer:stop(Peer),
        [Found, Loaded].
    """
    assert re.findall(r"\w+", node.ctl("eval", found_and_loaded)) == ["true", "false"]


def test_it_may_use_every_core(node):
    """Several nodes that are bound to cores would do most of their work on the first one."""
    assert node.ctl("eval", "erlang:system_info(scheduler_bind_type).").strip() == "unbound"


def test_it_has_fresh_statistics_and_permits_transient_queues(node):
    assert "{rabbit,collect_statistics_interval,1000}" in node.ctl(
        "eval",
        "[{rabbit,collect_statistics_interval,V} || {ok,V} <- "
        "[application:get_env(rabbit,collect_statistics_interval)]].",
    ).replace(" ", "").replace("\n", "")
    with brokers.connect(node.parameters("test")) as connection:
        channel = connection.channel()
        channel.queue_declare("for a moment", durable=False)
        channel.queue_delete("for a moment")


@pytest.mark.parametrize("stored", [None, "", "guest"])
def test_a_secret_is_the_default_and_labkit_private_lasts_until_it_is_changed(tmp_path, monkeypatch, stored):
    login = GuestPassword(tmp_path)
    if stored is not None:
        login.file.write_text(stored)
    passwords = []
    for setting in ("", "", "0", "", "1", ""):
        monkeypatch.setenv("LABKIT_PRIVATE", setting)
        login.configure()
        passwords.append(login.password)
    secret = passwords[0]
    assert len(secret) >= 32
    assert passwords == [secret, secret, "guest", "guest", secret, secret]


def holds(file, text):
    return text.encode() in file.read_bytes()


def printed(node, *arguments):
    """Return what ``labkit`` prints in a terminal where this is the lab's broker."""
    ours = {**os.environ, "LABKIT_BROKER": "node", "LABKIT_HOME": str(node.directory.parents[1])}
    command = [sys.executable, "-m", "labkit", *arguments]
    return subprocess.run(command, env=ours, cwd=CHECKOUT, capture_output=True, text=True, check=True).stdout


def test_low_disk_space_raises_an_error_instead_of_hanging(node):
    node.ctl("eval", 'rabbit_disk_monitor:set_disk_free_limit("900000GB").')
    try:
        with pytest.raises(ResourceAlarmError, match="low on disk space or memory"):
            # The broker checks its disk only from time to time.
            until(lambda: node.wait_ready(5), "the alarm")
        with pytest.raises(ResourceAlarmError):
            node.start(on_progress=quiet)
    finally:
        node.ctl("eval", f"rabbit_disk_monitor:set_disk_free_limit({node_config.DISK_FREE_LIMIT}).")
    until(lambda: _accepts(node), "the end of the alarm")


def test_a_node_that_boots_with_a_full_disk_is_reported_as_stopped(node, monkeypatch):
    node.stop(on_progress=quiet)
    monkeypatch.setattr(node_config, "DISK_FREE_LIMIT", 10**18)
    with pytest.raises(ResourceAlarmError, match="stopped it") as caught:
        node.start(on_progress=quiet)
    assert not node.in_use()
    assert "automatically" not in caught.value.do


def _accepts(node):
    with contextlib.suppress(ResourceAlarmError):
        node.wait_ready(5)
        return True
    return False


@pytest.mark.skipif(os.name == "nt", reason="Windows moves no open files")
def test_a_checkout_that_is_moved_keeps_its_broker_and_messages(node, folders):
    """RabbitMQ restarts gracefully, which other programs can wait for."""
    publish(node)
    before = state_of(node)
    remote = RemoteBroker(node.amqp_url)
    held = brokers.connect(remote.parameters("test"))
    here, there = folders.root, folders.root.with_name(f"moved {folders.root.name}")
    folders.root = here.rename(there)
    moved, said = PrivateBroker(root=there), []
    assert moved.in_use(), "it is the same broker, and no other kind is taken"
    assert moved.running() and moved.was_moved
    assert "was moved" in printed(moved, "broker", "status")
    restart = threading.Thread(target=moved.start, kwargs={"on_progress": said.append})
    restart.start()
    remote.wait_for_restart(timeout=90)
    restart.join()
    with pytest.raises(pika.exceptions.ConnectionClosedByBroker, match="320"):  # a killed one says nothing
        held.process_data_events(time_limit=10)
    assert any("was moved while RabbitMQ was running" in sentence for sentence in said)
    assert dead(before["broker"]["pid"])
    assert state_of(moved)["ports"] == before["ports"]
    assert messages_in(moved) == 1
    assert not here.exists() and not moved.was_moved


def test_a_start_after_a_kill_has_the_same_ports_and_messages_and_a_secret_password(open_node):
    node = open_node
    publish(node)
    with management.of(node) as api:
        api.put("vhosts/%2F", {"description": "mine"})
    before, stops = state_of(node), graceful_stops(node)
    node.kill(on_progress=quiet)
    assert graceful_stops(node) == stops
    assert not node.running()
    assert node.in_use(), "find() has to return to it, not to another kind of broker"
    node.kill(on_progress=quiet)  # a second time does no harm
    node.start(on_progress=quiet)
    assert state_of(node)["ports"] == before["ports"]
    assert messages_in(node) == 1
    assert not accepts_guest(node)
    with management.of(node) as api:
        assert api.get("vhosts/%2F")["description"] == "mine"


def accepts_guest(node):
    with contextlib.suppress(AccessRefusedError):
        brokers.connect(RemoteBroker(f"amqp://guest:guest@{node.address()}").parameters("test")).close()
        return True
    return False


def test_a_new_node_has_a_secret_password_that_is_in_one_private_file(node):
    assert not accepts_guest(node)
    with management.of(node) as api:
        assert api.overview().rabbitmq_version
    assert stat.S_IMODE(node.login.file.stat().st_mode) == 0o600
    secret = [file for file in node.directory.rglob("*") if file.is_file() and holds(file, node.password)]
    assert secret == [node.login.file]
    status = printed(node, "broker", "status")
    assert str(node.login.file) in status
    assert node.password not in status


@pytest.fixture
def open_node(node, monkeypatch):
    """The node as release 0.10 left it, or as a new container is: with guest:guest, and no record of a choice."""
    monkeypatch.setenv("LABKIT_PRIVATE", "0")
    node.start(on_progress=quiet)
    monkeypatch.delenv("LABKIT_PRIVATE")
    for name in ("password", "no-secret"):
        (node.directory / name).unlink()
    assert accepts_guest(node)
    return node


@pytest.mark.parametrize("how", ["find", "start"])
def test_a_running_node_gets_a_secret_and_keeps_its_clients_and_transient_messages(
    open_node, monkeypatch, how
):
    monkeypatch.setenv("LABKIT_BROKER", "node")
    with brokers.connect(open_node.parameters("test")) as connection:
        channel = connection.channel()
        queue = channel.queue_declare("", exclusive=True).method.queue
        channel.confirm_delivery()
        channel.basic_publish("", queue, b"transient")
        if how == "find":
            brokers.find(root=open_node.directory.parents[1])
        else:
            open_node.start(on_progress=quiet)
        assert not accepts_guest(open_node)
        open_node.wait_ready(0)
        assert channel.basic_get(queue)[2] == b"transient"


@pytest.mark.skipif(os.name == "nt", reason="The stand-in for Docker needs a shell.")
def test_a_container_that_was_started_by_hand_gets_one_secret_for_all_state_folders(
    open_node, tmp_path, monkeypatch
):
    commands = stub_docker.use(open_node, tmp_path, monkeypatch)
    first = brokers.find(root=tmp_path / "first")
    assert first.kind == "compose" and not accepts_guest(first)
    second = ComposeBroker(root=tmp_path / "second")
    second.start(on_progress=quiet)
    first.wait_ready(0)
    assert first.password == second.password == (tmp_path / "lab-password").read_text()
    assert first.password not in repr(commands)


def test_a_stop_closes_the_connections_and_leaves_no_process_and_no_link(node, folders):
    before = state_of(node)
    held = brokers.connect(node.parameters("test"))
    assert list(folders.links.iterdir()) or os.name == "nt", (
        "its path has characters for which it needs a link"
    )
    node.stop(on_progress=quiet)
    assert not node.running()
    assert not node.in_use()
    assert not processes.alive(before["epmd"])
    assert not list(folders.links.iterdir())
    with pytest.raises(pika.exceptions.ConnectionClosedByBroker, match="320"):
        held.process_data_events(time_limit=10)
    node.stop(on_progress=quiet)  # a second time does no harm
    assert state_of(node)["ports"] == before["ports"]
    assert ports.unclaimed("amqp", before["ports"]["amqp"]), "other brokers may use them"


def test_the_error_of_a_boot_that_fails_late_has_the_reason(rabbitmq, tmp_path):
    node = PrivateBroker(root=tmp_path)
    data = node.directory / "db" / "lab@localhost"
    data.mkdir(parents=True)
    (data / "quorum").write_text("in the way", encoding="utf-8")
    with pytest.raises(BrokerStartError, match="Ra could not create its data directory"):
        node.start(on_progress=quiet)


@pytest.mark.skipif(os.name == "nt" or os.geteuid() != 0, reason="only root can become another user")
def test_an_ordinary_user_can_run_it_in_a_directory_with_spaces_and_umlauts(rabbitmq, monkeypatch):
    nobody = 65534
    monkeypatch.setattr("tempfile.tempdir", None)  # the tests' own folders are closed to that user
    root = Path(tempfile.gettempdir()) / f"ein lab für {os.getpid()}"
    root.mkdir()
    node_program = find_rabbitmq()
    for fetched in downloaded("rabbitmq*"):  # where that user cannot read; they would fetch their own
        if node_program.sbin.is_relative_to(fetched):
            shutil.copytree(fetched.resolve(), root / ".labkit" / fetched.resolve().name, symlinks=True)
    for entry in (root, *root.rglob("*")):
        os.chown(entry, nobody, nobody, follow_symlinks=False)
    try:
        # A fork has the modules loaded already: the checkout may be where that user cannot read.
        child = os.fork()
        if child == 0:
            _as_ordinary_user(nobody, root)
        assert os.waitpid(child, 0)[1] == 0, (root / "went wrong").read_text(encoding="utf-8")
        assert {entry.stat().st_uid for entry in root.rglob("*")} == {nobody}
    finally:
        shutil.rmtree(root)


def _spawn_without_python(command, *, environment, directory, output=None):
    """Do the launcher's work in this process, because the other user may not be allowed to run this Python."""
    with contextlib.redirect_stderr(output or subprocess.DEVNULL):
        return processes.identity(launcher.start(command, environment, directory).pid)


def _as_ordinary_user(user, root):
    try:
        os.chdir(root)
        os.setgroups([])
        os.setgid(user)
        os.setuid(user)
        os.environ |= {"HOME": "/nonexistent", "LABKIT_HOME": str(root)}
        processes.spawn = _spawn_without_python
        other = PrivateBroker(root=root)
        other.start(on_progress=quiet)
        assert other.running()
        other.stop(on_progress=quiet)
        assert not other.running()
        os._exit(0)
    except BaseException:
        (root / "went wrong").write_text(traceback.format_exc(), encoding="utf-8")
        os._exit(1)
