"""Show RabbitMQ's management page through the learner's JupyterLab, which adds the login: an extension of its server.

Whoever may use that JupyterLab may use the page, and no password reaches the browser. The page is that of the lab's own
broker, or of the class's; no other address is ever asked. The browser keeps the page in a sandbox, where it cannot use
JupyterLab: a laptop that has joined a class need not trust the class's broker.

A sandboxed page sends no cookies, so its requests prove Jupyter's login with two secrets that only the logged-in user
gets: a ticket for the API, and a folder name for the UI's static files. Everything else is denied. Static files are
fetched without the broker's credentials, so no spelling of a path can get more than the broker shows to anyone.
"""

import base64
import functools
import hmac
import os
import re
import secrets
from urllib.parse import unquote, urlsplit

from jupyter_server.base.handlers import JupyterHandler
from jupyter_server.serverapp import ServerApp
from tornado import web
from tornado.httpclient import AsyncHTTPClient, HTTPError, HTTPRequest, HTTPResponse

from labkit.base.ca_file import authority
from labkit.base.log import ignoring
from labkit.base.notebook_server import FORWARDED
from labkit.errors import ManagementError
lazy from labkit.brokers import Broker
lazy from labkit.brokers.compose_broker import ComposeBroker
lazy from labkit.brokers.private_broker import PrivateBroker
lazy from labkit.brokers.remote_broker import RemoteBroker

PATH = "labkit/management/"  # followed by host and port of the broker's own page
ANSWER_TIMEOUT = 20.0  # seconds
PASSED_ON = ("Accept", "Content-Type", "X-Vhost")  # headers of the page's requests
TICKET = secrets.token_hex()  # what the page sends in place of user and password
LOGIN = f"Basic {base64.b64encode(TICKET.encode()).decode()}"
# Browsers add no headers when they load scripts and styles. Paths get logged, so this isn't the ticket.
FOLDER = f"ui-{secrets.token_hex(16)}/"
ANY_FOLDER = "(?:ui-[0-9a-f]+/)?"
# No segment can be empty, start with a dot or contain an escape, so the broker reads the path exactly as we do.
STATIC_FILE = re.compile(r"favicon\.ico|(js|css|img)(/\w[\w.-]*)+\.(js|ejs|css|png|svg)", re.ASCII)
SANDBOX = "sandbox allow-scripts allow-forms allow-modals allow-downloads allow-popups allow-popups-to-escape-sandbox"
FIRST_SCRIPT = re.compile(rb"(?=<script\b)")
PREFERENCES_SCRIPT = re.compile(rb"<script\b[^>]*\bjs/prefs\.js\b[^>]*>\s*</script>")
# In a sandbox a page has neither storage nor cookies, so this runs before any of its scripts. What it stores is
# enough to log in a UI that consists of modules, whose functions can't be called or replaced from outside.
STORAGE = f"""<script>{{
  const storage = Object.create({{
    getItem(key) {{ return this[key] ?? null }},
    setItem(key, value) {{ this[key] = String(value) }},
    removeItem(key) {{ delete this[key] }},
  }});
  let cookie = "";
  Object.defineProperty(window, "localStorage", {{ value: storage }});
  Object.defineProperty(document, "cookie", {{ get: () => cookie, set: (text) => (cookie = text.split(";")[0]) }});
  storage["rabbitmq.vhost"] = new URLSearchParams(location.search).get("vhost") ?? "";  // whose queues it lists
  storage["rabbitmq.auth-scheme"] = "Basic";
  storage["rabbitmq.credentials"] = btoa("{TICKET}");
  // The UI reloads until its storage has the broker's version, and each reload would empty this storage.
  Object.defineProperty(storage, "rabbitmq.version", {{
    get() {{
      const request = new XMLHttpRequest();
      request.open("GET", "api/version", false);
      request.setRequestHeader("Authorization", "{LOGIN}");
      request.send();
      return request.responseText;
    }},
  }});
}}</script>""".encode()
# A UI of classic scripts may also want a cookie, which a function in prefs.js sets: set_auth_pref up to RabbitMQ 3.10.
CLASSIC_LOGIN = f"""<script>
  window.check_version = () => {{}};
  if (window.set_auth) set_auth("Basic", btoa("{TICKET}"), new Date(Date.now() + 864e5));
  else window.set_auth_pref?.("{TICKET}");
</script>""".encode()


def with_login(page: bytes) -> bytes:
    """Return the management UI's HTML with scripts that log it in with the ticket."""
    page = PREFERENCES_SCRIPT.sub(lambda script: script[0] + CLASSIC_LOGIN, page, count=1)
    return FIRST_SCRIPT.sub(lambda _: STORAGE, page, count=1)


def _jupyter_server_extension_points() -> list[dict[str, str]]:
    return [{"module": __name__}]


def _load_jupyter_server_extension(server: ServerApp) -> None:
    start = f"{re.escape(server.base_url)}{PATH}[^/]+/"
    application: web.Application = server.web_app
    application.add_handlers(".*", [(start + ANY_FOLDER, ManagementPage), (f"{start}.+", PartOfPage)])
    os.environ[FORWARDED] = f"{server.base_url}{PATH}"  # kernels inherit it


