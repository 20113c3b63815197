"""A broker that runs elsewhere: the lab uses it, and never starts or stops it."""

import contextlib
import itertools
import os
import re
from dataclasses import replace
from urllib.parse import SplitResult, quote, unquote, urlsplit, urlunsplit

from labkit.base.ca_file import authority, trusting
from labkit.base.checks import split_url
from labkit.base.log import ignoring
from labkit.brokers import usual_ports
from labkit.brokers.broker import START_TIMEOUT, Address, Broker, ProgressCallback, Status, endpoint
from labkit.errors import AccessRefusedError, BrokerDownError, LabError, ManagementError, UsageError
from labkit.management import Management, Prometheus, Raft
from labkit.management.api_client import NotFoundError
from labkit.management.api_objects import string_at

LOCATE_TIMEOUT = 2.0  # seconds for an answer of each possible management address
READY_TIMEOUT = 10.0  # seconds until a remote broker must accept messages


class RemoteBroker(Broker):
    """The broker at ``LABKIT_AMQP_URL``. Several URLs, separated by commas, are the nodes of a cluster."""

    kind = "remote"
    can_restart = False

    def __init__(
        self, amqp_url: str, management_url: str | None = None, prometheus_url: str | None = None
    ) -> None:
        """The last two default to the usual ports of the same host; ``""`` means that there is none.

        For a cluster they have as many URLs, in the same order. With TLS there are several usual ports, which are
        tried when an address is first needed. Without it, ``locate_management`` handles an unusual AMQP port.
        """
        self._located = management_url is not None
        self._has_searched = False
        self._metrics_located = prometheus_url is not None
        self._addresses: dict[str, Address] = {}
        self._management: tuple[str, str] | None = None
        self._uses_tls = amqp_url.strip().lower().startswith("amqps:")
        pages = _split(management_url)
        for amqp, management, prometheus in itertools.zip_longest(
            _split(amqp_url), pages, _split(prometheus_url)
        ):
            # A login for the given API must not go to an address that the lab has guessed for another node.
            address = self._address(amqp or "", pages[-1] if management is None else management, prometheus)
            self._addresses[endpoint(address.amqp)] = address
        self.default_vhost = unquote(urlsplit(self._first.amqp).path[1:]) or "/"

    def _address(self, amqp_url: str, management_url: str | None, prometheus_url: str | None) -> Address:
        parts = _parse(amqp_url, "LABKIT_AMQP_URL", ("amqp", "amqps"), "amqp://user:password@host:5672/%2F")
        host = f"[{parts.hostname}]" if ":" in (parts.hostname or "") else parts.hostname
        if management_url is None:
            management_url = f"http://{host}:{usual_ports.MANAGEMENT_PORT}"
            # All nodes get the first node's login.
            if self._uses_tls or parts.scheme == "amqps":
                management_url = f"https://{host}:{usual_ports.HTTPS_PORTS[0]}"
        if prometheus_url is None:
            prometheus_url = f"http://{host}:{usual_ports.PROMETHEUS_PORT}"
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

    # ---- finding the management API and the metrics -------------------------------------------

    @property
    def management_urls(self) -> tuple[str, ...]:
        """The management URLs of all nodes. With TLS, this raises ManagementError if the API can't be found."""
        if self._uses_tls:
            self.locate_management()
        return tuple(dict.fromkeys(super().management_urls))

    @property
    def management_url(self) -> str | None:
        self._search_once()
        return super().management_url

    @property
    def prometheus_urls(self) -> tuple[str, ...]:
        self._locate_metrics()
        return super().prometheus_urls

    @property
    def prometheus_url(self) -> str | None:
        self._locate_metrics()
        return super().prometheus_url

    def status(self, node: str | None = None) -> Status:
        self._search_once()
        return super().status(node)

    def raft(self, queue: str) -> dict[str, Raft]:
        self._locate_metrics()
        return super().raft(queue)

    def locate_management(self) -> None:
        """Find each node's management API on the node's own host, unless LABKIT_MANAGEMENT_URL has its address.

        Raises:
            ManagementError: No node's API was found. The message lists the addresses that were tried.
        """
        if self._located:
            return
        self._has_searched = True
        errors: dict[str, ManagementError] = {}
        ports: dict[int | None, int | None] = {}  # of the API, by AMQP port
        for node, address in self._addresses.items():
            try:
                page = self._find_page(node)
            except ManagementError as error:
                errors[node] = error
            else:
                self._use_page(node, page)
                ports[urlsplit(address.amqp).port] = urlsplit(page).port
        if not ports:
            raise next(iter(errors.values()))
        for node in errors:
            # It may only be down, so assume that it's set up like the other nodes.
            address = self._addresses[node]
            page = usual_ports.possible_pages(address)[0]
            self._use_page(node, usual_ports.with_port(page, ports.get(urlsplit(address.amqp).port)))
        self._located = True

    def _search_once(self) -> None:
        """Look for the API over TLS, for a caller that can do without it."""
        if self._uses_tls and not self._has_searched:
            with ignoring(ManagementError):
                self.locate_management()

    def _find_page(self, node: str) -> str:
        """Return the URL of the management API that belongs to this node's cluster, or raise ManagementError."""
        address = self._addresses[node]
        pages = usual_ports.possible_pages(address)
        is_usual = usual_ports.port_shift(address) == 0
        if is_usual and len(pages) == 1:
            return pages[0]
        greeting = self.greeting(node)
        if greeting is None and not is_usual:
            # The usual ports may be another broker's, and only the greeting could tell.
            raise ManagementError(
                f"The management API was not found, because the broker at {node} isn't responding.",
                do="Check the broker's URL, or set LABKIT_MANAGEMENT_URL to the API's URL.",
            )
        problems: dict[str, LabError] = {}
        for page in pages:
            try:
                self._check_page(page, string_at(greeting, "cluster_name"))
            except (AccessRefusedError, ManagementError) as error:
                problems[page] = error
            else:
                return page
        for page, problem in problems.items():
            # Only RabbitMQ gives a reason. The first request then explains what's wrong with the login.
            if is_usual and isinstance(problem, AccessRefusedError) and problem.reply_text:
                return page
        raise usual_ports.not_found(node, problems)

    def _check_page(self, page: str, cluster_name: str) -> None:
        """Raise an error unless ``page`` is the API of this cluster, or of any cluster if the name is unknown."""
        with Management(page, *self.management_credentials, self.vhost, LOCATE_TIMEOUT) as api:
            if self._uses_tls:  # a firewall may drop the packets for several of the ports
                api.stop_retrying()
            api.check_server()  # the port is only a guess
            try:
                # Without statistics, even a busy broker responds quickly.
                overview = api.get("overview", disable_stats="true")
            except NotFoundError as error:
                raise api.not_rabbitmq() from error
        if cluster_name and string_at(overview, "cluster_name") != cluster_name:
            raise ManagementError(f"The server at {page} doesn't belong to this broker.", url=page)

    def _use_page(self, node: str, page: str) -> None:
        """Record the node's API. If its port is shifted like the AMQP port, then so is that of the metrics."""
        address = self._addresses[node]
        metrics = address.prometheus
        shift = usual_ports.port_shift(address)
        if (
            metrics
            and not self._metrics_located
            and urlsplit(page).port == usual_ports.MANAGEMENT_PORT + shift
        ):
            metrics = usual_ports.with_port(
                metrics, min(usual_ports.PROMETHEUS_PORT + shift, usual_ports.MAX_PORT)
            )
        self._addresses[node] = replace(address, management=page, prometheus=metrics)

    def _locate_metrics(self) -> None:
        """With TLS, switch to the metrics' HTTPS port if it responds. Metrics are fetched without a login."""
        if not self._uses_tls or self._metrics_located or not self.running():
            return
        self._search_once()
        self._metrics_located = True
        encrypted = {
            node: usual_ports.encrypted_metrics(address) for node, address in self._addresses.items()
        }
        with (
            ignoring(ManagementError),
            contextlib.closing(Prometheus([*encrypted.values()], LOCATE_TIMEOUT)) as metrics,
        ):
            metrics.stop_retrying()
            metrics.detailed()
            for node, url in encrypted.items():
                self._addresses[node] = replace(self._addresses[node], prometheus=url)


def _with_vhost(url: str, name: str) -> str:
    """Return the URL, leading to another virtual host."""
    return urlunsplit(urlsplit(url)._replace(path=f"/{quote(name, safe='')}"))


def _split(urls: str | None) -> list[str | None]:
    """Return the URLs between the commas, one for each node."""
    return [None] if urls is None else [*re.split(r"\s*,\s*(?=\w+://)", urls)]


def _parse(url: str, variable: str, schemes: tuple[str, ...], example: str) -> SplitResult:
    """Return the parts of ``url``. Raises UsageError, without the URL in its message: it may have a password."""
    parts = split_url(url, schemes)
    if parts is None:
        raise UsageError(
            f"{variable} is not a valid URL that starts with {' or '.join(f'{each}://' for each in schemes)}.",
            do=f"Use the form {example}. Percent-encode any special characters in the password, such as"
            " %2F for a slash.",
        )
    return parts
