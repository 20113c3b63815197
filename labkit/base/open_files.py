"""Raise the limit on open files, which also counts sockets. A Mac's terminal allows only 256."""

import sys

import psutil

from labkit.base.log import ignoring

WANTED_FILES = 10_240  # the most that some versions of macOS accept, although they report no hard limit
LIMIT_ADVICE = (
    "Use fewer workers, or raise the limit with `ulimit -n` in a new terminal and start the lab from there."
    " If the system refuses, ask its administrator to raise the hard limit."
)


def raise_file_limit() -> int | None:
    """Raise the soft limit of this process and its future children. Return the limit, or None if there isn't one."""
    if sys.platform == "win32":
        return None
    import resource

    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    if soft == resource.RLIM_INFINITY:
        return None
    wanted = WANTED_FILES if hard == resource.RLIM_INFINITY else min(WANTED_FILES, hard)
    while wanted > soft:
        # macOS also refuses anything above kern.maxfilesperproc.
        with ignoring(ValueError, OSError):
            resource.setrlimit(resource.RLIMIT_NOFILE, (wanted, hard))
            return wanted
        wanted //= 2
    return soft


def spare_files() -> int:
    """Raise the limit, and return how many more files this process can open."""
    limit = raise_file_limit()
    if sys.platform != "win32" and limit is not None:
        return limit - psutil.Process().num_fds()
    return sys.maxsize
