"""On somebody else's JupyterHub, every student has their own lessons, broker and password."""

import sys
from urllib.parse import urlsplit

import pytest
from support.brokers.stub_node import stub_node
from support.commands.terminal import ROOT, labkit
from support.setup.fake_machine import node_with_data

from labkit import brokers
from labkit.brokers.private_broker import PrivateBroker
from labkit.commands.lessons import shell_command

pytestmark = pytest.mark.skipif(sys.platform == "win32", reason="JupyterHub doesn't run on Windows.")


@pytest.fixture(autouse=True)
def hub(tmp_path, monkeypatch):
    """The worst case: all students have the same account, home folder and LABKIT_HOME."""
    for name in ("HOME", "XDG_DATA_HOME", "LABKIT_HOME"):
        monkeypatch.setenv(name, str(tmp_path))
    monkeypatch.delenv("LABKIT_PRIVATE", raising=False)
    monkeypatch.setenv("JUPYTERHUB_USER", "student-1")


def test_two_students_get_separate_brokers_and_find_them_again(tmp_path, monkeypatch):
    with stub_node(tmp_path, monkeypatch):
        first = brokers.find()
        first.start()
        monkeypatch.setenv("JUPYTERHUB_USER", "../student 2")
        assert shell_command.broker_address() == {}, "the default port may be the other student's"
        second = brokers.find()
        try:
            assert not second.running()
            second.start()
            urls = [urlsplit(broker.amqp_url) for broker in (first, second)]
            assert len({url.port for url in urls}) == 2
            assert len({url.password for url in urls} - {"guest"}) == 2
            assert shell_command.broker_address()["AMQP_URL"] == second.amqp_url
            monkeypatch.setenv("JUPYTERHUB_USER", "student-1")
            assert shell_command.broker_address()["AMQP_URL"] == first.amqp_url
        finally:
            second.delete()


def test_an_existing_broker_stays_with_the_first_student(tmp_path):
    directory = node_with_data(tmp_path, {})
    assert PrivateBroker().directory == directory


@pytest.mark.parametrize("has_folder", [False, True])
def test_one_command_copies_everything_from_a_shared_checkout(tmp_path, has_folder):
    mine = tmp_path / "mine"
    if has_folder:
        mine.mkdir()
    done = labkit("reset", "all", cwd=tmp_path, LABKIT_MINE=None)
    assert done.returncode == 0, done.stderr
    assert len(list(mine.glob("*.ipynb"))) == len(list(ROOT.glob("notebooks/*.ipynb")))
    assert (mine / "production" / "worker.py").exists() and (mine / "images").is_dir()
