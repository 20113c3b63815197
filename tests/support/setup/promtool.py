"""Find or download promtool, which evaluates alert rules with Prometheus's own engine."""

import shutil
import subprocess

from labkit.base.paths import state_directory
from labkit.errors import LabError
from labkit.setup import debian
from support.runner.needs import missing

# The first one that the distribution has. conda-forge's build of Prometheus doesn't include promtool.
PACKAGES = ["promtool", "prometheus"]
# Prometheus 3 leaves out the sample at the start of a range, so its alerts can't be compared to the second.
MAJOR_VERSION = 2


def provide_promtool():
    """Return the path of promtool. Without it, the test fails in CI and is skipped elsewhere."""
    program = shutil.which("promtool")
    if not _is_suitable(program) and debian.can_unpack():
        try:
            program = debian.unpack_package(PACKAGES, state_directory() / "promtool") / "usr/bin/promtool"
        except LabError as error:
            missing(str(error))
    if not _is_suitable(program):
        missing(
            f"This test needs promtool {MAJOR_VERSION}.x. Get it from a Prometheus release, and put it on the PATH."
        )
    return program


def _is_suitable(program):
    if program is None:
        return False
    answer = subprocess.run([program, "--version"], capture_output=True, text=True)
    return f"promtool, version {MAJOR_VERSION}." in answer.stdout + answer.stderr
