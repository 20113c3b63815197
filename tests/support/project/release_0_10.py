"""Store data with the code of release 0.10, which comes from this repository's own history."""

import io
import subprocess
import sys
import tarfile

from support.commands.terminal import ROOT, variables
from support.project.releases import released

COMMIT = "4a2dfd31"


def run_with_0_10(program, folder):
    """Unpack the release into the folder, and run a program there. Skip the test in a copy without that history."""
    released(COMMIT, "README.md")
    command = ["git", "-C", ROOT, "archive", COMMIT, "labkit", "notebooks"]
    archive = subprocess.run(command, capture_output=True, check=True)
    with tarfile.open(fileobj=io.BytesIO(archive.stdout)) as files:
        files.extractall(folder, filter="data")
    check = "import labkit, pathlib; assert pathlib.Path(labkit.__file__).parents[1].samefile('.')\n"
    environment = variables({"LABKIT_HOME": folder})
    subprocess.run([sys.executable, "-c", check + program], cwd=folder, env=environment, check=True)
