"""A signal that arrives while Python deletes an object still stops the program."""

import signal
import subprocess
import sys

import pytest
from support.project.releases import ROOT

PRELUDE = """
import atexit, gc, signal, socket, threading, types
from labkit.base.lost_interrupts import keep_interrupts

class Struck:
    def __init__(self, number=signal.SIGINT):
        self.number = number
    def __del__(self):
        signal.raise_signal(self.number)

def work():
    print("went on")
"""
INTERRUPTED = """
lock = threading.Lock()
try:
    with lock:
        objects = [Struck() for _ in range({count})]
        del objects
    work()
except KeyboardInterrupt:
    print("stopped")
print(lock.locked())
"""
# Python discards what is raised while it warns about an open socket, without calling any hook.
COLLECTED = """
class Tidy:
    def __del__(self):
        print("tidied")

gc.disable()
garbage = [Struck(), Tidy(), socket.socket()]
garbage.append(garbage)
del garbage
try:
    gc.collect()
    work()
except KeyboardInterrupt:
    print("stopped")
"""
COMMAND = """
from labkit.commands import cli
from labkit.commands.shared.interrupts import single_interrupt

def run(args):
    with single_interrupt():
        Struck({number})
        work()
    return 0

parse = cli._parse(["doctor"])
cli._parse = lambda argv: parse
cli._import_command = lambda name: types.SimpleNamespace(run=run)
raise SystemExit(cli.main(["doctor"]))
"""


def python(script):
    command = [sys.executable, "-c", PRELUDE + script]
    return subprocess.run(command, cwd=ROOT, capture_output=True, text=True, timeout=120, check=False)


def test_python_alone_drops_the_interrupt():
    assert python(INTERRUPTED.format(count=1)).stdout == "went on\nFalse\n"


@pytest.mark.parametrize("count", [1, 3])
def test_the_interrupt_is_raised_once_and_leaves_no_lock_held(count):
    result = python("keep_interrupts()" + INTERRUPTED.format(count=count))
    assert (result.returncode, result.stdout, result.stderr) == (0, "stopped\nFalse\n", "")


def test_the_other_finalizers_of_a_garbage_collection_run_first():
    assert python("keep_interrupts()" + COLLECTED).stdout == "tidied\nstopped\n"


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
def test_a_command_ends_with_the_status_of_the_signal(number):
    result = python(COMMAND.format(number=int(number)))
    assert (result.returncode, result.stdout) == (128 + number, "")


def test_other_errors_in_finalizers_are_still_only_reported():
    result = python("keep_interrupts(); Struck('no signal'); work()")
    assert (result.returncode, result.stdout) == (0, "went on\n")
    assert "TypeError" in result.stderr


def test_an_interrupt_during_the_exit_skips_no_other_cleanup():
    result = python(
        "keep_interrupts(); atexit.register(work); atexit.register(signal.raise_signal, signal.SIGINT)"
    )
    assert result.stdout == "went on\n"
    assert "KeyboardInterrupt" in result.stderr
