"""Write HTML pages for readers: a lesson with its outputs, an index, and speaker notes. They load nothing."""

import copy
import html
import re
from collections.abc import Collection, Sequence
from datetime import datetime
from pathlib import Path
from urllib.parse import urlsplit

import nbformat
from nbconvert import HTMLExporter
from nbconvert.filters import markdown2html
from nbformat import NotebookNode

from labkit.lesson.handout.executed_notebook import ExecutedNotebook, checks_in
from labkit.lesson.handout.saved_work import SavedWork
from labkit.live.display import VIEW

HERE = Path(__file__).parent
INDEX = """<!DOCTYPE html><html lang="en"><head><meta charset="utf-8">
<meta name="viewport" content="width=device-width"><title>The work-queue lab</title>
<style>body {{ font: 18px/1.6 system-ui, sans-serif; max-width: 44em; margin: 2em auto; padding: 0 1em }}</style>
</head><body><h1>The work-queue lab</h1><ul>{items}</ul></body></html>"""
NOTES = """<!DOCTYPE html><html lang="en"><head><meta charset="utf-8"><title>Speaker notes</title>
<meta name="viewport" content="width=device-width, initial-scale=1">
<style>body {{ font: 18px/1.5 system-ui, sans-serif; max-width: 44em; margin: 2em auto; padding: 0 .5em }}
body {{ overflow-wrap: anywhere }}
.anchor-link {{ display: none }}</style></head><body>{notes}</body></html>"""
# A frame with a page that the kernel has served.
FRAME = "<IPython.lib.display.IFrame"
LINK = re.compile(r'<a\b[^>]*?\bhref="([^"]*)"[^>]*>(.*?)</a>', re.DOTALL)


def page(
    executed: ExecutedNotebook,
    pages: Collection[str] = (),
    author: str = "",
    *,
    work: SavedWork | None = None,
) -> str:
    """Return the notebook as a self-contained HTML page.

    Args:
        executed: The notebook with its outputs.
        pages: The names of the notebooks that have pages in the same folder. Links to other notebooks become plain
            text.
        author: The name to show at the top of the page.
        work: What to say below the name if the notebook is a learner's own.
    """
    byline = _byline(executed, author, with_date=work is None)
    exporter = HTMLExporter(
        template_file=str(HERE / "page.html.j2"),
        embed_images=True,
        exclude_input_prompt=True,
        exclude_output_prompt=True,
    )
    resources = {
        "metadata": {"name": executed.title, "path": str(executed.path.parent)},
        "byline": byline,
        "good": executed.good and not (work and work.missing),
        "lines": work.lines if work else [],
        "warning": work.warning if work else "",
    }
    written, _ = exporter.from_notebook_node(for_readers(copy.deepcopy(executed.notebook)), resources)
    return with_working_links(written, pages)


def for_readers(notebook: NotebookNode) -> NotebookNode:
    """Remove self-check results and anything that needs a kernel from the notebook, in place, and return it."""
    for cell in notebook.cells:
        if "outputs" in cell:
            cell.outputs = _join_streams([output for output in cell.outputs if _is_for_readers(output)])
            for output in cell.outputs:  # a widget needs a kernel; its text is in the other outputs
                output.get("data", {}).pop(VIEW, None)
    notebook.metadata.pop("widgets", None)
    return notebook


def _join_streams(outputs: list[NotebookNode]) -> list[NotebookNode]:
    """Join consecutive pieces of printed text, as JupyterLab does, so that each doesn't start a new line."""
    joined: list[NotebookNode] = []
    for output in outputs:
        if joined and output.output_type == "stream" and joined[-1].get("name") == output.name:
            joined[-1].text += output.text
        else:
            joined.append(output)
    return joined


def _is_for_readers(output: NotebookNode) -> bool:
    return not checks_in(output) and not plain_text(output).startswith(FRAME)


def plain_text(output: NotebookNode) -> str:
    """Return the plain-text form of a cell output, or an empty string for an error or a stream."""
    return output.get("data", {}).get("text/plain", "")


def with_working_links(markup: str, pages: Collection[str]) -> str:
    """Return the HTML with notebook links pointing to their ``pages``, and dead links turned into plain text."""
    return LINK.sub(lambda link: _working_link(link, pages), markup)


def _byline(executed: ExecutedNotebook, author: str, *, with_date: bool) -> str:
    """Return who ran the notebook, when, and with which RabbitMQ; and what went wrong."""
    saved = executed.seconds is None
    day = datetime.fromtimestamp(executed.path.stat().st_mtime) if saved else datetime.now()
    versions = [f"RabbitMQ {version}" for version in executed.claims]
    date = f"{day:%B} {day.day}, {day.year}" if with_date else ""
    return " · ".join(filter(None, [author, date, *versions, executed.failure]))


def _working_link(link: re.Match[str], pages: Collection[str]) -> str:
    """Return a link of a notebook as the page needs it; only its text if it would lead nowhere."""
    whole, address, text = link[0], link[1], link[2]
    target = urlsplit(html.unescape(address))
    if target.path.endswith(".ipynb"):
        name = Path(target.path).stem
        return whole.replace(f"{name}.ipynb", f"{name}.html") if name in pages else text
    # RabbitMQ's management page is open on the machine where the notebook ran.
    return text if target.hostname in ("127.0.0.1", "localhost") or target.path.startswith("/") else whole


def index(notebooks: Sequence[ExecutedNotebook]) -> str:
    """Return an HTML page that lists the notebooks and links to their pages in the same folder."""
    items = "".join(
        f'<li><a href="{html.escape(each.name)}.html">{html.escape(each.title)}</a> {html.escape(each.failure)}</li>'
        for each in notebooks
    )
    return INDEX.format(items=items)


def speaker_notes(paths: Sequence[Path]) -> str:
    """Return the speaker notes of the notebooks at ``paths`` as one HTML page."""
    parts = []
    for path in paths:
        notebook = nbformat.read(path, as_version=4)
        notes = [
            cell.source
            for cell in notebook.cells
            if cell.metadata.get("slideshow", {}).get("slide_type") == "notes"
        ]
        if notes:
            parts += [f"# {ExecutedNotebook(notebook, path).title}", *notes]
    return NOTES.format(notes=markdown2html("\n\n".join(parts)))
