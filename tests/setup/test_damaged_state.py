"""A state file that a crash has left empty or damaged is replaced, or named if it can't be."""

import ssl

import pytest
from support.brokers.stub_node import stub_node

from labkit.brokers import node_config
from labkit.brokers.ports import ports_at
from labkit.commands.shared import arguments, broker_use
from labkit.errors import SetupError
from labkit.teaching.classroom.results import Results
from labkit.teaching.classroom.roster import Roster

DAMAGED = [b"", b'{"pid": 1', b"\x00\xff", b"[1]"]


def test_damaged_records_of_other_commands_do_not_prevent_the_shutdown(tmp_path, monkeypatch):
    with stub_node(tmp_path, monkeypatch) as node:
        with arguments.broker_meanwhile():
            for number, content in enumerate(DAMAGED):
                (broker_use._folder(node) / f"other-{number}").write_bytes(content)
            assert node.running()
        assert not node.running()


@pytest.mark.parametrize("name", ["home/.erlang.cookie", "password", "tls/node.pem", "tls/authority.pem"])
def test_an_empty_secret_of_a_node_is_replaced_once(tmp_path, monkeypatch, name):
    monkeypatch.delenv("LABKIT_PRIVATE", raising=False)
    node_config.write_files(tmp_path, ports_at(0))
    (tmp_path / name).write_bytes(b"")
    node_config.write_files(tmp_path, ports_at(0))
    replacement = (tmp_path / name).read_bytes()
    assert len(replacement) >= 32
    ssl.create_default_context(cafile=tmp_path / "tls/authority.pem").load_cert_chain(
        tmp_path / "tls/node.pem"
    )
    node_config.write_files(tmp_path, ports_at(0))
    assert (tmp_path / name).read_bytes() == replacement


@pytest.mark.parametrize("content", DAMAGED)
@pytest.mark.parametrize("name", ["codes.json", "results.json"])
def test_a_damaged_record_of_a_class_is_named_and_kept(tmp_path, name, content):
    (tmp_path / name).write_bytes(content)
    with pytest.raises(SetupError, match=name):
        Results(Roster(tmp_path))
    assert (tmp_path / name).read_bytes() == content
