"""Decide which broker the lab uses."""

import os
from pathlib import Path

from labkit.base.log import ignoring
from labkit.base.paths import hub_user
from labkit.brokers.broker import Broker, ProgressCallback
from labkit.brokers.compose_broker import ComposeBroker
from labkit.brokers.guest_password import secret_requested
from labkit.brokers.local_broker import LocalBroker
from labkit.brokers.private_broker import PrivateBroker
from labkit.brokers.remote_broker import RemoteBroker
from labkit.errors import (
    BrokerNotInstalledError,
    BrokerTooOldError,
    EngineError,
    ImageMissingError,
    LabError,
    UsageError,
)

#: The kinds of broker, which are also the valid values of ``LABKIT_BROKER``.
KINDS = ("node", "compose", "remote")
NODE_COUNTS = (1, 3)  # a single node, or a cluster of three
REMOTE_SETTINGS = (
    "LABKIT_AMQP_URL",
    "LABKIT_MANAGEMENT_URL",
    "LABKIT_PROMETHEUS_URL",
    "LABKIT_CA",
    "LABKIT_VHOST",
)


def find(
    *,
    nodes: int | None = None,
    lesson: str = "",
    root: Path | None = None,
    on_progress: ProgressCallback = print,
    fetch: bool = True,
) -> Broker:
    """Return the broker that this lab uses, without starting it.

    Unless ``LABKIT_BROKER`` names a kind, this is the first that applies: the broker in ``LABKIT_AMQP_URL``; the lab's
    running broker; its existing private node, if it has never used ``compose.yaml``; the container, if Docker is
    running; or a new private node. On a JupyterHub, the container is left out, because all users would share it.

    If the lab's own broker is running without its secret password, as a new container is, it gets the password now.

    Args:
        nodes: 1 for the single node, or 3 for the cluster, which is a separate broker. The default is
            ``LABKIT_NODES``, or 1 if that isn't set.
        lesson: The name of the lesson that needs the broker. A class shares one broker, but some lessons restart
            theirs, so any lesson listed in ``LABKIT_ALONE`` gets a private node. From then on, this process and
            the programs it starts all use that node, because the lesson's exercises open their own labs.
        root: The folder that contains ``.labkit``. The default is ``LABKIT_HOME``, or else the clone.
        on_progress: A function that is called with each progress message.
        fetch: Whether to download the Docker image if it's missing.

    Raises:
        BrokerNotInstalledError: RabbitMQ isn't installed, and Docker can't run it.
        BrokerTooOldError: The installed RabbitMQ is too old, and Docker can't run a newer one.
        EngineError: ``LABKIT_BROKER`` is set to ``compose``, but Docker isn't responding.
        UsageError: A setting is invalid, or ``LABKIT_AMQP_URL`` lists fewer nodes than you asked for.

    Example:
        >>> from labkit import brokers
        >>> broker = brokers.find()
        >>> broker.start(on_progress=lambda message: None)
        >>> broker.running()
        True
        >>> with brokers.connect(broker.parameters("example")) as connection:
        ...     connection.is_open
        True
    """
    if lesson and lesson in os.environ.get("LABKIT_ALONE", "").split():
        _leave_shared_broker()
    forced = os.environ.get("LABKIT_BROKER", "").strip().lower()
    if forced and forced not in KINDS:
        raise UsageError(
            f"LABKIT_BROKER is {forced!r}, which is not a valid broker type.",
            do=f"Set it to one of: {', '.join(KINDS)}.",
        )
    if forced == "remote" or (not forced and os.environ.get("LABKIT_AMQP_URL", "").strip()):
        return _remote(nodes)
    secret_requested()  # refuses an invalid value
    cluster = (nodes or requested_nodes()) > 1
    broker = _local(forced, root=root, cluster=cluster, fetch=fetch, on_progress=on_progress)
    # A broker in trouble must still be found, so that it can be stopped. Starting it reports the error.
    with ignoring(LabError):
        if broker.uptime() is not None:
            broker.update_password()
    return broker


def _local(
    forced: str, *, root: Path | None, cluster: bool, fetch: bool, on_progress: ProgressCallback
) -> LocalBroker:
    node, compose = PrivateBroker(root=root, cluster=cluster), ComposeBroker(root=root, cluster=cluster)
    if forced == "compose":
        compose.require_engine()
        return compose
    if node.in_use():
        return node
    if forced == "node" or hub_user():
        node.require_program()
        return node
    if compose.in_use():
        return compose
    return _available(node, compose, fetch=fetch, on_progress=on_progress)


def _remote(nodes: int | None) -> RemoteBroker:
    remote = RemoteBroker.from_environment()
    if nodes is not None and nodes > len(remote.nodes):
        raise UsageError(
            f"A cluster of {nodes} nodes is required, but LABKIT_AMQP_URL lists only {len(remote.nodes)}.",
            do="Set it to the URLs of all the nodes, separated by commas, or unset it to run a cluster locally.",
        )
    return remote


def _available(
    node: PrivateBroker, compose: ComposeBroker, *, fetch: bool, on_progress: ProgressCallback
) -> LocalBroker:
    """Return the broker of compose.yaml if Docker can run it, else the private node if RabbitMQ is installed.

    A private node that was used before Docker was there stays in use, because it has the messages.
    """
    try:
        compose.require_engine()
        if node.exists() and not compose.exists():
            with ignoring(BrokerNotInstalledError, BrokerTooOldError):
                node.require_program()
                return node
        if fetch:
            compose.fetch_image(on_progress=on_progress)
        return compose
    except EngineError as error:
        no_compose = error
    try:
        node.require_program()
    except (BrokerNotInstalledError, BrokerTooOldError) as error:
        advice = f"{error.do} Alternatively, {no_compose.do[:1].lower()}{no_compose.do[1:]}"
        raise type(error)(f"{error.what} {no_compose.what}", do=advice) from error
    if isinstance(no_compose, ImageMissingError):
        on_progress(f"{no_compose.what} The lab will run the installed RabbitMQ as a private node instead.")
    return node


def _leave_shared_broker() -> None:
    """Change the environment so that a private node is used from now on."""
    for name in REMOTE_SETTINGS:
        os.environ.pop(name, None)
    os.environ["LABKIT_BROKER"] = "node"


def requested_nodes() -> int:
    """Return the number of nodes in ``LABKIT_NODES``, or 1. Raises UsageError for a bad value."""
    text = os.environ.get("LABKIT_NODES", "").strip() or "1"
    if text not in map(str, NODE_COUNTS):
        raise UsageError(
            f"LABKIT_NODES must be 1 or 3, not {text!r}.", do="Set it to 3 for a cluster, or unset it."
        )
    return int(text)
