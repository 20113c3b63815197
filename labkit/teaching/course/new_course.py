"""Create a course with the core lessons, the lecture, the playground, and an example of a new lesson and a scenario."""

import os
from pathlib import Path

from labkit.base.file_owners import FileKind
from labkit.base.user_files import Content, save_files
from labkit.setup.course_folder import CORE_LESSONS, NOTEBOOKS, omitted_lessons, without_links

EXAMPLE = Path(__file__).with_name("example")
# What the lessons leave behind when the teacher runs them in the course's folder.
GITIGNORE = ".ipynb_checkpoints/\n.kept/\n__pycache__/\nbackups/\nruns/\n"


def create_course(folder: Path) -> None:
    """Fill a new or empty folder. Raises UsageError if it can't be written."""
    notebooks = [path for number in CORE_LESSONS for path in NOTEBOOKS.glob(f"{number}_*.ipynb")]
    notebooks += [NOTEBOOKS / "lecture.ipynb", NOTEBOOKS / "playground.ipynb"]
    omitted = omitted_lessons(notebooks)
    contents: dict[str, Content] = {".gitignore": GITIGNORE}
    for path in (NOTEBOOKS / "images").rglob("*"):
        if path.is_file():
            contents[path.relative_to(NOTEBOOKS).as_posix()] = path
    for path in [*notebooks, *EXAMPLE.glob("[!_]*.*")]:
        contents[path.name] = without_links(path.read_text(encoding="utf-8"), omitted)
    # A new repository's own README.md and .gitignore stay.
    missing = {name: content for name, content in contents.items() if not os.path.lexists(folder / name)}
    if missing:
        name, content = missing.popitem()
        save_files(folder / name, FileKind("course", has_folder=True), content, missing, merged=True)


def is_unused(folder: Path) -> bool:
    """Return True if the folder doesn't exist, or is as empty as a new git repository."""
    if not folder.is_dir():
        return not folder.exists()
    return all(path.name.startswith((".", "README", "LICENSE")) for path in folder.iterdir())
