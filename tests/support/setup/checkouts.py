"""Checkouts that are quickly set up, and programs that only pretend."""

import contextlib
import shutil
import subprocess

from labkit.setup import python_packages, venv_files
from support.commands.terminal import ROOT


def small_checkout(folder, *, uv=True):
    """A checkout whose requirements are one small package; ``uv`` need not be fetched if the lab's own is there."""
    folder.mkdir(parents=True, exist_ok=True)
    if uv and python_packages.UV.exists():
        shutil.copytree(python_packages.UV, folder / ".labkit" / "uv")
    shutil.copytree(ROOT / "labkit", folder / "labkit", ignore=shutil.ignore_patterns("__pycache__"))
    (folder / "requirements.txt").write_text("# one package\ntabulate==0.10.0  # small\n")
    return folder


def clone_as_it_is(clone):
    """Clone this repository into the folder, and commit there what isn't committed here yet."""
    subprocess.run(["git", "clone", "-q", ROOT, clone], check=True)
    changed = [
        ["diff", "--name-only", "--no-renames", "HEAD"],
        ["ls-files", "--others", "--exclude-standard"],
    ]
    for command in changed:
        for name in subprocess.check_output(["git", *command], cwd=ROOT, text=True).splitlines():
            (clone / name).unlink(missing_ok=True)
            if (ROOT / name).is_file():
                (clone / name).parent.mkdir(parents=True, exist_ok=True)
                shutil.copy(ROOT / name, clone / name)
    author = ["-c", "user.name=test", "-c", "user.email=test@localhost", "-c", "commit.gpgsign=false"]
    subprocess.run(["git", "add", "--all"], cwd=clone, check=True)
    subprocess.run(["git", *author, "commit", "-q", "--allow-empty", "-m", "As it is"], cwd=clone, check=True)
    return clone


def fake(folder, *names, status=0):
    """Put programs there that write down how they were called; return the PATH to find them."""
    for name in names:
        program = folder / name
        program.write_text(
            f'#!/bin/sh\necho "{name} $*" >>{folder}/called\necho "E: this is a fake"\nexit {status}\n'
        )
        program.chmod(0o755)
    return f"{folder}"


def called(folder):
    with contextlib.suppress(FileNotFoundError):
        return (folder / "called").read_text().splitlines()
    return []


def pip_config(*pip):
    """Return what ``pip config list`` prints."""
    return subprocess.run([*pip, "config", "list"], capture_output=True, text=True, check=True).stdout


@contextlib.contextmanager
def pth_files_skipped(venv):
    """Make this environment's Python skip its .pth files, as it does when iCloud has hidden them."""
    (packages,) = venv_files.site_folders(venv)
    first = packages / "0-skip.pth"
    # Python 3.15 reads all the files and adds their paths before it runs any of their code.
    first.write_text(
        "import site, sys; site.addpackage = site.exec = lambda *_: None;"
        " del sys.path[[path.endswith('site-packages') for path in sys.path].index(True) + 1 :]\n"
    )
    proof = packages / "1-proof.pth"
    proof.write_text("import os; os._exit(99)\n")
    try:
        yield
    finally:
        proof.unlink()
        first.unlink()
