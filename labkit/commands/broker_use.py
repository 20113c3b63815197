"""Let RabbitMQ run until the last command that needs it has ended, unless the user has started it.

Each command that needs a broker which such a command has started has a file in the state folder. `labkit broker start`
deletes them: then the broker keeps running.
"""

from __future__ import annotations

import json
import os
import shutil
from collections.abc import Callable
from pathlib import Path
from typing import TYPE_CHECKING

from labkit.base import processes
from labkit.base.log import ignoring
from labkit.base.paths import state_directory, write_private
from labkit.base.progress import say_if_possible
from labkit.base.shared_files import read_shared

if TYPE_CHECKING:
    from labkit.brokers import Broker


def register(broker: Broker) -> bool:
    """Note that this process needs the broker. Return False if that runs anyway, because the user has started it."""
    folder = _folder(broker)
    if not broker.can_restart or (broker.running() and not folder.exists()):
        return False
    write_private(folder / str(os.getpid()), json.dumps(processes.identity(os.getpid())))
    return True


def release(broker: Broker, on_progress: Callable[[str], object] = say_if_possible) -> None:
    """Stop the broker if no other command needs it any more."""
    folder = _folder(broker)
    try:
        (folder / str(os.getpid())).unlink()
    except FileNotFoundError:  # the user wants it to keep running
        return
    if any(map(_names_running_command, folder.glob("*"))):
        say_if_possible("RabbitMQ will keep running, because the lab is still using it in another terminal.")
        return
    broker.stop(on_progress=on_progress)
    forget(broker)


def forget(broker: Broker) -> None:
    """Let the broker run, whoever has started it and whatever ends."""
    with ignoring(OSError):
        shutil.rmtree(_folder(broker))


def _names_running_command(file: Path) -> bool:
    """Return False if the command in this file has exited, or if the file is damaged or has just been removed."""
    with ignoring(OSError, ValueError, KeyError, TypeError):
        return processes.alive(json.loads(read_shared(file))) is not None
    return False


def _folder(broker: Broker) -> Path:
    return state_directory() / "broker-users" / "-".join(broker.nodes)
