"""Turn pika's errors into the lab's: what happened, in words, and what to do."""

import contextlib
import errno
import os
import re
import socket
import ssl
from collections.abc import Iterator
from typing import Any

import pika
import pika.exceptions
from pika.adapters.utils.connection_workflow import AMQPConnectionWorkflowFailed, AMQPConnectorException

from labkit import errors
from labkit.base.ca_file import why_refused
from labkit.base.checks import LONGEST_NAME
from labkit.base.open_files import LIMIT_ADVICE
from labkit.base.ports import LOOPBACK
from labkit.base.redaction import Secrets
from labkit.brokers.greeting import first_bytes
from labkit.brokers.guest_password import GUEST_ADVICE, LOGIN_REFUSED, USER, USUAL_PASSWORD
from labkit.errors import BrokerDownError, BrokerError, LabError

HTTP_REQUEST = b"HEAD / HTTP/1.0\r\n\r\n"
QUEUE_NAME = re.compile(r"queue '(.*)' in vhost '")
# During the handshake, pika passes on the broker's reply only as a part of its own message.
HANDSHAKE_REPLY = re.compile(r"""ConnectionClosedByBroker: \((\d+)\) (["'])(.*?)(?<!\\)\2""")
CONNECTION_LIMIT = re.compile(r"connection limit \(\d+\) is reached")
NO_VHOST = re.compile(r"vhost .* not found$|refused for user '.*'$")
CONNECTION_FAILURES = (pika.exceptions.AMQPConnectionError, AMQPConnectorException, OSError, UnicodeError)
CLOSED_BY_CLIENT = (pika.exceptions.ChannelClosedByClient, pika.exceptions.ConnectionClosedByClient)
CHECK_LOG = "If this keeps happening, look for the reason in the broker's log."
# Why the broker closes a channel or an open connection: the code and the words of its reply, and the lab's error.
REFUSALS: tuple[tuple[int, str, type[BrokerError], str, str], ...] = (
    (404, "NOT_FOUND - no exchange", errors.ExchangeMissingError, "The broker can't find the exchange",
     "Declare the exchange first, or check its name."),
    (404, "", errors.QueueMissingError, "The broker can't find the queue",
     "Declare the queue first, or check its name."),
    (406, "inequivalent arg", errors.QueueMismatchError, "The queue already exists with different settings",
     "Declare it with the same settings, use another name, or delete the existing queue first."),
    (541, "deprecated", errors.FeatureRefusedError, "This broker doesn't permit a deprecated feature",
     "Declare the queue as durable or exclusive, or permit the feature in the broker's configuration."),
    (403, "", errors.AccessRefusedError, "The broker denied access",
     "Ask the broker's administrator for the missing permission (configure, write or read)."),
)  # fmt: skip


@contextlib.contextmanager
def translating_early_reset() -> Iterator[None]:
    """Raise ConnectionResetError instead of pika's ValueError if the broker resets a connection just as it opens."""
    try:
        yield
    except ValueError as error:
        if str(error).startswith("Expected connected socket") and isinstance(error.__context__, OSError):
            raise ConnectionResetError(errno.ECONNRESET, "Connection reset by peer") from error
        raise


def explain(error: BaseException, parameters: pika.connection.Parameters | None = None) -> LabError:
    """Return the lab's error for one of pika's, to be raised ``from error``.

    With ``parameters``, the reason why there is no connection is found by asking the address once more (up to 3 s).
    An error that the lab doesn't recognize becomes a plain BrokerError with the original's name and text.
    """
    if isinstance(error, LabError):
        return error
    root = _innermost(error)
    if isinstance(root, (*CLOSED_BY_CLIENT, pika.exceptions.NoFreeChannels)):
        return _unrecognized(root, parameters)
    refusal = _refused_connection(root, parameters) or _refused_operation(root, parameters)
    if refusal:
        return refusal
    if isinstance(error, CONNECTION_FAILURES) or isinstance(root, pika.exceptions.ProtocolSyntaxError):
        return _no_connection(root, parameters)
    # pika doesn't say why a channel is closed, so check whether the broker is still there.
    is_closed = isinstance(root, pika.exceptions.ChannelWrongStateError)
    if is_closed and parameters and first_bytes(parameters) is None:
        return _not_listening(root, parameters)
    return _unrecognized(root, parameters)


def _unrecognized(root: BaseException, parameters: pika.connection.Parameters | None) -> LabError:
    return BrokerError(f"pika raised {_original(root, parameters)}.", **_facts(root, parameters))


