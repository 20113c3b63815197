"""Find the RabbitMQ that a private node runs, and its Erlang. Standard library only."""

import os
import re
import shutil
import sys
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path

from labkit.errors import BrokerNotInstalledError, BrokerTooOldError, UsageError
from labkit.setup import conda_forge, debian, find_erlang, node_version
from labkit.setup.node_version import Version, as_text

OLDEST = (3, 9)  # that of Ubuntu 22.04
COUNTS_DEAD_LETTERS = (3, 10)  # the first one whose metrics do
SUFFIX = ".bat" if sys.platform == "win32" else ""
DOWNLOAD_PAGE = "https://www.rabbitmq.com/docs/download"
# Folders in which packages install it. The wrappers in /usr/sbin accept only root and the user rabbitmq;
# the programs behind them run as any user.
DEBIAN_PLACE = "usr/lib*/rabbitmq/lib/rabbitmq_server-*/sbin"
PLACES = (
    f"/{DEBIAN_PLACE}",  # also Ubuntu, Fedora and the official packages
    "/opt/homebrew/opt/rabbitmq/sbin",  # Homebrew on Apple silicon
    "/usr/local/opt/rabbitmq/sbin",  # Homebrew on Intel
    "/home/linuxbrew/.linuxbrew/opt/rabbitmq/sbin",
    "/opt/rabbitmq/sbin",
    "/usr/local/lib/rabbitmq_server-*/sbin",
)


@dataclass(frozen=True)
class RabbitMQ:
    """An installed RabbitMQ: its programs, its version, and the folder with the ``erl`` that it runs on."""

    sbin: Path
    version: Version
    erlang: Path | None = None

    @property
    def server(self) -> Path:
        return self.sbin / f"rabbitmq-server{SUFFIX}"

    @property
    def ctl(self) -> Path:
        return self.sbin / f"rabbitmqctl{SUFFIX}"

    @property
    def version_text(self) -> str:
        return as_text(self.version)

    def erlang_program(self, name: str) -> Path | None:
        """Return the path of ``epmd`` or ``erl_call`` in this RabbitMQ's Erlang; None if it has no such program."""
        return find_erlang.program(self.erlang, name) if self.erlang else None

    def erlang_variables(self) -> dict[str, str]:
        """Return the environment variables with which RabbitMQ's scripts find its Erlang."""
        return find_erlang.variables(self.erlang) if self.erlang else {}


def find_rabbitmq(node: Path | None = None) -> RabbitMQ:
    """Return the RabbitMQ for the private node in the directory ``node``, or for a new node.

    That is the one in ``LABKIT_RABBITMQ_HOME``; or else one of the ``required_series``; or else the newest of the
    default series; or else the newest. Raises BrokerNotInstalledError if there is none (or no Erlang for it),
    BrokerTooOldError if it is older than 3.9.
    """
    home = os.environ.get("LABKIT_RABBITMQ_HOME")
    program = _in_home(Path(home).expanduser()) if home else _choose(node)
    if program.version < OLDEST:
        raise BrokerTooOldError(
            f"The lab needs RabbitMQ {as_text(OLDEST)} or later, but {program.version_text} is installed.",
            do=f"Install a newer version ({DOWNLOAD_PAGE}), or use Docker.",
        )
    if program.erlang is None:
        raise BrokerNotInstalledError(
            f"RabbitMQ {program.version_text} is installed, but it needs Erlang, which is missing.",
            do="Install Erlang (https://www.rabbitmq.com/docs/which-erlang), and make sure `erl` is on the PATH.",
        )
    return program


def required_series(node: Path | None) -> Version | None:
    """Return the series that ``LABKIT_RABBITMQ_VERSION`` or the node's data require; None if any will do.

    Raises UsageError if the variable is malformed, or names a series that can't read the data.
    """
    data = node_version.data_version(node) if node else None
    requested = _requested_series()
    if requested and data and not node_version.can_read(requested, data):
        raise UsageError(
            f"LABKIT_RABBITMQ_VERSION is {as_text(requested)}, which can't read the data that "
            f"RabbitMQ {as_text(data)} wrote.",
            do="Unset the variable. Alternatively, to start with an empty broker, stop the broker and rename or"
            f" move {node}.",
            field="LABKIT_RABBITMQ_VERSION",
        )
    return requested or (data[:2] if data else None)


