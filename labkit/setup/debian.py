"""Unpack RabbitMQ, Erlang and tools from Debian's packages into the lab's state folder. Standard library only.

This needs no root, leaves the system as it is, and takes a third of the time of ``apt-get install``: the packages'
set-up scripts prepare a broker for the whole machine, which the lab does not use. apt checks signatures and hashes.
"""

import contextlib
import os
import re
import shutil
import subprocess
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

from labkit.base.log import ignoring
from labkit.base.paths import require_trusted_owner, state_directory
from labkit.base.run_command import ENGLISH, run
from labkit.errors import SetupError
from labkit.setup.download_advice import download_advice
from labkit.setup.downloads import downloaded

PROGRAMS = ("apt-get", "apt-cache", "dpkg", "xargs")
LONGEST_DOWNLOAD = 3600  # seconds
RABBITMQ, PIP = "rabbitmq-server", "python3-pip-whl"
NEEDED = re.compile(
    r"(erlang-|rabbitmq-server$)"
)  # the other dependencies are for a broker of the whole machine
LIBRARY = re.compile(
    r"lib(tinfo|stdc\+\+|ssl|sctp|systemd|ncurses)[\w.+]*$|zlib1g$"
)  # Erlang's, on a bare system
# Debian's `erl` has /usr/lib/erlang written into it.
ERL = """#!/bin/sh
here=$(cd "$(dirname "$0")" && pwd)
case $here in */usr/bin) ROOTDIR=${{here%/bin}}/lib/erlang ;; *) ROOTDIR=${{here%/bin}} ;; esac
BINDIR=$ROOTDIR/{erts}/bin EMU=beam PROGNAME=erl
LD_LIBRARY_PATH=$ROOTDIR/libraries${{LD_LIBRARY_PATH:+:$LD_LIBRARY_PATH}}
export ROOTDIR BINDIR EMU PROGNAME LD_LIBRARY_PATH
exec "$BINDIR/erlexec" "$@"
"""


def can_unpack() -> bool:
    """Return True if this system has the programs to download and unpack Debian's packages."""
    return all(map(shutil.which, PROGRAMS))


def unpacked_rabbitmq() -> Path | None:
    """Return the folder of the unpacked RabbitMQ; None if there is none."""
    return next(downloaded("rabbitmq"), None)


def unpack_rabbitmq() -> None:
    """Download RabbitMQ and Erlang, and unpack them. Raises SetupError with apt's reason."""
    if unpacked_rabbitmq() is None:
        folder = state_directory() / "rabbitmq"
        require_trusted_owner(folder)
        with _apt_options() as (work, options):
            _unpack(_packages_of_rabbitmq(options), "RabbitMQ", work, options)
            _make_relocatable(work / "root")
            _put(work / "root", folder)


def pip_wheels() -> Path:
    """Return the folder with pip's wheel, after downloading it if needed. Raises SetupError with apt's reason."""
    return unpack_package([PIP], state_directory() / "pip") / "usr/share/python-wheels"


def unpack_package(names: list[str], folder: Path) -> Path:
    """Unpack a package without its dependencies into ``folder``, unless that exists, and return the folder.

    ``names`` are the package's names in different releases, and the first one that apt knows is used. Raises SetupError
    with apt's reason.
    """
    require_trusted_owner(folder)
    if not folder.is_dir():
        with _apt_options() as (work, options):
            known = (name for name in names[:-1] if _output_of(["apt-cache", *options, "madison", name]))
            _unpack([next(known, names[-1])], folder.name, work, options)
            _put(work / "root", folder)
    return folder


