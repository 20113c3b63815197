"""Which plugins the lab's brokers enable, and which ones a new node sees."""

import sys
from pathlib import Path
from unittest.mock import Mock

import pytest

from labkit.brokers import first_boot
from labkit.brokers.node_config import HASH_EXCHANGE_PLUGIN, PLUGINS, enabled_plugins
from labkit.setup.find_programs import RabbitMQ

needs_links = pytest.mark.skipif(
    sys.platform == "win32", reason="Few Windows users may create symbolic links."
)


@pytest.fixture
def program(tmp_path):
    """A RabbitMQ 4.2 with the lab's plugins, a chain of their dependencies, a library and an unrelated plugin."""
    applications = dict.fromkeys(PLUGINS, "kernel,\n\t'rabbitmq_agent'") | {
        "rabbit": "kernel",
        "rabbitmq_agent": "rabbit, rabbitmq_dispatch",
        "rabbitmq_dispatch": "rabbit",
        "rabbitmq_mqtt": "rabbit",
        "recon": "",
    }
    for name, dependencies in applications.items():
        file = tmp_path / "plugins" / f"{name}-4.2.5" / "ebin" / f"{name}.app"
        file.parent.mkdir(parents=True)
        file.write_text(f"{{application, {name}, [{{applications, [{dependencies}]}}]}}.", encoding="utf-8")
    (tmp_path / "node").mkdir()
    return RabbitMQ(tmp_path / "sbin", (4, 2, 5))


@pytest.mark.parametrize("suffix", ["-3.10.8", "-4.2.5.ez"])
def test_the_hash_exchange_is_enabled_only_if_rabbitmq_ships_it(tmp_path, suffix):
    program = RabbitMQ(tmp_path / "sbin", (4, 2, 5))
    assert HASH_EXCHANGE_PLUGIN not in enabled_plugins(program)
    (tmp_path / "plugins" / f"{HASH_EXCHANGE_PLUGIN}{suffix}").mkdir(parents=True)
    assert enabled_plugins(program).endswith(f",{HASH_EXCHANGE_PLUGIN}].\n")


@needs_links
def test_a_new_node_sees_unrelated_plugins_only_after_its_boot(program, tmp_path):
    links = Path(first_boot.prepare(program, tmp_path / "node")["RABBITMQ_PLUGINS_DIR"])

    def hidden():
        return [folder.name for folder in tmp_path.glob("plugins/*") if not (links / folder.name).is_dir()]

    assert hidden() == ["rabbitmq_mqtt-4.2.5"]
    first_boot.link_other_plugins(program, tmp_path / "node")
    assert hidden() == []


@needs_links
def test_a_node_whose_plugins_are_archives_boots_as_usual(program, tmp_path):
    (tmp_path / "plugins" / f"{HASH_EXCHANGE_PLUGIN}-4.2.5.ez").touch()
    assert first_boot.prepare(program, tmp_path / "node") == {}


@needs_links
def test_a_node_on_a_drive_without_links_boots_as_usual(program, tmp_path, monkeypatch):
    refuse = Mock(side_effect=PermissionError)
    monkeypatch.setattr(Path, "symlink_to", refuse)
    assert first_boot.prepare(program, tmp_path / "node") == {}
    first_boot.link_other_plugins(program, tmp_path / "node")
    assert refuse.called
