"""A duration means the same wherever it is typed."""

import argparse
import re

import pytest

from labkit import Strategy
from labkit.commands.compare.fault_option import parse_faults, parse_latency
from labkit.commands.send_and_worker import worker_command
from labkit.commands.tools import judge_command, loads_command, metrics_command
from labkit.errors import UsageError
from labkit.playground.form import FaultRow
from labkit.tools.plan.target import Target

pytestmark = pytest.mark.quick


def option(command, name, *others):
    def read(text):
        parser = argparse.ArgumentParser(exit_on_error=False)
        command.add_arguments(parser)
        return getattr(parser.parse_args([f"--{name}={text}", *others]), name.replace("-", "_"))

    return read


PLACES = {
    "fault": lambda text: parse_faults([f"crash:1@{text}"])[0].after,
    "latency": parse_latency,
    "target": lambda text: Target.parse(f"95% < {text}").seconds,
    "playground": lambda text: FaultRow(after=text).fault().after,
    "judge": option(judge_command, "time-limit", "worker.py"),
    "loads": option(loads_command, "seconds"),
    "longest task": option(loads_command, "longest-task"),
    "metrics": option(metrics_command, "seconds"),
    "worker": option(worker_command, "seconds-per-dot"),
}
SECONDS = {"2": 2, ".5": 0.5, "1,5": 1.5, "0,025": 0.025, "9ms": 0.009, "2min": 120, "1 Min 30 s": 90}
INVALID = ["1,000ms", "1,000", "1 000ms", ",5s", "1m30", "2s 3s", "2x1s", "-1", "-1s", "nan", "1e999s", "2d"]


@pytest.mark.parametrize("place", PLACES)
def test_every_place_reads_the_same_durations(place):
    assert {text: PLACES[place](text) for text in SECONDS} == SECONDS


@pytest.mark.parametrize("place", PLACES)
def test_every_place_refuses_the_same_durations_by_name(place):
    for text in INVALID:
        with pytest.raises((UsageError, argparse.ArgumentError), match=re.escape(text)):
            PLACES[place](text)


def test_a_time_limit_cannot_be_zero():
    with pytest.raises(argparse.ArgumentError, match="0ms"):
        PLACES["judge"]("0ms")


def test_a_strategy_setting_takes_a_unit():
    assert Strategy.parse("shortest-queue,refresh=250ms").refresh == 0.25
