"""Install programs for the whole machine, such as a browser. Standard library only.

This uses the platform's package manager, with the user's consent. If it cannot be done, the error has the command to
type.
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
from labkit.setup.download_advice import download_advice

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

    This asks first, unless ``yes`` is set. ``otherwise`` is the advice if the machine has none of the package managers.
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
        advice = f"{download_advice(output)} For more details, run: {shlex.join(command)}"
        error.do = f"{manager} could not install it ({last.strip()}). {advice}"
        raise error


def _allowed(command: Sequence[str], yes: bool) -> bool:
    """Return True if the user agrees to the command, and has the permissions that it needs."""
    needs_sudo = command[0] == "sudo"
    if needs_sudo and not shutil.which("sudo"):
        return False
    if not yes:
        if not _can_ask():
            return False
        answer = input(f"Run `{shlex.join(command)}`? It installs software outside the lab's folder. [y/N] ")
        if answer.strip().lower() not in ("y", "yes"):
            return False
    if not needs_sudo or subprocess.run(["sudo", "-n", "true"], capture_output=True).returncode == 0:
        return True
    return _can_ask() and subprocess.run(["sudo", "-v"]).returncode == 0


def _can_ask() -> bool:
    """Return True in a terminal, except for work that runs beside other work."""
    return sys.stdin.isatty() and threading.current_thread() is threading.main_thread()


def browser() -> str | None:
    """Return the path of an installed Chromium, Chrome or Edge; None if there is none."""
    return next(filter(None, map(shutil.which, BROWSER_PROGRAMS)), None)


def install_browser(yes: bool = False) -> None:
    """Install Chromium for the browser tests. Without a terminal, as in CI, this doesn't ask. Raises SetupError."""
    yes = yes or not sys.stdin.isatty()
    error = SetupError("The browser tests need Chromium, which isn't installed.")
    install(BROWSER, error, otherwise="Install Chromium or Chrome, then try again.", yes=yes)
