"""A Sphinx extension that gives each page the tags from which chat apps and social networks build a link's preview.

The tags are those of https://ogp.me, which requires absolute URLs. Pages therefore name their address and a picture
only if ``html_baseurl`` is set.
"""

import html
import shutil
import textwrap
from pathlib import Path
from typing import Any

from docutils import nodes  # type: ignore[import-untyped]
from sphinx.application import Sphinx

from labkit.base.paths import ROOT

PICTURE_SOURCE = ROOT / "docs" / "images" / "hands-on.png"  # an installed package lacks it
PICTURE = "_static/preview.png"
PICTURE_DESCRIPTION = "Tasks move from a queue to two workers, next to a chart of each worker's load."
MAX_DESCRIPTION = 200  # characters


def setup(app: Sphinx) -> dict[str, Any]:
    """Register the extension with Sphinx."""
    app.connect("html-page-context", _add_tags)
    app.connect("build-finished", _copy_picture)
    return {"parallel_read_safe": True}


def _add_tags(
    app: Sphinx, page: str, _template: str, context: dict[str, Any], document: nodes.document | None
) -> None:
    if document is None:  # the search page or the index
        return
    paragraph = document.next_node(nodes.paragraph)
    description = textwrap.shorten(paragraph.astext() if paragraph else "", MAX_DESCRIPTION, placeholder="…")
    properties = {
        "og:type": "website",
        "og:site_name": app.config.project,
        "og:title": app.env.titles[page].astext(),
        "og:description": description,
    }
    names = {"description": description, "twitter:card": "summary"}
    if url := app.config.html_baseurl:
        properties["og:url"] = context["pageurl"]
    if url and PICTURE_SOURCE.exists():
        properties["og:image"] = url + PICTURE
        properties["og:image:alt"] = PICTURE_DESCRIPTION
        names["twitter:card"] = "summary_large_image"
    for attribute, tags in (("property", properties), ("name", names)):
        for key, content in tags.items():
            context["metatags"] += f'\n<meta {attribute}="{key}" content="{html.escape(content)}">'


def _copy_picture(app: Sphinx, error: Exception | None) -> None:
    if error is None and app.config.html_baseurl and PICTURE_SOURCE.exists():
        shutil.copy(PICTURE_SOURCE, Path(app.outdir) / PICTURE)
