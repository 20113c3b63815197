"""Run a JupyterLab for this lab, find those that run, and end those whose launcher was killed."""

import contextlib
import json
import os
import secrets
import subprocess
import sys
import threading
import time
import urllib.request
import webbrowser
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import psutil

from labkit.base import processes
from labkit.base.log import ignoring, logger
from labkit.base.paths import state_directory
from labkit.base.progress import say
from labkit.errors import SetupError
from labkit.setup import bootstrap, jupyter_settings, lesson_copies
from labkit.setup.jupyter_settings import FIRST_PAGE, FIRST_PORT
from labkit.setup.kernel_leftovers import KernelLeftovers

HOME = bootstrap.STATE / "jupyter"
RUNTIME = HOME / "runtime"
# A server with this option and the lab's runtime directory was started by this lab.
ROOT_OPTION = "--ServerApp.root_dir="
LAUNCHER = "LABKIT_LAUNCHER"  # the environment variable of a server that identifies its launcher
END_TIMEOUT = 15  # seconds until a server must have ended with its kernels
LOGS_KEPT = 5
PORTS_TRIED = 100  # above the first one, by JupyterLab
READY_TIMEOUT = 90  # seconds until JupyterLab must answer
START_ATTEMPTS = 3
NO_PORT = "no available port could be found"  # in its log if another program took the port meanwhile
REQUEST_TIMEOUT = 5  # seconds for one answer from JupyterLab
EXIT_POLL_INTERVAL = 0.2  # seconds
HAS_SIGTERM = sys.platform != "win32"  # there, terminate() kills a process before it can clean up


@dataclass(frozen=True)
class JupyterServer:
    """A JupyterLab that this lab has started."""

    process: psutil.Process
    launcher: psutil.Process | None  # None: it was killed

    @property
    def ports(self) -> set[int]:
        """The ports that it listens on."""
        with ignoring(*processes.INSPECTION_ERRORS):
            entries = self.process.net_connections(kind="inet")
            return {entry.laddr.port for entry in entries if entry.status == psutil.CONN_LISTEN}
        return set()


def launcher() -> str:
    """Return the value of ``LAUNCHER`` for a server that this process starts."""
    return json.dumps(processes.identity(os.getpid()))


def running() -> Iterator[JupyterServer]:
    """Yield the lab's servers that run now."""
    for process in psutil.process_iter():
        with ignoring(*processes.INSPECTION_ERRORS, ValueError):
            has_option = any(word.startswith(ROOT_OPTION) for word in process.cmdline())
            if has_option and process.status() != psutil.STATUS_ZOMBIE:
                given = process.environ()
                if given.get("JUPYTER_RUNTIME_DIR") == str(RUNTIME):
                    yield JupyterServer(process, processes.alive(json.loads(given.get(LAUNCHER, "{}"))))


def end_orphans() -> None:
    """End the servers whose launcher was killed before it could end them, with their kernels."""
    for server in running():
        if server.launcher is None:
            say(
                f"Stopping a JupyterLab left over from an earlier run of the lab (process {server.process.pid})…"
            )
            with ignoring(psutil.NoSuchProcess):
                server.process.terminate()
                try:
                    server.process.wait(END_TIMEOUT)
                except psutil.TimeoutExpired:
                    processes.kill(server.process)


def log() -> Path:
    """Return the path of the log of the server that this process has started."""
    return HOME / f"server-{os.getpid()}.log"


def new_log() -> Path:
    """Return ``log()`` for a server that is about to start, and delete old logs."""
    logs = sorted(HOME.glob("server-*.log"), key=lambda path: path.stat().st_mtime)
    for old in logs[: 1 - LOGS_KEPT]:
        with ignoring(OSError):  # Windows: it is being written
            old.unlink()
    return log()


class JupyterLauncher:
    """Starts a JupyterLab, and starts it again after ``start()``; ``process`` is the latest one."""

    def __init__(self, command: Sequence[str], environment: Mapping[str, str]) -> None:
        self.leftovers = KernelLeftovers()
        self._command, self._environment = command, {**environment, **self.leftovers.variables}
        self.starts, self.token = 0, ""
        self.start()

    def start(self) -> None:
        """Start the process."""
        # In a session of its own it does not get Ctrl-C from the terminal: the lab ends everything in order.
        # Windows has no sessions, so there ``fast_jupyter`` makes it ignore Ctrl-C.
        self.starts += 1
        self.token = secrets.token_hex(24)
        with new_log().open("wb") as log:
            self.process = subprocess.Popen(
                self._command,
                env={**self._environment, "JUPYTER_TOKEN": self.token},
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                start_new_session=True,
            )

    def wait(self) -> None:
        """Wait until the server exits. Unlike ``Popen.wait`` on Windows, this can be interrupted by Ctrl-C."""
        while self.process.poll() is None:
            time.sleep(EXIT_POLL_INTERVAL)

    def _request_stop(self) -> None:
        """Ask the server to shut down its kernels and exit, without waiting for that."""
        if self.process.poll() is not None:
            return
        if HAS_SIGTERM:
            self.process.terminate()
            return
        try:
            _call(_server_info(self.token)["url"], "api/shutdown", self.token, method="POST")
        except (
            ConnectionResetError,
            TimeoutError,
        ):  # it has the request, and replies only after its kernels exit
            logger.debug("JupyterLab did not reply to the shutdown request", exc_info=True)
        except OSError, ValueError:  # it is still starting, so it has no kernels
            logger.debug("Could not ask JupyterLab to shut down", exc_info=True)
            self._kill()

    def stop(self) -> None:
        """Stop the server, its kernels and whatever they started. They're killed after ``END_TIMEOUT`` seconds."""
        self._request_stop()
        try:
            self.process.wait(END_TIMEOUT)
        except subprocess.TimeoutExpired:
            self._kill()
            self.process.wait()
        self.leftovers.stop()

    def _kill(self) -> None:
        with ignoring(psutil.NoSuchProcess):
            processes.kill(psutil.Process(self.process.pid))


