"""Know which course is in use, and which files belong to it. Standard library only.

A course is a teacher's folder of notebooks. Without one, the lab uses its own lessons.
"""

import codecs
import json
import os
import re
from collections.abc import Container, Iterator
from pathlib import Path
from typing import Any

from labkit.base.log import ignoring
from labkit.base.paths import COPIES, FILES
from labkit.errors import UsageError

NOTEBOOKS = FILES / "notebooks"
CORE_LESSONS = ("00", "01", "02", "03", "04", "05", "05a")
# Kernels, terminals and the servers of a class inherit the course through this variable.
COURSE_VARIABLE = "LABKIT_COURSE"
KEEPS = re.compile(r"%%(?:keep \S+|writefile) (\S+)")  # a cell that writes a program
NOTEBOOK_LINK = re.compile(r"\[([^][\n]+)\]\(([^):#\n]+\.ipynb)(?:#[^)\n]*)?\)")
# The lab and Python create these folders wherever they run.
GENERATED_FOLDERS = (COPIES, "backups", "runs", "site", "venv", "__pycache__", "__MACOSX")
MAX_FILES = 1000
MAX_MEGABYTES = 200


def current_course() -> Path | None:
    """Return the folder of the course in use, or None for the lab's own lessons."""
    folder = os.environ.get(COURSE_VARIABLE)
    return Path(folder) if folder else None


def lesson_folder() -> Path:
    """Return the folder with the original lessons: the course in use, or the lab's own."""
    return current_course() or NOTEBOOKS


def select_course(folder: Path) -> None:
    """Use this course in this process and in those that it starts. Raises UsageError if it isn't a course."""
    if folder.is_file():
        raise UsageError(
            f"{folder} is a file, but a course is a folder.",
            do="If it's a zip file, unpack it first. Then pass the folder that contains the notebooks.",
        )
    if not folder.is_dir():
        raise UsageError(
            f"There is no folder {folder}.",
            do="Check the path. To create a new course, run: python3 -m labkit course FOLDER",
        )
    if not notebooks_in(folder):
        nested = next((child for child in sorted(folder.glob("*/")) if notebooks_in(child)), None)
        advice = "Pass the folder that contains the notebooks, or create a course in a new folder."
        raise UsageError(f"{folder} has no notebooks.", do=f"Did you mean {nested}?" if nested else advice)
    os.environ[COURSE_VARIABLE] = str(folder.resolve())


def notebooks_in(folder: Path) -> list[Path]:
    """Return the notebooks in a folder in the order of their names, or none if it can't be read."""
    with ignoring(OSError):
        return sorted(path for path in folder.glob("*.ipynb") if not path.name.startswith("."))
    return []


def read_notebook(path: Path) -> dict[str, Any]:
    """Return a notebook's JSON, with each cell's source as it is stored. Raises UsageError if it isn't a notebook."""
    try:
        notebook: dict[str, Any] = json.loads(path.read_text(encoding="utf-8-sig"))
        notebook.setdefault("metadata", {})
        for cell in notebook["cells"]:
            cell.setdefault("metadata", {})
            source_of(cell)
            if "cell_type" not in cell:
                raise ValueError("a cell has no type")
    except (OSError, ValueError, KeyError, TypeError, AttributeError) as error:
        raise UsageError(
            f"{path} is not a valid notebook ({type(error).__name__}: {error}).",
            do="Restore it, or move it out of the folder. If you use git, look for a merge conflict in the file.",
        ) from error
    return notebook


def has_byte_order_mark(path: Path) -> bool:
    """Return True if the file starts with the mark that some Windows editors add, and that Jupyter can't read."""
    return path.read_bytes().startswith(codecs.BOM_UTF8)


def omitted_lessons(notebooks: list[Path]) -> set[str]:
    """Return the file names of the lab's own lessons that aren't among these notebooks."""
    return {path.name for path in notebooks_in(NOTEBOOKS)} - {path.name for path in notebooks}


def without_links(text: str, names: Container[str]) -> str:
    """Return Markdown in which the links to these notebooks are plain text."""
    return NOTEBOOK_LINK.sub(lambda link: link[1] if link[2] in names else link[0], text)


def source_of(cell: dict[str, Any]) -> str:
    """Return the text of a cell in a notebook's JSON."""
    return "".join(cell["source"]).replace("\r\n", "\n")


def notebook_text(notebook: dict[str, Any]) -> str:
    """Return a notebook's JSON, formatted as Jupyter saves it."""
    return json.dumps(notebook, indent=1, ensure_ascii=False) + "\n"


def supporting_files(course: Path) -> list[Path]:
    """Return the relative paths of the pictures, programs and data that come with a course's notebooks.

    Hidden files don't count, and neither does what the lessons' own cells write. Raises UsageError if the folder
    is too large to be a course.
    """
    notebooks = notebooks_in(course)
    skipped = {path.name for path in notebooks}
    for path in notebooks:
        sources = map(source_of, read_notebook(path)["cells"])
        skipped |= {program[1] for program in map(KEEPS.match, sources) if program}
    files = []
    size = 0
    for path in _files_below(course):
        if path.relative_to(course).as_posix() not in skipped:
            files.append(path.relative_to(course))
            size += path.stat().st_size
        if len(files) > MAX_FILES or size > MAX_MEGABYTES * 1e6:
            raise UsageError(
                f"{course} is too large for a course, which can have {MAX_FILES:,} files and {MAX_MEGABYTES} MB.",
                do="Keep only the lessons and the files that they need in that folder.",
            )
    return sorted(files)


def _files_below(folder: Path) -> Iterator[Path]:
    for path in folder.iterdir():
        # A link could hand every learner a file from elsewhere on the teacher's machine.
        if path.name.startswith(".") or path.is_symlink():
            continue
        if path.is_file():
            yield path
        elif path.is_dir() and path.name not in GENERATED_FOLDERS:
            yield from _files_below(path)
