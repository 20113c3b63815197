"""Install programs for the whole machine, such as a browser. Standard library only.

This uses the platform's package manager, with the user's consent. If it cannot be done, the error has the command to
type.
"""

import os
import shlex
import shutil
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path

from labkit.base.run_command import run
from labkit.errors import LabError, SetupError
from labkit.setup.consent import can_ask, user_agrees
from labkit.setup.debian import describe_step
from labkit.setup.download_advice import download_advice

MANAGERS = {  # the command with which each package manager installs without questions
    # It waits while another program installs packages, as fresh machines often do by themselves.
    "apt-get": ["apt-get", "-oDPkg::Lock::Timeout=300", "install", "-y", "-q", "--no-install-recommends"],
    "dnf": ["dnf", "install", "-y"],
    "brew": ["brew", "install"],
}
# The driver of playwright, which comes with it, needs libatomic; a bare Debian has none.
# Homebrew has disabled its Chromium cask.
BROWSER = {"apt-get": "chromium libatomic1", "dnf": "chromium libatomic"}
BROWSER_PROGRAMS = (
    *("chromium", "chromium-browser", "google-chrome", "google-chrome-stable", "chrome"),
    *("msedge", "microsoft-edge", "microsoft-edge-stable"),
)
# Where installers put a browser without adding it to the PATH.
LINUX_BROWSERS = ("/opt/google/chrome/chrome", "/opt/microsoft/msedge/msedge", "/snap/bin/chromium")
MAC_FOLDERS = ("/Applications", "~/Applications")
MAC_BROWSERS = ("Google Chrome", "Chromium", "Microsoft Edge")
WINDOWS_FOLDERS = ("PROGRAMFILES", "PROGRAMFILES(X86)", "LOCALAPPDATA")  # environment variables
WINDOWS_BROWSERS = (
    "Google/Chrome/Application/chrome.exe",
    "Chromium/Application/chrome.exe",
    "Microsoft/Edge/Application/msedge.exe",
)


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
    question = f"Run `{shlex.join(command)}`? It installs software outside the lab's folder."
    if not yes and not user_agrees(question):
        return False
    if not needs_sudo or subprocess.run(["sudo", "-n", "true"], capture_output=True).returncode == 0:
        return True
    return can_ask() and subprocess.run(["sudo", "-v"]).returncode == 0


def browser() -> str | None:
    """Return the path of an installed Chromium, Chrome or Edge; None if there is none."""
    for program in BROWSER_PROGRAMS:
        if path := shutil.which(program):
            return path
    for place in _usual_browser_places():
        if os.access(place, os.X_OK):
            return str(place)
    return None


def _usual_browser_places() -> list[Path]:
    folders = ["/"]
    programs = list(LINUX_BROWSERS)
    if sys.platform == "darwin":
        folders = [os.path.expanduser(folder) for folder in MAC_FOLDERS]  # noqa: PTH111 - never raises
        programs = [f"{name}.app/Contents/MacOS/{name}" for name in MAC_BROWSERS]
    elif sys.platform == "win32":
        folders = [os.environ[name] for name in WINDOWS_FOLDERS if os.environ.get(name)]
        programs = list(WINDOWS_BROWSERS)
    return [Path(folder, program) for program in programs for folder in folders]


def install_browser(yes: bool = False, *, needed_for: str = "The browser tests") -> None:
    """Install Chromium, if ``yes`` is set or the user agrees. Raises SetupError, which names ``needed_for``."""
    error = SetupError(f"{needed_for} need Chrome, Chromium or Edge, and none of them was found.")
    install(BROWSER, error, otherwise="Install one of those browsers, then try again.", yes=yes)