def _refused_connection(
    root: BaseException, parameters: pika.connection.Parameters | None
) -> LabError | None:
    """Explain a resource alarm, and why a broker does not let this user in; None for any other error."""
    code, text = _reply(root)
    where, facts = _address(parameters), _facts(root, parameters)
    if isinstance(root, pika.exceptions.ConnectionBlockedTimeout):
        return errors.ResourceAlarmError(
            "The broker is blocking publishers because it is low on disk space or memory.",
            do="Free up some disk space or memory, and RabbitMQ will resume automatically."
            " For details, run `python3 -m labkit doctor`.",
            **facts,
        )
    facts["setting"] = "LABKIT_AMQP_URL"
    # pika also guesses at a refusal if the connection is closed at this moment. RabbitMQ always names the reason.
    if (isinstance(root, pika.exceptions.ProbableAuthenticationError) and "(403)" in text) or (
        code == 403 and text.startswith(LOGIN_REFUSED)
    ):
        user = getattr(getattr(parameters, "credentials", None), "username", "")
        return errors.AccessRefusedError(
            f"The broker at {where} refused the login for user {user!r}.",
            do=_how_to_log_in(parameters),
            **facts | {"reply_code": 403},
        )
    if (
        code == 530
        or isinstance(root, pika.exceptions.ProbableAccessDeniedError)
        or _vhost_is_too_long(parameters)
    ):
        return _refused_after_login(root, parameters)
    return None


def _how_to_log_in(parameters: pika.connection.Parameters | None) -> str:
    check = "Check the username and password in LABKIT_AMQP_URL"
    login = getattr(parameters, "credentials", None)
    if parameters is None or getattr(login, "username", "") != USER:
        return f"{check}."
    if parameters.host in ("localhost", LOOPBACK) and getattr(login, "password", "") == USUAL_PASSWORD:
        return f"{check}. {GUEST_ADVICE}"
    return f"{check} (by default, guest can only log in from the broker's own machine)."


def _vhost_is_too_long(parameters: pika.connection.Parameters | None) -> bool:
    """Return True if AMQP can't encode the name of the virtual host, which pika reports as a lost connection."""
    return parameters is not None and len(parameters.virtual_host.encode(errors="replace")) > LONGEST_NAME


def _refused_after_login(
    root: BaseException, parameters: pika.connection.Parameters | None
) -> LabError | None:
    """Explain a connection limit, or a virtual host that can't be opened; None for any other error."""
    code, text = _reply(root)
    if reply := HANDSHAKE_REPLY.search(str(root.args[0]) if root.args else ""):
        code = int(reply[1])
        text = reply[3]
    where = _address(parameters)
    if NO_VHOST.search(text) or _vhost_is_too_long(parameters):
        vhost = getattr(parameters, "virtual_host", "")
        return errors.VirtualHostError(
            f"The broker at {where} has no virtual host {vhost!r}, or this user doesn't have access to it.",
            do="Check the path at the end of LABKIT_AMQP_URL (%2F stands for the default virtual host /).",
            **_facts(root, parameters) | {"reply_code": 530, "setting": "LABKIT_AMQP_URL"},
        )
    if CONNECTION_LIMIT.search(text):
        do = "Use fewer workers, close other connections, or ask the broker's administrator to raise the limit."
    elif "vhost" in text:
        do = CHECK_LOG
    else:
        return None
    kind = errors.VirtualHostError if "vhost" in text else BrokerError
    return kind(
        f"The broker at {where} refused the connection: {text}.",
        do=do,
        **_facts(root, parameters) | {"reply_code": code, "reply_text": text},
    )


def _refused_operation(root: BaseException, parameters: pika.connection.Parameters | None) -> LabError | None:
    """Explain why the broker closed a channel or an open connection; None for any other error."""
    code, text = _reply(root)
    for its_code, words, kind, what, do in REFUSALS:
        if code == its_code and words in text:
            return kind(f"{what}: {text}.", do=do, **_facts(root, parameters))
    if code:
        return BrokerError(
            f"The broker closed the connection or the channel: {code} {text}.",
            do="Fix the problem that the broker reported. For more details, run `python3 -m labkit broker logs`.",
            **_facts(root, parameters),
        )
    if isinstance(root, (pika.exceptions.ShortStringTooLong, pika.exceptions.UnsupportedAMQPFieldException)):
        return errors.UsageError(
            f"AMQP can't encode this value: {str(root)[:80]}.",
            do="Keep names to 255 bytes or fewer. In arguments and headers, use strings, numbers, lists and"
            " dictionaries.",
        )
    return None