class ManagementPage(JupyterHandler):
    """Sends the page itself to the user of this JupyterLab."""

    @web.authenticated
    async def get(self) -> None:
        _, folder = _split_path(self)
        if folder != FOLDER:  # a lesson's link, or a tab from before the server was restarted
            self.redirect(f"{self.request.path.removesuffix(folder)}{FOLDER}?{self.request.query}")
            return
        answer = await _forward(self, "", with_credentials=False)
        self.set_header("Content-Security-Policy", SANDBOX)
        self.set_header("Cache-Control", "no-store")  # the page contains the ticket
        self.finish(with_login(answer.body))


class PartOfPage(web.RequestHandler):
    """Forward the page's requests: for static files in its folder, and with the ticket for the API. Deny the rest."""

    def set_default_headers(self) -> None:
        self.set_header("Access-Control-Allow-Origin", "*")  # a page in a sandbox has no origin
        self.set_header("Access-Control-Allow-Headers", ", ".join(["Authorization", *PASSED_ON]))
        self.set_header("Access-Control-Allow-Methods", "GET, POST, PUT, DELETE")
        # Opened directly, a file from the broker would otherwise run with JupyterLab's origin.
        self.set_header("Content-Security-Policy", "sandbox")

    def check_xsrf_cookie(self) -> None:
        """No cookie counts here."""

    async def get(self) -> None:
        _, path = _split_path(self)
        in_folder = hmac.compare_digest(path[: len(FOLDER)].encode(), FOLDER.encode())
        path = path.removeprefix(FOLDER)
        if path.startswith("api/") and self._has_ticket():
            target = f"{path}?{self.request.query}" if self.request.query else path
            answer = await _forward(self, target, with_credentials=True)
        elif in_folder and self.request.method == "GET" and STATIC_FILE.fullmatch(path):
            # The query is dropped because it may contain Jupyter's token.
            answer = await _forward(self, path, with_credentials=False)
        else:
            raise web.HTTPError(403)
        self.set_status(answer.code, answer.reason)
        self.set_header("Content-Type", answer.headers.get("Content-Type", "application/octet-stream"))
        self.finish(answer.body if answer.code != 204 else None)

    post = put = delete = get

    def options(self) -> None:
        """Answer the browser's preflight request, without contacting the broker."""

    def _has_ticket(self) -> bool:
        return hmac.compare_digest(self.request.headers.get("Authorization", "").encode(), LOGIN.encode())


def _split_path(handler: web.RequestHandler) -> tuple[str, str]:
    """Return the broker's host and port, and the path on that broker.

    The path stays quoted, since it contains the names of queues. JupyterHub's proxy quotes the colon in the address.
    """
    below_proxy = handler.request.path.removeprefix(handler.settings["base_url"] + PATH)
    address, _, path = below_proxy.partition("/")
    return unquote(address), path


async def _forward(handler: web.RequestHandler, target: str, *, with_credentials: bool) -> HTTPResponse:
    """Send the handler's request to ``target`` on the broker and return the response."""
    request = handler.request
    address, _ = _split_path(handler)
    url, (user, password) = _find_page(address)
    try:
        return await AsyncHTTPClient().fetch(
            HTTPRequest(
                f"{url}/{target}",
                method=request.method or "GET",
                headers={name: request.headers[name] for name in PASSED_ON if name in request.headers},
                body=request.body or None,
                auth_username=user if with_credentials else None,
                auth_password=password if with_credentials else None,
                ca_certs=authority(),
                request_timeout=ANSWER_TIMEOUT,
                follow_redirects=False,
                allow_nonstandard_methods=True,  # DELETE with a body
            ),
            raise_error=False,
        )
    except (OSError, HTTPError) as error:
        raise web.HTTPError(502, f"RabbitMQ isn't responding at {address}: {error}") from error


@functools.lru_cache(maxsize=1)
def _shared_broker(settings: tuple[str | None, ...]) -> Broker:
    """Return the same broker while its ``settings`` stay the same, so that its API is only looked for once."""
    return RemoteBroker.from_environment()


def _find_page(address: str) -> tuple[str, tuple[str, str]]:
    """Return the URL of the management page at ``address``, with user and password. Raises HTTPError for any other."""
    ours = [kind(cluster=cluster) for kind in (PrivateBroker, ComposeBroker) for cluster in (False, True)]
    settings = (os.environ.get("LABKIT_AMQP_URL"), os.environ.get("LABKIT_MANAGEMENT_URL"))
    shared = [_shared_broker(settings)] if settings[0] else []
    for broker in (*shared, *(each for each in ours if each.in_use())):
        with ignoring(ManagementError):
            for url in broker.management_urls:
                if urlsplit(url).netloc == address:
                    return url.rstrip("/"), broker.management_credentials
    raise web.HTTPError(
        502, f"The lab has no broker running at {address}. Start it, and rerun the notebook cell."
    )
