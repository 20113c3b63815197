"""The notebooks of the lessons, for tests that read or run them."""

from pathlib import Path

import pytest

FOLDER = Path(__file__).parents[3] / "notebooks"
NOTEBOOKS = sorted(FOLDER.glob("*.ipynb"))
NUMBERED = [path for path in NOTEBOOKS if path.name[:2].isdigit()]
# It builds one program without labkit, so it has no predictions, self-checks or independent sections.
BUILD_LESSON = FOLDER / "05c_build_the_lab_yourself.ipynb"
# It is one long exercise, so it has no predictions, self-checks or Deeper sections.
FINALE = FOLDER / "05a_write_your_own_worker.ipynb"
LESSONS = [path for path in NUMBERED if path not in (BUILD_LESSON, FINALE)]
LECTURE = FOLDER / "lecture.ipynb"
WITH_PREDICTIONS = [*LESSONS, LECTURE]


def number_of(path):
    """Return the number of a lesson, such as 03 or 03b."""
    return path.stem.partition("_")[0]


def named(paths):
    """Return the notebooks as parameters of a test, named after their files."""
    return [pytest.param(path, id=path.stem) for path in paths]


MAIN_PATH = [path for path in LESSONS if number_of(path) in ("00", "01", "02", "03", "04", "05")]
