"""More virtual hosts, and users, on the lab's broker. The lab records them, and deletes them when it closes."""

import contextlib
import secrets
from collections.abc import Iterator
from urllib.parse import quote

import pika

from labkit.errors import AccessRefusedError
from labkit.experiments.lab_session import LabSession


def reserve(session: LabSession, kind: str, name: str) -> str:
    """Return the full name for one of "users" or "vhosts" that is about to be created, and record it as the lab's."""
    full = f"{session.broker.vhost}.{name}"
    with _as_administrator(session):
        session.vhost.claim(session.management, kind, full)
    return full


def create_vhost(session: LabSession, name: str) -> str:
    """Create an empty virtual host and return its full name; an earlier one of this lab's is deleted first."""
    full = reserve(session, "vhosts", name)
    session.management.delete_tenant("vhosts", full)
    _put(session, f"vhosts/{_quoted(full)}", {})
    return full


def create_user(
    session: LabSession, name: str, vhost: str, permissions: dict[str, str], password: str | None, tag: str
) -> pika.ConnectionParameters:
    """Create or change a user and return pika's parameters for logging in to the virtual host as that user."""
    full = reserve(session, "users", name)
    password = password or secrets.token_urlsafe(12)
    _put(session, f"users/{_quoted(full)}", {"password": password, "tags": tag})
    _put(session, f"permissions/{_quoted(vhost)}/{_quoted(full)}", permissions)
    credentials = pika.PlainCredentials(full, password)
    return session.parameters(name, virtual_host=vhost, credentials=credentials)


def _quoted(name: str) -> str:
    return quote(name, safe="")


def _put(session: LabSession, path: str, content: dict[str, str]) -> None:
    with _as_administrator(session):
        session.management.put(path, content)


@contextlib.contextmanager
def _as_administrator(session: LabSession) -> Iterator[None]:
    try:
        yield
    except AccessRefusedError as error:
        raise AccessRefusedError(
            f"The user {session.management.username} isn't allowed to create users or virtual hosts on this broker.",
            do="Those actions require the administrator tag. Unset LABKIT_AMQP_URL to use the lab's own broker"
            " instead.",
            reply_code=error.reply_code,
            reply_text=error.reply_text,
        ) from error