@contextlib.contextmanager
def jupyterlab(
    port: int | None,
    page: str = FIRST_PAGE,
    options: Sequence[str] = (),
    root: Path | None = None,
    *,
    voting_url: str = "",
) -> Iterator[JupyterLauncher]:
    """Run JupyterLab on loopback during this block, apart from the user's own Jupyter; then end it with its kernels."""
    state_directory()  # other users cannot read it
    HOME.mkdir(parents=True, exist_ok=True)
    # Without the user's own configuration of Jupyter: passwords, kernels, open workspaces.
    environment = {
        **os.environ,
        "JUPYTER_CONFIG_DIR": str(HOME / "config"),
        "JUPYTER_DATA_DIR": str(HOME / "data"),
        "JUPYTER_RUNTIME_DIR": str(RUNTIME),
        LAUNCHER: launcher(),
        "JUPYTERLAB_SETTINGS_DIR": str(HOME / "settings"),
        "JUPYTERLAB_WORKSPACES_DIR": str(HOME / "workspaces"),
        "JUPYTER_PREFER_ENV_PATH": "1",
        **jupyter_settings.VARIABLES,
        jupyter_settings.VOTING_URL: voting_url,
        "PATH": os.pathsep.join([str(Path(sys.executable).parent), os.environ.get("PATH", os.defpath)]),
    }
    command = [
        *(sys.executable, "-m", "labkit.setup.fast_jupyter", "jupyterlab"),
        f"--LabApp.default_url=/{page}",
        *("--ip=127.0.0.1", f"--port={port or FIRST_PORT}"),
        f"--ServerApp.port_retries={0 if port else PORTS_TRIED}",
        f"{ROOT_OPTION}{root or lesson_copies.MINE.parent}",
        "--KernelManager.transport_encryption=auto",  # otherwise every local user could read what notebooks print
        "--KernelManager.shutdown_wait_time=30",  # seconds; lesson 09 stops its cluster when its kernel exits
        *options,
        "--no-browser",  # it would open the lesson before the broker is ready
        *(["--allow-root"] if sys.platform != "win32" and os.geteuid() == 0 else []),
    ]
    server = JupyterLauncher(command, environment)
    try:
        yield server
    finally:
        server.stop()


def open_in_browser(jupyter: JupyterLauncher) -> None:
    """Open the server's first page by way of its private redirect file, because others can read a command line."""
    file = RUNTIME / f"jpserver-{_server_info(jupyter.token)['pid']}-open.html"
    # A browser that runs in the terminal doesn't return until it's closed.
    threading.Thread(target=webbrowser.open_new_tab, args=(file.as_uri(),), daemon=True).start()


def _server_info(token: str) -> dict[str, Any]:
    """Return what the server with this token has written into a file. Raises ValueError if it has not yet.

    The file's name has the server's process ID, which on Windows is that of a child of the process that was started.
    """
    texts = (file.read_text(encoding="utf-8", errors="replace") for file in RUNTIME.glob("jpserver-*.json"))
    return json.loads(next((text for text in texts if token in text), ""))


def _call(url: str, path: str, token: str, method: str = "GET") -> None:
    """Send a request to the server at ``url``. Raises OSError unless it succeeds."""
    no_proxy = urllib.request.build_opener(urllib.request.ProxyHandler({}))  # for a loopback address
    request = urllib.request.Request(f"{url}{path}?token={token}", method=method)
    no_proxy.open(request, timeout=REQUEST_TIMEOUT).close()


def wait_until_ready(jupyter: JupyterLauncher, page: str = FIRST_PAGE) -> str:
    """Return the URL of the page, with its token, as soon as JupyterLab answers.

    Two servers that start at the same time can choose the same port. One of them ends then, and is started again.
    """
    deadline = time.monotonic() + READY_TIMEOUT
    while time.monotonic() < deadline:
        if jupyter.process.poll() is not None:
            if jupyter.starts == START_ATTEMPTS or NO_PORT not in log().read_text(
                encoding="utf-8", errors="replace"
            ):
                break
            jupyter.start()
        try:
            url = _server_info(jupyter.token)["url"]
            # Another program at that port would not accept the token.
            _call(url, "api/status", jupyter.token)
            return f"{url}{page}?token={jupyter.token}"
        except OSError, ValueError:
            time.sleep(0.1)
    lines = [
        line for line in log().read_text(encoding="utf-8", errors="replace").splitlines() if line.strip()
    ]
    raise SetupError(
        f"JupyterLab did not start: {lines[-1] if lines else 'its log is empty'}",
        do=f"For details, see its log: {log()}",
    )
