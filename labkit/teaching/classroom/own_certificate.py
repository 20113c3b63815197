"""Check the certificate that a teacher brings, the way a browser would, and load it for the class's login page.

Standard library only, so a bad certificate is refused before the installation.
"""

import re
import ssl
import tempfile
import time
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from labkit.base.ca_file import why_refused
from labkit.base.log import ignoring
from labkit.base.typed_commands import shell_word
from labkit.base.words import some
from labkit.errors import UsageError

CERTIFICATE = re.compile(f"{ssl.PEM_HEADER}[A-Za-z0-9+/=\\s]+{ssl.PEM_FOOTER}")
PRIVATE_KEY = re.compile("-----BEGIN [A-Z ]*PRIVATE KEY-----")
ENCRYPTED_KEY = re.compile("BEGIN ENCRYPTED PRIVATE KEY|Proc-Type: 4,ENCRYPTED")
# OpenSSL's reasons for a key of another pair, and for one of another type, such as RSA instead of EC.
WRONG_KEY = ("KEY_VALUES_MISMATCH", "KEY_TYPE_MISMATCH", "NO_CERTIFICATE_ASSIGNED")
IGNORE_DATES = 0x200000  # OpenSSL's X509_V_FLAG_NO_CHECK_TIME, for which Python has no name
HANDSHAKE_ROUNDS = 4  # TLS needs at most three


@dataclass(frozen=True)
class OwnCertificate:
    """A checked certificate: the server's ``tls`` context, the certificate as ``pem``, and the file of its ``key``."""

    tls: ssl.SSLContext
    pem: str
    key: Path
    is_self_signed: bool


def load_certificate(file: Path, key: Path | None, address: str) -> OwnCertificate:
    """Return the certificate in ``file`` that belongs to the ``key``, which may be in the same file (None).

    The file may contain a chain, in any order. Raises UsageError, naming the file, if it can't serve ``address`` now.
    """
    chain = _read_chain(file)
    key = key or file
    _require_plain_key(key, file)
    pem, tls = _match_key(chain, key, file)
    try:
        details = _handshake(tls, pem)
    except ssl.SSLError as error:
        raise _unusable(file, error) from error
    _require_valid_dates(details, file)
    try:
        _handshake(tls, pem, address)
    except ssl.SSLError as error:
        raise _does_not_cover(details, file, address) from error
    return OwnCertificate(tls, pem, key.absolute(), details["issuer"] == details["subject"])


def _read(file: Path) -> str:
    try:
        if file.exists() and not file.is_file():
            raise UsageError(f"{file} isn't a regular file.", do="Give the path of a PEM file.")
        return file.read_text(encoding="ascii", errors="replace")
    except OSError as error:
        raise UsageError(
            f"{file} can't be read: {error.strerror}.", do="Check the path and the file's permissions."
        ) from error


def _read_chain(file: Path) -> list[str]:
    text = _read(file)
    if chain := CERTIFICATE.findall(text):
        return chain
    if PRIVATE_KEY.search(text):
        raise UsageError(
            f"{file} contains a private key, but no certificate.",
            do="Pass the certificate with --certificate, and this file with --key.",
        )
    name = shell_word(str(file))
    command = f"openssl x509 -inform DER -in {name} -out certificate.pem"
    if file.suffix.lower() in (".p12", ".pfx"):
        command = f"openssl pkcs12 -in {name} -nodes -out certificate.pem"
    raise UsageError(f"{file} contains no certificate in PEM format.", do=f"To convert it, try `{command}`.")


def _require_plain_key(key: Path, file: Path) -> None:
    text = _read(key)
    name = shell_word(str(key))
    if ENCRYPTED_KEY.search(text):
        raise UsageError(
            f"The private key in {key} is protected by a passphrase.",
            do=f"Decrypt it with `openssl pkey -in {name} -out key.pem`, and use --key key.pem.",
        )
    if PRIVATE_KEY.search(text):
        return
    advice = f"To convert it, try `openssl pkey -inform DER -in {name} -out key.pem`."
    if key == file or CERTIFICATE.search(text):
        advice = "Pass the certificate's private key with --key."
    raise UsageError(f"{key} contains no private key in PEM format.", do=advice)


def _match_key(chain: list[str], key: Path, file: Path) -> tuple[str, ssl.SSLContext]:
    """Return the key's certificate, and a context that sends it ahead of the rest of the chain."""
    with tempfile.TemporaryDirectory() as folder:
        ordered = Path(folder, "chain.pem")
        for pem in chain:
            issuers = [other for other in chain if other != pem]
            ordered.write_text("\n".join([pem, *issuers, ""]), encoding="ascii")
            tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
            try:
                # With a password, OpenSSL never prompts for one.
                tls.load_cert_chain(ordered, key, password="")
                return pem, tls
            except ssl.SSLError as error:
                if error.reason not in WRONG_KEY:
                    raise UsageError(
                        f"The certificate in {file} or the key in {key} is damaged or too weak ({error}).",
                        do="Ask whoever issued the certificate for new files.",
                    ) from error
    raise UsageError(
        f"The key in {key} doesn't match the certificate in {file}.",
        do="Use the private key with which this certificate was requested.",
    )


def _handshake(tls: ssl.SSLContext, pem: str, address: str | None = None) -> dict[str, Any]:
    """Connect in memory as a client that trusts the certificate, and return its fields. Raises SSLError."""
    trusting = ssl.create_default_context(cadata=pem)
    trusting.verify_flags = ssl.VerifyFlags(ssl.VERIFY_X509_PARTIAL_CHAIN | IGNORE_DATES)
    trusting.check_hostname = address is not None
    # Browsers look only at the subject alternative names.
    trusting.hostname_checks_common_name = False
    to_client = ssl.MemoryBIO()
    to_server = ssl.MemoryBIO()
    client = trusting.wrap_bio(to_client, to_server, server_hostname=address)
    server = tls.wrap_bio(to_server, to_client, server_side=True)
    for side in (client, server) * HANDSHAKE_ROUNDS:
        with ignoring(ssl.SSLWantReadError):
            side.do_handshake()
    return dict(client.getpeercert() or {})


def _require_valid_dates(details: dict[str, Any], file: Path) -> None:
    start = ssl.cert_time_to_seconds(details["notBefore"])
    end = ssl.cert_time_to_seconds(details["notAfter"])
    if time.time() > end:
        raise UsageError(
            f"The certificate in {file} expired on {_date(end)}.",
            do="Renew it, or omit --certificate and --key to use a self-signed one.",
        )
    if time.time() < start:
        raise UsageError(
            f"The certificate in {file} isn't valid until {_date(start)}.",
            do="Check this machine's clock, or use a certificate that's already valid.",
        )


def _date(timestamp: float) -> str:
    return time.strftime("%Y-%m-%d at %H:%M UTC", time.gmtime(timestamp))


def _unusable(file: Path, error: ssl.SSLError) -> UsageError:
    return UsageError(
        f"The certificate in {file} can't be used for a website ({why_refused(error)}).",
        do="Ask whoever issued it for a TLS server certificate.",
    )


def _does_not_cover(details: dict[str, Any], file: Path, address: str) -> UsageError:
    what = f"The certificate in {file} doesn't cover {address}."
    names = [name for kind, name in details.get("subjectAltName", ()) if kind in ("DNS", "IP Address")]
    if not names:
        return UsageError(
            f"{what} It has no subject alternative names, which browsers require.",
            do=f"Get a certificate for {address}.",
        )
    return UsageError(
        f"{what} It's for {some(names)}.", do=f"Change --address, or get a certificate for {address}."
    )
