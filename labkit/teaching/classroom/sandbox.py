"""Run a member's server under bubblewrap, which hides other people's files and processes without needing root.

The network stays shared, because the server has to reach the hub and the broker.
https://github.com/containers/bubblewrap
"""

import os
import shutil
import signal
import subprocess
import sys
import tempfile
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

import psutil

from labkit.base import processes
from labkit.base.log import ignoring
from labkit.base.paths import state_directory
from labkit.errors import SetupError
from labkit.setup import conda_forge
from labkit.setup.downloads import downloaded
from labkit.teaching.classroom import sandbox_files

PACKAGE = "bubblewrap"
ISOLATION = (
    *("--unshare-all", "--share-net", "--die-with-parent"),
    # With --allow-root, learners could otherwise undo the mounts.
    *("--cap-drop", "ALL"),
    *("--proc", "/proc", "--dev", "/dev", "--tmpfs", "/tmp"),
)
TRIAL = "import importlib.util, labkit; assert importlib.util.find_spec('jupyterlab'), 'JupyterLab is not visible'"
TRIAL_TIMEOUT = 60.0  # seconds for a start that takes a tenth of one
INSTALL_ADVICE = "Install your system's bubblewrap package, then start the class again."


@dataclass(frozen=True)
class Sandbox:
    """The sandboxes of the class in the folder ``home``. ``program`` is bubblewrap's ``bwrap``.

    Learners can't read the ``hidden`` files, even in a folder that they can see.
    """

    program: Path
    home: Path
    hidden: tuple[Path, ...] = ()

    def command(self, folder: Path, command: Sequence[str]) -> list[str]:
        """Return a command line that runs ``command`` in ``folder``, the only folder that it can change.

        Start it from a folder that learners can't write to, because bubblewrap itself runs outside the sandbox.
        Raises SetupError if the folder is a symbolic link, which could lead to anyone's files.
        """
        if folder.is_symlink():
            raise SetupError(
                f"{folder} is a symbolic link, so it can't be a learner's folder.",
                do="Replace the link with a real folder.",
            )
        readable = sandbox_files.readable_paths()
        private = [*sandbox_files.private_paths(self.home), *self.hidden]
        mounts = sandbox_files.mount_options(readable, private, folder)
        return [str(self.program), *ISOLATION, *mounts, "--chdir", str(folder), "--", *command]


def find_sandbox(home: Path) -> Sandbox:
    """Return a sandbox in which the lab has just been seen to start, downloading bubblewrap if it's missing.

    Raises SetupError with the reason if this machine can't provide one.
    """
    if sys.platform != "linux":
        raise SetupError("Sandboxes need Linux.", do="To get them, host the class on Linux or in WSL 2.")
    sandbox = Sandbox(_bubblewrap(), home)
    with tempfile.TemporaryDirectory() as folder:
        command = sandbox.command(Path(folder), [sys.executable, "-c", TRIAL])
        try:
            trial = processes.run(
                command, environment=dict(os.environ), directory=home, timeout=TRIAL_TIMEOUT
            )
        except (OSError, subprocess.TimeoutExpired) as error:
            raise SetupError(
                f"bubblewrap doesn't start ({type(error).__name__}).", do=INSTALL_ADVICE
            ) from error
    if trial.returncode:
        reason = trial.stderr.strip().rpartition("\n")[2].rstrip(".") or f"exit status {trial.returncode}"
        raise SetupError(
            f"bubblewrap doesn't work on this machine ({reason}).",
            do="Ask an administrator to let bubblewrap create user namespaces. See docs/teaching/classroom.md.",
        )
    return sandbox


def _bubblewrap() -> Path:
    if installed := shutil.which("bwrap"):
        return Path(installed).absolute()
    folder = next(downloaded(PACKAGE), state_directory() / PACKAGE)
    try:
        conda_forge.install([PACKAGE], folder, PACKAGE)
    except SetupError as error:
        raise SetupError(error.what, do=INSTALL_ADVICE) from error
    return folder / "bin" / "bwrap"


def interrupt(bubblewrap_pid: int) -> None:
    """Send SIGINT to the command in a sandbox. bubblewrap passes no signals on, and kills everything if it gets one."""
    if sys.platform != "linux":
        return
    with ignoring(psutil.Error):
        for process in psutil.Process(bubblewrap_pid).children(recursive=True):
            # Kernels, terminals and brokers have process groups of their own.
            with ignoring(psutil.Error, ProcessLookupError):
                if os.getpgid(process.pid) == bubblewrap_pid:
                    process.send_signal(signal.SIGINT)
