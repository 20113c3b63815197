"""A Jupyter server extension that passes the slides' requests on to the voting server, behind Jupyter's login."""

import os
import re

from jupyter_server.base.handlers import APIHandler
from jupyter_server.serverapp import ServerApp
from tornado import web
from tornado.httpclient import HTTPClientError
from tornado.simple_httpclient import SimpleAsyncHTTPClient

from labkit.base.log import ignoring
from labkit.setup.jupyter_settings import VOTING_URL

PATH = "labkit/vote"
REQUEST_TIMEOUT = 5  # seconds


def _jupyter_server_extension_points() -> list[dict[str, str]]:
    return [{"module": __name__}]


def _load_jupyter_server_extension(server: ServerApp) -> None:
    # Kernels mustn't inherit the secret, or it could end up in a notebook.
    url = os.environ.pop(VOTING_URL, "")
    if not url:
        return
    path = server.base_url + PATH
    application: web.Application = server.web_app
    application.add_handlers(".*", [(re.escape(path), _Relay, {"url": url})])
    application.settings.setdefault("page_config_data", {})["labkitVotingPath"] = path


class _Relay(APIHandler):
    def initialize(self, url: str) -> None:
        self._url = url

    @web.authenticated
    async def post(self) -> None:
        """Reply with the server's state, or with null if it's down: an error would be logged on every poll."""
        state = b"null"
        with ignoring(OSError, HTTPClientError):
            response = await SimpleAsyncHTTPClient().fetch(
                self._url,
                method="POST",
                headers={"Content-Type": "application/json"},
                body=self.request.body,
                request_timeout=REQUEST_TIMEOUT,
            )
            state = response.body
        self.finish(state)
