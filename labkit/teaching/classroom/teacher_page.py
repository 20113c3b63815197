"""A Jupyter server extension that serves the page for the projector, in the teacher's JupyterLab only.

The server counts the answers from the moment it starts, so the page can be reloaded or opened on a second screen.
"""

import json
import os
import re
from pathlib import Path

from jupyter_server.base.handlers import JupyterHandler
from jupyter_server.serverapp import ServerApp
from tornado import web

lazy from labkit.teaching.classroom.dashboard import Dashboard, Invitation
lazy from labkit.teaching.classroom.dashboard_markup import ANSWERS_STYLE

PATH = "labkit/class"
# Environment variables that only the teacher's server has.
ADDRESS = "LABKIT_CLASS_ADDRESS"
FINGERPRINT = "LABKIT_CLASS_FINGERPRINT"
# In the teacher's folder, where the hub puts it, because a sandbox hides the class's own file.
STORED_RESULTS = Path(".jupyter", "stored-results.json")
ONE_LINE = 140  # vw; divided by the number of characters, this is a font size at which they fit on a line


def _jupyter_server_extension_points() -> list[dict[str, str]]:
    return [{"module": __name__}]


def _load_jupyter_server_extension(server: ServerApp) -> None:
    if ADDRESS not in os.environ:
        return
    # These imports would slow down the start of every other server.
    from labkit.lesson import votes

    invitation = Invitation(os.environ[ADDRESS], os.environ.get(FINGERPRINT, ""))
    dashboard = Dashboard(
        os.environ[votes.CLASS],
        invitation,
        teacher=f"anonymous:{os.environ[votes.SENDER]}",
        stored_results=json.loads((Path.home() / STORED_RESULTS).read_text(encoding="utf-8")),
    )
    start = re.escape(server.base_url + PATH)
    application: web.Application = server.web_app
    application.add_handlers(".*", [(start, Page), (f"{start}/state", State, {"dashboard": dashboard})])


def address_style(address: str) -> str:
    """Return CSS that shrinks a long address, because a line break inside its port would mislead the room."""
    return f".address {{ font-size: clamp(1em, {ONE_LINE / len(address):.2f}vw, 2em) }}"


class Page(JupyterHandler):
    """Sends the page, which then asks for the state every second."""

    @web.authenticated
    def get(self) -> None:
        page = Path(__file__).with_suffix(".html").read_text(encoding="utf-8")
        page = page.replace("/* answers.css */", ANSWERS_STYLE + address_style(os.environ[ADDRESS]))
        self.set_header("Cache-Control", "no-store")  # the page contains the token
        self.finish(page.replace("XSRF_TOKEN", self.xsrf_token.decode()))


class State(JupyterHandler):
    """Sends what the page shows, and receives the teacher's clicks."""

    def initialize(self, dashboard: Dashboard) -> None:
        self._dashboard = dashboard

    @web.authenticated
    def get(self) -> None:
        self.finish(self._dashboard.state())

    @web.authenticated
    def post(self) -> None:
        try:
            question = int(self.get_argument("question", "-1"))
        except ValueError as error:
            raise web.HTTPError(400, "The question must be a number.") from error
        self._dashboard.act(self.get_argument("action"), question)
        self.finish(self._dashboard.state())
