"""Run JupyterHub for a class: one address, and behind it a JupyterLab for each member, with the class's broker.

All servers run as the user who started the class, so only a ``sandbox`` keeps members out of each other's files.
https://jupyterhub.readthedocs.io
"""

import contextlib
import functools
import itertools
import json
import os
import secrets
import shutil
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import psutil
import urllib3
from filelock import FileLock, Timeout

from labkit.base import processes
from labkit.base.ca_file import authority
from labkit.base.log import SWITCH, ignoring
from labkit.base.ports import LOOPBACK, port_free
from labkit.brokers import Broker
from labkit.brokers.ports import free_port
from labkit.brokers.private_broker import ERLANG_PROCESSES
from labkit.errors import SetupError
from labkit.lesson import votes
from labkit.setup.course_folder import COURSE_VARIABLE
from labkit.teaching.classroom.own_certificate import OwnCertificate
from labkit.teaching.classroom.roster import CLASS, Member, Roster
from labkit.teaching.classroom.sandbox import Sandbox
from labkit.teaching.classroom.tls_proxy import TlsProxy

SETTINGS = "LABKIT_CLASS"  # an environment variable: what hub_config.py has to know, as JSON
PYTHON = [sys.executable, "-m", "labkit.setup.fast_jupyter"]
READY_TIMEOUT = 90.0  # seconds until the hub must answer
SERVER_TIMEOUT = 300.0  # seconds until a member's server must be ready, while all others start, too
PARALLEL_STARTS = 4  # of servers; more of them only slow each other down
END_TIMEOUT = 60.0  # seconds in which the hub must end all servers
SERVER_END_TIMEOUT = 50  # seconds in which a server must stop its kernels and private nodes
SERVER_LOGS = "logs"  # in the class's folder: a file for each member
REQUEST_TIMEOUT = 30.0  # seconds
POLL_INTERVAL = 0.2  # seconds between two requests for a server that is starting
MAX_STARTS = 2  # of a server: on a busy machine the first start can exceed a timeout of JupyterHub's


def environment(member: Member, roster: Roster, broker: Broker, *, alone: str = "") -> dict[str, str]:
    """Return the environment of a member's server, with the addresses of broker and class, and the member's folder."""
    url, folder = roster.url(member, broker), str(roster.folder(member))
    prometheus = broker.prometheus_url or ""
    return {
        "LABKIT_BROKER": "remote",
        "LABKIT_AMQP_URL": url,
        "LABKIT_MANAGEMENT_URL": broker.management_url or "",
        "LABKIT_PROMETHEUS_URL": prometheus,
        "LABKIT_VHOST": ",".join(roster.lab_vhosts(member, broker)),
        "LABKIT_ALONE": alone,
        "LABKIT_NAME": member.name,  # on the pages of ``labkit report``
        "LABKIT_HOME": folder,
        "LABKIT_MINE": folder,
        COURSE_VARIABLE: os.environ.get(COURSE_VARIABLE, ""),
        SWITCH: os.environ.get(SWITCH, ""),
        "AMQP_URL": url,
        **({"MANAGEMENT_URL": broker.management_url} if broker.management_url else {}),
        **({"LABKIT_CA": file} if (file := authority()) else {}),
        **({"PROMETHEUS_URL": prometheus} if prometheus else {}),
        votes.CLASS: roster.url(member, broker, CLASS),
        votes.SENDER: secrets.token_hex(8),
    }


