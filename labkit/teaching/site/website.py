"""Collect the executed lessons, the manual and the API reference, and build the website with Sphinx."""

import shutil
import tempfile
from pathlib import Path

import nbformat
from nbformat.v4 import new_markdown_cell
from sphinx.application import Sphinx
from sphinx.util.docutils import docutils_namespace

from labkit.base.paths import ROOT
from labkit.base.user_files import explaining_failure
from labkit.live.html_player import player_html, scenes_of
from labkit.results.one_run.run import Run
from labkit.setup.course_folder import current_course
from labkit.teaching.site.api_reference import write_reference
from labkit.teaching.site.course_pages import collect_course, connect_fixes, course_settings
from labkit.teaching.site.examples import with_example
from labkit.teaching.site.home_page import home_page
from labkit.teaching.site.lesson_page import insert_opening, lesson_page, with_title
from labkit.teaching.site.manual_links import PAGES_OUTSIDE_DOCS, with_site_links
from labkit.teaching.site.opening_recorder import find_opening, opening_path
from labkit.teaching.site.pictures import without_player, write_player
from labkit.teaching.site.playground import copy_assets, playground_page, site_scenarios
from labkit.teaching.site.site_files import HOME_PAGE, SAVED_WEBSITE, save_website

HERE = Path(__file__).parent
PLAYGROUND = "playground"  # the name of its notebook, its page, and the folder with its recordings


def write_website(executed: Path, target: Path, repository: str = "", url: str = "") -> bool:
    """Write the website to ``target``, and return False if Sphinx printed a warning, such as for a broken link.

    A lesson has its outputs only if it's in the folder ``executed``. ``repository`` is the URL for links to the
    repository's files, to Binder and to Codespaces. ``url`` is the website's own address, for link previews.
    """
    with (
        explaining_failure(target / HOME_PAGE, SAVED_WEBSITE),
        tempfile.TemporaryDirectory(prefix="labkit-site-") as folder,
    ):
        source = Path(folder)
        if course := current_course():
            collect_course(course, source)
        else:
            _collect_lab(source, repository)
        (source / "notebooks" / f"{PLAYGROUND}.ipynb").unlink(missing_ok=True)
        lessons = list(source.glob("notebooks/*.ipynb"))
        names = [lesson.stem for lesson in lessons]
        if site_scenarios():
            names.append(PLAYGROUND)
        for lesson in lessons:
            nbformat.write(_page(lesson, executed, names), lesson)
        return build_pages(source, executed / PLAYGROUND, target, repository, url)


def _collect_lab(source: Path, repository: str) -> None:
    """Put the lab's own lessons, home page, manual and API reference into the folder ``source``."""
    for name in ("docs", "notebooks"):
        shutil.copytree(ROOT / name, source / name)
    for name in PAGES_OUTSIDE_DOCS:
        shutil.copy(ROOT / name, source / name)
    readme = (ROOT / "README.md").read_text(encoding="utf-8")
    (source / "index.md").write_text(home_page(readme), encoding="utf-8")
    write_reference(source)
    player = player_html(scenes_of(Run.load(HERE / "home.jsonl")))
    (source / "run.html").write_text(without_player(player), encoding="utf-8")
    for page in source.rglob("*.md"):
        text = page.read_text(encoding="utf-8")
        page.write_text(with_site_links(text, page.relative_to(source), repository), encoding="utf-8")


def _page(lesson: Path, executed: Path, names: list[str]) -> nbformat.NotebookNode:
    """Return a lesson's page, with its outputs and its opening run if they are in the folder ``executed``."""
    with_outputs = executed / lesson.name
    notebook = nbformat.read(with_outputs, as_version=4) if with_outputs.exists() else with_example(lesson)
    page = lesson_page(notebook, names)
    if not page.cells or page.cells[0].cell_type != "markdown":
        page.cells.insert(0, new_markdown_cell())
    page.cells[0].source = with_title(page.cells[0].source, lesson.stem)
    recording = opening_path(executed, lesson.stem)
    if recording.exists() and (opening := find_opening(lesson.stem)):
        insert_opening(page, player_html(scenes_of(Run.load(recording))), opening.caption)
    return page


def build_pages(source: Path, recordings: Path, target: Path, repository: str = "", url: str = "") -> bool:
    """Add the Playground page to the folder ``source`` and build all pages. Return False if Sphinx warned."""
    if site_scenarios():
        nbformat.write(playground_page(recordings), source / "notebooks" / f"{PLAYGROUND}.ipynb")
    course = current_course()
    settings = course_settings(course) if course else {}
    settings.update(html_context={"repository": repository, "course": course}, html_baseurl=url)
    doctrees = source / ".doctrees"
    with tempfile.TemporaryDirectory(prefix="labkit-site-") as folder:
        built = Path(folder)
        # Without the namespace, a second build in this process warns about what the first one has registered.
        with docutils_namespace():
            sphinx = Sphinx(source, HERE, built, doctrees, "html", settings, status=None, warningiserror=True)
            if course:
                connect_fixes(sphinx)
            sphinx.build()
        write_player(built / "_static")
        copy_assets(recordings, built)
        save_website(built, target)
    return sphinx.statuscode == 0
