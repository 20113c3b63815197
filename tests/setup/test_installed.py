"""The lab as a package: a wheel, installed into a fresh environment, used in a folder that is no checkout."""

import os
import re
import shutil
import subprocess
import sys
import zipfile
from pathlib import Path

import nbformat
import pytest
from support.checkouts import pip_config
from support.kernels import core
from support.terminal import ROOT, variables

from labkit.setup import python_packages

pytestmark = [pytest.mark.timeout(900), pytest.mark.own_broker]
BIN = "Scripts" if os.name == "nt" else "bin"
# What the lessons and Python leave in a checkout that has been used.
LEFTOVERS = [
    "notebooks/worker.py",
    "notebooks/orders.db",
    "notebooks/runs/first.json",
    "notebooks/.ipynb_checkpoints/00_start_here-checkpoint.ipynb",
    "labkit/__pycache__/log.cpython-311.pyc",
]
TEST_ONE_LESSON = """import runpy
from labkit.commands import lesson_check
lesson_check.CORE_LESSONS = ("02",)
runpy.run_module("labkit", run_name="__main__")"""


def tracked(*paths):
    command = ["git", "ls-files", *paths]
    return subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=True).stdout.splitlines()


@pytest.fixture(scope="module")
def uv(installation):
    """A function that runs uv with the package index of pip."""
    if not python_packages.UV_PROGRAM.exists():
        pytest.skip("this machine has no uv")
    options, variables = python_packages.uv_settings(pip_config(sys.executable, "-m", "pip"))

    def run(*arguments):
        command = [python_packages.UV_PROGRAM, *arguments, *options]
        done = subprocess.run(command, capture_output=True, text=True, env=os.environ | variables)
        assert done.returncode == 0, done.stderr

    return run


@pytest.fixture(scope="module")
def wheel(uv, tmp_path_factory):
    """The wheel of a used copy of this checkout, in which the build leaves nothing."""
    checkout = tmp_path_factory.mktemp("used")
    for name in [*tracked(), *LEFTOVERS]:
        (checkout / name).parent.mkdir(parents=True, exist_ok=True)
        if name in LEFTOVERS:
            (checkout / name).touch()
        else:
            shutil.copyfile(ROOT / name, checkout / name)
    before = set(checkout.rglob("*"))
    folder = tmp_path_factory.mktemp("wheel")
    uv("build", "--wheel", f"--out-dir={folder}", str(checkout))
    assert set(checkout.rglob("*")) == before
    return next(folder.glob("labkit-*.whl"))


def test_the_wheel_has_every_module_the_lessons_and_the_compose_file_and_nothing_else(wheel):
    inside = {name for name in zipfile.ZipFile(wheel).namelist() if ".dist-info/" not in name}
    # That file describes the smaller package, which is built from the same folder.
    package = set(tracked("labkit")) - {"labkit/pyproject.toml"}
    beside = {
        f"labkit/{name}" for name in tracked("notebooks", "docs/teaching/lesson-plans.md", "compose.yaml")
    }
    assert "labkit/notebooks/images/path-of-a-message.svg" in beside
    assert inside == package | beside


def test_an_editable_installation_counts_as_the_checkout(uv, tmp_path):
    subprocess.run([sys.executable, "-m", "venv", "--without-pip", tmp_path], check=True)
    uv("pip", "install", f"--python={tmp_path}", "--no-deps", f"--editable={ROOT}")
    code = "from labkit.base.location import INSTALLED, ROOT; print(INSTALLED, ROOT)"
    printed = subprocess.check_output([tmp_path / BIN / "python", "-I", "-c", code], cwd=tmp_path, text=True)
    assert printed.strip() == f"False {ROOT}"


def test_a_lesson_runs_with_the_installed_package_outside_a_checkout(uv, wheel, tmp_path):
    cache = tmp_path / "uv-cache"
    environment = cache / "environment"  # where uvx puts it; uv refuses to run in such a folder
    folder = tmp_path / "lessons"
    home = tmp_path / "home"
    folder.mkdir()
    home.mkdir()
    subprocess.run(
        [python_packages.UV_PROGRAM, "venv", "--quiet", f"--python={sys.executable}", environment], check=True
    )
    uv("pip", "install", f"--python={environment}", str(wheel))
    hidden = {name: None for name in os.environ if name.startswith(("LABKIT_", "PYTHON", "VIRTUAL_ENV"))}
    own = hidden | {
        "HOME": home,
        "XDG_DATA_HOME": home / "data",
        "UV_CACHE_DIR": cache,
        "LABKIT_BROKER": "node",
    }

    def labkit(*arguments, program="labkit"):
        done = subprocess.run(
            [environment / BIN / program, *arguments],
            cwd=folder,
            env=variables(own),
            capture_output=True,
            text=True,
            timeout=400,
        )
        return done.returncode, done.stdout + done.stderr

    status, said = labkit("reset", "00")
    assert (status, (folder / "mine" / "00_start_here.ipynb").exists()) == (0, True), said
    lesson = Path(folder, "core.ipynb")
    nbformat.write(core(folder / "mine" / "00_start_here.ipynb"), lesson)
    try:
        status, said = labkit("broker", "start")
        assert status == 0 and "could not be" not in said, said  # a fallback would hide a failed download
        status, said = labkit("report", "core.ipynb", "--to", "pages")
        assert status == 0, said
        assert "basic_ack" in (folder / "pages" / "core.html").read_text(encoding="utf-8")
    finally:
        stopped = labkit("broker", "stop")
    assert stopped[0] == 0 and "RabbitMQ is down." in stopped[1]
    status, said = labkit("-c", TEST_ONE_LESSON, "test", program="python")
    assert status == 0 and re.search(r"[1-9]\d* checks passed", said), said
    assert labkit("test", "--all")[0] == 1
    assert labkit("broker", "status")[0] == 3
    assert (home / "data" / "labkit" / "node").is_dir()
    assert {entry.name for entry in folder.iterdir()} == {"mine", "core.ipynb", "pages"}
