"""Kernels for notebooks in tests, and the stop button."""

import contextlib
import os
import sys
import tempfile
import threading
from pathlib import Path

import nbformat
from nbclient import NotebookClient
from nbclient.util import run_sync

from labkit.base.machine_load import TOO_BUSY
from labkit.commands.checks.lesson_check import without_deeper
from labkit.lesson.lesson_file import HEADING
from support.runner import undecided
from support.waiting import until

NOTEBOOK = "lesson.ipynb"
CELL_TIMEOUT = 300  # seconds; a busy machine is allowed to be slow
# ipykernel never replies if an interrupt reaches it just before or after a cell's code. So the watcher ends with its
# cell, instead of giving the sign for the next one, and a late interrupt is ignored until the kernel has replied.
WATCHED_CELL = """
import pathlib as _pathlib, signal as _signal, threading as _threading
def _watch(cell_ended):
    while not ({moment}):
        if cell_ended.wait(0.005):
            return
    _pathlib.Path({sign!r}).touch()
_cell_ended = _threading.Event()
_watcher = _threading.Thread(target=_watch, args=[_cell_ended], name="moment", daemon=True)
_watcher.start()
{source}
_signal.signal(_signal.SIGINT, lambda *_: None)
_cell_ended.set()
_watcher.join()
"""
# IPython shows its hooks a cell's source from before this transformation.
SUBSTITUTE = """get_ipython().input_transformers_post.append(
    lambda lines: {code!r}.splitlines(True) if "".join(lines).strip() == {source!r} else lines
)"""


def core(path):
    """The notebook of a lesson without what is deeper, as a class does it; its last cell clears away."""
    return without_deeper(nbformat.read(path, as_version=4))


def sections_of(cells):
    """Return the code cells under each heading that has any."""
    sections = [[]]
    for cell in cells:
        if cell.cell_type == "code":
            sections[-1].append(cell)
        elif HEADING.match(cell.source):
            sections.append([])
    return [section for section in sections if section]


def sections_with(cell_ids, notebook):
    """Return the code cells of the sections that have these cells, between the setup cell and the last cell."""
    code_cells = [cell for cell in notebook.cells if cell.cell_type == "code"]
    kept = {code_cells[0].id, code_cells[-1].id}
    for section in sections_of(notebook.cells):
        if any(cell.id in cell_ids for cell in section):
            kept.update(cell.id for cell in section)
    return [cell for cell in code_cells if cell.id in kept]


def client_of(notebook, folder):
    """Return a NotebookClient whose kernel works in ``folder``: another lesson may write its worker.py meanwhile.

    The notebook is stored there, as a lesson's kernel needs it.
    """
    nbformat.write(notebook, Path(folder, NOTEBOOK))
    where = {"metadata": {"path": str(folder)}}
    return NotebookClient(notebook, timeout=CELL_TIMEOUT, kernel_name="python3", resources=where)


def problems(notebook):
    """Return the errors of a notebook that was run, and what it printed to stderr except for progress bars."""
    outputs = [output for cell in notebook.cells for output in cell.get("outputs", ())]
    errors = [output for output in outputs if output.output_type == "error"]
    said = [output.text for output in outputs if output.get("name") == "stderr"]
    return errors + [text for text in said if "it/s" not in text and "s/it" not in text]


@contextlib.contextmanager
def kernel_of(client, sandbox=None, **settings):
    """Run the kernel of a NotebookClient within the block; ``settings`` are for its process, such as ``env``.

    In a ``sandbox``, the kernel can write only to its working directory.
    """
    if folder := client.resources.get("metadata", {}).get("path"):
        settings["env"] = {"JPY_SESSION_NAME": str(Path(folder, NOTEBOOK)), **settings.get("env", os.environ)}
    with tempfile.TemporaryDirectory() as sockets:
        if os.name != "nt":
            # With TCP, another test can take a port between Jupyter choosing it and the kernel listening on it.
            manager = client.create_kernel_manager()
            manager.transport = "ipc"
            manager.ip = str(Path(sockets, "kernel"))
        if sandbox:
            manager.connection_file = str(Path(sockets, "kernel.json"))
            command = sandbox.command(Path(folder), [sys.executable, *manager.kernel_spec.argv[1:]])
            # In a class, the server is inside the sandbox too, so the sockets don't have to be shared.
            end_of_mounts = command.index("--chdir")
            command[end_of_mounts:end_of_mounts] = ["--bind", sockets, sockets]
            manager.kernel_spec.argv = command
            # The kernel would exit as soon as it didn't find its parent process.
            settings["independent"] = True
        with client.setup_kernel(**settings):
            yield client


def interrupt(client, cell, moment, sign, code=None):
    """Run a cell of a NotebookClient, and press the stop button when the expression ``moment`` is true in its kernel.

    ``sign`` is the path of a file that the kernel makes then. Returns whether it struck: a cell may be faster. The cell
    then ends with an error, which need not be a KeyboardInterrupt: the lab may have been cut off in a call of pika.

    A lesson sees a new, unsaved cell. With ``code``, it sees its own unchanged cell, while the kernel runs that code.
    """
    source = WATCHED_CELL.format(moment=moment, sign=str(sign), source=code or cell.source)
    watched = nbformat.v4.new_code_cell(source)
    if code:
        run_silently(client, SUBSTITUTE.format(code=source, source=cell.source.strip()))
        watched = nbformat.v4.new_code_cell(cell.source, id=cell.id)
    watched.metadata["tags"] = ["raises-exception"]
    over, pressed = threading.Event(), threading.Event()

    def press():
        until(lambda: sign.exists() or over.is_set(), "the moment to interrupt, or the end of the cell")
        if not over.is_set():
            pressed.set()
            run_sync(client.km.interrupt_kernel)()

    presses = threading.Thread(target=press)
    presses.start()
    try:
        run(client, watched)
    finally:
        over.set()
        presses.join()
        sign.unlink(missing_ok=True)
    if code:
        run_silently(client, "get_ipython().input_transformers_post.pop()")
    cell.outputs = watched.outputs
    return pressed.is_set() and any(output.output_type == "error" for output in watched.outputs)


def run(client, cell):
    """Run one cell, which need not be one of the notebook's."""
    notebook = client.nb
    client.kc.session.metadata = {"cellId": cell.id}  # as JupyterLab does
    if cell in notebook.cells:
        client.execute_cell(cell, notebook.cells.index(cell))
    else:
        notebook.cells.append(cell)
        try:
            client.execute_cell(cell, len(notebook.cells) - 1)
        finally:
            notebook.cells.remove(cell)
    if TOO_BUSY in str(cell.get("outputs")):
        undecided.note_cell(cell.id)


def run_silently(client, code):
    """Run code in the kernel without the lesson's hooks noticing it."""
    reply = client.wait_for_reply(client.kc.execute(code, silent=True))["content"]
    assert reply["status"] == "ok", reply
