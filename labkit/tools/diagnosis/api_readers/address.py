"""Find the management API to watch, without connecting over AMQP or starting a broker.

If ``LABKIT_MANAGEMENT_URL`` has no login, the one in ``LABKIT_AMQP_URL`` is used, or else ``guest``. Any node reports
on its whole cluster, so further URLs are only needed for failover.
"""

import os
import re
from urllib.parse import SplitResult, parse_qs, unquote, urlsplit, urlunsplit

from labkit import brokers, management
from labkit.base.checks import split_url
from labkit.base.log import ignoring
from labkit.brokers.usual_ports import AMQP_PORTS
from labkit.errors import BrokerDownError, BrokerNotInstalledError, UsageError
from labkit.management import Management

URL_VARIABLE = "LABKIT_MANAGEMENT_URL"
EXAMPLE = "https://user:password@host:15671"
DEFAULT_LOGIN = ("guest", "guest")
TOKEN = re.compile(r"eyJ[\w-]+\.[\w-]+\.[\w-]*")  # a JSON Web Token, which is what RabbitMQ accepts
TIMEOUT = 15.0  # seconds for one response; a broker with thousands of channels needs several


def management_api(url: str | None = None, vhost: str | None = None) -> Management:
    """Return a client for the API at ``url``, or at ``LABKIT_MANAGEMENT_URL``, or of the lab's own broker.

    Several URLs, separated by commas, are the nodes of a cluster. No error repeats a URL, which may have a password.

    Raises:
        UsageError: The URL is invalid.
        BrokerDownError: There is no URL, and the lab's broker isn't running.
    """
    configured = os.environ.get(URL_VARIABLE, "").strip()
    if url is not None:
        api = _from_urls(url)
    elif configured:
        # The two variables describe the same broker, so the API accepts the same login.
        api = _from_urls(configured, os.environ.get("LABKIT_AMQP_URL", ""))
    else:
        api = _of_lab_broker()
    api.timeout = TIMEOUT
    api.stop_retrying()
    if vhost is not None:
        api.vhost = vhost
    return api


def _from_urls(urls: str, amqp_urls: str = "") -> Management:
    nodes = [_parse(url, ("http", "https")) for url in _split(urls)]
    amqp = [_parse(url, ("amqp", "amqps")) for url in _split(amqp_urls) if url]
    username, password = next(filter(any, map(_login, nodes + amqp)), DEFAULT_LOGIN)
    vhost = unquote(amqp[0].path[1:]) if amqp else ""
    return Management([_base_url(node) for node in nodes], username, password, vhost or "/")


def _split(urls: str) -> list[str]:
    return re.split(r"\s*,\s*(?=\w+://)", urls.strip())


def _parse(url: str, schemes: tuple[str, str]) -> SplitResult:
    if parts := split_url(url, schemes):
        return parts
    if "amqp" in schemes:
        raise UsageError("LABKIT_AMQP_URL is not a valid URL.", do="Fix it or unset it.", field="url")
    raise UsageError(
        "The management API's URL isn't valid.",
        do=f"Use the address of the management UI, as in {EXAMPLE} or http://localhost:15672. Percent-encode any"
        " special characters in the password, such as %2F for a slash.",
        field="url",
    )


def _login(parts: SplitResult) -> tuple[str, str]:
    """Return the user name and the password, or an empty user name and an OAuth 2 token."""
    username = unquote(parts.username or "")
    password = unquote(parts.password or "")
    if TOKEN.fullmatch(username):
        return "", username
    query = parse_qs(parts.query)
    tokens = query.get("access_token") or query.get("token")
    return ("", tokens[0]) if tokens else (username, password)


def _base_url(parts: SplitResult) -> str:
    """Return the URL with its path prefix, but without the login or anything else copied from a browser."""
    prefix = parts.path.rstrip("/").removesuffix("/api")
    return urlunsplit((parts.scheme, parts.netloc.rpartition("@")[2], prefix, "", ""))


def _of_lab_broker() -> Management:
    with ignoring(BrokerNotInstalledError):
        broker = brokers.find(fetch=False)
        amqp = urlsplit(broker.amqp_url)
        if not broker.can_restart and amqp.scheme == "amqp" and amqp.port not in (None, *AMQP_PORTS):
            # The usual management port on that host may belong to another broker.
            raise UsageError(
                "LABKIT_AMQP_URL has an unusual port, so the address of its management API is unknown.",
                do=f"Set {URL_VARIABLE}, as in {EXAMPLE}.",
                field="url",
            )
        if not broker.can_restart or broker.uptime() is not None:
            return management.of(broker)
    raise BrokerDownError(
        "No management URL was given, and the lab's broker isn't running.",
        do=f"To watch your own broker, set {URL_VARIABLE}, as in {EXAMPLE}. To start the lab's, run"
        " `python3 -m labkit broker start`.",
    )
