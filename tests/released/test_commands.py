"""Every command line in the README and ``--help`` of the latest release is still accepted."""

import json
import subprocess
import sys

import pytest
from support.project.releases import RELEASE, ROOT, read_once

# Print what each command takes, instead of parsing: {command: {option: [its choices, how many values]}}.
WHAT_IT_TAKES = """
import argparse, json, runpy, sys

takes = {}

def show(parser, *_):  # a command declares its options when it is chosen
    (commands,) = (action.choices for action in parser._actions if isinstance(action.choices, dict))
    for name in commands:
        takes.setdefault(name, None)
    takes[sys.argv[1]] = {word: [list(one.choices or ()), str(one.nargs)]
                          for one in commands[sys.argv[1]]._actions for word in one.option_strings or [one.dest]}
    raise SystemExit

argparse.ArgumentParser.parse_args = show
chosen = "doctor"
while chosen:
    sys.argv = ["labkit", chosen]
    try:
        runpy.run_module("labkit", run_name="__main__")
    except SystemExit:
        chosen = next((name for name in takes if takes[name] is None), None)
print(json.dumps(takes))
"""


def options(folder):
    """Return the options that the commands of the package in this folder accept."""
    line = [sys.executable, "-c", WHAT_IT_TAKES]
    said = subprocess.run(line, cwd=folder, capture_output=True, text=True, timeout=60)
    assert said.stdout, said.stderr
    return json.loads(said.stdout)


@pytest.fixture(scope="module")
def today():
    return options(ROOT)


def test_every_command_and_option_of_its_help_is_still_accepted(today, cache, tmp_path):
    before = read_once(cache, RELEASE, tmp_path, WHAT_IT_TAKES, options)
    assert before.keys() <= today.keys()
    assert sum(map(len, before.values())) > 40
    for command, taken in before.items():
        missing = taken.keys() - today[command].keys()
        assert not missing, f"labkit {command} no longer takes {', '.join(sorted(missing))}"
        for option, (choices, values) in taken.items():
            now_choices, now_values = today[command][option]
            assert not now_choices or set(choices) <= set(now_choices), f"labkit {command} {option}"
            assert values == now_values, f"labkit {command} {option} takes another number of values"
