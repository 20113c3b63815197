"""Download programs from conda-forge, without root and without conda. Standard library only."""

import os
import shutil
import subprocess
import sys
from collections.abc import Callable, Sequence
from pathlib import Path

from labkit.base import file_lock
from labkit.base.location import base_python
from labkit.base.paths import ROOT, require_trusted_owner, state_directory
from labkit.base.run_command import run
from labkit.errors import SetupError
from labkit.setup import python_packages
from labkit.setup.download_advice import download_advice
from labkit.setup.downloads import downloaded
from labkit.setup.node_version import Version, as_text

REQUIREMENTS = "labkit/setup/requirements.txt"
# A new node gets the newest of these tested series that the user's mirror offers.
DEFAULT_SERIES = ((4, 2), (4, 3))
# The name changes with the list, so that new nodes get a series that is added to it.
DEFAULT_FOLDER = f"rabbitmq-{'-or-'.join(map(as_text, DEFAULT_SERIES))}"
# The package depends on these for scripts that the lab never runs. They are a third of the files.
NOT_NEEDED = ("perl", "socat", "libasprintf", "libgettextpo", "libiconv", "libxcrypt")
RABBITMQ_SCRIPTS = "lib/rabbitmq/sbin"
ERLANG_PROGRAMS = "lib/erlang/bin"
ERLANG_TIMEOUT = 120  # seconds for Erlang to start and exit
# How the lines that conda_installer prints begin
PROGRESS = "progress: "
FAILURE = "failure: "


def has_rabbitmq() -> bool:
    """Return True if conda-forge builds RabbitMQ for this operating system."""
    return sys.platform in ("linux", "darwin")


def downloaded_rabbitmqs() -> list[Path]:
    """Return the folder of each RabbitMQ that the lab has downloaded from conda-forge."""
    return list(downloaded("rabbitmq-[0-9]*"))


def has_downloaded_default() -> bool:
    """Return True if the lab has downloaded the newest of the ``DEFAULT_SERIES`` that the mirror offered."""
    return any(downloaded(DEFAULT_FOLDER))


def download_rabbitmq(series: Version | None = None) -> None:
    """Download the newest RabbitMQ of this series, or of the ``DEFAULT_SERIES``, and its Erlang.

    Raises SetupError with the reason.
    """
    candidates = [series] if series else DEFAULT_SERIES
    specs = ["rabbitmq-server " + "|".join(f"{as_text(candidate)}.*" for candidate in candidates)]
    if min(candidates) >= (4, 2):
        specs.append("erlang 27.*")
    folder = f"rabbitmq-{as_text(series)}" if series else DEFAULT_FOLDER
    title = f"RabbitMQ {as_text(series)}" if series else "RabbitMQ"
    install(specs, state_directory() / folder, title, without=NOT_NEEDED, check=_require_working_erlang)


def install(
    specs: Sequence[str],
    target: Path,
    title: str,
    *,
    without: Sequence[str] = (),
    check: Callable[[Path], None] | None = None,
) -> None:
    """Install conda packages in the folder ``target``, unless it exists. It appears only once it is complete.

    ``title`` names the packages in messages. The dependencies in ``without`` are left out. ``check`` gets the
    complete folder, and can reject it by raising SetupError. Raises SetupError with the reason.
    """
    require_trusted_owner(target)
    work = state_directory() / "conda-forge"
    with file_lock.locked(work.with_suffix(".lock"), "downloading from conda-forge"):
        if target.exists():
            return
        attempt = work / "attempt"
        shutil.rmtree(attempt, ignore_errors=True)  # from a start that was killed
        options = [f"--without={name}" for name in without]
        try:
            # The package cache outlives a failed attempt, so the next one downloads only what is missing.
            programs = _download([*specs, *options, f"--package-cache={work / 'packages'}"], attempt, title)
            if check:
                check(programs)
            target.parent.mkdir(parents=True, exist_ok=True)
            programs.rename(target)
        except OSError as error:
            reason = f"{type(error).__name__}: {error}"
            raise SetupError(
                f"{title} could not be installed ({reason}).", do=download_advice(reason)
            ) from error
        finally:
            shutil.rmtree(attempt, ignore_errors=True)
        shutil.rmtree(work, ignore_errors=True)


def _download(arguments: Sequence[str], attempt: Path, title: str) -> Path:
    """Run the installer with these arguments, and return the folder in ``attempt`` that it has filled."""
    python = base_python()  # .venv may be in the middle of being rebuilt
    libraries = attempt / "python"
    programs = attempt / "programs"
    uv = python_packages.prepare_uv()
    options = [f"--python={python}", f"--target={libraries}", f"--requirement={ROOT / REQUIREMENTS}"]
    uv.install(options, "Downloading py-rattler (a client for conda-forge)")
    command = [python, "-m", "labkit.setup.conda_installer", *arguments]
    command += [f"--target={programs}", f"--index-cache={attempt / 'index'}"]
    variables = uv.network_variables | {"PYTHONPATH": str(libraries), "PYTHONUTF8": "1"}
    status, output = run(command, f"Downloading {title}", cwd=ROOT, step=_progress, variables=variables)
    if status:
        reasons = [line.removeprefix(FAILURE) for line in output.splitlines() if line.startswith(FAILURE)]
        reason = reasons[-1].rstrip(".") if reasons else f"the installer exited with status {status}"
        raise SetupError(
            f"{title} could not be downloaded from conda-forge: {reason}.",
            do=download_advice(reason),
        )
    shutil.rmtree(programs / "conda-meta")  # it records URLs, which can contain a mirror's password
    return programs


def _progress(line: str) -> str | None:
    return line.removeprefix(PROGRESS).strip() if line.startswith(PROGRESS) else None


def _require_working_erlang(programs: Path) -> None:
    """Raise SetupError if this Erlang can't run here, as on a Linux without glibc or on a drive mounted noexec."""
    erl = programs / ERLANG_PROGRAMS / "erl"
    command = [str(erl), "-noshell", "-boot", "no_dot_erlang", "-eval", "crypto:info_lib(), halt()."]
    try:
        subprocess.run(
            command,
            cwd=programs,
            env={
                "PATH": os.environ.get("PATH", os.defpath),
                "HOME": str(programs),
                "ERL_CRASH_DUMP_SECONDS": "0",
            },
            stdin=subprocess.DEVNULL,
            capture_output=True,
            check=True,
            timeout=ERLANG_TIMEOUT,
        )
    except (OSError, subprocess.SubprocessError) as error:
        reason = f"{type(error).__name__}: {error}"
        if isinstance(error, subprocess.CalledProcessError):
            output = (error.stderr or error.stdout).decode(errors="replace").strip()
            reason = output.partition("\n")[0] or f"it exited with status {error.returncode}"
        advice = "Fix that problem and try again."
        if isinstance(error, PermissionError):
            advice = "If the lab's drive doesn't allow running programs, set LABKIT_HOME to a folder on another drive."
        raise SetupError(
            f"The Erlang build from conda-forge doesn't run on this system ({reason}).", do=advice
        ) from error
