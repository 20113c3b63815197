"""Recognize the starter code of an exercise, which a learner hands in just by pressing Shift+Enter."""

import linecache
from pathlib import Path

from labkit.base.log import ignoring
from labkit.base.notebook import in_notebook
from labkit.lesson.lesson_file import LessonFile, find_lesson
from labkit.lesson.program_file import digest


def is_starter_code(answer: object) -> bool:
    """Return True if the answer is a function or the name of a program that is exactly as the lesson came with it."""
    if not in_notebook():
        return False
    from IPython import get_ipython

    code = getattr(answer, "__code__", None)
    source = "".join(linecache.getlines(code.co_filename)) if code else ""  # the cell that defined it
    lesson = find_lesson(get_ipython().user_ns, source)
    if lesson is None:
        return False
    if isinstance(answer, str):
        return _is_unchanged_program(lesson, answer)
    return bool(source) and any(cell.checksum == digest(source) for cell in lesson.cells)


def _is_unchanged_program(lesson: LessonFile, name: str) -> bool:
    if writer := lesson.program_cells(None).get(name):
        magic_line = writer.source.partition("\n")[0]
        with ignoring(OSError):
            text = Path(name).read_text(encoding="utf-8", errors="replace")
            return digest(f"{magic_line}\n{text}") == writer.checksum
    return False
