"""TLS certificates for the lab's own servers, signed by an authority that is made for them alone."""

import hashlib
import ssl
from collections.abc import Sequence
from pathlib import Path

lazy import trustme

from labkit.base.paths import has_content, write_private

NAMES = ("localhost", "127.0.0.1")
MAX_COMMON_NAME_LENGTH = 64  # characters, in X.509; clients look at the other names anyway


class Certificates:
    """The certificates of the broker, or the class, whose files are in ``directory``. Only this user can read them."""

    def __init__(self, directory: Path, names: Sequence[str] = NAMES) -> None:
        """``names`` are the host names and addresses that clients connect to."""
        self.names = names
        self.authority = directory / "tls" / "authority.pem"
        self.authority_key = directory / "tls" / "authority.key"
        self.node = directory / "tls" / "node.pem"  # the certificate and its key

    def create(self) -> None:
        """Write the certificates, unless they exist."""
        if all(map(has_content, (self.authority, self.authority_key, self.node))):
            return
        authority = trustme.CA(organization_name="work-queue lab")
        node = authority.issue_cert(*self.names, common_name=self.names[0][:MAX_COMMON_NAME_LENGTH])
        for file, content in (
            (self.authority, authority.cert_pem),
            (self.authority_key, authority.private_key_pem),
            (self.node, node.private_key_and_cert_chain_pem),
        ):
            write_private(file, content.bytes().decode("ascii"))

    @property
    def fingerprint(self) -> str:
        """The SHA-256 fingerprint as browsers show it: "AB:CD:…"."""
        return fingerprint_of(self.node.read_text(encoding="ascii"))


def fingerprint_of(pem: str) -> str:
    """Return the SHA-256 fingerprint of the first certificate in a PEM text, as browsers show it."""
    _, begin, rest = pem.partition(ssl.PEM_HEADER)
    certificate = ssl.PEM_cert_to_DER_cert(begin + rest.partition(ssl.PEM_FOOTER)[0] + ssl.PEM_FOOTER)
    return hashlib.sha256(certificate).digest().hex(":").upper()
