"""Give the learner's own ``requests`` calls what they need to reach the lab's management API."""

from typing import Any
from urllib.parse import quote, urlsplit

from labkit import management
from labkit.base.ca_file import authority
from labkit.brokers import Broker
from labkit.management.api_objects import FRESH_AGE
from labkit.management.http_client import ANSWER_TIMEOUT, is_loopback

LAB_REFRESH = 1  # seconds
DEFAULT_REFRESH = 5  # seconds


def api_access(broker: Broker) -> tuple[str, str, dict[str, Any]]:
    """Return the API's address, the virtual host as it's written in a URL, and keyword arguments for ``requests``."""
    url = broker.management_url or ""
    # RabbitMQ expects UTF-8, but requests would encode strings as Latin-1.
    login = tuple(part.encode("utf-8", "surrogateescape") for part in broker.management_credentials)
    options: dict[str, Any] = {"auth": login, "timeout": ANSWER_TIMEOUT}
    if url.startswith("https:"):
        options["verify"] = authority() or True
    if is_loopback(url):
        # An HTTP proxy can't reach an address on this machine.
        options["proxies"] = {"no_proxy": urlsplit(url).hostname}
    return f"{url}/api", quote(broker.vhost, safe=""), options


def refresh_interval(broker: Broker) -> int:
    """Return the seconds between two updates of the API's numbers: 1 with the lab's settings, and otherwise 5.

    A number can be twice as old as that, because channels report on one timer and the API collects on another.
    """
    with management.of(broker) as api:
        is_fresh = api.overview().statistics_age <= FRESH_AGE
    return LAB_REFRESH if is_fresh else DEFAULT_REFRESH
