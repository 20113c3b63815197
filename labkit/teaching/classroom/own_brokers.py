"""Find the lessons for which each learner of a class needs a private broker.

A lesson that restarts the broker needs one. So does a lesson whose notebook has ``"labkit": {"broker": …}`` in its
metadata: "measured" if it measures the broker, or "administered" if it needs a cluster or creates users.

Exercises use the same broker as their lesson. After ``labkit join``, the private broker runs on the learner's laptop.
"""

import re

from labkit.lesson.lesson_file import LAB_NAME
from labkit.setup.course_folder import NOTEBOOKS, lesson_folder, notebooks_in, read_notebook, source_of

RESTARTS = re.compile(r"survival\.interrupt\(|bad_week\(|(?:restart|kill)_broker\(|panels\.durability\(")


def lessons_with_own_broker(*, waits_for_restarts: bool = False) -> list[str]:
    """Return the names of these lessons' labs. If the class ``waits_for_restarts``, only those that can't share one."""
    names = set()
    for path in {*notebooks_in(NOTEBOOKS), *notebooks_in(lesson_folder())}:
        notebook = read_notebook(path)
        code = "\n".join(source_of(cell) for cell in notebook["cells"] if cell["cell_type"] == "code")
        use = notebook["metadata"].get("labkit", {}).get("broker")
        disturbs_others = use == "measured" or RESTARTS.search(code)
        if use == "administered" or (disturbs_others and not waits_for_restarts):
            names.update(LAB_NAME.findall(code))
    return sorted(names)
