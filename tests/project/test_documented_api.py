"""The names, arguments and flags in the latest release's README, manual, notebooks and ``--help`` still work."""

import argparse
import re
from pathlib import Path

import pytest
from support.project.documented_api import (
    MISSING,
    accepts,
    attributes_of,
    class_modules,
    command_lines,
    look_up,
    signature_of,
)

from labkit import charts
from labkit.commands import cli
from labkit.lab import Lab
from labkit.results.one_run.run import Run

SNAPSHOT = Path(__file__).with_name("documented_api.txt").read_text("utf-8")
SECTIONS = {
    heading: lines.splitlines() for heading, lines in re.findall(r"^\[(.+)\]\n((?:.+\n)*)", SNAPSHOT, re.M)
}


def invalid_lines(owner, lines):
    """Yield the lines whose name a module or class doesn't have, or whose arguments it doesn't accept."""
    attributes = attributes_of(owner) if isinstance(owner, type) else None
    for line in lines:
        name, is_call, arguments = line.removesuffix(")").partition("(")
        if is_call:
            signature = signature_of(owner, name)
            is_valid = signature is not None and accepts(signature, arguments.split(", "))
        elif attributes is not None:
            is_valid = name in attributes
        else:
            is_valid = look_up(f"{owner.__name__}.{name}") is not MISSING
        if not is_valid:
            yield line


def broken_lines(heading):
    """Return the lines of a section that don't work today, or its heading if what it names is gone."""
    kind, path = heading.split()
    if kind == "command":
        if path not in cli.COMMANDS:
            return [heading]
        today = command_lines(path)
        return [line for line in SECTIONS[heading] if line not in today]
    owners = [look_up(path)]
    if owners == [MISSING] and kind == "class":
        # A class may move, as long as the documented imports still work.
        name = path.rpartition(".")[2]
        owners = [look_up(f"{module}.{name}") for module in class_modules().get(name, ())]
    results = [list(invalid_lines(owner, SECTIONS[heading])) for owner in owners if owner is not MISSING]
    return min(results, key=len, default=[heading])


def test_everything_that_the_release_documents_still_works():
    assert len(SECTIONS) == SNAPSHOT.count("\n[")
    broken = [f"{heading}: {line}" for heading in SECTIONS for line in broken_lines(heading)]
    assert not broken, "\n".join(broken)


def test_a_removed_name_is_reported(monkeypatch):
    monkeypatch.setattr(charts, "timeline", None)
    assert {line.partition("(")[0] for line in broken_lines("module labkit.charts")} == {"timeline"}


def test_a_removed_attribute_of_a_returned_object_is_reported(monkeypatch):
    monkeypatch.delattr(Run, "counts")
    assert broken_lines(f"class {Run.__module__}.Run") == ["counts"]


@pytest.mark.parametrize(
    "changed",
    [
        lambda lab, name, *, arguments=None: None,
        lambda lab, *, name, **options: None,
        lambda lab, name, owner, **options: None,
    ],
    ids=["fewer keywords", "fewer positional arguments", "a new required argument"],
)
def test_a_signature_that_breaks_callers_is_reported(monkeypatch, changed):
    monkeypatch.setattr(Lab, "queue", changed)
    assert {line.partition("(")[0] for line in broken_lines(f"class {Lab.__module__}.Lab")} == {"queue"}


def test_a_removed_flag_is_reported(monkeypatch):
    add_argument = argparse.ArgumentParser.add_argument

    def skip_concurrency(parser, *names, **options):
        if "--concurrency" not in names:
            add_argument(parser, *names, **options)

    monkeypatch.setattr(argparse._ActionsContainer, "add_argument", skip_concurrency)
    assert broken_lines("command tap") == ["--concurrency VALUE"]
