"""Scaffolding for the notebook "Ready for work", which puts the production programs through their incidents."""

import ast
import textwrap
from pathlib import Path

from IPython.display import Markdown, display

from labkit.errors import UsageError
from labkit.exercises.shared import supervisor
from labkit.lab import Lab
from labkit.setup.lesson_copies import NOTEBOOKS, Copies
from labkit.setup.program_copies import PRODUCTION

QUEUE = "tasks"
QUEUES = (QUEUE, f"{QUEUE}.failed", *(f"{QUEUE}.retry.{delay}s" for delay in (5, 30, 300, 1800)))


def copy_programs() -> None:
    """Make sure that the current folder has the production programs. Edited copies stay as they are."""
    if Path.cwd() != NOTEBOOKS:
        Copies(NOTEBOOKS, Path.cwd()).programs.refresh()


def start_over(lab: Lab) -> None:
    """Begin a new experiment without any of the worker's queues."""
    supervisor.start_over(lab, *QUEUES)


def source(file: str, name: str) -> str:
    """Return the code of a function or method, as it is in the original program. Raises UsageError if there is none."""
    text = (NOTEBOOKS / PRODUCTION / file).read_text(encoding="utf-8")
    for node in ast.walk(ast.parse(text)):
        if isinstance(node, ast.FunctionDef) and node.name == name:
            first_line = min([node.lineno, *(decorator.lineno for decorator in node.decorator_list)])
            return textwrap.dedent("\n".join(text.splitlines()[first_line - 1 : node.end_lineno]))
    raise UsageError(f"{file} has no function {name!r}.", do=f"Look up the name in {PRODUCTION}/{file}.")


def show(file: str, *names: str) -> None:
    """Show functions of a production program, with syntax highlighting."""
    code = "\n\n\n".join(source(file, name) for name in names)
    display(Markdown(f"```python\n{code}\n```"))
