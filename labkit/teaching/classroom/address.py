"""Read the address that a teacher gives to learners. Standard library only, so it works before the installation.

The address doesn't have to be one of this machine's: a router, or Windows in front of WSL, may forward it.
"""

import ipaddress
import re
import socket
from urllib.parse import urlsplit

from labkit.base.log import ignoring
from labkit.errors import UsageError

MAX_NAME_LENGTH = 253  # characters, as in DNS
LABEL = re.compile(r"(?!-)[a-z0-9-]{1,63}(?<!-)")
# Browsers read a name that ends in a number as an IPv4 address.
NUMBER = re.compile(r"[0-9]+|0x[0-9a-f]*")


def parse_address(text: str) -> str:
    """Return a host name or an IP address in its usual spelling. Raises UsageError for anything else."""
    if host := _host(text):
        return host
    if host := _host_in_url(text):
        raise UsageError(
            "The address must be only a host name or an IP address, without a scheme, port or path.",
            do=f"Use --address {host}.",
        )
    raise UsageError(
        f"{text!r} isn't a host name or an IP address that learners can connect to.",
        do="Use an address such as lab.example.edu or 192.168.1.20.",
    )


def _host(text: str) -> str | None:
    text = text.strip().lower()
    if ip := ip_address(text.removeprefix("[").removesuffix("]")):
        # Browsers don't accept an IPv6 address with a zone, such as fe80::1%eth0.
        if ip.is_unspecified or ip.is_multicast or "%" in text:
            return None
        return str(ip)
    name = text.removesuffix(".")
    labels = name.split(".")
    if len(name) > MAX_NAME_LENGTH or NUMBER.fullmatch(labels[-1]) or not all(map(LABEL.fullmatch, labels)):
        return None
    return name


def _host_in_url(text: str) -> str | None:
    with ignoring(ValueError):
        url = urlsplit(text if "//" in text else f"//{text}")
        if url.scheme or url.port or url.path:
            return _host(url.hostname or "")
    return None


def ip_address(host: str) -> ipaddress.IPv4Address | ipaddress.IPv6Address | None:
    """Return the host as an IP address, or None if it's a name."""
    with ignoring(ValueError):
        return ipaddress.ip_address(host)
    return None


def with_port(host: str, port: int) -> str:
    """Return "host:port" for a URL, in which an IPv6 address needs brackets."""
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


def address_families(host: str) -> set[socket.AddressFamily]:
    """Return which of IPv4 and IPv6 the host has an address in. The set is empty if its name doesn't resolve."""
    with ignoring(OSError):
        return {family for family, *_ in socket.getaddrinfo(host, None)}
    return set()
