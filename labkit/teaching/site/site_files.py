"""Put a website that has been built into the folder that the user named."""

from collections.abc import Collection
from pathlib import Path

from labkit.base.file_owners import SAVING_TIME, FileKind
from labkit.base.user_files import check_destination, save_files

HOME_PAGE = "index.html"
# Which files a website has is known only after the build. These are the ones that are likely to be in its way.
USUAL_FILES = (
    "search.html", "genindex.html", "searchindex.js", "objects.inv", ".buildinfo", "notebooks/*.html", "docs/**/*.html",
)  # fmt: skip


def _earlier_files(home_page: Path, names: Collection[str]) -> list[str]:
    """Return the files that the earlier build wrote too, and that haven't been changed since it ended."""
    # Files that a build copies keep their earlier dates.
    ended = home_page.stat().st_mtime + SAVING_TIME
    paths = {name: home_page.parent / name for name in names}
    return [name for name, path in paths.items() if path.is_file() and path.stat().st_mtime <= ended]


SAVED_WEBSITE = FileKind(
    "website", rb'<aside class="run-it" id="run-it-yourself"', _earlier_files, has_folder=True
)


def check_folder(folder: Path) -> None:
    """Raise SaveError if the folder can't be written, or holds pages that aren't from an earlier build."""
    names = [path.relative_to(folder).as_posix() for pattern in USUAL_FILES for path in folder.glob(pattern)]
    check_destination(folder / HOME_PAGE, SAVED_WEBSITE, names)


def save_website(built: Path, folder: Path) -> None:
    """Replace the website in ``folder`` with the one in ``built``. Raises SaveError if that isn't possible."""
    files = {path.relative_to(built).as_posix(): path for path in built.rglob("*") if path.is_file()}
    save_files(folder / HOME_PAGE, SAVED_WEBSITE, files.pop(HOME_PAGE), files)
