"""Get the RabbitMQ that a private node needs: from conda-forge, or else from the system's packages.

Standard library only.

A new node uses the first of these that is available:

1. The RabbitMQ unpacked in ``LABKIT_RABBITMQ_HOME``.
2. An installed RabbitMQ 4.3, the newest series that has been tested.
3. On Linux with glibc and on macOS, RabbitMQ 4.3 and Erlang 27 from conda-forge (about 110 MB), or RabbitMQ 4.2 if
   the mirror has no 4.3.
4. Any other installed RabbitMQ, 3.9 or later.
5. The system's package. On Debian and Ubuntu, it's unpacked into the state folder without root. Elsewhere, the lab
   offers to run ``brew`` or ``dnf``. A notebook never takes this step.

conda-forge has no RabbitMQ for Windows, so there the lab prints commands for Chocolatey and Scoop. Chocolatey also
starts a Windows service on port 5672, which moves the lab's node to other ports.
"""

import os
import shutil
import sys
from pathlib import Path

from labkit.base.log import logger
from labkit.base.progress import say
from labkit.errors import BrokerError, BrokerNotInstalledError, BrokerTooOldError, SetupError
from labkit.setup import conda_forge, debian, node_version, system_packages
from labkit.setup.find_programs import DOWNLOAD_PAGE, RabbitMQ, find_rabbitmq, required_series
from labkit.setup.node_version import Version, as_text

# Set for the rest of a command and its child processes, so that they don't wait for conda-forge a second time.
CONDA_FORGE_FAILED = "LABKIT_CONDA_FORGE_FAILED"
PACKAGES = {"dnf": "rabbitmq-server", "brew": "rabbitmq"}  # Debian's is unpacked instead, which needs no root
SCOOP_COMMANDS = [
    "scoop bucket add extras",
    "scoop install rabbitmq",
    "$env:LABKIT_RABBITMQ_HOME = scoop prefix rabbitmq",
]
NO_BROKER = "Neither RabbitMQ nor a running Docker engine was found on this machine."
ALTERNATIVES = (
    f"install RabbitMQ ({DOWNLOAD_PAGE}) or start Docker, then try again. "
    "To use a remote broker, set LABKIT_AMQP_URL."
)


def is_needed(node: Path | None) -> bool:
    """Return True if ``provide`` has something to do for the node in this directory, or for a new node (None)."""
    if os.environ.get("LABKIT_RABBITMQ_HOME"):
        return False
    program = _available(node)
    if program is None:
        return True
    if required_series(node) or (node and node_version.has_data(node)):
        return False
    if program.version[:2] == max(conda_forge.DEFAULT_SERIES) or conda_forge.has_downloaded_default():
        return False
    return conda_forge.has_rabbitmq() and CONDA_FORGE_FAILED not in os.environ


def provide(node: Path | None = None, *, yes: bool = False, download_only: bool = False) -> None:
    """Get the RabbitMQ for the node in this directory, or for a new node (None).

    ``yes`` allows running a package manager without asking, and ``download_only`` rules out the system's packages.
    Raises BrokerNotInstalledError with what the user can do instead.
    """
    series = required_series(node)
    if not conda_forge.has_rabbitmq():
        advice = _manual_installation()
        if series:
            advice = f"Install it ({DOWNLOAD_PAGE}). {_how_to_change_series(node)}"
        raise BrokerNotInstalledError(_what_is_missing(node), do=advice)
    try:
        conda_forge.download_rabbitmq(series)
    except SetupError as error:
        if download_only:
            raise BrokerNotInstalledError(
                error.what, do=f"{error.do} Alternatively, {ALTERNATIVES}"
            ) from error
        os.environ[CONDA_FORGE_FAILED] = "1"
        say(error.what)
        program = _available(node) or _from_system_packages(node, series, error, yes)
        say(f"The lab will use RabbitMQ {program.version_text} instead.")


def _available(node: Path | None) -> RabbitMQ | None:
    try:
        return find_rabbitmq(node)
    except BrokerNotInstalledError, BrokerTooOldError:
        logger.debug("Found no usable RabbitMQ", exc_info=True)
        return None


def _from_system_packages(
    node: Path | None, series: Version | None, failure: SetupError, yes: bool
) -> RabbitMQ:
    """Return the system's RabbitMQ, after getting it. ``failure`` is why conda-forge's isn't available."""
    missing = _what_is_missing(node)
    advice = f"{failure.do} Alternatively, {ALTERNATIVES}"
    if series:
        advice = f"{failure.do} {_how_to_change_series(node)}"
    try:
        if debian.can_unpack():
            debian.unpack_rabbitmq()
        elif series is None:
            system_packages.install(PACKAGES, BrokerNotInstalledError(missing), otherwise=advice, yes=yes)
    except SetupError as error:
        raise BrokerNotInstalledError(f"{missing} {error.what}", do=advice) from error
    try:
        return find_rabbitmq(node)
    except BrokerError as error:
        raise BrokerNotInstalledError(missing, do=advice) from error


def _what_is_missing(node: Path | None) -> str:
    if series := required_series(node):
        return f"The lab's broker needs RabbitMQ {as_text(series)}, which is not installed."
    try:
        find_rabbitmq(node)
    except BrokerError as error:
        if "Erlang" in error.what or isinstance(error, BrokerTooOldError):
            return error.what
    return NO_BROKER


def _how_to_change_series(node: Path | None) -> str:
    if node and node_version.has_data(node):
        return f"Alternatively, to start with an empty broker on another version, rename or move {node}."
    return "Or unset LABKIT_RABBITMQ_VERSION."


def _manual_installation() -> str:
    """Return the shortest way to install RabbitMQ on a system for which conda-forge has none."""
    if sys.platform != "win32":
        return f"Please {ALTERNATIVES}"
    commands = ["choco install rabbitmq --yes"]
    if shutil.which("choco") is None:
        commands = [
            "winget install --exact --id Chocolatey.Chocolatey --source winget",
            r'& "$env:ProgramData\chocolatey\bin\choco.exe" install rabbitmq --yes',
        ]
    return (
        "Open PowerShell with “Run as administrator” and paste the following to install RabbitMQ and Erlang:\n"
        f"{_to_paste(commands)}\n\n"
        "    Then start the lab again. If you aren't an administrator, try Scoop (https://scoop.sh) in the\n"
        "    window where you start the lab. This route is untested:\n"
        f"{_to_paste(SCOOP_COMMANDS)}\n\n"
        "    You can also start Docker Desktop, or ask your teacher for a broker and set LABKIT_AMQP_URL."
    )


def _to_paste(commands: list[str]) -> str:
    return "".join(f"\n      {command}" for command in commands)
