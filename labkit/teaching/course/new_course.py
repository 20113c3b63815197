"""Create a course with the core lessons, the lecture, the playground, and an example of a new lesson and a scenario."""

from __future__ import annotations

import shutil
from pathlib import Path

from labkit.errors import UsageError
from labkit.setup.course_folder import CORE_LESSONS, NOTEBOOKS, omitted_lessons, without_links

EXAMPLE = Path(__file__).with_name("example")
# What the lessons leave behind when the teacher runs them in the course's folder.
GITIGNORE = ".ipynb_checkpoints/\n.kept/\n__pycache__/\nbackups/\nruns/\n"


def create_course(folder: Path) -> None:
    """Fill a new or empty folder. Raises UsageError if it can't be written."""
    notebooks = [path for number in CORE_LESSONS for path in NOTEBOOKS.glob(f"{number}_*.ipynb")]
    notebooks += [NOTEBOOKS / "lecture.ipynb", NOTEBOOKS / "playground.ipynb"]
    omitted = omitted_lessons(notebooks)
    try:
        shutil.copytree(NOTEBOOKS / "images", folder / "images", copy_function=shutil.copyfile)
        for path in [*notebooks, *EXAMPLE.glob("[!_]*.*")]:
            text = without_links(path.read_text(encoding="utf-8"), omitted)
            _write_unless_present(folder / path.name, text)
        _write_unless_present(folder / ".gitignore", GITIGNORE)
    except OSError as error:
        raise UsageError(
            f"The course can't be created in {folder}: {error.strerror}.", do="Choose another folder."
        ) from error


def is_unused(folder: Path) -> bool:
    """Return True if the folder doesn't exist, or is as empty as a new git repository."""
    if not folder.is_dir():
        return not folder.exists()
    return all(path.name.startswith((".", "README", "LICENSE")) for path in folder.iterdir())


def _write_unless_present(path: Path, text: str) -> None:
    if not path.exists():
        path.write_text(text, encoding="utf-8", newline="\n")
