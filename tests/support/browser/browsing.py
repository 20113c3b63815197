"""JupyterLab in a browser: a notebook opened, run and looked through."""

import atexit
import contextlib
import functools
import re
import shutil
import tempfile
import uuid
from pathlib import Path

import nbformat

from labkit.commands.lessons import jupyter_servers
from labkit.setup import bootstrap

READY = 120_000  # milliseconds until JupyterLab shows a notebook with its kernel, on a busy machine
EXPOSED = "--LabApp.expose_app_in_browser=True"  # as window.jupyterapp, for ``OPEN``
BEGUN = re.compile(r"\[(\*|\d+)\]")  # the number of a cell that runs or has run
OPEN = """async (path) => {
    const {shell, commands} = window.jupyterapp;
    for (const tab of [...shell.widgets("main")]) tab.dispose();
    await commands.execute("docmanager:open", {path, factory: "Notebook"});
}"""
RUN = 240_000  # milliseconds for a lesson of half a minute


def keep_notebooks_as_they_are(settings="settings"):
    """Turn autosave off, because what the tests open is the checkout's own."""
    setting = jupyter_servers.HOME / settings / "@jupyterlab/docmanager-extension/plugin.jupyterlab-settings"
    setting.parent.mkdir(parents=True, exist_ok=True)
    setting.write_text('{"autosave": false}')


@contextlib.contextmanager
def saving_turned_on(page):
    """Let the lab's extension save in this page. The setting itself would also affect other tests' servers."""
    page.evaluate("""() => {
        const isToggled = jupyterapp.commands.isToggled.bind(jupyterapp.commands);
        jupyterapp.commands.isToggled = (id, args) => id === "docmanager:toggle-autosave" || isToggled(id, args);
    }""")
    try:
        yield
    finally:
        page.evaluate("delete jupyterapp.commands.isToggled")


def open_notebook(page, url, path):
    """Open the notebook at this path in the checkout, alone, and wait until its kernel is idle.

    Loading JupyterLab takes a browser ten seconds of processor time: a page that shows it already opens another tab.
    """
    if page.evaluate("'jupyterapp' in window"):
        page.evaluate(OPEN, path)
    else:  # "reset" leaves out the tabs of the test before
        page.goto(url.replace("notebooks/00_start_here.ipynb", path) + "&reset", timeout=READY)
    # JupyterLab adds the cells one by one, whenever the browser has nothing else to do.
    cells = nbformat.read(bootstrap.ROOT / path, as_version=4).cells
    page.locator(".jp-Notebook .jp-Cell").nth(len(cells) - 1).wait_for(state="attached", timeout=READY)
    # The status bar's word: the indicator in the toolbar says "idle" before there is a kernel, too.
    page.get_by_text("| Idle").first.wait_for(timeout=READY)


def menu_item(page, label):
    """Return an item of the open menu. Its role depends on JupyterLab's version."""
    return page.locator(".lm-Menu-item").filter(has=page.get_by_text(label, exact=True))


def run_all(page):
    """Choose Run → Run All Cells, and wait until a cell runs or has run."""
    page.locator(".jp-Notebook").first.click(position={"x": 5, "y": 5})
    # The menu item is disabled until JupyterLab has made the notebook its current tab.
    page.locator(".lm-TabBar-tab.jp-mod-current").wait_for(state="attached", timeout=READY)
    page.get_by_role("menuitem", name="Run", exact=True).click()
    item = menu_item(page, "Run All Cells")
    # A click triggers the active item, and JupyterLab only activates one after it has seen the mouse move.
    item.hover()
    item.and_(page.locator(".lm-mod-active")).click(timeout=READY)
    page.locator(".jp-CodeCell .jp-InputPrompt", has_text=BEGUN).first.wait_for(timeout=READY)


def notebook_of(source):
    """Store a notebook of one cell for the duration of the block; return its path."""
    return stored(nbformat.v4.new_notebook(cells=[nbformat.v4.new_code_cell(source)]))


@functools.cache
def own_folder():
    """Return the folder for this process's notebooks: other tests take everything in ``notebooks`` for a lesson.

    It stays until the process exits, because JupyterLab opens a dialog when the folder that it shows disappears.
    """
    folder = Path(tempfile.mkdtemp(prefix="browser-test-", dir=bootstrap.ROOT))
    atexit.register(shutil.rmtree, folder, ignore_errors=True)
    shutil.copytree(bootstrap.ROOT / "notebooks" / "images", folder / "images")
    return folder


@contextlib.contextmanager
def stored(notebook):
    """Store the notebook where JupyterLab finds it, for the duration of the block; return its path in the checkout.

    Each has another name, because JupyterLab gives a notebook of the same name the same kernel again.
    """
    notebook.metadata["kernelspec"] = {"name": "python3", "display_name": "Python 3", "language": "python"}
    path = own_folder() / f"{uuid.uuid4().hex[:8]}.ipynb"
    nbformat.write(notebook, path)
    try:
        yield path.relative_to(bootstrap.ROOT).as_posix()
    finally:
        path.unlink()


def scroll_through(page, look):
    """Look at all cells, from the top, until something is found: those out of sight may not be rendered."""
    page.evaluate("document.querySelector('.jp-WindowedPanel-outer').scrollTop = 0")
    for _ in range(200):
        page.wait_for_timeout(50)
        if look():
            return True
        moved = page.evaluate(
            "() => { const e = document.querySelector('.jp-WindowedPanel-outer'); const before = e.scrollTop;"
            " e.scrollTop += 500; return e.scrollTop > before }"
        )
        if not moved:
            break
    return False
