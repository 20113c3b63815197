"""The password of a private broker's user ``guest``: "guest" as in every tutorial, or a secret one (LABKIT_PRIVATE)."""

from __future__ import annotations

import base64
import hashlib
import json
import os
import secrets
from pathlib import Path

from labkit.base.paths import has_content, hub_user, write_private
from labkit.errors import UsageError
from labkit.setup.node_version import has_data

USER, USUAL_PASSWORD = "guest", "guest"
VALUES = {"": None, "1": True, "true": True, "yes": True, "0": False, "false": False, "no": False}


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


class GuestPassword:
    """The password for the broker whose files are in ``directory``."""

    def __init__(self, directory: Path) -> None:
        self.file = directory / "password"
        self._definitions = directory / "definitions.json"

    @property
    def password(self) -> str:
        """The present password."""
        try:
            return self.file.read_text(encoding="ascii")
        except FileNotFoundError:
            return USUAL_PASSWORD

    @property
    def is_secret(self) -> bool:
        """True if only this user can read the password."""
        return self.password != USUAL_PASSWORD

    def is_as_requested(self) -> bool:
        """Return True if the password is of the kind that ``LABKIT_PRIVATE`` asks for, or if that is unset."""
        return secret_requested() in (None, self.is_secret)

    def configure(self) -> str:
        """Choose the password for the next start; return the line of ``rabbitmq.conf`` that sets it, or "".

        RabbitMQ reads the definitions before it accepts connections, and changes a user that exists. A broker that
        always had the usual password needs no line. https://www.rabbitmq.com/docs/definitions#import-on-boot
        """
        if not self.is_as_requested():
            write_private(self.file, USUAL_PASSWORD if self.is_secret else secrets.token_urlsafe(24))
        elif self._needs_new_secret():
            write_private(self.file, secrets.token_urlsafe(24))
        if not self.file.exists():
            return ""
        rights = {"configure": ".*", "write": ".*", "read": ".*"}
        user = {"name": USER, "tags": "administrator", "password_hash": _hash(self.password)}
        content = {
            "vhosts": [{"name": "/"}],
            "users": [{**user, "hashing_algorithm": "rabbit_password_hashing_sha256"}],
            "permissions": [{"user": USER, "vhost": "/", **rights}],
        }
        write_private(self._definitions, json.dumps(content))
        return f"load_definitions = {self._definitions.name}\n"

    def _needs_new_secret(self) -> bool:
        """Return True if the password has been lost, or for a new broker on a JupyterHub, whose machine is shared."""
        if self.file.exists():
            return not has_content(self.file)
        return bool(hub_user()) and secret_requested() is None and not has_data(self.file.parent)


def _hash(password: str) -> str:
    """Hash as RabbitMQ does: https://www.rabbitmq.com/docs/passwords#computing-password-hash"""
    salt = secrets.token_bytes(4)
    return base64.b64encode(salt + hashlib.sha256(salt + password.encode()).digest()).decode()
