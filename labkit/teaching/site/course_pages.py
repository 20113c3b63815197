"""Collect the pages of a teacher's course, whose notebooks weren't written with Sphinx in mind.

This also works from an installed package. Nothing is written into the course unless ``--to`` says so.

Links to lessons that the course doesn't contain become plain text.
"""

import html
import re
import shutil
from pathlib import Path
from urllib.parse import unquote, urlsplit

from docutils import nodes  # type: ignore[import-untyped]
from sphinx.application import Sphinx

from labkit.setup.course_folder import notebooks_in, supporting_files
from labkit.teaching.site.lesson_page import with_title

LINK_TARGET = re.compile(r'(?P<start>\]\(<?|\]: |src=")(?P<path>[^\n)>"#]+)')
CONTENTS = "```{toctree}\n:caption: Lessons\n:glob:\n:maxdepth: 1\n\nnotebooks/*\n```\n"


def collect_course(course: Path, source: Path) -> None:
    """Copy the course into the Sphinx sources in ``source``, and write its home page."""
    files = [Path(notebook.name) for notebook in notebooks_in(course)] + supporting_files(course)
    for file in files:
        (source / "notebooks" / file).parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(course / file, source / "notebooks" / file)

    def from_home_page(link: re.Match[str]) -> str:
        is_course_file = Path(unquote(link["path"].strip())) in files
        return f"{link['start']}notebooks/{link['path']}" if is_course_file else link[0]

    readme = course / "README.md"
    text = readme.read_text(encoding="utf-8-sig", errors="replace") if readme.is_file() else ""
    home = with_title(LINK_TARGET.sub(from_home_page, text), course.name)
    (source / "index.md").write_text(f"{home}\n\n{CONTENTS}", encoding="utf-8")


def course_settings(course: Path) -> dict[str, object]:
    """Return the Sphinx settings in which a course's website differs from the lab's."""
    return {
        "project": course.name,
        "html_title": html.escape(course.name),
        "include_patterns": ["index.md", "notebooks/*.ipynb"],
        "myst_enable_extensions": ["attrs_block", "html_image", "strikethrough"],
        # What JupyterLab accepts is good enough. A missing picture is still a warning.
        "suppress_warnings": ["docutils", "misc", "myst", "myst-nb", "mystnb", "ref"],
    }


def connect_fixes(sphinx: Sphinx) -> None:
    """Make Sphinx accept the links and pictures in a course."""
    # This must run before Sphinx looks for the files.
    sphinx.connect("doctree-read", _decode_picture_names, priority=0)
    sphinx.connect("doctree-resolved", _remove_dead_links)


def _decode_picture_names(_app: Sphinx, document: nodes.document) -> None:
    for picture in document.findall(nodes.image):
        if not urlsplit(picture["uri"]).scheme:
            picture["uri"] = unquote(picture["uri"])


def _remove_dead_links(_app: Sphinx, document: nodes.document, _page: str) -> None:
    """Keep only the text of links to files and headings that the course doesn't have."""
    anchors = {anchor for element in document.findall(nodes.Element) for anchor in element["ids"]}
    for link in list(document.findall(nodes.reference)):
        address = urlsplit(link.get("refuri", ""))
        is_resolved = link.get("internal") or link.get("filename") or link.get("refid") in anchors
        if not (is_resolved or address.scheme or address.netloc):
            link.replace_self(link.children)
