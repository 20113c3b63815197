"""Stop an automatically started broker when the last command that uses it exits.

Commands in several terminals can share a broker. To keep track of them, the broker has a folder in the lab's state
directory, with one file per command, named after its process ID. ``register`` creates the file. ``release`` deletes it,
and stops the broker unless another registered command is still running.

A broker that the user started on purpose has no such folder, so it's never stopped automatically.
``labkit broker start`` and ``labkit editor`` call ``forget`` to delete the folder, which keeps the broker running even
if another command started it first.
"""

import json
import os
import shutil
from collections.abc import Callable
from pathlib import Path

from labkit.base import processes
from labkit.base.log import ignoring
from labkit.base.paths import not_writable, state_directory, write_private
from labkit.base.progress import say_if_possible
from labkit.base.shared_files import read_shared
from labkit.commands.shared.interrupts import ignore_interrupts, single_interrupt
lazy from labkit.brokers import Broker


def register(broker: Broker) -> bool:
    """Record that this process uses the broker. Call this before starting the broker.

    Returns:
        True if the caller must call ``release`` when it's done. False if nothing was recorded, because the user
        started the broker or the lab can't stop it.
    """
    folder = _folder(broker)
    if not broker.can_restart or (broker.running() and not folder.exists()):
        return False
    try:
        write_private(folder / str(os.getpid()), json.dumps(processes.identity(os.getpid())))
    except OSError as error:
        raise not_writable(state_directory(), error) from error
    return True


def release(broker: Broker, on_progress: Callable[[str], object] = say_if_possible) -> None:
    """Unregister this process, and stop the broker if no other command is using it."""
    folder = _folder(broker)
    try:
        (folder / str(os.getpid())).unlink()
    except FileNotFoundError:  # the user wants it to keep running
        return
    if any(map(_names_running_command, folder.glob("*"))):
        say_if_possible("RabbitMQ will keep running, because the lab is still using it in another terminal.")
        return
    with single_interrupt():
        ignore_interrupts()
        broker.stop(on_progress=on_progress)
        forget(broker)


def forget(broker: Broker) -> None:
    """Unregister all commands, so that the broker keeps running after they exit."""
    with ignoring(OSError):
        shutil.rmtree(_folder(broker))


def _names_running_command(file: Path) -> bool:
    """Return False if the command in this file has exited, or if the file is damaged or has just been removed."""
    with ignoring(OSError, ValueError, KeyError, TypeError):
        return processes.alive(json.loads(read_shared(file))) is not None
    return False


def _folder(broker: Broker) -> Path:
    return state_directory() / "broker-users" / "-".join(broker.nodes)
