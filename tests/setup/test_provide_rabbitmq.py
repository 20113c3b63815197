"""When the lab fetches a RabbitMQ, which one, and what it says if it can't."""

import sys
from types import SimpleNamespace

import pytest
from support.setup.checkouts import called, fake
from support.setup.fake_machine import downloaded, empty_machine, installed, node_with_data

from labkit import Lab
from labkit.commands.shared import arguments
from labkit.errors import BrokerNotInstalledError, SetupError
from labkit.lab import notebook_setup
from labkit.setup import conda_forge, debian, node_version
from labkit.setup.find_programs import find_rabbitmq

pytestmark = pytest.mark.quick

PACKAGES = "usr/lib/rabbitmq/lib"
not_on_windows = pytest.mark.skipif(
    sys.platform == "win32", reason="conda-forge has no RabbitMQ for Windows."
)


class CondaForge:
    """Stands in for the download, and lists the series that were asked for. Its newest series is 4.2."""

    def __init__(self):
        self.requests = []
        self.answers = True

    def download(self, series):
        self.requests.append(series)
        if not self.answers:
            raise SetupError("conda-forge doesn't answer.", do="Check the connection.")
        if series:
            downloaded(f"{node_version.as_text(series)}.5")
        else:
            downloaded("4.2.5", conda_forge.DEFAULT_FOLDER)


@pytest.fixture
def machine(tmp_path, monkeypatch):
    return empty_machine(tmp_path, monkeypatch)


@pytest.fixture
def channel(machine, monkeypatch):
    channel = CondaForge()
    monkeypatch.setattr(conda_forge, "download_rabbitmq", channel.download)
    return channel


def version_after_setup():
    arguments.install_rabbitmq()
    return find_rabbitmq(arguments.node_directory()).version_text


@not_on_windows
@pytest.mark.parametrize("package", [None, "3.8.9", "3.10.8", "4.0.5", "4.2.1", "4.9.0"])
def test_a_new_node_gets_a_tested_rabbitmq_once(machine, channel, package):
    if package:
        installed(machine / PACKAGES, package)
    assert version_after_setup() == version_after_setup() == "4.2.5"
    assert channel.requests == [None]


def test_a_current_package_is_used_without_a_download(machine, channel):
    installed(machine / PACKAGES, "4.3.6")
    assert version_after_setup() == "4.3.6"
    assert channel.requests == []


@not_on_windows
def test_an_existing_node_keeps_its_rabbitmq_and_only_new_nodes_cause_a_download(machine, channel):
    installed(machine / PACKAGES, "3.10.8")
    node_with_data(machine, {node_version.RECORD: "3.10.8"})
    assert version_after_setup() == "3.10.8"
    assert channel.requests == []
    arguments.install_rabbitmq(for_new_nodes=True)
    assert find_rabbitmq().version_text == "4.2.5"
    assert version_after_setup() == "3.10.8"


@not_on_windows
def test_a_node_whose_package_was_upgraded_too_far_gets_its_own_series(machine, channel):
    installed(machine / PACKAGES, "4.0.5")
    node_with_data(machine, {node_version.RECORD: "3.10.8"})
    assert version_after_setup() == "3.10.5"


@not_on_windows
def test_without_conda_forge_an_older_package_is_used_and_the_command_tries_only_once(
    machine, channel, capsys
):
    installed(machine / PACKAGES, "3.10.8")
    channel.answers = False
    assert version_after_setup() == version_after_setup() == "3.10.8"
    assert len(channel.requests) == 1
    assert "conda-forge doesn't answer." in capsys.readouterr().out


def test_data_that_no_available_rabbitmq_can_read_is_left_alone(machine, channel):
    installed(machine / PACKAGES, "4.3.6")
    node = node_with_data(machine, {node_version.RECORD: "3.10.8"})
    channel.answers = False
    with pytest.raises(BrokerNotInstalledError, match=r"needs RabbitMQ 3\.10") as caught:
        arguments.install_rabbitmq()
    assert f"move {node}." in caught.value.do
    assert node_version.data_version(node) == (3, 10, 8)


@not_on_windows
def test_the_error_without_any_source_names_three_alternatives(channel):
    channel.answers = False
    with pytest.raises(BrokerNotInstalledError) as caught:
        arguments.install_rabbitmq()
    for way in ("https://www.rabbitmq.com/docs/download", "Docker", "LABKIT_AMQP_URL"):
        assert way in caught.value.do


@pytest.mark.parametrize("has_chocolatey", [True, False])
def test_windows_users_get_commands_to_paste(channel, monkeypatch, has_chocolatey):
    monkeypatch.setattr(sys, "platform", "win32")
    monkeypatch.setattr(
        "shutil.which", lambda name, **_: name if name == "choco" and has_chocolatey else None
    )
    with pytest.raises(BrokerNotInstalledError) as caught:
        arguments.install_rabbitmq()
    commands = [line.strip() for line in caught.value.do.splitlines() if line.startswith(" " * 6)]
    assert commands[-4].endswith("install rabbitmq --yes")
    assert commands[-2] == "scoop install rabbitmq" and "LABKIT_RABBITMQ_HOME" in commands[-1]
    assert "untested" in caught.value.do
    assert commands[0].startswith("choco" if has_chocolatey else "winget")
    assert channel.requests == []


@not_on_windows
@pytest.mark.parametrize("manager", ["brew", "dnf"])
@pytest.mark.parametrize(
    ("answer", "yes", "runs"),
    [(None, False, 0), ("", False, 0), ("n", False, 0), ("y", False, 1), (None, True, 1)],
)
def test_a_package_manager_runs_only_with_consent(machine, channel, monkeypatch, manager, answer, yes, runs):
    channel.answers = False
    monkeypatch.setenv("PATH", fake(machine, manager))
    monkeypatch.setattr("os.geteuid", lambda: 0)
    monkeypatch.setattr("sys.stdin", SimpleNamespace(isatty=lambda: answer is not None))
    monkeypatch.setattr("builtins.input", lambda _: answer)
    with pytest.raises(BrokerNotInstalledError) as caught:  # the fake installs nothing
        arguments.install_rabbitmq(yes)
    assert len(called(machine)) == runs
    assert runs or f"{manager} install" in caught.value.do


@not_on_windows
@pytest.mark.parametrize("nodes", [1, 3])
def test_a_notebook_never_turns_to_the_systems_packages_and_can_try_again(
    machine, channel, monkeypatch, nodes
):
    monkeypatch.setattr(notebook_setup, "in_notebook", lambda: True)
    monkeypatch.setenv("PATH", fake(machine, "brew", "dnf", "sudo", *debian.PROGRAMS))
    channel.answers = False
    with pytest.raises(BrokerNotInstalledError, match="conda-forge doesn't answer"):
        notebook_setup.find_broker("01", nodes, print)
    assert called(machine) == []
    channel.answers = True
    for _ in range(2):
        broker = notebook_setup.find_broker("01", nodes, print)
        assert (broker.require_program().version_text, len(broker.nodes)) == ("4.2.5", nodes)
    assert len(channel.requests) == 2


def test_a_script_downloads_nothing_and_is_told_how_to_get_a_broker(channel):
    with pytest.raises(BrokerNotInstalledError, match="labkit broker start"):
        Lab("script")
    assert channel.requests == []
