"""A Jupyter server that the lab didn't start, and what a learner does in any Jupyter's page."""

import contextlib
import re
import signal

import nbformat

from support.base.servers import free_port
from support.browser.browsing import READY, RUN, keep_notebooks_as_they_are
from support.commands.terminal import Program
from support.notebooks.kernels import problems
from support.waiting import until

TOKEN = "secret"
PANEL = "window.jupyterapp?.shell.currentWidget"
RUN_CELL = f"""(text) => {{
    const notebook = {PANEL}.content;
    const matches = ({{model}}) => model.type === "code" && model.sharedModel.getSource().includes(text);
    const index = notebook.widgets.findIndex(matches);
    notebook.activeCellIndex = index;
    window.cellRun = window.jupyterapp.commands.execute("notebook:run-cell");
    return index;
}}"""
TYPE_IN_NEW_TERMINAL = """async (line) => {
    const {content: {session}} = await window.jupyterapp.commands.execute("terminal:create-new");
    window.printed = "";
    session.messageReceived.connect((_, message) => (window.printed += message.content?.[0]));
    session.send({type: "stdin", content: [`${line}\\r`]});
}"""


def expose_app(config_folder):
    """Make the servers with this configuration offer ``window.jupyterapp``."""
    file = config_folder / "labconfig" / "page_config.json"
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_text('{"exposeAppInBrowser": true}')


@contextlib.contextmanager
def stock_server(command, folder, settings_folder, **environment):
    """Run a server in this folder without any of the launcher's settings, and yield its address."""
    expose_app(settings_folder)
    # An autosave that overlaps a test's own save makes JupyterLab ask whether to overwrite the file.
    keep_notebooks_as_they_are(settings_folder / "lab" / "user-settings")
    environment |= {
        "JUPYTER_PATH": None,
        "JUPYTER_CONFIG_PATH": None,
        "JUPYTER_CONFIG_DIR": settings_folder,
        "JUPYTER_DATA_DIR": settings_folder,
        "JUPYTER_TOKEN": TOKEN,
    }
    options = ["--no-browser", "--allow-root", "--ip=127.0.0.1", f"--port={free_port()}"]
    offline = ["--LabApp.news_url=None", "--LabApp.check_for_updates_class=jupyterlab.NeverCheckForUpdate"]
    with Program(*command, *options, *offline, cwd=folder, **environment) as server:
        try:
            yield server.wait_for(r"(http://127\.0\.0\.1:\d+)/lab", READY / 1000)[1]
        finally:
            server.process.send_signal(signal.SIGTERM)
            server.process.wait(READY / 1000)


def visit(page, url):
    """Open a notebook, and wait for its kernel."""
    page.set_default_timeout(READY)
    page.goto(url)
    wait_for_kernel(page)


def wait_for_kernel(page):
    page.wait_for_function(f"{PANEL}?.sessionContext?.session?.kernel?.status === 'idle'")
    page.evaluate(f"async () => {{ await window.jupyterapp.restored; await {PANEL}.sessionContext.ready }}")


def command(page, name, **arguments):
    """Run one of Jupyter's commands, and wait until it has finished."""
    page.evaluate("async (call) => { await window.jupyterapp.commands.execute(...call) }", [name, arguments])


def notebook_in(page):
    return nbformat.from_dict(page.evaluate(f"{PANEL}.model.toJSON()"))


def run_cell(page, text, meanwhile=lambda: None):
    """Run the first code cell that contains the text, and return its outputs."""
    index = page.evaluate(RUN_CELL, text)
    assert index >= 0
    meanwhile()
    page.evaluate("async () => { await window.cellRun }")
    return notebook_in(page).cells[index].outputs


def run_lesson(page):
    """Run all cells, check that none fails, and return the notebook."""
    command(page, "notebook:run-all-cells")
    notebook = notebook_in(page)
    assert problems(notebook) == []
    counts = [cell.execution_count for cell in notebook.cells if cell.cell_type == "code"]
    assert len(counts) > 10 and all(counts)
    return notebook


def in_new_terminal(page, line, expected):
    """Type a line in a new terminal, and return the match of the pattern ``expected`` in its output."""
    page.evaluate(TYPE_IN_NEW_TERMINAL, line)
    match = until(
        lambda: re.search(expected, page.evaluate("window.printed")),
        lambda: f"{expected} in {page.evaluate('window.printed')}",
        RUN / 1000,
    )
    page.evaluate("window.jupyterapp.serviceManager.terminals.shutdownAll()")
    return match
