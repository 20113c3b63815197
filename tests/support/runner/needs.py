"""What a test needs beyond Python, according to its fixtures. A unit test needs none of it."""

import os
import shutil

import pytest

BROKER = "broker"
BROWSER = "browser"
INSTALLATION = "installation"
MYPY = "mypy"
# Other fixtures, such as ``lab`` and ``page``, count because they request one of these.
NEEDED_BY_FIXTURE = {
    "broker": BROKER,
    "rabbitmq": BROKER,
    "browser": BROWSER,
    "installation": INSTALLATION,
    "mypy": MYPY,
}
INSTALL_COMMANDS = {"apt-get": "sudo apt-get install", "dnf": "sudo dnf install", "brew": "brew install"}


def needs_of(item):
    """Return the set of things that a collected test needs."""
    return {NEEDED_BY_FIXTURE[name] for name in item.fixturenames if name in NEEDED_BY_FIXTURE}


def how_to_install(program):
    """Return the reason for skipping a test that needs this program, with the command that installs it."""
    command = next((line for manager, line in INSTALL_COMMANDS.items() if shutil.which(manager)), None)
    if program == "pwsh":  # which the distributions don't have
        return "pwsh isn't installed. Run: conda install -c conda-forge powershell"
    if program == "chromium" and command == INSTALL_COMMANDS["brew"]:  # Homebrew has disabled that cask
        return "chromium isn't installed. Install Chrome or Edge instead."
    if command is None:
        return f"{program} isn't installed. Install it with your package manager, and put it on the PATH."
    return f"{program} isn't installed. Run: {command} {program}"


def needs_program(program):
    """Return a mark that skips a test unless this optional program is installed."""
    return pytest.mark.skipif(not shutil.which(program), reason=how_to_install(program))


def missing(reason):
    """Skip the test because something essential is missing. In CI, that is a failure."""
    if os.environ.get("CI"):
        pytest.fail(reason)
    pytest.skip(reason)


def missing_broker(error):
    """Skip or fail the test, given the LabError that says why there is no broker and how to get one."""
    missing(f"There is no broker to test with: {error}")
