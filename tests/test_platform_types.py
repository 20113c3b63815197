"""The package's types are also right on the systems that the tests are not running on.

This finds functions and signals that a system lacks, such as ``os.geteuid`` on Windows. test_types.py checks the
current system. Leaving out third-party packages would halve the time, but mypy then reports errors that don't exist.
"""

import subprocess
import sys

import pytest
from support.terminal import ROOT

PLATFORMS = ("linux", "win32", "darwin")


@pytest.mark.timeout(900)  # mypy has no cache in a fresh clone, and shares the processors
@pytest.mark.parametrize("platform", [platform for platform in PLATFORMS if platform != sys.platform])
def test_the_types_of_the_package_are_right_on(platform):
    # mypy discards a cache that was written for another platform.
    command = [sys.executable, "-m", "mypy", "--platform", platform, "--cache-dir", f".mypy_cache/{platform}"]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, errors="replace")
    assert done.returncode == 0, done.stdout + done.stderr
