"""Ignored exceptions are silent by default, and ``LABKIT_DEBUG=1`` prints them."""

import subprocess
import sys

import pytest
from support.commands.terminal import variables
from support.waiting import PATIENCE

from labkit.base.log import ignoring

# The lab ignores the error for a process that doesn't exist.
SCRIPT = """
import psutil
from labkit.base.log import ignoring
from labkit.base import processes
process = psutil.Popen([__import__("sys").executable, "-c", ""])
process.wait()
processes.kill(process)
with ignoring(OSError):
    raise OSError("cannot reach amqp://ada:" + "p@ss".upper() + "@broker/")
"""


def stderr_with(switch):
    environment = variables({"LABKIT_DEBUG": switch})
    command = [sys.executable, "-c", SCRIPT]
    return subprocess.run(
        command, env=environment, capture_output=True, text=True, timeout=PATIENCE, check=True
    ).stderr


@pytest.mark.parametrize("switch", [None, "", "0"])
def test_nothing_is_printed_without_the_switch(switch):
    assert stderr_with(switch) == ""


def test_the_switch_prints_ignored_exceptions_with_their_tracebacks_but_no_password():
    printed = stderr_with("1")
    assert "Ignored NoSuchProcess" in printed and "processes.py" in printed
    assert "amqp://ada:***@broker/" in printed and "SS" not in printed


def test_other_exceptions_are_not_ignored():
    with pytest.raises(KeyError), ignoring(OSError):
        raise KeyError
