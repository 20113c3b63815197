"""Collect the executed lessons, the manual and the API reference, and build the website with Sphinx."""

from __future__ import annotations

import re
import shutil
import tempfile
from pathlib import Path

import nbformat
from sphinx.application import Sphinx
from sphinx.util.docutils import docutils_namespace

from labkit.live.html_player import player_html, scenes_of
from labkit.results.run import Run
from labkit.setup.paths import ROOT
from labkit.site.api_reference import write_reference
from labkit.site.examples import with_example
from labkit.site.home_page import home_page
from labkit.site.lesson_page import insert_opening, lesson_page
from labkit.site.opening_recorder import opening_path
from labkit.site.openings import OPENINGS
from labkit.site.pictures import without_player, write_player
from labkit.site.playground import copy_assets, playground_page

HERE = Path(__file__).parent
PLAYGROUND = "playground"  # the name of its notebook, its page, and the folder with its recordings
# A link from the manual to a file that is only in the repository.
OUTSIDE = re.compile(r"\[([^\]]+)\]\(\.\./(?!api/|docs/|notebooks/|index|SECURITY)([^)]+)\)")


def write_website(executed: Path, target: Path, repository: str = "", url: str = "") -> bool:
    """Write the website to ``target``, and return False if Sphinx printed a warning, such as for a broken link.

    A lesson has its outputs only if it's in the folder ``executed``. ``repository`` is the URL for links to the
    repository's files, to Binder and to Codespaces. ``url`` is the website's own address, for link previews.
    """
    with tempfile.TemporaryDirectory(prefix="labkit-site-") as folder:
        source = Path(folder)
        for name in ("docs", "notebooks"):
            shutil.copytree(ROOT / name, source / name)
        shutil.copy(ROOT / "SECURITY.md", source)
        readme = (ROOT / "README.md").read_text(encoding="utf-8")
        (source / "index.md").write_text(home_page(readme), encoding="utf-8")
        write_reference(source)
        player = player_html(scenes_of(Run.load(HERE / "home.jsonl")))
        (source / "run.html").write_text(without_player(player), encoding="utf-8")
        for page in source.glob("docs/*.md"):
            text = page.read_text(encoding="utf-8").replace("(../README.md", "(../index.md")
            link = rf"[\1]({repository}/blob/HEAD/\2)" if repository else r"\1"
            page.write_text(OUTSIDE.sub(link, text), encoding="utf-8")
        lessons = list(source.glob("notebooks/*.ipynb"))
        names = [lesson.stem for lesson in lessons]
        for lesson in lessons:
            if lesson.stem != PLAYGROUND:
                nbformat.write(_page(lesson, executed, names), lesson)
        return build_pages(source, executed / PLAYGROUND, target, repository, url)


def _page(lesson: Path, executed: Path, names: list[str]) -> nbformat.NotebookNode:
    """Return a lesson's page, with its outputs and its opening run if they are in the folder ``executed``."""
    with_outputs = executed / lesson.name
    notebook = nbformat.read(with_outputs, as_version=4) if with_outputs.exists() else with_example(lesson)
    page = lesson_page(notebook, names)
    recording = opening_path(executed, lesson.stem)
    if lesson.stem in OPENINGS and recording.exists():
        insert_opening(page, player_html(scenes_of(Run.load(recording))), OPENINGS[lesson.stem].caption)
    return page


def build_pages(source: Path, recordings: Path, target: Path, repository: str = "", url: str = "") -> bool:
    """Add the Playground page to the folder ``source`` and build all pages. Return False if Sphinx warned."""
    nbformat.write(playground_page(recordings), source / "notebooks" / f"{PLAYGROUND}.ipynb")
    settings = {"html_context": {"repository": repository}, "html_baseurl": url}
    doctrees = source / ".doctrees"
    # Without the namespace, a second build in this process warns about what the first one has registered.
    with docutils_namespace():
        sphinx = Sphinx(source, HERE, target, doctrees, "html", settings, status=None, warningiserror=True)
        sphinx.build()
    write_player(target / "_static")
    copy_assets(recordings, target)
    return sphinx.statuscode == 0
