"""Store each code cell's checksum in the lessons. Run it after you edit one: ``.venv/bin/python tests/checksums.py``.

A lesson's kernel compares a cell with its checksum to tell whether the learner has changed the experiment. The
cell's id is stored with it, because VS Code sends the kernel a cell's metadata but not its id.
"""

import json

from support.lessons import LESSONS

from labkit.lesson.kept_programs import digest


def with_checksums(path):
    """Return the text of the notebook with current checksums."""
    notebook = json.loads(path.read_text("utf-8"))
    for cell in notebook["cells"]:
        if cell["cell_type"] == "code":
            stored = {"checksum": digest("".join(cell["source"])), "id": cell["id"]}
            metadata = cell["metadata"] | {"labkit": stored}
            cell["metadata"] = dict(sorted(metadata.items()))
    return json.dumps(notebook, indent=1, ensure_ascii=False) + "\n"


if __name__ == "__main__":
    for lesson in LESSONS:
        lesson.write_text(with_checksums(lesson), encoding="utf-8", newline="\n")
