"""A learner who has skipped the earlier lessons still has the programs that a lesson tells them to run."""

import re

import nbformat
import pytest
from support.notebooks.lessons import LESSONS, named, number_of

from labkit.setup.course_folder import KEEPS

COMMAND = re.compile(r"\bpython3? (\w+\.py)\b")


@pytest.mark.parametrize("path", named([path for path in LESSONS if number_of(path) <= "05"]))
def test_a_lesson_writes_each_program_before_it_names_the_command_that_runs_it(path):
    written = set()
    missing = {}
    for cell in nbformat.read(path, as_version=4).cells:
        if writes := KEEPS.match(cell.source):
            written.add(writes[1])
        for program in set(COMMAND.findall(cell.source)) - written:
            missing.setdefault(program, cell.id)
    assert missing == {}
