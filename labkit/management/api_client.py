"""Send JSON to RabbitMQ's management API, and turn its refusals and failures into errors that say what to do."""

import json
from collections.abc import Mapping, Sequence
from typing import Any
from urllib.parse import urlsplit

import requests
from requests.exceptions import InvalidSchema, InvalidURL, MissingSchema
from urllib3.exceptions import NameResolutionError, NewConnectionError, ReadTimeoutError

from labkit.base.ca_file import why_refused
from labkit.base.log import ignoring
from labkit.base.ports import LOOPBACK
from labkit.base.redaction import hide_url_passwords
from labkit.errors import AccessRefusedError, ManagementError
from labkit.management.http_client import ANSWER_TIMEOUT, FAILOVER_TIMEOUT, HttpClient, Traffic

# https://www.rabbitmq.com/docs/deprecated-features
METRICS_FEATURE = "management_metrics_collection"
PERMIT_METRICS = f"deprecated_features.permit.{METRICS_FEATURE} = true"
NOT_TLS = ("WRONG_VERSION_NUMBER", "RECORD_LAYER_FAILURE")  # what OpenSSL makes of a response in plain HTTP


class NotFoundError(Exception):
    """The management API responded with status 404.

    Only the low-level request methods raise this. The others raise an error that says what is missing.
    """


class NotSentError(ManagementError):
    """No connection was made, so the request changed nothing."""


