"""Make the manual's relative links work on the website, which has only some of the repository's files."""

import posixpath
import re
from pathlib import PurePath

from labkit.teaching.site import api_reference

PAGES_OUTSIDE_DOCS = ("SECURITY.md", "CHANGELOG.md")
SITE_FOLDERS = ("docs/", "notebooks/", f"{api_reference.FOLDER}/")
# Code is matched too, so that something like handlers[kind](task) isn't taken for a link.
CODE_OR_LINK = re.compile(
    r"```.*?```|`[^`]+`|\[(?P<text>[^][]+)\]\((?!\w+:)(?P<path>[^)#\s]+)(?P<anchor>#[^)\s]*)?\)", re.DOTALL
)


def with_site_links(markdown: str, page: PurePath, repository: str) -> str:
    """Return the text of ``page``, a path within the repository, with its links adapted to the website.

    A link to the README leads to the home page. A link to a file that isn't on the website leads to the
    ``repository``, or becomes plain text if that URL is empty.
    """

    def adapt(link: re.Match[str]) -> str:
        if link["path"] is None:
            return link[0]
        text, path, anchor = link["text"], link["path"], link["anchor"] or ""
        target = posixpath.normpath((page.parent / path).as_posix())
        if target == "README.md":
            return f"[{text}]({path.removesuffix(target)}index.md{anchor})"
        # Sphinx can't link to a folder.
        if target in PAGES_OUTSIDE_DOCS or (target.startswith(SITE_FOLDERS) and PurePath(target).suffix):
            return link[0]
        return f"[{text}]({repository}/blob/HEAD/{target}{anchor})" if repository else text

    return CODE_OR_LINK.sub(adapt, markdown)
