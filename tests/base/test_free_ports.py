"""Whether a port is free, checked this system's way and Windows' way."""

import errno
import socket
import sys
from types import SimpleNamespace

import pytest
from support.base.servers import free_port

from labkit.base import ports


@pytest.fixture(params=sorted({sys.platform, "win32"}))
def platform(request, monkeypatch):
    monkeypatch.setattr(ports, "sys", SimpleNamespace(platform=request.param))


@pytest.fixture
def windows_sockets(monkeypatch):
    """Make sockets follow Windows' rules. Returns a dictionary: the error that binding to each address raises."""
    errors = {}

    class WindowsSocket(socket.socket):
        def __init__(self, _family):
            super().__init__()

        def bind(self, address):
            if address[0] in errors:
                raise errors[address[0]]

        def connect_ex(self, _address):
            pytest.fail("Windows is slow to refuse a connection")

    monkeypatch.setattr(ports, "sys", SimpleNamespace(platform="win32"))
    monkeypatch.setattr(socket, "socket", WindowsSocket)
    return errors


@pytest.mark.parametrize(("family", "address"), [(socket.AF_INET, "127.0.0.1"), (socket.AF_INET6, "::1")])
def test_a_port_is_taken_while_a_program_listens_on_it(platform, family, address):
    port = free_port()
    try:
        server = socket.create_server((address, port), family=family)
    except OSError:
        pytest.skip(f"This machine has no address {address}.")
    with server:
        assert not ports.port_free(port)


def test_an_unused_port_is_free(platform):
    assert ports.port_free(free_port())


@pytest.mark.parametrize("address", ["127.0.0.1", "0.0.0.0", "::1", "::"])
@pytest.mark.parametrize("code", [errno.EADDRINUSE, errno.EACCES])
def test_on_windows_a_listener_is_found_although_it_blocks_only_its_own_address(
    windows_sockets, address, code
):
    assert ports.port_free(5672)
    windows_sockets[address] = OSError(code, "taken")
    assert not ports.port_free(5672)


def test_on_windows_a_port_is_free_without_ipv6(windows_sockets):
    windows_sockets["::1"] = OSError(errno.EADDRNOTAVAIL, "no such address")
    assert ports.port_free(5672)
