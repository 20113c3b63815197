"""Send HTTP requests to the broker."""

import ipaddress
import time
from dataclasses import dataclass
from email.utils import parsedate_to_datetime
from typing import Any
from urllib.parse import quote, urljoin, urlsplit

import requests
from requests.adapters import HTTPAdapter
from requests.auth import AuthBase, HTTPBasicAuth
from urllib3.util import Retry

from labkit.base.ca_file import authority
from labkit.base.log import ignoring, logger
from labkit.base.redaction import hide_url_passwords

PUBLIC_AUTHORITIES = requests.utils.DEFAULT_CA_BUNDLE_PATH  # a file that comes with requests
ANSWER_TIMEOUT = 5.0  # seconds
FAILOVER_TIMEOUT = 2.0  # seconds that a node of a cluster has if another one can be asked: it may be frozen
# RabbitMQ closes an HTTP connection after 5 idle seconds, and a request that is sent at that moment gets no response.
MAX_IDLE = 3.0  # seconds
RETRIES = Retry(
    4,
    connect=2,  # nothing was sent, so that also a change can be sent again
    read=False,  # the broker may have made the change although no answer arrived
    allowed_methods=["GET"],
    status_forcelist=range(500, 600),  # RabbitMQ answers so for a moment after its start
    raise_on_status=False,
    respect_retry_after_header=False,  # a proxy could otherwise make one request take minutes
    backoff_factor=0.15,
)


@dataclass
class Traffic:
    """How many requests a client has had answered, and the bytes of their bodies: as received, and uncompressed."""

    requests: int = 0
    received: int = 0
    decoded: int = 0


class HttpClient:
    """A client for the program at ``url``, to be used by one thread. ``auth`` is a user name and a password.

    If the user name is empty, the password is sent as a bearer token.

    Attributes:
        retry_after: How many seconds the last response asked the client to wait, or 0.
        challenge: The last response's ``WWW-Authenticate`` header, which names the server that asks for a login.
        redirected_to: The address that the last request was redirected to, if its login wasn't sent there, or "".
    """

    def __init__(self, url: str, *, accept: str, auth: tuple[str, str] | None = None) -> None:
        self.traffic = Traffic()
        self._session = _Session()
        self.retry_after = 0.0
        self.challenge = ""
        self.redirected_to = ""
        if auth is not None and not auth[0]:
            self._session.auth = _BearerToken(auth[1])
        elif auth is not None:
            # RabbitMQ expects UTF-8, but requests would encode strings as Latin-1.
            username, password = (part.encode("utf-8", "surrogateescape") for part in auth)
            self._session.auth = HTTPBasicAuth(username, password)
        for scheme in ("http://", "https://"):
            self._session.mount(scheme, HTTPAdapter(max_retries=RETRIES))
        self._session.headers["Accept"] = accept
        # An HTTP proxy, as schools have one, cannot reach an address on this machine.
        self._session.trust_env = not is_loopback(url)
        self._verify = (authority() if url.startswith("https:") else None) or True
        self._last_request = time.monotonic()

    def close(self) -> None:
        """Close the connections; harmless when repeated."""
        self._session.close()

    def stop_retrying(self) -> None:
        """Send each request only once from now on, so that a struggling server doesn't get more of them."""
        for scheme in ("http://", "https://"):
            self._session.mount(scheme, HTTPAdapter(max_retries=0))

    def fetch(self, method: str, url: str, timeout: float, **more: Any) -> tuple[int, bytes]:
        """Send a request; return the status and the body of the answer. Raises requests.RequestException.

        ``timeout`` is in seconds, for each wait. ``more`` are keyword arguments of ``requests.request``.
        """
        now = time.monotonic()
        if now - self._last_request >= MAX_IDLE:
            self._session.close()  # the request opens a new connection
        self._last_request = now
        self.retry_after = 0.0
        if self._session.auth is None and url.startswith("http:") and "@" not in url:
            # Otherwise, requests would send the host's login from ~/.netrc unencrypted.
            more["auth"] = lambda request: request
        answer = self._session.request(method, url, timeout=timeout, verify=self._verify, **more)
        self.traffic.requests += 1
        self.traffic.received += answer.raw.tell()
        self.traffic.decoded += len(answer.content)
        self.retry_after = _seconds_until(answer.headers.get("Retry-After", ""))
        self.challenge = answer.headers.get("WWW-Authenticate", "")
        target = ""
        if answer.is_redirect:
            target = urljoin(answer.url, answer.headers["Location"])
        elif answer.history and "Authorization" not in answer.request.headers:
            target = answer.url
        self.redirected_to = hide_url_passwords(target.partition("?")[0].partition("/api/")[0])
        return answer.status_code, answer.content


class _Session(requests.Session):
    """A session that follows no redirect from HTTPS to plain HTTP, and takes no request's body to another address.

    requests only removes the login from such a request, but a body can contain a password too.
    """

    def get_redirect_target(self, resp: requests.Response) -> str | None:
        location = super().get_redirect_target(resp)
        if location is None:
            return None
        source = urlsplit(resp.url)
        target = urlsplit(urljoin(resp.url, location))
        if source.scheme == "https" and target.scheme != "https":
            return None
        if resp.request.body and self.should_strip_auth(resp.url, target.geturl()):  # type: ignore[no-untyped-call]
            return None
        return location


class _BearerToken(AuthBase):
    def __init__(self, token: str) -> None:
        self._token = quote(token, safe="+/=", errors="replace")

    def __call__(self, request: requests.PreparedRequest) -> requests.PreparedRequest:
        request.headers["Authorization"] = f"Bearer {self._token}"
        return request


def _seconds_until(retry_after: str) -> float:
    """Return the seconds that a Retry-After header asks for, as a number or as a date. Return 0 if it's invalid."""
    if retry_after.strip().isdecimal():
        return float(retry_after)
    with ignoring(ValueError, OverflowError):
        return max(0.0, parsedate_to_datetime(retry_after).timestamp() - time.time()) if retry_after else 0.0
    return 0.0


def get_json(url: str) -> Any:
    """Return the JSON that a program on this machine answers; None while it does not answer with success."""
    with requests.Session() as session:
        session.trust_env = False
        try:
            answer = session.get(url, timeout=ANSWER_TIMEOUT)
            return answer.json() if answer.ok else None
        except requests.RequestException:
            logger.debug("An HTTP request failed", exc_info=True)
            return None


def is_loopback(url: str) -> bool:
    """Return True if the address is on this machine."""
    host = urlsplit(url).hostname or ""
    try:
        return host == "localhost" or ipaddress.ip_address(host).is_loopback
    except ValueError:
        return False
