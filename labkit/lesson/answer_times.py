"""Record when a notebook's answers were given, so that ``labkit report`` can tell whether the file has them all."""

import hashlib
import json
import time
from pathlib import Path

from labkit.base.log import ignoring
from labkit.base.notebook import in_notebook
from labkit.base.paths import state_directory, state_path, write_private
from labkit.errors import SetupError
from labkit.lesson.notebook_paths import named_notebook

FOLDER = "answer-times"  # in the state folder, which in a class is inside the learner's own folder


def record(lab: str, question: str) -> None:
    """Note that this kernel is about to show the result of an exercise or a prediction, in the lesson of this lab."""
    if not in_notebook():
        return
    from IPython import get_ipython

    shell = get_ipython()
    notebook = named_notebook(shell.user_ns)
    # Only editors name the cell. Other programs, such as `labkit report`, run a notebook without saving it.
    if notebook and shell.get_parent().get("metadata", {}).get("cellId"):
        answer = {"notebook": str(notebook.resolve()), "lab": lab, "question": question}
        name = hashlib.sha256(json.dumps(answer).encode()).hexdigest()[:16]
        with ignoring(OSError, SetupError):
            write_private(
                state_directory() / FOLDER / f"{name}.json", json.dumps(answer | {"time": time.time()})
            )


def answered_after(saved_at: float, notebook: Path, lab: str) -> list[str]:
    """Return the exercises and predictions that were answered in a notebook after this time, in seconds since 1970."""
    answers = []
    for file in (state_path() / FOLDER).glob("*.json"):
        with ignoring(OSError, ValueError, KeyError, TypeError):
            answer = json.loads(file.read_text(encoding="utf-8"))
            named = Path(answer["notebook"])
            # A kernel keeps the name that it started with.
            was_renamed = bool(lab) and answer["lab"] == lab and not named.exists()
            if answer["time"] > saved_at and (named == notebook.resolve() or was_renamed):
                answers.append((answer["time"], str(answer["question"])))
    return list(dict.fromkeys(question for _, question in sorted(answers)))
