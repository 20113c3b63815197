"""``labkit compare`` reads typed durations as real seconds."""

import argparse

import pytest

from labkit.commands.compare import compare_command
from labkit.commands.compare.compare_settings import settings_of


@pytest.mark.parametrize(("options", "costs"), [([], [20, 5]), (["--seconds-per-dot", "0.5"], [4, 1])])
def test_typed_durations_do_not_depend_on_the_length_of_a_dot(options, costs):
    parser = argparse.ArgumentParser()
    compare_command.add_arguments(parser)
    settings = settings_of(parser.parse_args(["--workload", "2s, 500ms", *options]))
    assert [task.cost for task in settings["workload"]] == costs
