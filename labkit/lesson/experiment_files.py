"""Delete the files that a lesson's programs produce, such as a database, so that an experiment starts afresh."""

from collections.abc import Iterable
from pathlib import Path

from labkit.base.learner_files import reporting_write_errors
from labkit.base.log import ignoring
from labkit.lesson.program_file import ORIGINS, back_up


def clear_results(place: Path, files: Iterable[Path]) -> None:
    """Delete those of ``files`` that exist, and record that the lesson uses ``place``, a file or a folder.

    Without that record, the files could be anyone's, so they are backed up first. Raises SetupError if that fails.
    """
    record = place.parent / ORIGINS / f"{place.name}.used"
    existing = [file for file in files if file.is_file()]
    with reporting_write_errors(f"The lesson can't prepare {place}"):
        if not record.exists():
            backups = [back_up(file) for file in existing]
            if backups:
                print(f"This lesson needs a fresh {place}, so the old data is now in {backups[0].parent}.")
            record.parent.mkdir(exist_ok=True)
            record.touch()
        for file in existing:
            # Windows keeps a file that another program has open.
            with ignoring(PermissionError):
                file.unlink(missing_ok=True)
