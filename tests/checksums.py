"""Store each code cell's checksum in the lessons. Run it after you edit one: ``.venv/bin/python tests/checksums.py``.

A lesson's kernel compares a cell with its checksum to tell whether the learner has changed the experiment.
"""

import json

from lessons import LESSONS

from labkit.lesson.kept_programs import digest


def with_checksums(path):
    """Return the text of the notebook with current checksums."""
    notebook = json.loads(path.read_text("utf-8"))
    for cell in notebook["cells"]:
        if cell["cell_type"] == "code":
            metadata = cell["metadata"] | {"labkit": {"checksum": digest("".join(cell["source"]))}}
            cell["metadata"] = dict(sorted(metadata.items()))
    return json.dumps(notebook, indent=1, ensure_ascii=False) + "\n"


if __name__ == "__main__":
    for lesson in LESSONS:
        lesson.write_text(with_checksums(lesson), encoding="utf-8", newline="\n")
