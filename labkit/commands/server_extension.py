"""A Jupyter server extension that makes any server fit for the lessons, without changing it for other notebooks."""

import os
import re
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from jupyter_server.base.handlers import JupyterHandler
from jupyter_server.serverapp import ServerApp
from tornado import web
from tornado.ioloop import IOLoop
from tornado.routing import Rule, RuleRouter

from labkit.base.location import ROOT
from labkit.base.log import ignoring
from labkit.base.notebook_server import SERVERS_LAB

# A line of code in a notebook's JSON. lessons.js recognizes a lesson in the same way.
IMPORTS_LAB = re.compile(rb'(?:"|\\n)(?:from|import) labkit\b')
BYTES_SEARCHED = 200_000  # of each notebook; the setup cell comes before any output
VOILA_FILES = "voila.static_file_handler.AllowListFileHandler"


def _jupyter_server_extension_points() -> list[dict[str, str]]:
    return [{"module": __name__}]


def _load_jupyter_server_extension(server: ServerApp) -> None:
    os.environ[SERVERS_LAB] = str(ROOT)
    # Terminals and Voila are extensions too, and may be loaded after this one.
    IOLoop.current().add_callback(_prepare_terminals, server)
    IOLoop.current().add_callback(_protect_voila_files, server)


def _prepare_terminals(server: ServerApp) -> None:
    """Make a terminal run ``labkit shell`` if it's opened in a folder with lessons."""
    terminals = server.web_app.settings.get("terminal_manager")
    if terminals is None:
        return
    create_terminal = terminals.create

    def create(**options: Any) -> Any:
        if _has_lessons(Path(options.get("cwd") or server.root_dir)):
            options.setdefault("shell_command", [sys.executable, "-m", "labkit", "shell"])
        return create_terminal(**options)

    terminals.create = create


def _has_lessons(folder: Path) -> bool:
    for path in folder.glob("*.ipynb"):
        with ignoring(OSError), path.open("rb") as notebook:
            if IMPORTS_LAB.search(notebook.read(BYTES_SEARCHED)):
                return True
    return False


class _NeedsLogin(JupyterHandler):
    async def prepare(self, *, _redirect_to_login: bool = True) -> None:
        await super().prepare()
        if self.current_user is None:
            raise web.HTTPError(403)


def _protect_voila_files(server: ServerApp) -> None:
    """Require a login for Voila's files. The lab installs Voila, which would serve the user's images to anyone."""
    for rule in _handler_rules(server.web_app.default_router):
        if f"{rule.target.__module__}.{rule.target.__name__}" == VOILA_FILES:
            rule.target = type("VoilaFiles", (_NeedsLogin, rule.target), {})


def _handler_rules(router: RuleRouter) -> Iterator[Rule]:
    for rule in router.rules:
        if isinstance(rule.target, RuleRouter):
            yield from _handler_rules(rule.target)
        elif isinstance(rule.target, type):
            yield rule
