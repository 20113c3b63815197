"""A broker that runs elsewhere: the lab uses it, and never starts or stops it."""

from __future__ import annotations

import itertools
import os
import re
from dataclasses import replace
from urllib.parse import SplitResult, quote, unquote, urlsplit, urlunsplit

from labkit.base.ca_file import authority, trusting
from labkit.base.log import ignoring
from labkit.brokers.broker import START_TIMEOUT, Address, Broker, ProgressCallback, endpoint
from labkit.errors import BrokerDownError, LabError, ManagementError, UsageError
from labkit.management import Management
from labkit.management.api_client import NotFoundError

AMQP_PORTS, MANAGEMENT_PORT, PROMETHEUS_PORT = (5672, 5671), 15672, 15692
LOCATE_TIMEOUT = 2.0  # seconds for an answer of each possible management address
READY_TIMEOUT = 10.0  # seconds until a remote broker must accept messages


class RemoteBroker(Broker):
    """The broker at ``LABKIT_AMQP_URL``. Several URLs, separated by commas, are the nodes of a cluster."""

    kind = "remote"
    can_restart = False

    def __init__(
        self, amqp_url: str, management_url: str | None = None, prometheus_url: str | None = None
    ) -> None:
        """The last two default to ports 15672 and 15692 of the same host; ``""`` means that there is none.

        For a cluster they have as many URLs, in the same order. If AMQP has an unusual port, ``locate_management``
        finds the others.
        """
        self._located, self._metrics_given = management_url is not None, prometheus_url is not None
        self._addresses: dict[str, Address] = {}
        self._management: tuple[str, str] | None = None
        each = itertools.zip_longest(*map(_split, (amqp_url, management_url, prometheus_url)))
        for amqp, management, prometheus in each:
            address = self._address(amqp or "", management, prometheus)
            self._addresses[endpoint(address.amqp)] = address
        self.default_vhost = unquote(urlsplit(self._first.amqp).path[1:]) or "/"

    def _address(self, amqp_url: str, management_url: str | None, prometheus_url: str | None) -> Address:
        parts = _parse(amqp_url, "LABKIT_AMQP_URL", ("amqp", "amqps"), "amqp://user:password@host:5672/%2F")
        host = f"[{parts.hostname}]" if ":" in (parts.hostname or "") else parts.hostname
        if management_url is None:
            scheme = "http" if parts.scheme == "amqp" else "https"
            management_url = f"{scheme}://{host}:{MANAGEMENT_PORT}"
        if prometheus_url is None:
            prometheus_url = f"http://{host}:{PROMETHEUS_PORT}"
        if prometheus_url:
            _parse(prometheus_url, "LABKIT_PROMETHEUS_URL", ("http", "https"), "http://host:15692")
        if management_url:
            page = _parse(management_url, "LABKIT_MANAGEMENT_URL", ("http", "https"), "http://host:15672")
            management_url = urlunsplit((page.scheme, page.netloc.rpartition("@")[2], page.path, "", ""))
            if page.username:
                self._management = (unquote(page.username), unquote(page.password or ""))
        encrypted = trusting(amqp_url, authority()) if parts.scheme == "amqps" else None
        return Address(
            encrypted or amqp_url, management_url or None, prometheus_url.rstrip("/") or None, encrypted
        )

    @classmethod
    def from_environment(cls) -> RemoteBroker:
        """Return the broker of ``LABKIT_AMQP_URL`` and ``LABKIT_MANAGEMENT_URL``. Raises UsageError for a bad value."""
        url = os.environ.get("LABKIT_AMQP_URL", "").strip()
        if not url:
            raise UsageError(
                "LABKIT_BROKER is set to remote, but LABKIT_AMQP_URL isn't set.",
                do="Set LABKIT_AMQP_URL to the broker's URL, such as amqp://user:password@host:5672/%2F.",
            )
        management, prometheus = (
            None if (value := os.environ.get(name)) is None else value.strip()
            for name in ("LABKIT_MANAGEMENT_URL", "LABKIT_PROMETHEUS_URL")
        )
        return cls(url, management, prometheus)

    @property
    def addresses(self) -> dict[str, Address]:
        return self._addresses

    def in_vhost(self, name: str) -> RemoteBroker:
        other = super().in_vhost(name)
        other._addresses = {
            node: replace(
                each, amqp=_with_vhost(each.amqp, name), amqps=each.amqps and _with_vhost(each.amqps, name)
            )
            for node, each in self._addresses.items()
        }
        return other

    @property
    def management_credentials(self) -> tuple[str, str]:
        return self._management or super().management_credentials

    def start(
        self, *nodes: str, timeout: float = START_TIMEOUT, on_progress: ProgressCallback = print
    ) -> None:
        """Wait until it accepts messages. Raises NotOurBrokerError if it is down, or the error for its refusal."""
        try:
            self.wait_ready(min(timeout, READY_TIMEOUT))
        except BrokerDownError as error:
            raise self._not_ours("start", details=f" {error.what}", do=error.do) from error
        with ignoring(ManagementError):  # the first request to the API raises it again
            self.locate_management()

    def locate_management(self) -> None:
        """Find the management API of a broker on an unusual AMQP port, unless LABKIT_MANAGEMENT_URL has its address.

        The second broker of a machine usually has all ports higher by the same number. A container may have only
        some of them mapped to other ports. Raises ManagementError with the addresses that were tried if none is right.
        """
        for node, address in self._addresses.items():
            port = urlsplit(address.amqp).port
            if self._located or address.management is None or port in (None, *AMQP_PORTS):
                continue
            step = port - AMQP_PORTS[0]
            shifted = address.management.replace(f":{MANAGEMENT_PORT}", f":{MANAGEMENT_PORT + step}")
            pages = [shifted, address.management] if MANAGEMENT_PORT + step < 65536 else [address.management]
            found = next((page for page in pages if self._is_page_of(node, page)), None)
            if found is None:
                raise ManagementError(
                    f"The management API of the broker at {self.address(node)} was not found at {' or '.join(pages)}.",
                    do="Set LABKIT_MANAGEMENT_URL to the API's URL, or enable the management plugin: "
                    "rabbitmq-plugins enable rabbitmq_management",
                    url=pages[0],
                )
            metrics = address.prometheus
            if found == shifted and metrics and not self._metrics_given:
                metrics = metrics.replace(f":{PROMETHEUS_PORT}", f":{PROMETHEUS_PORT + step}")
            self._addresses[node] = replace(address, management=found, prometheus=metrics)
        self._located = True

    def _is_page_of(self, node: str, page: str) -> bool:
        """Return True if the management API at ``page`` is that of this node's cluster, and not another broker's."""
        greeting = self.greeting(node) or {}
        api = Management(page, *self.management_credentials, self.vhost, LOCATE_TIMEOUT)
        with api, ignoring(LabError, NotFoundError):
            return api.overview().cluster_name == greeting.get("cluster_name")
        return False


def _with_vhost(url: str, name: str) -> str:
    """Return the URL, leading to another virtual host."""
    return urlunsplit(urlsplit(url)._replace(path=f"/{quote(name, safe='')}"))


def _split(urls: str | None) -> list[str | None]:
    """Return the URLs between the commas, one for each node."""
    return [None] if urls is None else [*re.split(r"\s*,\s*(?=\w+://)", urls)]


def _parse(url: str, variable: str, schemes: tuple[str, ...], example: str) -> SplitResult:
    """Return the parts of ``url``. Raises UsageError, without the URL in its message: it may have a password."""
    try:
        parts = urlsplit(url)
        valid = parts.scheme in schemes and bool(parts.hostname) and (parts.port is None or parts.port > 0)
    except ValueError:
        valid = False
    if not valid:
        raise UsageError(
            f"{variable} is not a valid URL that starts with {' or '.join(f'{each}://' for each in schemes)}.",
            do=f"Use the form {example}.",
        )
    return parts
