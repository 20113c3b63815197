"""Join a class with a laptop that has its own lab: its notebooks then use the class's broker."""

import json
import secrets
import socket
import ssl
from pathlib import Path
from urllib.parse import quote, urlsplit

import urllib3

from labkit.base.ca_file import trusting
from labkit.base.log import ignoring
from labkit.base.paths import write_private
from labkit.brokers.certificates import fingerprint_of
from labkit.errors import AccessRefusedError, BrokerError, SetupError, UsageError
from labkit.lesson import votes
from labkit.setup.find_programs import find_rabbitmq
from labkit.teaching.classroom.address import with_port

PATH, CODE = "/hub/join", "X-Class-Code"  # the page of the hub that answers, and the header with the code
ANSWER_TIMEOUT = 10.0  # seconds
OK, REFUSED = 200, 403  # HTTP status for a valid code, and for a wrong one


def _host_and_port(address: str) -> tuple[str, int]:
    """Return host and port of a class's address. Raises UsageError for another address."""
    parts = urlsplit(address)
    if parts.scheme != "https" or not parts.hostname:
        raise UsageError(
            f"{address!r} isn't a class address.",
            do="Enter the address shown on the teacher's screen, starting with https://.",
        )
    return parts.hostname, parts.port or 443


def fingerprint(address: str) -> str:
    """Return the SHA-256 fingerprint of the certificate at this address, as the teacher's screen shows it."""
    try:
        text = ssl.get_server_certificate(_host_and_port(address), timeout=ANSWER_TIMEOUT)
        return fingerprint_of(text)
    except (OSError, ValueError) as error:
        raise SetupError(
            f"Couldn't reach a class at {address} ({error}).",
            do="Check the address and your network connection.",
        ) from error


def verified_fingerprint(address: str) -> str | None:
    """Return the fingerprint if a CA that this machine trusts has signed the certificate for this address, or None."""
    host, port = _host_and_port(address)
    with (
        ignoring(OSError),
        socket.create_connection((host, port), ANSWER_TIMEOUT) as connection,
        ssl.create_default_context().wrap_socket(connection, server_hostname=host) as encrypted,
    ):
        return fingerprint_of(ssl.DER_cert_to_PEM_cert(encrypted.getpeercert(binary_form=True) or b""))
    return None


def join(address: str, code: str, trusted: str, home: Path) -> dict[str, str]:
    """Return the environment variables with which a lab uses the class's broker.

    The code is sent only to a server whose certificate has the fingerprint ``trusted``. The certificate of the class's
    authority is written to ``home``. Raises AccessRefusedError for a wrong code, and SetupError if no class answers.
    """
    host, port = _host_and_port(address)
    with urllib3.HTTPSConnectionPool(
        host, port, cert_reqs="CERT_NONE", assert_fingerprint=trusted, timeout=ANSWER_TIMEOUT, retries=False
    ) as pool:
        try:
            answer = pool.request("GET", PATH, headers={CODE: code}, redirect=False)
        except urllib3.exceptions.HTTPError as error:
            raise SetupError(
                f"The class at {address} isn't responding ({error}).", do="Try again."
            ) from error
    if answer.status == REFUSED:
        raise AccessRefusedError(
            "That code isn't valid for this class.",
            do="Check your login slip. A code has eight letters and no digits.",
            reply_code=answer.status,
        )
    try:
        if answer.status != OK:
            raise ValueError(f"it answered with status {answer.status}")
        directions = json.loads(answer.data)
        certificate, name, password = (str(directions[key]) for key in ("authority", "name", "code"))
        amqp, management = int(directions["amqp"]), int(directions["management"])
        labs, alone, votes_vhost = directions["labs"], directions["alone"], directions["votes"]
    except (ValueError, TypeError, KeyError) as error:
        raise SetupError(
            f"The server at {address} isn't running a class.",
            do="Compare the address with the one on the teacher's screen. You may need to log in to the Wi-Fi first.",
        ) from error
    write_private(authority := home / "class-authority.pem", certificate)
    user = quote(name, safe="")
    broker = f"amqps://{user}:{quote(password, safe='')}@{with_port(host, amqp)}"
    return {
        "LABKIT_BROKER": "remote",
        "LABKIT_AMQP_URL": f"{broker}/{user}",
        "LABKIT_MANAGEMENT_URL": f"https://{with_port(host, management)}",
        "LABKIT_PROMETHEUS_URL": "",
        "LABKIT_VHOST": ",".join(map(str, labs)),
        "LABKIT_NAME": name,
        "LABKIT_CA": str(authority),
        "LABKIT_ALONE": str(alone) if _has_rabbitmq() else "",
        votes.CLASS: trusting(f"{broker}/{quote(str(votes_vhost), safe='')}", authority),
        votes.SENDER: secrets.token_hex(8),
    }


def _has_rabbitmq() -> bool:
    """Return True if this machine can give some lessons a broker of their own."""
    try:
        return bool(find_rabbitmq())
    except BrokerError:
        return False