@contextlib.contextmanager
def _apt_options() -> Iterator[tuple[Path, list[str]]]:
    """Yield an empty folder, and options with which apt keeps its lists of packages there and needs no root."""
    for left in state_directory().glob("packages-*"):  # by a start that was killed
        if time.time() - left.stat().st_mtime > LONGEST_DOWNLOAD:
            shutil.rmtree(left, ignore_errors=True)
    with tempfile.TemporaryDirectory(prefix="packages-", dir=state_directory()) as folder:
        work = Path(folder)
        for part in ("lists/partial", "cache/archives/partial", "root"):
            (work / part).mkdir(parents=True)
        options = [
            f"-oDir::State::Lists={work / 'lists'}",
            f"-oDir::Cache={work / 'cache'}",
            *("-oDir::Cache::pkgcache=pkgcache.bin", "-oDir::Cache::srcpkgcache=srcpkgcache.bin"),
            *("-oAcquire::Languages=none", "-oDebug::NoLocking=1"),
            "-oAPT::Sandbox::User=root",  # apt's own user may not write here
        ]
        # Its status is that of the worst source. What is really missing is noticed by those who need it.
        run(
            ["apt-get", *options, "update", "-q"],
            "Downloading Debian's package list",
            step=describe_step,
        )
        yield work, options


def _unpack(names: list[str], what: str, work: Path, options: list[str]) -> None:
    _run_apt(["apt-get", *options, "download", "-q", *names], f"Downloading {what}", work)
    _run_apt(
        ["sh", "-c", 'printf "%s\\0" *.deb | xargs -0 -P4 -I{} dpkg -x {} root'], f"Unpacking {what}", work
    )


def _put(folder: Path, target: Path) -> None:
    """Move the complete folder to its place, unless another start has done it meanwhile."""
    with ignoring(OSError):
        folder.rename(target)


def _packages_of_rabbitmq(options: list[str]) -> list[str]:
    """Return the packages that a private node needs: RabbitMQ, Erlang, and the libraries that this system lacks."""
    kinds = ("recommends", "suggests", "conflicts", "breaks", "replaces", "enhances")
    without = [f"--no-{kind}" for kind in kinds]
    listed = _output_of(["apt-cache", *options, "depends", "--recurse", *without, RABBITMQ])
    known = re.findall(r"^(\w\S+)$", listed, re.MULTILINE)
    here = _output_of(["dpkg-query", "--show", "--showformat=${db:Status-Status} ${Package}\n"])
    absent = set(known) - set(re.findall(r"^installed (\S+)$", here, re.MULTILINE))
    names = [name for name in known if NEEDED.match(name) or (name in absent and LIBRARY.match(name))]
    if RABBITMQ not in names:
        raise _failed(f"apt can't find the package {RABBITMQ}")
    return names


def _output_of(command: list[str]) -> str:
    return subprocess.run(command, capture_output=True, text=True, env=os.environ | ENGLISH).stdout


def _make_relocatable(root: Path) -> None:
    """Change the unpacked Erlang so that it runs from any folder."""
    erlang = root / "usr/lib/erlang"
    erts = next(erlang.glob("erts-*"), None)
    if erts is None:
        raise _failed("they don't include Erlang")
    (erlang / "libraries").mkdir()
    for library in [*root.glob("usr/lib/*-linux-*/*.so*"), *root.glob("lib/*-linux-*/*.so*")]:
        library.rename(erlang / "libraries" / library.name)
    for erl in (root / "usr/bin/erl", erlang / "bin/erl"):
        erl.unlink(missing_ok=True)
        erl.write_text(ERL.format(erts=erts.name), encoding="ascii")
        erl.chmod(0o755)


def _run_apt(command: list[str], doing: str, work: Path) -> None:
    code, output = run(command, doing, cwd=work, step=describe_step)
    if code:
        errors = [line.strip() for line in output.splitlines() if line.startswith(("E:", "dpkg"))]
        raise _failed(errors[-1] if errors else f"{command[0]} exited with status {code}", output)


def describe_step(line: str) -> str | None:
    """Return in a few words what apt-get does according to this line of its output; None for other lines."""
    words = line.split()
    if line.startswith("Get:") and len(words) > 4:
        return f"downloading {words[4]}"  # Get:7 http://… bookworm/main amd64 erlang-base amd64 1:25.2 [8 kB]
    if line.startswith(("Unpacking ", "Setting up ")):
        return f"{line[0].lower()}{line[1:].partition(' (')[0]}"
    return None


def _failed(why: str, output: str = "") -> SetupError:
    return SetupError(
        f"The system packages could not be downloaded: {why}.",
        do=f"{download_advice(output)} For more details, run `apt-get update`.",
    )
