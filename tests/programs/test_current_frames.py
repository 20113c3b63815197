"""Looking at a program's threads neither freezes it nor changes how it collects garbage."""

import subprocess
import sys

import pytest
from support.waiting import PATIENCE

# Freeing a threading.local takes the lock on the list of threads. With one of the thresholds, a collection is due just
# as the frames are being gathered.
PROGRAM = """\
import gc, threading
from labkit.programs.probe.threads import current_frames

gc.{switch}()
for threshold in range(1, 30):
    gc.collect()
    gc.set_threshold(threshold)
    garbage = [threading.local()]
    garbage.append(garbage)
    del garbage
    with current_frames() as frames:
        assert list(frames) == [threading.get_ident()]
        assert not gc.isenabled(), "a collection could crash a walk up the stack"
print(gc.isenabled())
"""


@pytest.mark.parametrize(("switch", "collects"), [("enable", "True"), ("disable", "False")])
def test_a_due_garbage_collection_does_not_freeze_the_program(switch, collects):
    command = [sys.executable, "-c", PROGRAM.format(switch=switch)]
    printed = subprocess.check_output(command, text=True, timeout=PATIENCE)
    assert printed.strip() == collects