class Hub:
    """A running hub; members open its ``url`` and type their codes. ``close()`` ends it with all servers."""

    fingerprint = ""  # of the certificate that browsers warn of, if there is one
    broker_ports: tuple[int, ...] = ()  # what ``labkit join`` connects to, with ``lan``

    def __init__(
        self,
        roster: Roster,
        broker: Broker,
        *,
        port: int,
        alone: str = "",
        lan: bool = False,
        sandbox: Sandbox | None = None,
        address: str | None = None,
        certificate: OwnCertificate | None = None,
    ) -> None:
        """Start the hub; ``alone`` names lessons for which each learner gets a private node.

        With ``lan`` the page is open to the network, encrypted; else only to this machine. ``address`` and
        ``certificate`` then replace this machine's IP address and the self-signed certificate. Raises SetupError if the
        hub does not start.
        """
        # A sandbox can't see a node that was left running, and would start a second one on the same files.
        end_leftover_nodes(roster)
        inside, *others = free_ports(3, but=port)
        self.roster, self.url, self.log = roster, f"http://{LOOPBACK}:{port}", roster.home / "hub.log"
        self._proxies: list[TlsProxy] = []
        directions: dict[str, object] = {}
        if lan:
            proxy = functools.partial(TlsProxy, roster.home, address=address)
            page = proxy(port=port, inner=f"http://{LOOPBACK}:{inside}", certificate=certificate)
            # These keep the class's own CA, which ``labkit join`` gets from the page. So a laptop can connect to the
            # broker whoever has signed the teacher's certificate, and after it has been renewed.
            amqp = proxy(port=free_port("amqp"), inner=broker.amqp_url)
            management = proxy(port=free_port("management"), inner=broker.management_url or "")
            self._proxies = [page, amqp, management]
            self.url = page.url
            self.broker_ports = (amqp.port, management.port)
            if certificate is None or certificate.is_self_signed:
                self.fingerprint = page.fingerprint
            directions = {
                "amqp": amqp.port,
                "management": management.port,
                "authority": amqp.authority.read_text(encoding="utf-8"),
                "alone": alone,
                "votes": roster.account(CLASS, broker),
            }
        # Not in TMPDIR, whose path is long on macOS: the sockets of the kernels would have too many characters.
        self._runtime = Path(tempfile.mkdtemp(prefix="lab-", dir="/tmp"))
        token = secrets.token_hex(24)
        self._api = HubApi(f"http://{LOOPBACK}:{others[0]}/hub/api", token)
        settings = {
            "home": str(roster.home),
            "address": self.url,
            "fingerprint": self.fingerprint,
            "runtime": str(self._runtime),
            "token": token,
            "alone": alone,
            "bubblewrap": str(sandbox.program) if sandbox else "",
            "hidden": [str(certificate.key)] if certificate else [],
            "ports": [inside if lan else port, *others],
            "directions": directions,
        }
        variables = {
            SETTINGS: json.dumps(settings),
            # JupyterHub runs `alembic` from here to upgrade the database of an existing class.
            "PATH": os.pathsep.join([str(Path(sys.executable).parent), *os.get_exec_path()]),
            # Of a broker by URL; its start has found them if they are unusual.
            "LABKIT_MANAGEMENT_URL": ",".join(broker.management_urls),
            "LABKIT_PROMETHEUS_URL": ",".join(broker.prometheus_urls),
        }
        with self.log.open("w", encoding="utf-8") as log:
            self._process = subprocess.Popen(
                [*PYTHON, "jupyterhub", "-f", str(Path(__file__).with_name("hub_config.py"))],
                env=os.environ | variables,
                cwd=roster.home,
                stdin=subprocess.PIPE,  # closes when this process ends, also if it is killed; then the hub ends, too
                stdout=log,
                stderr=log,
                start_new_session=True,  # so that only this process gets Ctrl-C, and ends the others in order
            )
        try:
            deadline = time.monotonic() + READY_TIMEOUT
            while not self._api.is_running():
                if time.monotonic() > deadline or self._process.poll() is not None:
                    raise SetupError("The class's JupyterHub didn't start.", do=f"See the log in {self.log}.")
                time.sleep(0.1)
        except BaseException:
            self.close()
            raise

    def start_servers(self, members: Iterable[Member]) -> Iterator[tuple[Member, bool]]:
        """Start the members' servers, a few at a time; yield each member, and True if its server is ready.

        JupyterHub starts a server that has failed again when its member logs in.
        """
        ended = threading.Event()

        def start(member: Member) -> tuple[Member, bool]:
            def give_up() -> bool:
                return ended.is_set() or self._process.poll() is not None

            return member, self._api.start_server(member.name, SERVER_TIMEOUT, give_up)

        with ThreadPoolExecutor(PARALLEL_STARTS) as pool:
            try:
                yield from pool.map(start, members)
            finally:  # after Ctrl-C the pool still waits for its threads
                ended.set()

    def wait(self) -> int:
        """Wait until the hub ends by itself, and return its exit status."""
        return self._process.wait()

    def close(self) -> None:
        """End all servers and the hub. The members' files stay."""
        for proxy in self._proxies:
            proxy.close()
        self._process.terminate()
        try:
            self._process.wait(END_TIMEOUT)
        except subprocess.TimeoutExpired:
            processes.kill(psutil.Process(self._process.pid))
            self._process.wait()
        end_leftover_nodes(self.roster)
        shutil.rmtree(self._runtime, ignore_errors=True)


