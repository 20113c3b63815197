"""Find out what the Jupyter server of this kernel can do. It may run in another environment, without the lab."""

import functools
import json
import os
import re
import sys
from pathlib import Path
from typing import Any

lazy import psutil
lazy import requests
lazy from ipykernel.connect import get_connection_file

from labkit.base.location import ROOT
from labkit.base.log import ignoring
from labkit.base.typed_commands import join_command

# The lab's server extension sets this variable to the folder of its own labkit, and kernels inherit it.
SERVERS_LAB = "LABKIT_SERVER_PACKAGE"
FORWARDED = "LABKIT_MANAGEMENT_PATH"  # likewise: the path at which the server shows the management UI
# The browser's half of each package that the lab's widgets use.
WIDGET_EXTENSIONS = {"ipywidgets": "@jupyter-widgets/jupyterlab-manager", "anywidget": "anywidget"}
PAGE_CONFIG = re.compile(r'<script id="jupyter-config-data"[^>]*>(.*?)</script>', re.DOTALL)
PAGE_TIMEOUT = 10  # seconds


def has_lab() -> bool:
    """Return True if the server has the extensions of this very labkit, and so knows the same broker."""
    return os.environ.get(SERVERS_LAB) == str(ROOT)


def lacks_lab() -> bool:
    """Return True in the kernel of a Jupyter server without these extensions. An editor's kernel has no server."""
    return not has_lab() and _server_info() is not None


def terminal_command(*arguments: str) -> str:
    """Return a command of the lab that works in a terminal next to this notebook."""
    python = "python" if has_lab() else sys.executable
    return join_command([python, "-m", "labkit", *arguments])


@functools.cache
def missing_widgets() -> tuple[str, ...]:
    """Return the widget packages that the server doesn't offer to the browser; none if it can't be asked."""
    server = None if has_lab() else _server_info()
    if server is None:
        return ()
    with ignoring(OSError, ValueError, LookupError), requests.Session() as session:
        session.trust_env = False  # the token must not go through a proxy
        session.headers["Authorization"] = f"token {server['token']}"
        page = session.get(f"{server['url']}lab", timeout=PAGE_TIMEOUT, allow_redirects=False)
        config = json.loads(PAGE_CONFIG.findall(page.text)[0])
        offered = {extension["name"] for extension in config["federated_extensions"]}
        return tuple(package for package, extension in WIDGET_EXTENSIONS.items() if extension not in offered)
    return ()


@functools.cache
def _server_info() -> dict[str, Any] | None:
    """Return the address and token that the server has saved next to this kernel's connection file."""
    if "JPY_SESSION_NAME" not in os.environ:
        return None
    with ignoring(psutil.Error, OSError, SystemError, RuntimeError, ValueError):
        runtime_folder = Path(get_connection_file()).parent
        for process in psutil.Process().parents():
            file = runtime_folder / f"jpserver-{process.pid}.json"
            if file.exists():
                return dict(json.loads(file.read_bytes()))
    return None
