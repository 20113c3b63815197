"""RabbitMQ gets a short path or a link to a folder whose path it cannot handle."""

import os
import re
import sys
import tempfile
from pathlib import Path, PureWindowsPath
from types import SimpleNamespace

import pytest

from labkit.brokers.private_broker import PrivateBroker
from labkit.errors import BrokerStartError
from labkit.setup import ascii_path
from labkit.setup.ascii_path import plain_path, remove_link

STRANGE = ["漢", "'", '"', "$HOME", "`x`", ";", "&"]  # characters of a path that RabbitMQ cannot handle


@pytest.mark.skipif(os.name == "nt", reason="Windows has no such names, and makes no link")
@pytest.mark.parametrize("name", STRANGE)
def test_rabbitmq_gets_a_path_without_special_characters(tmp_path, name):
    (tmp_path / name).mkdir()
    link = plain_path(tmp_path / name)
    try:
        assert re.fullmatch("[a-z0-9/-]+", str(link.relative_to(tempfile.gettempdir())))
        assert link.samefile(tmp_path / name)
    finally:
        remove_link(tmp_path / name)
    assert not link.is_symlink()


def test_without_a_link_the_error_names_the_directory(tmp_path, monkeypatch):
    def refuses(*_, **__):
        raise OSError("a required privilege is not held by the client")

    monkeypatch.setattr(Path, "symlink_to", refuses)
    monkeypatch.setattr(ascii_path, "_short_name", lambda path: path.name)
    root = tmp_path / "漢"
    root.mkdir()
    with pytest.raises(BrokerStartError, match="path contains special characters: .*漢") as caught:
        PrivateBroker(root=root).start(on_progress=print)
    assert caught.value.setting == "LABKIT_HOME"


@pytest.mark.skipif(os.name == "nt", reason="makes a link")
def test_a_link_to_another_place_is_not_used(tmp_path, monkeypatch):
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path))
    strange = tmp_path / "漢"
    strange.mkdir()
    link = plain_path(strange)
    assert plain_path(strange) == link
    link.unlink()
    link.symlink_to(tmp_path)
    with pytest.raises(BrokerStartError, match="漢"):
        plain_path(strange)


@pytest.fixture
def windows(monkeypatch):
    """Windows, or an imitation on which every folder named José also goes by JOS~1."""
    if sys.platform == "win32":
        return

    def short_name(path):
        short = path.with_name("JOS~1")
        if not short.exists():
            short.symlink_to(path)
        return short.name

    monkeypatch.setattr(ascii_path, "sys", SimpleNamespace(platform="win32"))
    monkeypatch.setattr(ascii_path, "_short_name", short_name)


def test_on_windows_a_user_name_with_an_accent_is_replaced_by_its_short_name(tmp_path, windows):
    (tmp_path / "José").mkdir()
    directory = tmp_path / "José" / "my first lab" / ".labkit"
    before_it_exists = plain_path(directory)
    directory.mkdir(parents=True)
    assert str(before_it_exists).isascii()
    assert before_it_exists.samefile(directory)
    assert before_it_exists.parents[2] == tmp_path, "it needs no link in the folder for temporary files"
    assert plain_path(directory) == before_it_exists


def test_on_windows_a_network_folder_is_refused_with_advice(windows):
    with pytest.raises(BrokerStartError, match="network folder") as caught:
        plain_path(PureWindowsPath(r"\\server\homes\ada\lab"))
    assert caught.value.setting == "LABKIT_HOME"
