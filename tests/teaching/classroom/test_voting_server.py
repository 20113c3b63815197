"""What the voting server exposes and refuses, and the flags that start it."""

import asyncio
import secrets
import socket
import subprocess
import sys
import threading
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from urllib.parse import urlsplit

import psutil
import pytest
import urllib3
from support.commands.command_line import labkit_here
from support.commands.terminal import Program
from support.waiting import PATIENCE
from tornado.httpclient import AsyncHTTPClient
from tornado.testing import bind_unused_port

from labkit.base.open_files import raise_file_limit
from labkit.bench.voting import QUESTION, Hall
from labkit.commands.lessons import presentation, start_command
from labkit.commands.shared import address_option, arguments
from labkit.teaching.classroom import tls_proxy
from labkit.teaching.classroom.voting import phone_site
from labkit.teaching.classroom.voting.room import Room
from labkit.teaching.classroom.voting.server import voting_server

VOTER = {"X-Voter": "a" * 32}


@pytest.fixture(scope="module")
def server():
    raise_file_limit()
    with voting_server() as server:
        yield server


def request(method, url, **details):
    details.setdefault("headers", {"X-Voter": secrets.token_hex(16)})
    return urllib3.request(method, url, retries=False, timeout=PATIENCE, **details)


def ask(server):
    slide = {"place": secrets.token_hex(4), "question": QUESTION, "asked": "once"}
    return request("POST", server.slides_url, json={"show": slide}).json()["ballot"]


def connect(server):
    return socket.create_connection(("127.0.0.1", urlsplit(server.phone_url).port), timeout=PATIENCE)


def test_every_route_needs_its_own_key_and_nothing_is_logged(capfd):
    with voting_server() as server:
        phones, _, key = server.phone_url.rpartition("/")
        slides, _, secret = server.slides_url.rpartition("/")
        for path in (
            "",
            "vote",
            "/vote",
            "é",
            key[:-1],
            f"{key}x/vote",
            f"{key}/more",
            secret,
            "labkit/vote",
        ):
            for method in ("GET", "POST", "DELETE"):
                assert request(method, f"{phones}/{path}").status == 404, path
        assert request("POST", f"{slides}/{key}", json={}).status == 404
        for path in (key, f"{key.upper()}/", f"{key}/vote"):
            assert request("GET", f"{phones}/{path}").status == 200
    assert capfd.readouterr() == ("", "")
    assert not psutil.pid_exists(server.pid)


def test_a_phone_can_send_nothing_but_a_vote(server):
    ballot = ask(server)
    url = f"{server.phone_url}/vote"
    for body in (b"", b"\xff", b"[" * 1000, b"null", b"[]", f'{{"leave": "{ballot}"}}'):
        assert request("POST", url, body=body).status == 400
    assert request("POST", url, json={"ballot": ballot, "choice": "Ada"}).status == 400
    assert request("POST", url, json={"ballot": ballot, "choice": 0}, headers={"X-Voter": "me"}).status == 400
    assert request("POST", url, json={"ballot": "earlier", "choice": 0}).status == 409
    assert request("POST", url, json={"ballot": ballot, "choice": 0}).status == 200
    assert request("POST", server.slides_url, json={}).json()["votes"] == 1


def test_an_oversized_request_is_refused_before_its_body_arrives(server):
    path = urlsplit(server.phone_url).path
    with connect(server) as phone:
        phone.sendall(f"POST {path}/vote HTTP/1.1\r\nHost: x\r\nContent-Length: 2000\r\n\r\n".encode())
        assert phone.recv(100).startswith(b"HTTP/1.1 400")
    with pytest.raises(urllib3.exceptions.ProtocolError):
        request("GET", server.phone_url, headers={"Cookie": "x" * phone_site.MAX_HEADERS})


def test_stalled_connections_are_bounded_and_lock_nobody_out(server):
    with ExitStack() as stack:
        for _ in range(phone_site.MAX_CONNECTIONS + 50):
            stack.enter_context(connect(server))
        assert request("GET", server.phone_url).status == 200
        # The others are the two listeners and the slides' connection.
        assert len(psutil.Process(server.pid).net_connections()) <= phone_site.MAX_CONNECTIONS + 3


