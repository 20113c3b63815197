"""Give Sphinx the executed lessons and the manual, and have it write the website."""

from __future__ import annotations

import re
import shutil
import tempfile
from collections.abc import Collection
from pathlib import Path

import nbformat
from nbformat import NotebookNode
from sphinx.application import Sphinx

from labkit.handout import CLAIMS, for_readers, plain_text, with_working_links
from labkit.live.display import VIEW
from labkit.live.html_player import player_html, scenes_of
from labkit.results.run import Run
from labkit.setup.paths import ROOT

HERE = Path(__file__).parent
ANCHOR = re.compile(r"(\]\([^)\s]*#)([^)\s]+)(?=\))")
# What is claimed, and what is said of an exercise that nobody has done.
NOT_FOR_READERS = re.compile(rf"{CLAIMS.pattern}|○ Not attempted|✘ Not quite")
# A line that begins with how to run a cell, or a sentence about it.
KEYS = re.compile(r"^[^.\n]*Shift \+ Enter.*|[^.\n]*Shift \+ Enter[^.\n]*\.", re.MULTILINE)
# A link to a file that is in the repository alone.
OUTSIDE = re.compile(r"\[([^\]]+)\]\(\.\./(?!docs/|notebooks/|index|SECURITY)([^)]+)\)")


def write_website(executed: Path, target: Path, repository: str = "") -> None:
    """Write the website, with the lessons as they are in the folder ``executed``, or else without outputs.

    ``repository`` is its address, for links to its files, to Binder and to Codespaces.
    """
    with tempfile.TemporaryDirectory(prefix="labkit-site-") as folder:
        source = Path(folder)
        for name in ("docs", "notebooks"):
            shutil.copytree(ROOT / name, source / name)
        for file in (ROOT / "README.md", ROOT / "SECURITY.md"):
            shutil.copy(file, source)
        shutil.copy(HERE / "home.md", source / "index.md")
        player = player_html(scenes_of(Run.load(HERE / "home.jsonl")))
        (source / "run.html").write_text(f"<div data-plays>{player}</div>", encoding="utf-8")
        for page in source.glob("docs/*.md"):
            text = page.read_text(encoding="utf-8").replace("(../README.md)", "(../index.md)")
            link = rf"[\1]({repository}/blob/HEAD/\2)" if repository else r"\1"
            page.write_text(OUTSIDE.sub(link, text), encoding="utf-8")
        lessons = list(source.glob("notebooks/*.ipynb"))
        for lesson in lessons:
            with_outputs = executed / lesson.name
            notebook = nbformat.read(with_outputs if with_outputs.exists() else lesson, as_version=4)
            nbformat.write(_for_sphinx(notebook, [each.stem for each in lessons]), lesson)
        settings = {"html_context": {"repository": repository}}
        Sphinx(folder, HERE, target, source / ".doctrees", "html", settings, status=None).build()


def _for_sphinx(notebook: NotebookNode, pages: Collection[str]) -> NotebookNode:
    """Return the notebook as a page to read: without what needs a kernel or a teacher, and with tags for MyST-NB."""
    notebook.cells = [cell for cell in notebook.cells if _slide(cell) != "notes"]
    for cell in notebook.cells:
        if cell.cell_type == "markdown":
            cell.source = ANCHOR.sub(lambda link: link[1] + link[2].lower(), KEYS.sub("", cell.source))
            continue
        cell.outputs = [each for each in cell.outputs if not NOT_FOR_READERS.match(plain_text(each))]
        texts = [plain_text(output) for output in cell.outputs]
        asks = any(VIEW in output.get("data", {}) for output in cell.outputs)
        hidden = cell.metadata.get("jupyter", {}).get("source_hidden")
        tags = {
            "remove-cell": hidden and not cell.outputs,  # what is claimed, for testers
            "remove-input": _slide(cell) == "skip",  # asks for hints
            "hide-input": hidden or asks,
            "predict": any(text.startswith("Predict: ") for text in texts),
            "look": any(text.startswith("Find out: ") for text in texts),
        }
        cell.metadata["tags"] = [tag for tag, wanted in tags.items() if wanted]
        for output in cell.outputs:
            if markup := output.get("data", {}).get("text/html"):
                output.data["text/html"] = with_working_links(markup, pages)
    return for_readers(notebook)


def _slide(cell: NotebookNode) -> str:
    return cell.metadata.get("slideshow", {}).get("slide_type", "")
