"""Keep the programs that learners take from lesson to lesson in step with the cells that show them.

``%%keep 04 worker.py`` at the top of a cell writes the cell to ``worker.py``, as ``%%writefile`` does. An edit made in
a cell is safe in its notebook. Before a cell replaces the file, it's backed up if it has been edited itself, or if an
earlier kernel wrote it from a cell that no saved notebook has.

``%%keep as web.py`` does the same for a file that belongs to one experiment. Such a program may be wrong on purpose,
so the lab doesn't point out its mistakes.

nbclient and papermill save the programs in their working directory instead of next to the notebook.
"""

import re
from pathlib import Path

from labkit.base.log import ignoring
from labkit.errors import UsageError
from labkit.lab import open_labs
from labkit.lesson.leftover_emails import mention_leftover_emails
from labkit.lesson.program_file import NO_LESSON, ProgramFile
from labkit.lesson.program_file import digest as digest
from labkit.programs.program_lookup import kept_names
from labkit.setup.course_folder import KEEPS, lesson_folder, notebooks_in, read_notebook, source_of

_LINE = re.compile(r"(\d\d[a-z]?) ([a-z_]+\.py)")
_AS_LINE = re.compile(r"as ([\w./][\w./-]*)")
# Each program's cell as it last ran in this kernel, with any edits that haven't been saved in the notebook yet.
_cells_run: dict[Path, str] = {}


def keep(line: str, cell: str) -> None:
    """Save the cell as a program: ``%%keep 04 worker.py``. Any edits made to the file itself are backed up first.

    Raises UsageError for a line of another form, and SetupError if the file can't be written.
    """
    lesson, file = _register(line)
    _save(file, lesson, cell, is_only_copy=_is_only_copy(file, cell))
    _cells_run[file.path] = cell


def save_program(name: str, text: str) -> None:
    """Write a program that a cell has put together. Like ``%%keep``, this first backs up any edits to the file.

    Args:
        name: The file's path, relative to the current folder.
        text: The program.

    Raises:
        SetupError: The file can't be written, for example because the disk is full.
    """
    _save(ProgramFile(name), NO_LESSON, text)


def keep_arguments(first_line: str) -> str | None:
    """Return the arguments with which ``keep`` writes the cell that starts with this line, or None if it can't.

    Learners' copies of release 0.10's lessons have cells that start with ``%%writefile FILE``.
    """
    magic, _, arguments = first_line.strip().partition(" ")
    if magic == "%%keep":
        return arguments
    if magic == "%%writefile" and _AS_LINE.fullmatch(f"as {arguments}"):
        return f"as {arguments}"
    return None


def provide(line: str, saved_cell: str, saved_at: int) -> None:
    """Write a program if it's missing, its cell was skipped, or another notebook has replaced it since.

    Edits that the learner has made to this cell's version of the file stay in place, so that they can be tried out.

    Args:
        line: The arguments of ``%%keep``.
        saved_cell: The rest of the cell, as it is in the notebook's file.
        saved_at: When the notebook was saved, in nanoseconds since 1970.
    """
    lesson, file = _register(line)
    cell = _cells_run.get(file.path, saved_cell)
    origin = file.origin()
    if lesson == NO_LESSON and origin is None and file.path.exists():
        # No other lesson uses this name, so the file is the learner's version of what %%writefile wrote.
        return
    if origin and file.path.exists():
        # After a kernel restart, the file may hold an edit to the cell that the notebook's file doesn't have yet.
        is_newer = file.path not in _cells_run and origin.lesson == lesson and origin.written_at > saved_at
        if is_newer or origin.digest == digest(cell):
            return
    _save(file, lesson, cell, is_only_copy=_is_only_copy(file, cell))


def mention_edits(name: str) -> None:
    """Tell the learner if the program that is about to run differs from its cell."""
    if ProgramFile(name).is_edited():
        print(f"Using {name} with your edits to the file. To undo them, rerun the cell that writes it.")


def _register(line: str) -> tuple[str, ProgramFile]:
    """Return the lesson and the file that ``%%keep`` names, and make the lab diagnose a lesson's own program."""
    if match := _AS_LINE.fullmatch(line.strip()):
        return NO_LESSON, ProgramFile(match[1])
    match = _LINE.fullmatch(line.strip())
    if not match:
        raise UsageError(
            f"Invalid arguments for %%keep: {line!r}.",
            do="Specify the file name like this: %%keep 04 worker.py, or %%keep as web.py",
        )
    lesson, name = match.groups()
    kept_names.add(name)
    return lesson, ProgramFile(name)


def _is_only_copy(file: ProgramFile, cell: str) -> bool:
    """Return True if this cell is about to replace another kernel's program, which isn't in any saved notebook."""
    if not file.path.is_file() or file.contains(cell):
        return False
    if file.path in _cells_run and file.contains(_cells_run[file.path]):
        return False
    for notebook in [*notebooks_in(Path()), *notebooks_in(lesson_folder())]:
        with ignoring(UsageError, OSError):
            for saved_cell in read_notebook(notebook)["cells"]:
                source = source_of(saved_cell)
                if KEEPS.match(source) and file.contains(source.partition("\n")[2]):
                    return False
    return True


def _save(file: ProgramFile, lesson: str, cell: str, *, is_only_copy: bool = False) -> None:
    """Write the file, and say what it has replaced."""
    previous = file.origin()
    changes_file = not file.contains(cell)
    was_edited = file.is_edited()
    backup = file.write(lesson, cell.removesuffix("\n") + "\n", is_only_copy=is_only_copy)
    sentences = [f"Saved {file.name}."]
    if backup and previous and was_edited:
        sentences.append(f"You had edited the file itself, so your version is now in {backup}.")
    elif backup:
        sentences.append(f"The previous version is now in {backup}.")
    elif previous and previous.lesson > lesson:
        sentences.append(f"To get lesson {previous.lesson}'s version back, rerun its cell in that lesson.")
    print(*sentences)
    begins_lesson = file.path not in _cells_run and (previous is None or previous.lesson != lesson)
    if changes_file and begins_lesson and lesson != NO_LESSON:
        for lab in open_labs.labs()[:1]:
            mention_leftover_emails(lab.broker)