def end_leftover_nodes(roster: Roster) -> None:
    """End the private nodes that have outlived their members' servers, without reading any member's files."""
    folders = [roster.folder(member).parent.resolve() / member.name for member in roster]
    for process in psutil.process_iter():
        with ignoring(*processes.INSPECTION_ERRORS):
            if not process.name().startswith(ERLANG_PROCESSES):
                continue
            database = process.environ().get("RABBITMQ_MNESIA_BASE")
            if database and any(map(Path(database).resolve().is_relative_to, folders)):
                processes.resume(process)
                processes.end(process, END_TIMEOUT)


class HubApi:
    """JupyterHub's REST API at ``url``; ``token`` is that of a service which may start servers.

    https://jupyterhub.readthedocs.io/en/stable/reference/rest-api.html
    """

    def __init__(self, url: str, token: str) -> None:
        self._url = url
        headers = {"Authorization": f"token {token}"}
        self._pool = urllib3.PoolManager(headers=headers, timeout=REQUEST_TIMEOUT, retries=False)

    def is_running(self) -> bool:
        """Return True if the hub answers."""
        with ignoring(urllib3.exceptions.HTTPError):
            return self._request("GET", "").status == 200
        return False

    def start_server(self, user: str, timeout: float, give_up: Callable[[], object] = lambda: False) -> bool:
        """Start the user's JupyterLab; return True when it is ready, False if it failed.

        It has failed after ``timeout`` seconds, after two starts that JupyterHub gave up, or once ``give_up()`` holds.
        """
        deadline, starts = time.monotonic() + timeout, 0
        while time.monotonic() < deadline and not give_up():
            with ignoring(urllib3.exceptions.HTTPError):  # a busy hub answers late
                servers = self._request("GET", f"users/{user}").json().get("servers")
                if servers and servers[""]["ready"]:
                    return True
                if not servers:
                    if starts == MAX_STARTS:
                        return False
                    starts += 1
                    self._request("POST", f"users/{user}")  # 409 if the user exists
                    self._request("POST", f"users/{user}/server")
            time.sleep(POLL_INTERVAL)
        return False

    def _request(self, method: str, path: str) -> urllib3.BaseHTTPResponse:
        return self._pool.request(method, f"{self._url}/{path}")


def lock(home: Path) -> contextlib.AbstractContextManager[object]:
    """Return the lock of the class in ``home``, held until its block ends. Raises SetupError if the class is open."""
    home.mkdir(parents=True, exist_ok=True)
    try:
        return FileLock(home / "class.lock").acquire(timeout=0)
    except Timeout as error:
        raise SetupError(
            "This class is already running.", do="Stop it first by pressing Ctrl-C in its terminal."
        ) from error


def free_ports(count: int, *, but: int) -> list[int]:
    """Return the next ``count`` free ports above ``but``."""
    return list(itertools.islice(filter(port_free, range(but + 1, 65536)), count))
