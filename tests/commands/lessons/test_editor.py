"""``labkit editor``, and the settings for VS Code and the dev container that rely on it."""

import shlex

import json5
import pytest
from support.brokers.stub_node import stub_node
from support.commands.terminal import ROOT, labkit

from labkit.setup import lesson_copies


def read_settings(path):
    return json5.loads((ROOT / path).read_text(encoding="utf-8"))


@pytest.mark.own_broker
def test_the_dev_containers_commands_leave_the_first_lesson_and_a_running_broker(
    rabbitmq, tmp_path, monkeypatch
):
    container = read_settings(".devcontainer/devcontainer.json")
    with stub_node(tmp_path, monkeypatch) as node:
        assert not node.running()
        for stage in ("onCreateCommand", "postStartCommand"):
            arguments = shlex.split(container[stage].removeprefix("python3 -m labkit"))
            command = labkit(*arguments, LABKIT_MINE=tmp_path / "mine")
            assert command.returncode == 0, command.stderr
            assert node.running()
            assert node.management_url in command.stdout and "guest:guest" not in command.stdout
    (first_lesson,) = container["customizations"]["codespaces"]["openFiles"]
    assert first_lesson.endswith(lesson_copies.FIRST) and (tmp_path / first_lesson).is_file()


def test_the_dev_container_installs_the_recommended_extensions():
    installed = read_settings(".devcontainer/devcontainer.json")["customizations"]["vscode"]["extensions"]
    assert "ms-toolsai.jupyter" in installed
    assert installed == read_settings(".vscode/extensions.json")["recommendations"]
