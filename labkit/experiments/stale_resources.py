"""Identify a process in a name or a description at the broker, to delete what it has left if it was killed."""

import hashlib
import os
import socket
from pathlib import Path

import psutil

from labkit.base.processes import start_time

HASH_LENGTH = 4  # hex digits


def owner() -> str:
    """Return what identifies this process in a name: the machine, the process id, and when it started."""
    return f"{_host()}{_system()}-{os.getpid()}-{_start(psutil.Process())}"


def _start(process: psutil.Process) -> str:
    """Return a number for the moment at which a process started."""
    return str(round(100 * start_time(process)) % 1_000_000)


def _host() -> str:
    return _digits(socket.gethostname())


def _system() -> str:
    """Return digits for what differs between machines and containers with one host name; a restart changes them."""
    try:
        boot = Path("/proc/sys/kernel/random/boot_id").read_text(encoding="ascii")
        return _digits(f"{boot} {Path('/proc/self/ns/pid').stat().st_ino}")
    except OSError:  # only Linux has them
        return _digits(str(round(psutil.boot_time())))


def _digits(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()[:HASH_LENGTH]


def may_be_alive(owner: str, *, shared: bool = False) -> bool:
    """Return False if the process that ``owner()`` named has ended; those of other machines cannot be checked.

    Other machines reach a ``shared`` broker, and may have this one's host name. There, processes from before a restart
    of this machine cannot be checked either.
    """
    machine, _, rest = owner.partition("-")
    pid, _, began = rest.partition("-")
    is_here = machine == _host() + _system() if shared else machine[:HASH_LENGTH] == _host()
    if not is_here or not pid.isdigit():
        return True
    try:
        process = psutil.Process(int(pid))
        in_earlier_releases = str(int(process.create_time()) % 100_000)
        return began in (_start(process), in_earlier_releases)
    except psutil.Error:
        return False
