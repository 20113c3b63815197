"""Do in a notebook's first cell what the launcher would have done, and say what this Jupyter lacks."""

import os
from pathlib import Path

from labkit import brokers
from labkit.base import notebook_server
from labkit.base.notebook import in_notebook, show_note
from labkit.base.progress import say
from labkit.base.typed_commands import join_command
from labkit.brokers.broker import ProgressCallback
from labkit.brokers.find import requested_nodes
from labkit.brokers.private_broker import PrivateBroker
from labkit.errors import BrokerNotInstalledError, BrokerTooOldError
from labkit.setup import provide_rabbitmq

_first_lesson = ""  # the name of the setup cell's lab; exercises and panels open labs of their own


def find_broker(lesson: str, nodes: int | None, on_progress: ProgressCallback) -> brokers.Broker:
    """Return the lab's broker, as ``brokers.find`` does. In a notebook, download RabbitMQ if there is none."""
    try:
        return brokers.find(nodes=nodes, lesson=lesson, on_progress=on_progress)
    except BrokerNotInstalledError, BrokerTooOldError:
        node = PrivateBroker(cluster=(nodes or requested_nodes()) > 1)
        if not in_notebook() or not provide_rabbitmq.is_needed(node.directory):
            raise
    provide_rabbitmq.provide(node.directory, download_only=True)
    say(f"Saved RabbitMQ in {node.directory.parent}.")
    return node


def how_to_stop(broker: brokers.Broker) -> str:
    """Return how to stop a broker that this notebook is about to start and leave running, or else an empty string."""
    # A cluster stops with its kernel, and the terminals of a class lead to the class's broker.
    if not in_notebook() or len(broker.nodes) > 1 or os.environ.get("LABKIT_ALONE"):
        return ""
    if not broker.can_restart or broker.in_use() or broker.running():
        return ""
    command = notebook_server.terminal_command("broker", "stop")
    return f"RabbitMQ keeps running after you close this notebook. To stop it, run this in a terminal:\n  {command}"


def mention_missing_extensions(lesson: str) -> None:
    """Say how to manage in a Jupyter server that hasn't loaded the lab's extensions."""
    global _first_lesson
    _first_lesson = _first_lesson or lesson
    if lesson != _first_lesson or not in_notebook() or not notebook_server.lacks_lab():
        return
    show_note(
        "This Jupyter server hasn't loaded the lab's extensions. The experiments work without them, but whenever a"
        " lesson asks you to open a terminal, run these commands in it first:",
        join_command(["cd", str(Path.cwd())]),
        notebook_server.terminal_command("shell"),
    )
    show_note(
        "When you reopen a lesson, run this cell before any other. To get the extensions, install the lab in the"
        " environment that runs Jupyter, and restart the server."
    )