class ApiClient:
    """A client for the management API at ``url``, as one user; to be used by one thread.

    Several URLs are the nodes of a cluster, each of which answers for all. ``timeout`` is in seconds, for each answer.
    """

    def __init__(
        self, url: str | Sequence[str], username: str, password: str, timeout: float = ANSWER_TIMEOUT
    ) -> None:
        self._urls = [each.rstrip("/") for each in ([url] if isinstance(url, str) else url)]
        self.timeout = timeout
        self.username = username
        self._password = password
        self.keep_alive = True  # False: no connection stays open between requests
        # The answer to a change may have no content.
        self._http = HttpClient(self.url, accept="application/json, */*;q=0.1", auth=(username, password))

    @property
    def url(self) -> str:
        """The URL of the node that the next request is sent to first."""
        return self._urls[0]

    @property
    def traffic(self) -> Traffic:
        """The number of requests so far, and the size of their responses."""
        return self._http.traffic

    @property
    def retry_after(self) -> float:
        """How many seconds the last response asked the client to wait before its next request, or 0."""
        return self._http.retry_after

    def stop_retrying(self) -> None:
        """Don't repeat failed requests from now on. This is for callers that poll, and back off on their own."""
        self._http.stop_retrying()

    def close(self) -> None:
        """Close the HTTP connections. It is safe to call this more than once."""
        self._http.close()

    def get(self, path: str, **params: str) -> Any:
        """Send a GET request to ``/api/PATH``, and return the decoded JSON response.

        Args:
            path: The part of the URL after ``/api/``, with any names URL-encoded.
            **params: Query parameters.

        Raises:
            NotFoundError: The response has status 404.
            AccessRefusedError: The login was refused, or the user lacks permission.
            ManagementError: The request failed for any other reason.
        """
        return self._send("GET", path, params=params)

    def put(self, path: str, content: Mapping[str, Any]) -> None:
        """Send ``content`` as JSON in a PUT request to ``/api/PATH``. Raises the same errors as :meth:`get`."""
        self._send("PUT", path, json=content)

    def post(self, path: str, content: Mapping[str, Any] | None = None) -> None:
        """Send ``content`` as JSON in a POST request to ``/api/PATH``. Raises the same errors as :meth:`get`."""
        # Some paths answer without content, and with status 406 to a client that accepts only JSON.
        self._send("POST", path, json=dict(content or {}), headers={"Accept": "*/*"})

    def delete(self, path: str, content: Mapping[str, Any] | None = None) -> None:
        """Send a DELETE request to ``/api/PATH``. Raises the same errors as :meth:`get`.

        Some paths need a JSON body, ``content``, that says what to delete.
        """
        self._send("DELETE", path, json=content and dict(content))

    def _send(self, method: str, path: str, **more: Any) -> Any:
        """Return the first answer of a node. One that fails moves to the end of the URLs."""
        for left in range(len(self._urls) - 1, -1, -1):
            timeout = min(self.timeout, FAILOVER_TIMEOUT) if left and method == "GET" else self.timeout
            try:
                return self._content(*self._fetch(method, f"{self.url}/api/{path}", timeout, **more))
            except ManagementError as error:
                is_refusal = error.status is not None and error.status < 500
                if not left or is_refusal or not (method == "GET" or isinstance(error, NotSentError)):
                    raise
                self._urls.append(self._urls.pop(0))
        return None

    def _fetch(self, method: str, url: str, timeout: float, **more: Any) -> tuple[int, bytes]:
        """Return status and body of the answer. Raises ManagementError if there is none."""
        if not self.keep_alive:
            more["headers"] = {**more.get("headers", {}), "Connection": "close"}
        try:
            return self._http.fetch(method, url, timeout, **more)
        except requests.RequestException as error:
            raise self._unreachable(error, timeout) from error

    def _content(self, status: int, body: bytes) -> Any:
        """Return the JSON of an answer, or raise the error for its status."""
        try:
            content = json.loads(body) if body else None
        except ValueError as error:
            if status < 400 or status == 404:
                raise self.not_rabbitmq() from error
            content = None
        reason = str(content.get("reason") or "") if isinstance(content, dict) else ""
        if (status == 401 or 300 <= status < 400) and self._http.redirected_to:
            raise ManagementError(
                f"{self.url} redirects to {self._http.redirected_to}, and the lab doesn't send your login to another"
                " address.",
                do="If you trust that address, use it as the management API's URL.",
                url=self.url,
                status=status,
            )
        if status == 401:
            do = "Check the username and password. The user also needs the 'management' or 'monitoring' tag."
            is_local = urlsplit(self.url).hostname in ("localhost", LOOPBACK)
            if is_local and self.username == self._password == "guest":
                do += " The lab's own broker has a secret password: leave out its URL, and the lab logs in for you."
            raise AccessRefusedError(
                f"The management API denied access to user {self.username} ({reason or 'no reason given'}).",
                do=do,
                address=self.url,
                reply_code=status,
                reply_text=reason,
            )
        if status == 404 and isinstance(content, dict):
            raise NotFoundError(reason)
        if status == 404 or (status == 200 and content is None):
            raise self.not_rabbitmq()
        if status == 400 and "disabled" in reason.lower():
            raise self.no_metrics()
        if status >= 400:
            what = "refused the request"
            do = "Check the broker's log for the reason."
            if status >= 500:
                what = "failed"
                do = "If the broker has just started, try again in a moment. Otherwise, check its log."
            message = f"The management API at {self.url} {what} with status {status}. {reason}".rstrip()
            raise ManagementError(message, do=do, url=self.url, status=status, reason=reason)
        return content

    def _unreachable(self, error: requests.RequestException, timeout: float) -> ManagementError:
        """Return the error for a request without an answer."""
        cause, kind = error.args[0] if error.args else error, ManagementError
        original = f"{type(error).__name__}: {hide_url_passwords(str(error)).rstrip('.')}"
        if isinstance(error, requests.Timeout) or isinstance(cause, ReadTimeoutError):
            kind = NotSentError if isinstance(error, requests.ConnectTimeout) else ManagementError
            what = f"The management API at {self.url} didn't respond within {timeout:g} seconds."
            do = "The machine may be very busy, or a firewall may be dropping the packets. Try again."
        elif isinstance(error, requests.exceptions.SSLError) and why_refused(cause) in NOT_TLS:
            what = f"The server at {self.url} doesn't use TLS."
            do = "Enable HTTPS on the broker. To send your password unencrypted instead, use an http:// URL."
        elif isinstance(error, requests.exceptions.SSLError):
            what = (
                f"The connection to the management API at {self.url} cannot be trusted: {why_refused(cause)}."
            )
            do = (
                "If your own certificate authority (CA) signed its certificate, set LABKIT_CA to the CA's"
                " certificate file."
            )
        elif isinstance(getattr(cause, "reason", cause), NameResolutionError):
            kind = NotSentError
            what = f"The host name in {self.url} can't be resolved."
            do = "Check its spelling. If it's an internal name, check your VPN and your DNS settings."
        elif isinstance(getattr(cause, "reason", cause), NewConnectionError):
            kind = NotSentError
            what = f"Nothing is listening at {self.url}. The broker is down, or its management plugin is disabled."
            do = "If the broker is running, enable the plugin: rabbitmq-plugins enable rabbitmq_management"
        elif isinstance(error, (requests.ConnectionError, requests.exceptions.ChunkedEncodingError)):
            what = f"The connection to the management API at {self.url} was interrupted ({original})."
            do = "Check that this is the management API's address (usually port 15672, not 5672), and try again."
        elif isinstance(error, (InvalidURL, InvalidSchema, MissingSchema)):
            what = f"{self.url} is not a valid URL for the management API ({original})."
            do = "Check LABKIT_MANAGEMENT_URL."
        else:
            what = f"A request to the management API at {self.url} failed with {original}."
            do = ""
        return kind(what, do=do, url=self.url)

    def check_server(self) -> None:
        """Raise ManagementError unless the server introduces itself as RabbitMQ. This doesn't send the login."""
        answer = self._fetch("GET", f"{self.url}/api/overview", self.timeout, auth=lambda request: request)
        if "RabbitMQ" in self._http.challenge:
            return
        if self._http.redirected_to:
            self._content(*answer)  # its error names the other address
        raise self.not_rabbitmq()

    def not_rabbitmq(self) -> ManagementError:
        """Return the error to raise when a response can't have come from RabbitMQ."""
        return ManagementError(
            f"The server at {self.url} is not RabbitMQ's management API.",
            do="Check the address, including any path prefix. Another program may be listening there.",
            url=self.url,
        )

    def no_metrics(self) -> ManagementError:
        """Return the error to raise when the broker is configured not to collect metrics for the management API."""
        cause = "it is configured not to collect metrics for the management API"
        do = (
            "Remove management_agent.disable_metrics_collector = true from its configuration, and restart it. The"
            " plain Docker image has that setting, so use an image whose tag ends in -management. If the setting isn't"
            f" there, remove management.disable_stats, and set {PERMIT_METRICS}."
        )
        if self._denies_metrics():
            cause = f"it denies the deprecated feature {METRICS_FEATURE}"
            do = f"Set {PERMIT_METRICS} in its rabbitmq.conf, and restart it."
        return ManagementError(
            f"The broker at {self.url} has its statistics disabled: {cause}. The lab needs them to count each"
            " worker's messages.",
            do=do,
            url=self.url,
        )

    def _denies_metrics(self) -> bool:
        """Return True if the broker reports that it denies the feature. RabbitMQ 3.13 and earlier never do."""
        # This bypasses ``get``, whose errors can lead back here.
        with ignoring(ManagementError, ValueError, TypeError, KeyError):
            _, body = self._fetch("GET", f"{self.url}/api/deprecated-features", self.timeout)
            return any(
                row["name"] == METRICS_FEATURE and row["state"] == "denied" for row in json.loads(body)
            )
        return False
