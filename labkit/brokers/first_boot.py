"""Speed up a new node's first boot by showing it only the plugins that it enables.

From 4.2 on, a new node loads every module of every disabled plugin, to look for tables to migrate to Khepri. So it
boots with a plugins folder of its own, which holds links. The other plugins are linked once it's up, so that they can
still be enabled. Later boots use RabbitMQ's own folder.
"""

import os
import re
import shutil
import sys
from collections.abc import Iterable, Mapping
from pathlib import Path

from labkit.base.log import ignoring
from labkit.brokers.node_config import HASH_EXCHANGE_PLUGIN, PLUGINS
from labkit.setup.ascii_path import plain_path
from labkit.setup.find_programs import RabbitMQ

FIRST_WITH_KHEPRI = (4, 2)
LINKS = "plugins"  # a folder in the node's directory
PLUGIN_PREFIX = "rabbitmq_"  # the other applications are RabbitMQ itself and its libraries
# In an .app file: https://www.erlang.org/doc/apps/kernel/app
DEPENDENCIES = re.compile(r"\{\s*applications\s*,\s*\[([^\]]*)\]")


def prepare(program: RabbitMQ, directory: Path) -> dict[str, str]:
    """Link the plugins that the new node in ``directory`` needs, and return the variables for its first boot.

    There are no variables if the links can't be made, or if the plugins are archives. The node then boots as usual.
    """
    links = plain_path(directory) / LINKS
    if program.version < FIRST_WITH_KHEPRI or sys.platform == "win32" or os.pathsep in str(links):
        return {}
    shutil.rmtree(links, ignore_errors=True)  # from a start that was killed
    with ignoring(OSError):
        applications = _applications(program)
        needed = _with_dependencies(["rabbit", *PLUGINS, HASH_EXCHANGE_PLUGIN], applications)
        if needed.issuperset(PLUGINS):
            libraries = {name for name in applications if not name.startswith(PLUGIN_PREFIX)}
            links.mkdir()
            _link([applications[name] for name in needed | libraries], links)
            return {"RABBITMQ_PLUGINS_DIR": str(links)}
    return {}


def link_other_plugins(program: RabbitMQ, directory: Path) -> None:
    """Make all plugins available to a node that has booted with the variables from ``prepare``."""
    with ignoring(OSError):  # there is no such folder, or the drive has no links
        _link(_applications(program).values(), directory / LINKS)


def _applications(program: RabbitMQ) -> dict[str, Path]:
    """Return the folder of each Erlang application that RabbitMQ ships, by name."""
    entries = program.sbin.parent.glob("plugins/*-*")
    return {entry.name.partition("-")[0]: entry for entry in entries}


def _with_dependencies(names: Iterable[str], applications: Mapping[str, Path]) -> set[str]:
    """Return the ``names`` that are in ``applications``, with their dependencies. Raises OSError for an archive."""
    found: set[str] = set()
    pending = list(names)
    while pending:
        name = pending.pop()
        if name in applications and name not in found:
            found.add(name)
            description = (applications[name] / "ebin" / f"{name}.app").read_text("utf-8", "replace")
            for dependencies in DEPENDENCIES.findall(description):
                pending += re.findall(r"\w+", dependencies)
    return found


def _link(folders: Iterable[Path], links: Path) -> None:
    for folder in folders:
        with ignoring(FileExistsError):
            (links / folder.name).symlink_to(folder)
