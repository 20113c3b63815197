"""Ask before anything is installed outside the lab's folder. Standard library only."""

import os
import sys
import threading

from labkit.base.streams import ask


def user_agrees(question: str) -> bool:
    """Return True if the user answers a question with yes. If nobody can be asked, the answer is no."""
    return can_ask() and ask(f"{question} [y/N] ") in ("y", "yes")


def can_ask() -> bool:
    """Return True in a terminal, except for work that runs beside other work."""
    return sys.stdin.isatty() and threading.current_thread() is threading.main_thread()


def in_ci() -> bool:
    """Return True on a CI server, where tests may install what they need without asking."""
    return os.environ.get("CI", "").lower() not in ("", "0", "false")
