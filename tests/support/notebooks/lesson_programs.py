"""Write a lesson's program to a folder, and run it as a learner would in a terminal."""

import os
import subprocess
import sys

from support.notebooks.exercise_answers import written
from support.notebooks.lessons import LESSONS, number_of
from support.waiting import PATIENCE


def write_program(lesson, name, folder, changes=None):
    """Write the lesson's program after these changes to its text, {old: new}, and return its path."""
    (notebook,) = (path for path in LESSONS if number_of(path) == lesson)
    (source,) = written(notebook, name)
    for old, new in (changes or {}).items():
        assert old in source, f"{old!r} is not in {name}."
        source = source.replace(old, new)
    path = folder / name
    path.write_text(source + "\n", encoding="utf-8")
    return path


def run_program(lab, path, *arguments):
    """Run a program on the lab's broker until it exits, and return the completed process."""
    return subprocess.run(
        [sys.executable, path, *arguments],
        cwd=path.parent,
        env={**os.environ, "AMQP_URL": lab.amqp_url, "AMQP_URLS": lab.amqp_url},
        capture_output=True,
        text=True,
        timeout=PATIENCE,
    )
