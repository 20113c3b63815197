"""Install the Node.js packages that some tests run."""

import shutil
import subprocess

from support.runner.needs import how_to_install, missing

AMQPLIB = "amqplib@2.4.6"
INSTALL_LIMIT = 180  # seconds


def install_amqplib(folder):
    return install_packages(folder, AMQPLIB)


def install_packages(folder, *packages):
    """Return the ``node_modules`` with these packages. Without them, the test fails in CI and is skipped elsewhere."""
    npm = shutil.which("npm")
    problem = "" if npm and shutil.which("node") else how_to_install("npm")
    if not problem:
        install = [npm, "install", "--no-audit", "--no-fund", "--ignore-scripts", *packages]
        answer = subprocess.run(install, cwd=folder, capture_output=True, text=True, timeout=INSTALL_LIMIT)
        problem = answer.stderr if answer.returncode else ""
    if problem:
        missing(problem)
    return folder / "node_modules"
