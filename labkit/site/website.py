"""Give Sphinx the executed lessons and the manual, and have it write the website."""

from __future__ import annotations

import re
import shutil
import tempfile
from pathlib import Path

import nbformat
from sphinx.application import Sphinx

from labkit.live.html_player import player_html, scenes_of
from labkit.results.run import Run
from labkit.setup.paths import ROOT
from labkit.site.examples import with_example
from labkit.site.lesson_page import lesson_page
from labkit.site.pictures import without_player, write_player
from labkit.site.playground import copy_assets, playground_page

HERE = Path(__file__).parent
PLAYGROUND = "playground"  # the name of its notebook, its page, and the folder with its recordings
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
        (source / "run.html").write_text(without_player(player), encoding="utf-8")
        for page in source.glob("docs/*.md"):
            text = page.read_text(encoding="utf-8").replace("(../README.md)", "(../index.md)")
            link = rf"[\1]({repository}/blob/HEAD/\2)" if repository else r"\1"
            page.write_text(OUTSIDE.sub(link, text), encoding="utf-8")
        lessons = list(source.glob("notebooks/*.ipynb"))
        names = [lesson.stem for lesson in lessons]
        for lesson in lessons:
            if lesson.stem == PLAYGROUND:
                continue
            with_outputs = executed / lesson.name
            notebook = (
                nbformat.read(with_outputs, as_version=4) if with_outputs.exists() else with_example(lesson)
            )
            nbformat.write(lesson_page(notebook, names), lesson)
        build_pages(source, executed / PLAYGROUND, target, repository)


def build_pages(source: Path, recordings: Path, target: Path, repository: str = "") -> None:
    """Add the Playground page for the ``recordings`` to the folder ``source``, and build all of its pages."""
    nbformat.write(playground_page(recordings), source / "notebooks" / f"{PLAYGROUND}.ipynb")
    settings = {"html_context": {"repository": repository}}
    Sphinx(source, HERE, target, source / ".doctrees", "html", settings, status=None).build()
    write_player(target / "_static")
    copy_assets(recordings, target)
