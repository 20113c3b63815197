"""Install programs for the whole machine, such as a browser. Standard library only.

This uses the platform's package manager: immediately if it needs no password, after a question if it does. If it cannot
be done, the error has the command to type.
"""

from __future__ import annotations

import os
import shlex
import shutil
import subprocess
import sys
import threading
from collections.abc import Sequence

from labkit.base.run_command import run
from labkit.errors import LabError, SetupError
from labkit.setup.debian import describe_step

MANAGERS = {  # the command with which each package manager installs without questions
    # It waits while another program installs packages, as fresh machines often do by themselves.
    "apt-get": ["apt-get", "-oDPkg::Lock::Timeout=300", "install", "-y", "-q", "--no-install-recommends"],
    "dnf": ["dnf", "install", "-y"],
    "brew": ["brew", "install"],
}
# The driver of playwright, which comes with it, needs libatomic; a bare Debian has none.
BROWSER = {"apt-get": "chromium libatomic1", "dnf": "chromium libatomic", "brew": "chromium"}
BROWSER_PROGRAMS = ("chromium", "chromium-browser", "google-chrome", "chrome", "msedge")


def install(packages: dict[str, str], error: LabError, *, otherwise: str, yes: bool = False) -> None:
    """Install ``packages`` (names by package manager), or raise ``error`` with a command to type.

    This happens immediately as root, with brew, or if sudo needs no password; otherwise after a question, which ``yes``
    answers. ``otherwise`` is the advice if the machine has none of the package managers.
    """
    manager = next((name for name in packages if shutil.which(name)), None)
    if manager is None:
        error.do = otherwise
        raise error
    command = [*MANAGERS[manager], *packages[manager].split()]
    if sys.platform != "win32" and manager in ("apt-get", "dnf") and os.geteuid() != 0:
        command = ["sudo", *command]
    error.do = f"Run this command, then try again: {shlex.join(command)}"
    if not _allowed(command, yes):
        raise error
    if manager == "apt-get":
        # A fresh machine has no lists, and an old one has lists of versions that are gone.
        update = [*command[: command.index("apt-get") + 1], "update", "-qq"]
        run(update, "Downloading the package list", step=describe_step)
    quietly = {"DEBIAN_FRONTEND": "noninteractive"}
    code, output = run(command, f"Installing {packages[manager]}", step=describe_step, variables=quietly)
    if code:
        last = next((line for line in reversed(output.splitlines()) if line.strip()), "it printed nothing")
        network = "Check your internet connection and try again, or run this command for more details: "
        error.do = f"{manager} could not install it ({last.strip()}). {network}{shlex.join(command)}"
        raise error


def _allowed(command: Sequence[str], yes: bool) -> bool:
    """Return True if the command needs no password, or if the user allows it."""
    if command[0] != "sudo":
        return True
    if not shutil.which("sudo"):
        return False
    if subprocess.run(["sudo", "-n", "true"], capture_output=True).returncode == 0:
        return True
    if not sys.stdin.isatty() or threading.current_thread() is not threading.main_thread():
        return False  # work beside other work asks no questions
    question = f"Run `{shlex.join(command)}`? [Y/n] "
    allowed = yes or input(question).strip().lower() in ("", "y", "yes")
    return allowed and subprocess.run(["sudo", "-v"]).returncode == 0


def browser() -> str | None:
    """Return the path of an installed Chromium, Chrome or Edge; None if there is none."""
    return next(filter(None, map(shutil.which, BROWSER_PROGRAMS)), None)


def install_browser(yes: bool = False) -> None:
    """Install Chromium with the platform's package manager; raises :class:`SetupError`."""
    error = SetupError("The browser tests need Chromium, which isn't installed.")
    install(BROWSER, error, otherwise="Install Chromium or Chrome, then try again.", yes=yes)
