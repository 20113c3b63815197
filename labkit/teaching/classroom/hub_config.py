"""Configure JupyterHub: how members log in, and the environment of each member's server. JupyterHub runs this file."""

import atexit
import json
import os
import re
import signal
import subprocess
import sys
import threading
from pathlib import Path
from typing import Any
from urllib.parse import unquote

from filelock import FileLock
from jupyterhub.auth import Authenticator
from jupyterhub.handlers import BaseHandler, LoginHandler
from jupyterhub.spawner import SimpleLocalProcessSpawner
from tornado.web import HTTPError

from labkit import brokers
from labkit.base.paths import write_private
from labkit.base.ports import LOOPBACK
from labkit.setup import jupyter_settings
from labkit.teaching.classroom import overview, sandbox, teacher_page
from labkit.teaching.classroom.hub import (
    END_TIMEOUT,
    SERVER_END_TIMEOUT,
    SERVER_LOGS,
    SERVER_TIMEOUT,
    SETTINGS,
    environment,
)
from labkit.teaching.classroom.join_class import CODE, PATH
from labkit.teaching.classroom.results import Results
from labkit.teaching.classroom.roster import TEACHER, Roster

LOGIN_FORM = """
<form action="{{authenticator_login_url}}" method="post"
      style="max-width:min(20em, 90vw); margin:10vh auto; font-size:1.6em">
  <input type="hidden" name="_xsrf" value="{{xsrf}}"><input type="hidden" name="username" value="code">
  <label for="code">Your code</label>
  <input id="code" name="password" autofocus autocomplete="off" autocapitalize="off" spellcheck="false"
         style="width:100%; font:inherit; letter-spacing:.1em">
  {% if login_error %}
  <p role="alert">{{login_error | e}}</p>
  {% endif %}
  <button style="font:inherit; margin-top:.5em">Join the class</button>
</form>"""
SERVER = [sys.executable, "-m", "labkit.teaching.classroom.member_server"]

settings = json.loads(os.environ[SETTINGS])
home = Path(settings["home"])
roster, broker = Roster(home), brokers.find()


class Login(LoginHandler):
    """The login page. On a shared computer, the browser may have come to it from the previous learner's JupyterLab."""

    def get_next_url(self, user: Any = None, default: str | None = None) -> str:
        """Return the page that the browser asked for, or the member's first page if that one is someone else's."""
        url: str = super().get_next_url(user, default)
        named = {member.name for member in roster if re.search(rf"\b{member.name}\b", unquote(url))}
        if user and named - {user.name}:
            return str(self.hub.base_url)
        return url


class Codes(Authenticator):
    """Log a member in by the code alone."""

    custom_html = LOGIN_FORM

    async def authenticate(self, handler: Any, data: dict[str, str]) -> dict[str, object]:
        member = roster.member_with(data["password"])
        if member is None:
            raise HTTPError(403, "That code isn't valid. A code has eight letters and no digits.")
        return {"name": member.name, "admin": member.name == TEACHER}

    def get_handlers(self, app: Any) -> list[tuple[str, type[LoginHandler]]]:
        return [("/login", Login)]


class Server(SimpleLocalProcessSpawner):
    """A member's server, in a sandbox if the class uses them."""

    def make_preexec_fn(self, name: str) -> None:
        """Leave the working directory to ``popen_kwargs``."""

    async def start(self) -> Any:
        """Start the server with a log of its own, because a member can read whatever their server has open."""
        folder = Path(self.home_dir)
        directory = folder
        self.cmd = SERVER
        if settings["bubblewrap"]:
            hidden = tuple(map(Path, settings["hidden"]))
            self.cmd = sandbox.Sandbox(Path(settings["bubblewrap"]), home, hidden).command(folder, SERVER)
            directory = home
        (home / SERVER_LOGS).mkdir(exist_ok=True)
        with (home / SERVER_LOGS / f"{self.user.name}.log").open("wb") as log:
            self.popen_kwargs = {"cwd": directory, "stdin": subprocess.DEVNULL, "stdout": log, "stderr": log}
            return await super().start()

    async def stop(self, now: bool = False) -> None:
        """Give a sandboxed server the time to stop its private nodes, which would be killed with the sandbox."""
        if settings["bubblewrap"] and not now and await self.poll() is None:
            sandbox.interrupt(self.pid)
            await self.wait_for_death(self.interrupt_timeout)
        await super().stop(now)


