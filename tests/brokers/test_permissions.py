"""A user without a permission gets an error at once, and it names what is missing."""

import contextlib
import uuid

import pika.exceptions
import pytest
import requests
from support.waiting import FOREVER

from labkit import brokers
from labkit.brokers.connection import explain
from labkit.brokers.remote_broker import RemoteBroker
from labkit.errors import AccessRefusedError, VirtualHostError
from labkit.experiments import lab_session
from labkit.lab import Lab

LIMIT = 30.0  # seconds


@pytest.fixture
def user(broker):
    """A function that creates a user with these permissions (None: none) and returns the broker with its login."""
    with contextlib.ExitStack() as stack:

        def ask(method, path, **content):
            url = f"{broker.management_url}/api/{path}"
            requests.request(
                method, url, json=content, auth=broker.management_credentials, timeout=LIMIT
            ).raise_for_status()

        def make(permissions):
            name = f"user-{uuid.uuid4().hex[:8]}"
            ask("PUT", f"users/{name}", password="secret", tags="management")
            stack.callback(ask, "DELETE", f"users/{name}")
            if permissions is not None:
                ask("PUT", f"permissions/%2F/{name}", **permissions)
            page = broker.management_url.replace("://", f"://{name}:secret@")
            return RemoteBroker(f"amqp://{name}:secret@{broker.address()}/%2F", page)

        yield make


NOTHING = {"configure": "^$", "write": "^$", "read": "^$"}
NOT_CONFIGURE = {"configure": "^$", "write": ".*", "read": ".*"}


def refusal(remote, act):
    """Return the lab's error for ``act`` on a channel of its own."""
    with (
        brokers.connect(remote.parameters("test")) as connection,
        pytest.raises(pika.exceptions.ChannelClosedByBroker) as caught,
    ):
        act(connection.channel())
    return explain(caught.value, remote.parameters("test"))


def publish(channel, queue):
    channel.confirm_delivery()
    channel.basic_publish("", queue, b"")


@pytest.mark.parametrize(
    ("right", "act"),
    [
        ("configure", lambda channel, queue: channel.queue_declare(queue, durable=False)),
        ("write", publish),
        ("read", lambda channel, queue: channel.basic_get(queue)),
    ],
    ids=["configure", "write", "read"],
)
def test_a_missing_permission_is_not_reported_as_a_missing_virtual_host(user, channel, queue, right, act):
    channel.queue_declare(queue, durable=True)
    remote = user({"configure": ".*", "write": ".*", "read": ".*"} | {right: "^$"})
    error = refusal(remote, lambda theirs: act(theirs, queue))
    assert type(error) is AccessRefusedError
    assert error.reply_code == 403
    assert error.reply_text in error.what
    assert error.queue == (queue if right != "write" else None)  # the default exchange refuses, not the queue
    assert "permission" in error.do


def test_a_refusal_for_a_queue_named_login_is_not_reported_as_a_wrong_password(user, channel, new_queue):
    queue = new_queue("login")
    channel.queue_declare(queue, durable=True)
    error = refusal(user(NOTHING), lambda theirs: theirs.basic_get(queue))
    assert error.queue == queue
    assert "password" not in error.what


def test_a_user_without_access_to_the_virtual_host_is_refused(user):
    with pytest.raises(VirtualHostError):
        brokers.connect(user(None).parameters("test"))


def test_lab_queue_is_refused_at_once_without_the_configure_permission(user, monkeypatch):
    monkeypatch.setattr(lab_session, "DELETE_RETRY_INTERVAL", FOREVER)
    with Lab("permissions", broker=user(NOT_CONFIGURE), progress=False) as lab:
        with pytest.raises(AccessRefusedError) as caught:
            lab.queue("tasks")
        assert caught.value.queue == lab.name("tasks")
