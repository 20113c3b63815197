"""Replace a set of files in a folder, so that a reader gets either all the old ones or all the new ones.

The folder can't be swapped as a whole, because it may hold the user's own files. Instead, the new files are written to
a hidden draft folder, and renaming that folder commits them. Readers use it until every file is in place.
"""

from __future__ import annotations

import contextlib
import shutil
from collections.abc import Collection, Iterator
from pathlib import Path

from labkit.base.shared_files import replace_file, retry_conflicts
from labkit.errors import SavedRunError


class UnwritableFolderError(SavedRunError, OSError):
    """Nothing can be saved in the folder."""


def current(folder: Path, kind: str) -> Path:
    """Return the folder from which to read the "comparison" or "study" that was last saved in ``folder``."""
    committed = _committed(folder, kind)
    return committed if committed.is_dir() else folder


@contextlib.contextmanager
def replacing(folder: Path, kind: str, *, outdated: Collection[str] = ()) -> Iterator[Path]:
    """Yield an empty folder, whose files go into ``folder`` if the block succeeds.

    The files named in ``outdated`` are deleted unless the block writes them again.
    """
    folder.mkdir(parents=True, exist_ok=True)
    draft = folder / f".labkit-{kind}-draft"
    committed = _committed(folder, kind)
    _install(committed, draft, outdated)  # an earlier save may have been killed
    try:
        draft.mkdir()
    except OSError as error:
        raise UnwritableFolderError(
            f"The {kind} can't be saved in {folder}: {error.strerror}.",
            do="Fix that problem, or choose another folder.",
        ) from error
    try:
        yield draft
        retry_conflicts(lambda: draft.rename(committed))
        _install(committed, draft, outdated)
    except KeyboardInterrupt:
        # Other programs, such as a spreadsheet, don't know about the hidden folder.
        _install(committed, draft, outdated)
        raise
    finally:
        shutil.rmtree(draft, ignore_errors=True)


def _committed(folder: Path, kind: str) -> Path:
    return folder / f".labkit-{kind}"


def _install(committed: Path, draft: Path, outdated: Collection[str]) -> None:
    """Copy any committed files into place, and remove both hidden folders. This is safe to repeat."""
    shutil.rmtree(draft, ignore_errors=True)
    if not committed.is_dir():
        return
    folder = committed.parent
    names = {path.name for path in committed.iterdir()}
    draft.mkdir()
    for name in sorted(names):
        shutil.copyfile(committed / name, draft / name)
        replace_file(draft / name, folder / name)
    for name in set(outdated) - names:
        (folder / name).unlink(missing_ok=True)
    shutil.rmtree(draft)
    # A reader must never find the committed folder half deleted.
    retry_conflicts(lambda: committed.rename(draft))
    shutil.rmtree(draft, ignore_errors=True)
