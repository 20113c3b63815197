"""The configuration of every JupyterLab that the lab starts: a learner's own, and those of a class."""

from pathlib import Path
from urllib.parse import quote

from labkit.errors import UsageError
from labkit.setup.lesson_copies import FIRST, MINE, Copies, copies_folder

# Holds the kernel that loads ``labkit.commands.lesson_kernel``, the server's configuration, and the lab's extension.
LESSON_KERNEL = Path(__file__).with_name("jupyter")
VARIABLES = {"JUPYTER_PATH": str(LESSON_KERNEL), "JUPYTER_CONFIG_PATH": str(LESSON_KERNEL)}
FIRST_PAGE = f"lab/tree/{MINE.name}/{FIRST}"
FIRST_PORT = 8888
VOTING_URL = "LABKIT_VOTING_URL"  # the environment variable that tells a server where the slides report to


def lesson_page(lesson: str = "") -> str:
    """Return JupyterLab's page for the copy of a lesson such as "05", or of the first one.

    Raises UsageError if there is no such lesson.
    """
    names = Copies().file_names(lesson or "all")
    if lesson and len(names) > 1:
        raise UsageError(
            "A presentation has to start with a specific lesson.", do="Choose one, as in --present 05."
        )
    copy = copies_folder().relative_to(MINE.parent) / names[0]
    return f"lab/tree/{quote(copy.as_posix())}"
