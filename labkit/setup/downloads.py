"""Find the programs that the lab has downloaded, in its own state folder or in a shared one. Standard library only."""

import os
import re
import stat
from collections.abc import Iterator
from pathlib import Path

from labkit.base.paths import belongs_to_another_user, state_path, usual_state_path
from labkit.setup.ascii_path import plain_path

# RabbitMQ's start script doesn't quote its own path.
SCRIPT_CHARACTERS = re.compile(r"[\w./:@+~,=-]*", re.ASCII)


def downloaded(pattern: str) -> Iterator[Path]:
    """Yield the downloaded folders whose names match ``pattern``, each by a path that shell scripts can handle.

    With ``LABKIT_HOME``, this also searches the state folders above it, because a class downloads RabbitMQ once for
    all its learners, and then the usual state folder. Folders that another user controls are skipped.
    """
    own = state_path()
    usual = usual_state_path()
    above = [parent / own.name for parent in own.parents]
    for state in dict.fromkeys([own, *above, usual]):
        if not os.access(state, os.R_OK | os.X_OK) or belongs_to_another_user(state):
            continue
        for folder in sorted(state.glob(pattern)):
            if not os.access(folder, os.X_OK) or belongs_to_another_user(folder):
                continue
            # The lab's own folders may be on a drive that reports everything as writable, as in WSL.
            if state in (own, usual) or not any(map(_anyone_can_write, (state, folder))):
                yield plain_path(folder, SCRIPT_CHARACTERS)


def _anyone_can_write(folder: Path) -> bool:
    return bool(folder.stat().st_mode & stat.S_IWOTH)
