"""``labkit join`` at an address where no class answers, but a captive portal, a router or another service."""

import json

import pytest
from support.base.servers import Server, free_port, saying
from support.commands.command_line import labkit_here

from labkit.base.ports import port_free
from labkit.commands.lessons import start_command
from labkit.errors import AccessRefusedError, SetupError
from labkit.lesson import votes
from labkit.teaching.classroom import join_class, tls_proxy

DIRECTIONS = {
    "name": "learner-01",
    "code": "abcdefgh",
    "authority": "PEM",
    "amqp": 5671,
    "management": 15671,
    "labs": [],
    "alone": "",
    "votes": "class",
}


@pytest.fixture
def encrypted(tmp_path, monkeypatch):
    """A function that starts a server with TLS, which only this machine can reach, and returns its address."""
    monkeypatch.setattr(tls_proxy, "ALL_INTERFACES", "127.0.0.1")
    monkeypatch.setattr(tls_proxy, "own_address", lambda: "127.0.0.1")
    opened = []

    def serve(answer):
        server = Server(answer).__enter__()
        port = int(server.url.rpartition(":")[2])
        free = next(each for each in range(port + 1, 65536) if port_free(each))
        opened.extend([server, proxy := tls_proxy.TlsProxy(tmp_path, port=free, inner=server.url)])
        return proxy.url

    yield serve
    for server, proxy in zip(opened[::2], opened[1::2], strict=True):
        proxy.close()
        server.__exit__()


def portal(handler, _):
    handler.send_response(302)
    handler.send_header("Location", "/login")
    handler.send_header("Content-Length", "0")
    handler.end_headers()


@pytest.mark.parametrize(
    "answer",
    [
        saying(200, b"<html>Accept our terms</html>"),
        saying(200, b"[1, 2]"),
        saying(200, json.dumps(DIRECTIONS | {"amqp": "here"}).encode()),
        saying(404, b"nothing"),
        saying(502, b"bad gateway"),
        portal,
    ],
    ids=["a page", "other JSON", "no port", "404", "502", "a redirection"],
)
def test_another_server_is_not_mistaken_for_a_class(encrypted, answer, tmp_path):
    address = encrypted(answer)
    with pytest.raises(SetupError, match="isn't running a class") as caught:
        join_class.join(address, "abcdefgh", join_class.fingerprint(address), tmp_path)
    assert "Wi-Fi" in caught.value.do
    assert not (tmp_path / "class-authority.pem").exists()


def test_a_laptop_reaches_a_broker_that_is_encrypted_itself(encrypted, tmp_path, monkeypatch):
    address = encrypted(saying(200, json.dumps(DIRECTIONS | {"votes": "class-1a2b"}).encode()))
    monkeypatch.setenv("LABKIT_CA", str(tmp_path / "127.0.0.1" / "tls" / "authority.pem"))
    proxy = tls_proxy.TlsProxy(tmp_path, port=free_port(), inner=address)
    try:
        joined = join_class.join(proxy.url, "abcdefgh", proxy.fingerprint, tmp_path)
    finally:
        proxy.close()
    assert "/class-1a2b?" in joined[votes.CLASS]
    assert joined[votes.SENDER]


def test_a_code_that_the_class_does_not_know_is_refused(encrypted, tmp_path):
    address = encrypted(saying(403, b"{}"))
    with pytest.raises(AccessRefusedError, match="isn't valid for this class"):
        join_class.join(address, "abcdefgh", join_class.fingerprint(address), tmp_path)


@pytest.mark.parametrize(("typed", "status"), [("AB:CD:01", 0), ("ab:cd:01", 0), ("abcd01", 0), ("abcd", 1)])
def test_a_fingerprint_may_be_typed_as_other_programs_show_it(monkeypatch, typed, status):
    monkeypatch.setattr(join_class, "fingerprint", lambda _: "AB:CD:01")
    monkeypatch.setattr(join_class, "join", lambda *_: {})
    monkeypatch.setattr(start_command, "run", lambda _: 0)
    assert labkit_here("join", "https://127.0.0.1:8000", "abcdefgh", "--fingerprint", typed) == status


def test_a_laptop_with_rabbitmq_uses_its_own_broker_for_some_lessons(encrypted, tmp_path, monkeypatch):
    labs = ["learner-01-lab-1", "learner-01-lab-2"]
    address = encrypted(saying(200, json.dumps(DIRECTIONS | {"alone": "04 09", "labs": labs}).encode()))
    for installed, alone in ((True, "04 09"), (False, "")):
        monkeypatch.setattr(join_class, "_has_rabbitmq", lambda installed=installed: installed)
        joined = join_class.join(address, "abcdefgh", join_class.fingerprint(address), tmp_path)
        assert joined["LABKIT_ALONE"] == alone
        assert joined["LABKIT_VHOST"] == "learner-01-lab-1,learner-01-lab-2"
        assert joined["LABKIT_AMQP_URL"] == "amqps://learner-01:abcdefgh@127.0.0.1:5671/learner-01"