class Directions(BaseHandler):
    """Answer ``labkit join``: send a laptop with a valid code the address of the class's broker."""

    async def get(self) -> None:
        member = roster.member_with(self.request.headers.get(CODE, ""))
        if member is None or not settings["directions"]:
            raise HTTPError(403)
        own = {"name": roster.account(member.name, broker), "labs": roster.lab_vhosts(member, broker)}
        self.write(settings["directions"] | own | {"code": member.code})


def prepare(spawner: Any) -> None:
    """Prepare the environment of a member's server. The server fills the member's folder itself."""
    member = roster[spawner.user.name]
    folder = roster.folder(member)
    folder.mkdir(parents=True, exist_ok=True)
    spawner.home_dir, spawner.default_url = str(folder), f"/lab/tree/{overview.FILE}"
    spawner.environment = environment(member, roster, broker, alone=settings["alone"]) | {
        **jupyter_settings.VARIABLES,
        "JUPYTERLAB_SETTINGS_DIR": str(folder / ".jupyter" / "settings"),
        # A short path, because that of a socket can have only about a hundred characters.
        "JUPYTER_RUNTIME_DIR": str(Path(settings["runtime"]) / member.name),
    }
    if member.name == TEACHER:
        spawner.environment |= {
            teacher_page.ADDRESS: settings["address"],
            teacher_page.FINGERPRINT: settings["fingerprint"],
        }
        spawner.default_url = f"/{teacher_page.PATH}"
        accounts = {roster.account(learner.name, broker): learner.name for learner in roster}
        write_private(
            folder / teacher_page.STORED_RESULTS, json.dumps(Results(roster, accounts).as_messages())
        )


def end_with_the_class() -> None:
    """Wait until the process that started this one has ended, even if it was killed; then end the hub in order."""
    os.read(sys.stdin.fileno(), 1)
    os.kill(os.getpid(), signal.SIGTERM)


# After ``kill -9`` of the class, its hub needs some seconds to end, and the next one must not begin before.
only = FileLock(home / "hub.lock")
only.acquire(timeout=END_TIMEOUT)
atexit.register(only.release)
threading.Thread(target=end_with_the_class, daemon=True).start()

c = get_config()  # type: ignore[name-defined]  # noqa: F821 - JupyterHub gives it
port, inner, proxy = settings["ports"]
c.JupyterHub.bind_url = f"http://{LOOPBACK}:{port}"
c.JupyterHub.hub_ip, c.JupyterHub.hub_port = LOOPBACK, inner
c.ConfigurableHTTPProxy.api_url = f"http://{LOOPBACK}:{proxy}"
c.ConfigurableHTTPProxy.command = [str(Path(sys.executable).with_name("configurable-http-proxy"))]
c.JupyterHub.db_url = f"sqlite:///{home / 'hub.sqlite'}"
c.JupyterHub.cookie_secret_file = str(home / "cookie")
c.JupyterHub.extra_handlers = [(PATH.removeprefix("/hub"), Directions)]
c.JupyterHub.authenticator_class = Codes
c.Authenticator.allow_all = True
c.JupyterHub.concurrent_spawn_limit = 0  # no limit here: ``Hub.start_servers`` starts a few at a time
c.JupyterHub.services = [{"name": "labkit", "api_token": settings["token"]}]
scopes = ["admin:users", "admin:servers"]
c.JupyterHub.load_roles = [{"name": "starts-servers", "services": ["labkit"], "scopes": scopes}]
c.JupyterHub.spawner_class = Server
# With TCP, thirty servers that start at the same time would choose the same free ports for their kernels.
c.Spawner.args = ["--KernelManager.transport=ipc", "--allow-root"]
c.Server.interrupt_timeout = SERVER_END_TIMEOUT
c.Spawner.start_timeout = c.Spawner.http_timeout = int(SERVER_TIMEOUT)
c.Spawner.pre_spawn_hook = prepare
