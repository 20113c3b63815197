"""A machine on which tests put empty files where installations of RabbitMQ and Erlang would be."""

import sys

from labkit.base import paths
from labkit.setup import conda_forge, downloads, find_erlang, find_programs, provide_rabbitmq

SETTINGS = (
    "LABKIT_AMQP_URL",
    "LABKIT_BROKER",
    "LABKIT_NODES",
    "LABKIT_RABBITMQ_HOME",
    "LABKIT_RABBITMQ_VERSION",
    provide_rabbitmq.CONDA_FORGE_FAILED,
    "ERLANG_HOME",
    "ProgramFiles",
    "ProgramW6432",
    "ChocolateyInstall",
)


def forget_real_programs(folder, monkeypatch):
    """Make the lab find no RabbitMQ except in this folder, which also gets its state."""
    for name in SETTINGS:
        monkeypatch.setenv(name, "")  # so that it is restored even if the code under test sets it
        monkeypatch.delenv(name)
    monkeypatch.setenv("LABKIT_HOME", str(folder))
    monkeypatch.setattr(downloads, "usual_state_path", paths.state_path)
    monkeypatch.setattr(find_erlang, "PLACES", ())
    packages = folder.relative_to(folder.anchor).as_posix()
    monkeypatch.setattr(find_programs, "PLACES", (f"/{packages}/{find_programs.DEBIAN_PLACE}",))


def empty_machine(folder, monkeypatch):
    """Return the root folder of a machine that has nothing but an Erlang on its PATH."""
    forget_real_programs(folder, monkeypatch)
    monkeypatch.setenv("PATH", str(add_erlang(folder)))
    monkeypatch.chdir(folder)  # on Windows, this selects the drive
    return folder


def add_erlang(root):
    """Create a folder that looks like an Erlang installation, and return the folder of its ``erl``."""
    for name in ("bin/erl", "erts-15.2/bin/epmd", "erts-15.2/bin/erl_call"):
        program = root / (f"{name}.exe" if sys.platform == "win32" else name)
        program.parent.mkdir(parents=True, exist_ok=True)
        program.touch(0o755)
    return root / "bin"


def installed(place, version):
    """Create a folder that looks like a package of this RabbitMQ, and return its ``sbin``."""
    return _add_rabbitmq(place / f"rabbitmq_server-{version}" / "sbin", version)


def downloaded(version, folder=None):
    """Create a folder that looks like this RabbitMQ from conda-forge, and return it."""
    root = paths.state_directory() / (folder or f"rabbitmq-{version.rpartition('.')[0]}")
    _add_rabbitmq(root / conda_forge.RABBITMQ_SCRIPTS, version)
    add_erlang((root / conda_forge.ERLANG_PROGRAMS).parent)
    return root


def node_with_data(folder, files):
    """Return the directory of a node that has run before, with these files in it."""
    node = folder / ".labkit" / "node"
    for name, text in {"db/lab@localhost/cluster_nodes.config": "", **files}.items():
        (node / name).parent.mkdir(parents=True, exist_ok=True)
        (node / name).write_text(text)
    return node


def _add_rabbitmq(sbin, version):
    sbin.mkdir(parents=True)
    (sbin / f"rabbitmq-server{find_programs.SUFFIX}").touch()
    (sbin.parent / "plugins" / f"rabbit-{version}").mkdir(parents=True)
    return sbin
