"""Remember which RabbitMQ wrote a private node's data, because most other versions can't read it.

RabbitMQ can't downgrade, and it upgrades only one step at a time: https://www.rabbitmq.com/docs/upgrade
Standard library only.
"""

import re
from pathlib import Path

from labkit.base.log import ignoring
from labkit.base.shared_files import write_if_changed

Version = tuple[int, ...]
RECORD = "db/rabbitmq-version"  # beside the data, so that both are moved or deleted together
# What a node prints and logs when it starts. Nodes of earlier releases have no record.
BANNER = re.compile(r"(?:##|Starting) +RabbitMQ (\d+\.\d+\.\d+)")


def has_data(directory: Path) -> bool:
    """Return True if a node has already run in this directory."""
    return any(directory.glob("db/*@localhost*/*"))  # on Windows, the name ends in -mnesia


def data_version(directory: Path) -> Version | None:
    """Return the version of the RabbitMQ that last ran in this directory; None without data, or if it is unknown."""
    if not has_data(directory):
        return None
    with ignoring(OSError, ValueError):
        return parse((directory / RECORD).read_text(encoding="ascii"))
    for log in (*directory.glob("log/*printed.log"), *directory.glob("log/*rabbit.log")):
        with ignoring(OSError), log.open(encoding="utf-8", errors="replace") as lines:
            if versions := [match[1] for match in map(BANNER.search, lines) if match]:
                return parse(versions[-1])
    return None


def record_version(directory: Path, version: Version) -> None:
    """Record that this version has started in the directory."""
    write_if_changed(directory / RECORD, as_text(version).encode("ascii"))


def can_read(program: Version, data: Version) -> bool:
    """Return True if the RabbitMQ ``program`` is of the same series as the ``data``, or of the next one."""
    major, minor = data[:2]
    next_series = (4, 0) if (major, minor) == (3, 13) else (major, minor + 1)
    return program[:2] in ((major, minor), next_series)


def parse(text: str) -> Version:
    """Return a version such as "4.2" or "4.2.5" as numbers. Raises ValueError for any other text."""
    if not re.fullmatch(r"\d{1,3}(\.\d{1,3}){1,2}", text.strip(), re.ASCII):
        raise ValueError(f"{text!r} is not a version")
    return tuple(map(int, text.split(".")))


def as_text(version: Version) -> str:
    """Return a version as it is written."""
    return ".".join(map(str, version))
