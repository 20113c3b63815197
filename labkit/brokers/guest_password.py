"""The password of the user ``guest`` on the lab's own brokers: a secret, unless ``LABKIT_PRIVATE`` is 0."""

import base64
import hashlib
import json
import os
import secrets
from pathlib import Path

from labkit.base.paths import has_content, write_private
from labkit.base.shared_files import read_shared
from labkit.errors import UsageError

USER, USUAL_PASSWORD = "guest", "guest"
VALUES = {"": None, "1": True, "true": True, "yes": True, "0": False, "false": False, "no": False}
SECRET_BYTES = 16
LOGIN_REFUSED = "ACCESS_REFUSED - Login was refused"  # RabbitMQ's words, which clients quote
GUEST_ADVICE = (
    "The lab's own broker has a secret password, so it refuses guest:guest, which most clients use by default."
    " Connect to the URL in AMQP_URL, or allow guest:guest by setting LABKIT_PRIVATE=0 and running"
    " `python3 -m labkit broker start`."
)


def secret_requested() -> bool | None:
    """Return what ``LABKIT_PRIVATE`` asks for; None if it is unset. Raises UsageError for another value."""
    value = os.environ.get("LABKIT_PRIVATE", "").strip().lower()
    if value not in VALUES:
        raise UsageError(
            f"LABKIT_PRIVATE must be 1 or 0, not {value!r}.",
            do="Set it to 1 to give the broker a secret password, or to 0 to use the default password, guest.",
            field="LABKIT_PRIVATE",
        )
    return VALUES[value]


def login_advice(text: str) -> str:
    """Return advice if this error message or output says that RabbitMQ refused a login; otherwise ""."""
    return GUEST_ADVICE if LOGIN_REFUSED in text else ""


class GuestPassword:
    """The password for the broker whose files are in ``directory``.

    The choice in ``LABKIT_PRIVATE`` is recorded, so that a terminal without the variable doesn't undo it.
    """

    def __init__(self, directory: Path) -> None:
        self.file = directory / "password"
        self._opt_out = directory / "no-secret"
        self._definitions = directory / "definitions.json"

    @property
    def password(self) -> str:
        """The password that the lab logs in with."""
        if self._opt_out.exists() or not has_content(self.file):
            return USUAL_PASSWORD
        return read_shared(self.file)

    @property
    def is_secret(self) -> bool:
        """True if only this user can read the password."""
        return self.password != USUAL_PASSWORD

    def is_chosen(self) -> bool:
        """Return True if ``choose`` has nothing to change."""
        requested = secret_requested()
        if self._opt_out.exists():
            return not requested
        return self.is_secret and requested is not False

    def choose(self) -> None:
        """Record the choice in ``LABKIT_PRIVATE``, and create a secret if one is missing. RabbitMQ isn't told."""
        if self.is_chosen():
            return
        if secret_requested() is False:
            write_private(self._opt_out, "")
            return
        self._opt_out.unlink(missing_ok=True)
        if not self.is_secret:
            write_private(self.file, secrets.token_hex(SECRET_BYTES))

    def copy_from(self, other: GuestPassword) -> None:
        """Use the same password as another broker."""
        write_private(self.file if other.is_secret else self._opt_out, other.password)

    def configure(self) -> str:
        """Choose the password for the next boot, and return the line of ``rabbitmq.conf`` that sets it.

        RabbitMQ reads the definitions before it accepts connections, and changes a user that exists.
        https://www.rabbitmq.com/docs/definitions#import-on-boot
        """
        self.choose()
        rights = {"configure": ".*", "write": ".*", "read": ".*"}
        user = {"name": USER, "tags": "administrator", "password_hash": _hash(self.password)}
        content = {
            # Importing a virtual host that exists would reset its settings, such as the default queue type.
            "vhosts": [] if self._has_default_vhost() else [{"name": "/"}],
            "users": [{**user, "hashing_algorithm": "rabbit_password_hashing_sha256"}],
            "permissions": [{"user": USER, "vhost": "/", **rights}],
        }
        write_private(self._definitions, json.dumps(content))
        return f"load_definitions = {self._definitions.name}\n"

    def _has_default_vhost(self) -> bool:
        names = self.file.parent.glob("db/*/msg_stores/vhosts/*/.vhost")
        return any(name.read_bytes() == b"/" for name in names)

    def erlang_update(self) -> str:
        """Return the Erlang expression that gives a running broker this password, and leaves its connections open.

        It contains only a hash, because other users can read a command line.
        """
        return (
            f'ok = rabbit_auth_backend_internal:change_password_hash(<<"{USER}">>,'
            f' base64:decode("{_hash(self.password)}"), rabbit_password_hashing_sha256).'
        )


def _hash(password: str) -> str:
    """Hash as RabbitMQ does: https://www.rabbitmq.com/docs/passwords#computing-password-hash"""
    salt = secrets.token_bytes(4)
    return base64.b64encode(salt + hashlib.sha256(salt + password.encode()).digest()).decode()
