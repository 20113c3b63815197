"""More virtual hosts, and users, on the lab's broker. Their names begin with that of the lab's virtual host."""

from __future__ import annotations

import secrets
from urllib.parse import quote

import pika

from labkit.errors import AccessRefusedError
from labkit.lab.lab_session import LabSession


def create_vhost(session: LabSession, name: str) -> str:
    """Create an empty virtual host and return its full name; one that exists is deleted first."""
    full = f"{session.broker.vhost}.{name}"
    session.management.delete_tenant("vhosts", full)
    _put(session, f"vhosts/{_quoted(full)}", {})
    return full


def create_user(
    session: LabSession, name: str, vhost: str, permissions: dict[str, str], password: str | None, tag: str
) -> pika.ConnectionParameters:
    """Create or change a user and return pika's parameters for logging in to the virtual host as that user."""
    full, password = f"{session.broker.vhost}.{name}", password or secrets.token_urlsafe(12)
    _put(session, f"users/{_quoted(full)}", {"password": password, "tags": tag})
    _put(session, f"permissions/{_quoted(vhost)}/{_quoted(full)}", permissions)
    credentials = pika.PlainCredentials(full, password)
    return session.parameters(name, virtual_host=vhost, credentials=credentials)


def _quoted(name: str) -> str:
    return quote(name, safe="")


def _put(session: LabSession, path: str, content: dict[str, str]) -> None:
    try:
        session.management.put(path, content)
    except AccessRefusedError as error:
        raise AccessRefusedError(
            f"The user {session.management.username} isn't allowed to create users or virtual hosts on this broker.",
            do="Those actions require the administrator tag. Unset LABKIT_AMQP_URL to use the lab's own broker"
            " instead.",
            reply_code=error.reply_code,
            reply_text=error.reply_text,
        ) from error
