"""The address at which a class opens to its network."""

import socket
from types import SimpleNamespace

import psutil
import pytest

from labkit.errors import SetupError
from labkit.teaching.classroom import tls_proxy

INTERFACES = {"lo": ("127.0.0.1", True), "eth0": ("192.0.2.5", False), "wlan0": ("192.168.50.1", True)}


class NoRoute(socket.socket):
    def connect(self, _):
        raise OSError("Network is unreachable")


@pytest.mark.parametrize(
    ("names", "address"), [(["lo", "eth0", "wlan0"], "192.168.50.1"), (["lo", "eth0"], None)]
)
def test_a_network_without_a_router_is_enough(names, address, monkeypatch):
    found = {name: [SimpleNamespace(family=socket.AF_INET, address=INTERFACES[name][0])] for name in names}
    stats = {name: SimpleNamespace(isup=INTERFACES[name][1]) for name in names}
    monkeypatch.setattr(socket, "socket", NoRoute)
    monkeypatch.setattr(psutil, "net_if_addrs", lambda: found)
    monkeypatch.setattr(psutil, "net_if_stats", lambda: stats)
    if address:
        assert tls_proxy.own_address() == address
    else:
        with pytest.raises(SetupError, match="isn't connected to a network"):
            tls_proxy.own_address()
