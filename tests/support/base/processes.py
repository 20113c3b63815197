"""Processes as tests ask after them: each may end while it is looked at."""

import contextlib
from pathlib import Path

import psutil


def dead(process):
    """Whether it does nothing any more; who reaps the child of a killed parent is not ours to say. Also for a pid."""
    with contextlib.suppress(psutil.NoSuchProcess):
        one = psutil.Process(process) if isinstance(process, int) else process
        return not one.is_running() or one.status() == psutil.STATUS_ZOMBIE
    return True


def started():
    """What this Python has started and not cleared away, and what that has, zombies too: each with its name."""
    found = {}
    for each in psutil.Process().children(recursive=True):
        with contextlib.suppress(psutil.NoSuchProcess):
            found[each] = each.name()
    return found


def listening(processes):
    """The addresses, (IP, port), at which these processes listen."""
    found = set()
    for each in processes:
        with contextlib.suppress(psutil.NoSuchProcess):
            entries = each.net_connections(kind="inet")
            found |= {tuple(entry.laddr) for entry in entries if entry.status == psutil.CONN_LISTEN}
    return found


def running_in(home):
    """The running processes whose LABKIT_HOME is this folder or inside it, each with its command line."""
    found = {}
    for process in psutil.process_iter():
        with contextlib.suppress(psutil.Error):
            if Path(process.environ().get("LABKIT_HOME", "")).is_relative_to(home) and not dead(process):
                found[process] = " ".join(process.cmdline())[:200]
    return found