def _requested_series() -> Version | None:
    text = os.environ.get("LABKIT_RABBITMQ_VERSION", "").strip()
    if not text:
        return None
    try:
        series = node_version.parse(text)
    except ValueError:
        series = ()
    if len(series) != 2 or series < OLDEST:
        raise UsageError(
            f"LABKIT_RABBITMQ_VERSION is {text!r}, which is not a RabbitMQ release series that the lab can use.",
            do=f"Set it to a series such as 4.3 ({as_text(OLDEST)} or later), or unset it.",
            field="LABKIT_RABBITMQ_VERSION",
        )
    return series


def _choose(node: Path | None) -> RabbitMQ:
    series = required_series(node)
    installed = _installed()
    from_debian = _from_debian()
    programs = [*installed, *from_debian, *_from_conda_forge()]
    if series:
        programs = [program for program in programs if program.version[:2] == series]
        if not programs and not _requested_series():  # the system's package may have been updated
            programs = [program for program in installed if node_version.can_read(program.version, series)]
    elif node and node_version.has_data(node):  # of an earlier release, which never used conda-forge
        programs = installed or from_debian or programs
    if not programs:
        name = f"RabbitMQ {as_text(series)}" if series else "RabbitMQ"
        raise BrokerNotInstalledError(
            f"{name} is not installed on this machine.",
            do=f"Run `python3 -m labkit broker start` to set it up, or install it yourself: {DOWNLOAD_PAGE}.",
        )
    return max(programs, key=_preference)


def _preference(program: RabbitMQ) -> tuple[bool, bool, Version]:
    return program.erlang is not None, program.version[:2] in conda_forge.DEFAULT_SERIES, program.version


def _in_home(home: Path) -> RabbitMQ:
    programs = _rabbitmq_in([(home / "sbin").resolve(), home.resolve()])
    if not programs:
        raise BrokerNotInstalledError(
            f"LABKIT_RABBITMQ_HOME is {home}, which doesn't contain sbin/rabbitmq-server{SUFFIX}.",
            do="Set it to the folder where you unpacked RabbitMQ, or unset it.",
        )
    if (
        programs[0].erlang is None
    ):  # the generic archive has no Erlang; one that the lab has downloaded may do
        for donor in (*reversed(_from_conda_forge()), *_from_debian()):
            return RabbitMQ(programs[0].sbin, programs[0].version, donor.erlang)
    return programs[0]


def _installed() -> list[RabbitMQ]:
    """Return what packages, installers and the user have installed."""
    places = [place for pattern in PLACES for place in Path("/").glob(pattern[1:])]
    for variable in ("ProgramFiles", "ProgramW6432", "ChocolateyInstall"):
        if folder := os.environ.get(variable):
            places += Path(folder).glob("RabbitMQ Server/rabbitmq_server-*/sbin")
    if on_path := shutil.which(f"rabbitmq-server{SUFFIX}"):
        places.append(Path(on_path).resolve().parent)
    return _rabbitmq_in(place.resolve() for place in places)


def _from_debian() -> list[RabbitMQ]:
    root = debian.unpacked_rabbitmq()
    return _rabbitmq_in(root.glob(DEBIAN_PLACE), root / "usr/bin") if root else []


def _from_conda_forge() -> list[RabbitMQ]:
    programs = []
    for root in conda_forge.downloaded_rabbitmqs():
        programs += _rabbitmq_in([root / conda_forge.RABBITMQ_SCRIPTS], root / conda_forge.ERLANG_PROGRAMS)
    return programs


def _rabbitmq_in(folders: Iterable[Path], erlang: Path | None = None) -> list[RabbitMQ]:
    """Return each RabbitMQ whose programs (not a distribution's wrappers) are in one of these folders."""
    programs = []
    for sbin in folders:
        if (sbin / f"rabbitmq-server{SUFFIX}").is_file() and (version := _version(sbin.parent)):
            programs.append(RabbitMQ(sbin, version, erlang or find_erlang.for_rabbitmq(sbin)))
    return programs


def _version(home: Path) -> Version | None:
    for folder in (*home.glob("plugins/rabbit-[0-9]*"), home):
        if digits := re.search(r"(\d+)\.(\d+)(?:\.(\d+))?", folder.name):
            return tuple(int(part) for part in digits.groups(default="0"))
    return None
