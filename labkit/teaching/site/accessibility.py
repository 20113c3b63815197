"""A Sphinx extension that corrects the markup of Sphinx, Furo and MyST-NB for screen readers.

None of them has a setting or a template block for these elements, so the finished pages are edited. The tests check the
result with axe-core, and notice if a new version changes the markup.
"""

from pathlib import Path
from typing import Any

from sphinx.application import Sphinx

CORRECTIONS = {
    # A heading needs a level.
    '<p class="caption" role="heading">': '<p class="caption" role="heading" aria-level="2">',
    # Landmarks of the same kind need names.
    '<aside class="sidebar-drawer">': '<aside class="sidebar-drawer" aria-label="Site navigation">',
    '<aside class="toc-drawer">': '<aside class="toc-drawer" aria-label="On this page">',
    # This label would replace the visible one, "Show the code".
    '<summary aria-label="Toggle hidden content">': "<summary>",
    # Sphinx uses a definition list without terms to indent a long signature's parameters.
    "<dl>\n<dd>": '<dl role="presentation">\n<dd>',
}


def setup(app: Sphinx) -> dict[str, Any]:
    """Register the extension with Sphinx."""
    app.connect("build-finished", _correct_pages)
    return {"parallel_read_safe": True}


def _correct_pages(app: Sphinx, error: Exception | None) -> None:
    if error is not None:
        return
    for name in (*app.env.found_docs, "genindex", "py-modindex", "search"):
        page = Path(app.outdir) / f"{name}.html"
        if page.exists():
            markup = page.read_text(encoding="utf-8")
            for wrong, right in CORRECTIONS.items():
                markup = markup.replace(wrong, right)
            page.write_text(markup, encoding="utf-8")
