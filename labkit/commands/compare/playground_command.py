"""Open the playground in your browser, and compare dispatch strategies without writing code.

Ctrl-C works as it does for `labkit start`. See docs/comparing/strategies.md.
"""

import argparse
import shutil

from labkit.base.paths import COPIES, INSTALLED
from labkit.commands.lessons import start_command as start
from labkit.commands.shared import arguments
from labkit.setup import bootstrap
from labkit.setup.course_folder import NOTEBOOKS, current_course
from labkit.setup.lesson_copies import MINE, Copies

# Voila, an extension of JupyterLab's server, shows what a notebook shows, and not its code.
PAGE = f"voila/render/{COPIES if INSTALLED else 'notebooks'}/playground.ipynb"
TEMPLATE = "labkit"


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments of ``labkit playground``: those of the Jupyter server, and the page's theme."""
    start.add_server_arguments(parser)
    parser.add_argument("--dark", action="store_true", help="use the dark theme")


def run(args: argparse.Namespace) -> int:
    """Set up, start the broker and the page, and run until Ctrl-C, SIGTERM or the end of the server."""
    arguments.ensure_environment(args)
    if INSTALLED and current_course():  # the page is one of the lab's own notebooks
        Copies(NOTEBOOKS, MINE).refresh()
    return start.serve(args, "Playground", PAGE, page_options(dark=args.dark))


def page_options(*, dark: bool = False) -> list[str]:
    """Copy the page's template to Voila's folder, and return the options for it."""
    template = bootstrap.STATE / "jupyter" / "data" / "voila" / "templates" / TEMPLATE
    template.mkdir(parents=True, exist_ok=True)
    source = bootstrap.ROOT / "labkit" / "playground" / "page.html.j2"
    shutil.copyfile(source, template / "index.html.j2")
    (template / "conf.json").write_text('{"base_template": "lab"}', encoding="utf-8")
    return [
        f"--VoilaConfiguration.template={TEMPLATE}",
        f"--VoilaConfiguration.theme={'dark' if dark else 'light'}",
        "--VoilaConfiguration.show_tracebacks=True",  # of a LabError: what happened and what to do
        # Every page has a kernel. After a page is closed, its kernel ends within minutes.
        *("--MappingKernelManager.cull_idle_timeout=300", "--MappingKernelManager.cull_interval=60"),
    ]
