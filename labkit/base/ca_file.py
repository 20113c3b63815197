"""The certificate authority that the lab trusts: the system's, or the file in ``LABKIT_CA``. Standard library only."""

import os
import ssl
from pathlib import Path
from urllib.parse import quote

from labkit.errors import UsageError


def authority() -> str | None:
    """Return the file in ``LABKIT_CA``, whose authorities are then the only trusted ones; None for the system's.

    Raises UsageError if it has no certificates.
    """
    path = os.environ.get("LABKIT_CA", "").strip()
    if not path:
        return None
    try:
        if not Path(path).is_absolute():  # notebooks and terminals start in other folders
            raise ValueError
        ssl.create_default_context(cafile=path)
    except (OSError, ValueError) as error:
        raise UsageError(
            "LABKIT_CA must be the absolute path of a certificate file.",
            do="Set it to the PEM file of the certificate authority (CA) that signed the broker's certificate.",
            field="LABKIT_CA",
        ) from error
    return path


def trusting(url: str, file: str | Path | None) -> str:
    """Add pika's option for the trusted authorities to an ``amqps://`` URL; return any other URL unchanged."""
    if file is None or not url.startswith("amqps://") or "ssl_options=" in url:
        return url
    return f"{url}{'&' if '?' in url else '?'}{_option(file)}"


def for_any_client(url: str) -> tuple[str, dict[str, str]]:
    """Return a URL without the option that ``trusting`` added, and environment variables with the same effect.

    Only pika knows the option; kombu and Celery cannot connect with it. OpenSSL itself reads the variable:
    https://docs.openssl.org/master/man7/openssl-env
    """
    file = authority()
    if file is None or _option(file) not in url:
        return url, {}
    return url.replace(_option(file), "").rstrip("?&"), {"SSL_CERT_FILE": file}


def _option(file: str | Path) -> str:
    return f"ssl_options={quote(repr({'cafile': str(file)}), safe='')}"


def why_refused(error: object) -> str:
    """Return OpenSSL's reason from the error of a refused TLS connection, without what other errors add to it."""
    while not isinstance(error, ssl.SSLError):
        inner = getattr(error, "reason", None) or next(iter(getattr(error, "args", ())), None)
        if not isinstance(inner, BaseException):
            return str(error)
        error = inner
    reason = getattr(error, "verify_message", None) or error.reason or str(error)
    return str(reason).rstrip(".")