def test_a_phone_that_asks_too_often_does_not_use_up_its_neighbors_share(monkeypatch):
    async def scenario():
        async def statuses(voters):
            replies = [
                await AsyncHTTPClient().fetch(url, headers=voter, raise_error=False) for voter in voters
            ]
            return Counter(reply.code for reply in replies)

        listener, port = bind_unused_port()
        url = f"http://127.0.0.1:{port}/key/vote"
        site = phone_site.phone_server(Room(), "key")
        site.add_socket(listener)
        assert await statuses([VOTER] * 25) == {200: 10, 429: 15}
        assert await statuses({"X-Voter": f"{number:032}"} for number in range(12)) == {200: 10, 429: 2}
        monkeypatch.setattr(phone_site, "monotonic", lambda: 2)
        assert await statuses([VOTER]) == {200: 1}
        site.stop()

    monkeypatch.setattr(phone_site, "monotonic", lambda: 1)
    monkeypatch.setattr(phone_site, "MAX_ADDRESS_RATE", 20)
    run(scenario())


def run(coroutine):
    """Use another thread, because the tests' shared browser may have an event loop in this one."""
    with ThreadPoolExecutor(1) as pool:
        pool.submit(asyncio.run, coroutine).result()


def test_300_phones_with_one_ip_address_are_all_counted(server):
    finished = threading.Event()
    finished.set()
    run(Hall(server).vote_until(finished))
    assert request("POST", server.slides_url, json={}).json()["votes"] == 300


@pytest.mark.skipif(sys.platform == "win32", reason="A virtual environment's Python is two processes there.")
def test_the_server_exits_if_the_lab_is_killed():
    code = f"""from {voting_server.__module__} import voting_server
with voting_server() as server:
    print("pid", server.pid)
    input()"""
    with Program(sys.executable, "-c", code, stdin=subprocess.PIPE) as lab:
        lab.wait_for(r"pid \d+")
        lab.process.kill()
        # This waits for the end of the output, which the server shares.
        assert lab.end() != 0


@pytest.mark.skipif(sys.platform != "linux", reason="127.0.0.2 stands in for the network's address.")
@pytest.mark.parametrize(("flags", "host"), [([], "127.0.0.1"), (["--lan"], "127.0.0.2")])
def test_only_the_phones_port_leaves_loopback_and_only_with_lan(monkeypatch, flags, host):
    def serve(*_, voting):
        listening = {tuple(entry.laddr) for entry in psutil.Process(voting.pid).net_connections()}
        assert listening == {
            (host, urlsplit(voting.phone_url).port),
            ("127.0.0.1", urlsplit(voting.slides_url).port),
        }
        return request("GET", voting.phone_url).status

    monkeypatch.setattr(tls_proxy, "own_address", lambda: "127.0.0.2")
    monkeypatch.setattr(arguments, "ensure_environment", lambda args: None)
    monkeypatch.setattr(presentation, "options", lambda page: [])
    monkeypatch.setattr(start_command, "serve", serve)
    assert labkit_here("--present", "--vote", *flags) == 200


@pytest.mark.parametrize(
    ("typed", "shown"), [("Lab.Example.EDU", "lab.example.edu"), ("192.0.2.7", "192.0.2.7")]
)
def test_phones_get_the_chosen_address_although_it_is_not_this_machines(monkeypatch, typed, shown):
    def serve(*_, voting):
        assert urlsplit(voting.phone_url).hostname == shown
        assert urlsplit(voting.slides_url).hostname == "127.0.0.1"
        return request("GET", voting.phone_url.replace(shown, "127.0.0.1")).status

    monkeypatch.setattr(tls_proxy, "ALL_INTERFACES", "127.0.0.1")
    for module in (tls_proxy, address_option):
        monkeypatch.setattr(module, "address_families", lambda host: set())
    monkeypatch.setattr(arguments, "ensure_environment", lambda args: None)
    monkeypatch.setattr(presentation, "options", lambda page: [])
    monkeypatch.setattr(start_command, "serve", serve)
    assert labkit_here("--present", "--vote", "--lan", "--address", typed) == 200


@pytest.mark.parametrize(
    ("flags", "missing"),
    [
        ("--vote", "--present"),
        ("--vote --lan", "--present"),
        ("--present 01 --lan", "--vote"),
        ("--lan", "--vote"),
        ("--present --vote --address lab.example.edu", "--lan"),
    ],
)
def test_a_flag_without_effect_is_refused_before_anything_is_installed(monkeypatch, capsys, flags, missing):
    monkeypatch.delattr(arguments, "ensure_environment")
    assert labkit_here(*flags.split()) == 2
    assert missing in capsys.readouterr().err.splitlines()[0]
