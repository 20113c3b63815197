"""Work out where a remote broker's management API and metrics may be, given only its AMQP address."""

from urllib.parse import urlsplit

from labkit.brokers.broker import Address
from labkit.errors import LabError, ManagementError
from labkit.management.api_client import NotSentError

AMQP_PORTS = (5672, 5671)
MANAGEMENT_PORT = 15672
PROMETHEUS_PORT = 15692
# RabbitMQ's usual one, the plain port with HTTPS in place of HTTP, and that of hosted brokers
HTTPS_PORTS = (15671, MANAGEMENT_PORT, 443)
MAX_PORT = 65535


def port_shift(address: Address) -> int:
    """Return how far the AMQP port is from the usual one. A machine's second broker often shifts all ports alike."""
    port = urlsplit(address.amqp).port
    return 0 if port is None or port in AMQP_PORTS else port - AMQP_PORTS[0]


def possible_pages(address: Address) -> list[str]:
    """Return the URLs at which a node's API may be, the most likely first. They differ only in their ports."""
    page = address.management or ""
    ports = list(HTTPS_PORTS) if page.startswith("https:") else [MANAGEMENT_PORT]
    shift = port_shift(address)
    if shift and MANAGEMENT_PORT + shift <= MAX_PORT:
        ports.insert(0, MANAGEMENT_PORT + shift)
    return [with_port(page, port) for port in dict.fromkeys(ports)]


def encrypted_metrics(address: Address) -> str:
    """Return the HTTPS counterpart of a node's metrics URL. RabbitMQ's TLS ports are one below the plain ones."""
    parts = urlsplit(address.prometheus or "")
    return with_port(parts._replace(scheme="https").geturl(), (parts.port or PROMETHEUS_PORT) - 1)


def not_found(node: str, problems: dict[str, LabError]) -> ManagementError:
    """Return the error that lists the addresses that were tried, and what was wrong with any that responded."""
    responses = [problem for problem in problems.values() if not isinstance(problem, NotSentError)]
    what = [f"The management API of the broker at {node} was not found at {' or '.join(problems)}."]
    what += [problem.what for problem in responses]
    do = ["Set LABKIT_MANAGEMENT_URL to the API's URL."]
    do += [problem.do for problem in responses if problem.do]
    if not responses:
        do.append(
            "If the management plugin is disabled, enable it: rabbitmq-plugins enable rabbitmq_management"
        )
    return ManagementError(" ".join(what), do=" ".join(dict.fromkeys(do)), url=next(iter(problems)))


def with_port(url: str, port: int | None) -> str:
    """Return a URL that ends in a port, with this port instead. None leaves it unchanged."""
    return url if port is None else f"{url.rpartition(':')[0]}:{port}"