def _no_connection(root: BaseException, parameters: pika.connection.Parameters | None) -> LabError:
    """Explain why there is no connection: a wrong name or certificate, no server, or another program."""
    if isinstance(root, OSError) and root.errno == errno.EMFILE:
        return BrokerDownError(
            "This system's limit on open files allows no more connections.", do=LIMIT_ADVICE
        )
    if parameters is None:
        return BrokerDownError(
            f"The connection to the broker was lost ({_original(root, None)}).", do=CHECK_LOG
        )
    where = _address(parameters)
    facts: dict[str, Any] = {"address": where, "setting": "LABKIT_AMQP_URL"}
    if isinstance(root, (socket.gaierror, UnicodeError)):
        what = f"The host name {parameters.host} can't be resolved."
        do = "Check the host name in LABKIT_AMQP_URL, and your network connection."
    elif isinstance(root, ssl.SSLCertVerificationError):
        facts["setting"] = "LABKIT_CA"
        what = f"The certificate of {where} was rejected: {why_refused(root)}."
        do = (
            "If your own certificate authority (CA) signed it, set LABKIT_CA to the CA's certificate file. Also make"
            " sure that you connect with a host name that the certificate lists."
        )
    elif isinstance(root, ssl.SSLError):
        what = f"The TLS handshake with {where} failed ({root.reason or root})."
        do = "Use amqp:// instead of amqps://, or check the port and the broker's certificate."
    else:
        return _wrong_server(root, parameters, where, facts)
    return BrokerDownError(what, do=do, **facts)


def _wrong_server(
    root: BaseException, parameters: pika.connection.Parameters, where: str, facts: dict[str, Any]
) -> LabError:
    """Ask the address what it is, and explain."""
    answer = first_bytes(parameters)
    if answer is None:
        return _not_listening(root, parameters)
    if parameters.ssl_options is not None:  # the checks below are for unencrypted connections
        answer = b"AMQP"
    if not answer:  # a web server waits for a complete request
        answer = first_bytes(parameters, hello=HTTP_REQUEST) or b""
    if not answer:
        what = f"Something is accepting connections at {where}, but it isn't responding like a broker."
        return BrokerDownError(
            what, do="If the broker is still starting, wait a moment. Otherwise, check the port.", **facts
        )
    if answer[:2] == b"\x15\x03":
        return BrokerDownError(
            f"{where} expects an encrypted connection (TLS).",
            do="Use amqps:// instead of amqp:// in LABKIT_AMQP_URL, or connect to the non-TLS port (5672).",
            **facts,
        )
    if not answer.startswith((b"\x01", b"AMQP")):
        program = "a web server" if answer.startswith((b"HTTP", b"<")) else "another program"
        return errors.PortTakenError(
            f"Found {program} at {where} instead of RabbitMQ.",
            do="Check the port (5672 is for AMQP, 15672 for the management UI), or close that program.",
            **facts,
        )
    what = f"The connection to the broker at {where} was lost or couldn't be opened"
    return BrokerDownError(f"{what} ({_original(root, parameters)}).", do=CHECK_LOG, address=where)


def _not_listening(root: BaseException, parameters: pika.connection.Parameters) -> LabError:
    """Explain an address that accepts no connections. A timeout or a missing route says nothing about the broker."""
    where = _address(parameters)
    what = f"No broker is listening at {where}."
    if isinstance(root, (OSError, AMQPConnectorException)) and not isinstance(root, ConnectionError):
        what = f"No broker can be reached at {where} ({_original(root, parameters)})."
    return BrokerDownError(what, do=_how_to_start(), address=where)


def _original(root: BaseException, parameters: pika.connection.Parameters | None) -> str:
    """Return an error's name and text, without any credentials."""
    name = type(root).__name__
    password = getattr(getattr(parameters, "credentials", None), "password", None)
    secrets = Secrets([password] if isinstance(password, str) else [])
    text = secrets.hide(str(root)).removeprefix(f"{name}: ")
    return f"{name}: {text.rstrip('.')}" if text else name


def _innermost(error: BaseException) -> BaseException:
    """Return the original error: pika wraps connection errors up to three times."""
    while True:
        if isinstance(error, AMQPConnectionWorkflowFailed) and error.exceptions:
            error = error.exceptions[-1]
        arguments = getattr(error, "args", None) or ()
        wrapped = next((each for each in arguments if isinstance(each, BaseException)), None)
        wrapped = wrapped or getattr(error, "exception", None)
        if not isinstance(wrapped, BaseException):
            return error
        error = wrapped


def _reply(root: BaseException) -> tuple[int, str]:
    """Return the broker's reply code (0: none) and text."""
    return getattr(root, "reply_code", 0), getattr(root, "reply_text", "") or str(root)


def _facts(root: BaseException, parameters: pika.connection.Parameters | None) -> dict[str, Any]:
    """Return the fields of a BrokerError. AMQP reports the name of the queue only inside the text."""
    facts: dict[str, Any] = {"address": _address(parameters) if parameters else None}
    code, text = _reply(root)
    if code:
        queue = QUEUE_NAME.search(text)
        facts |= {"reply_code": code, "reply_text": text, "queue": queue and queue[1]}
    return facts


def _address(parameters: pika.connection.Parameters | None) -> str:
    return f"{parameters.host}:{parameters.port}" if parameters else "its address"


def _how_to_start() -> str:
    if os.environ.get("LABKIT_AMQP_URL"):
        return "Check the address in LABKIT_AMQP_URL, and make sure that the broker is running there."
    return "Start the broker with `python3 -m labkit broker start`."
