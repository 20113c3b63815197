"""Give the interactive notebook On call an example that runs without a user.

The website shows the recorded example in place of controls that would need a kernel.
"""

from pathlib import Path

import nbformat
from nbformat import NotebookNode
from nbformat.v4 import new_code_cell, new_markdown_cell

ON_CALL_NOTE = """\
```{admonition} This page shows one recorded incident
Study the queue, the logs and the two programs, and find the bug before you open the solution. To get a random incident
and test your fix on a real broker, run `python3 -m labkit` in a clone of the repository
([how to install](../docs/setup/installing.md)) and open `on_call.ipynb`.
```"""
INCIDENT_CODE = """\
import time

from labkit import live

incident = on_call.start(lab, "missing reject")
with live.watch(lab):
    time.sleep(5)"""
PROGRAMS_TEXT = """\
## Find the bug

One line in these two programs is wrong or missing. Which one?"""
PROGRAMS_CODE = """\
from IPython.display import Markdown, display

for file in ("worker.py", "producer.py"):
    code = (on_call.FOLDER / file).read_text(encoding="utf-8")
    display(Markdown(f"**{file}**\\n\\n```python\\n{code}```"))"""


def _output_only(source: str) -> NotebookNode:
    """Return a code cell whose code the page leaves out."""
    metadata = {"jupyter": {"source_hidden": True}, "slideshow": {"slide_type": "skip"}}
    cell: NotebookNode = new_code_cell(source, metadata=metadata)
    return cell


def _replacements(name: str) -> dict[str, list[NotebookNode]]:
    """Return the example's cells, by the id of the notebook's cell that they replace."""
    if name == "on_call":
        return {
            "call": [new_markdown_cell(ON_CALL_NOTE), new_markdown_cell("## The incident")],
            "start": [_output_only(INCIDENT_CODE)],
            "logs": [_output_only("incident.logs()")],
            "repair": [new_markdown_cell(PROGRAMS_TEXT)],
            "check": [_output_only(PROGRAMS_CODE)],
        }
    return {}


def with_example(path: Path) -> NotebookNode:
    """Read a notebook, and replace its interactive cells with an example. Lessons are returned unchanged."""
    notebook: NotebookNode = nbformat.read(path, as_version=4)
    replacements = _replacements(path.stem)
    notebook.cells = [new for cell in notebook.cells for new in replacements.get(cell.get("id"), [cell])]
    return notebook
