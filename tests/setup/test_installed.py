"""The lab as a package: a wheel outside any checkout, and then a clone's requirements in the same environment."""

import os
import re
import shlex
import shutil
import subprocess
import sys
import zipfile
from pathlib import Path
from types import SimpleNamespace
from urllib.parse import urlsplit

import nbformat
import pytest
from conftest import opened_page
from support.browser import anonymous_requests
from support.browser import any_jupyter as jupyter
from support.commands import terminal
from support.commands.terminal import ROOT, variables
from support.notebooks.kernels import core
from support.project.manual import block
from support.setup import bytecode
from support.setup.checkouts import clone_as_it_is, pip_config, pth_files_skipped

from labkit.brokers.private_broker import PrivateBroker
from labkit.setup import conda_forge, find_programs, python_packages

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
from labkit.commands.checks import lesson_check
lesson_check.CORE_LESSONS = ("02",)
runpy.run_module("labkit", run_name="__main__")"""


def tracked(*paths):
    command = ["git", "ls-files", *paths]
    return subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=True).stdout.splitlines()


@pytest.fixture(scope="module")
def uv(installation):
    """A function that runs uv with the package index of pip."""
    options, variables = python_packages.uv_settings(pip_config(sys.executable, "-m", "pip"))

    def run(*arguments):
        command = [python_packages.UV_PROGRAM, *arguments, *options]
        done = subprocess.run(command, capture_output=True, text=True, env=os.environ | variables)
        assert done.returncode == 0, done.stderr

    return run


@pytest.fixture(scope="module")
def wheel(uv, tmp_path_factory):
    """The wheel of a used copy of this checkout, in which the build leaves nothing but its hook's bytecode."""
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
    compiled = [*checkout.glob("labkit/setup/__pycache__"), *checkout.rglob("build_hook.*.pyc")]
    assert set(checkout.rglob("*")) == before.union(compiled)
    return next(folder.glob("labkit-*.whl"))


def test_the_wheel_has_every_module_the_lessons_and_the_compose_file_and_nothing_else(wheel):
    inside = {name for name in zipfile.ZipFile(wheel).namelist() if not name.startswith("labkit-")}
    # That file describes the smaller package, which is built from the same folder.
    package = set(tracked("labkit")) - {"labkit/pyproject.toml"}
    beside = {
        f"labkit/{name}" for name in tracked("notebooks", "docs/teaching/lesson-plans.md", "compose.yaml")
    }
    assert "labkit/notebooks/images/path-of-a-message.svg" in beside
    assert inside == package | beside


def test_an_editable_installation_counts_as_the_checkout_even_without_pth_files(uv, tmp_path):
    subprocess.run([sys.executable, "-m", "venv", "--without-pip", tmp_path], check=True)
    uv("pip", "install", f"--python={tmp_path}", "--no-deps", f"--editable={ROOT}")
    code = "from labkit.base.location import INSTALLED, ROOT; print(INSTALLED, ROOT)"
    with pth_files_skipped(tmp_path):
        printed = subprocess.check_output(
            [tmp_path / BIN / "python", "-I", "-c", code], cwd=tmp_path, text=True
        )
    assert printed.strip() == f"False {ROOT}"


@pytest.fixture(scope="module")
def environment(uv, wheel, tmp_path_factory):
    """A virtual environment with the wheel. It's in uv's cache, as with uvx; uv refuses to run in such a folder."""
    environment = tmp_path_factory.mktemp("uv-cache") / "environment"
    subprocess.run(
        [python_packages.UV_PROGRAM, "venv", "--quiet", f"--python={sys.executable}", environment], check=True
    )
    uv("pip", "install", f"--python={environment}", str(wheel))
    bytecode.share_with_environment(environment)
    return environment


def test_the_wheel_installs_the_extensions_but_none_of_the_launchers_settings(wheel):
    data = {
        name.partition(".data/data/")[2] for name in zipfile.ZipFile(wheel).namelist() if ".data/" in name
    }
    scripts = tracked("labkit/setup/jupyter/labextensions")
    expected = {name.replace("labkit/setup/", "share/") for name in scripts}
    assert data == expected | {"etc/jupyter/jupyter_server_config.d/labkit.json"}


def test_a_lesson_runs_with_the_installed_package_outside_a_checkout(environment, tmp_path):
    folder = tmp_path / "lessons"
    home = tmp_path / "home"
    folder.mkdir()
    home.mkdir()
    hidden = {name: None for name in os.environ if name.startswith(("LABKIT_", "PYTHON", "VIRTUAL_ENV"))}
    own = hidden | {
        "HOME": home,
        "XDG_DATA_HOME": home / "data",
        "UV_CACHE_DIR": environment.parent,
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


# ---- the usual route; each test continues where the one before has stopped ----------------------------

LESSON = "notebooks/01_round_robin.ipynb"
IS_FOLLOWED = f"Object.hasOwn({jupyter.PANEL}.content, 'scrollToItem')"  # see scrolling.js


@pytest.fixture(scope="module")
def usual(uv, environment, rabbitmq, browser, request, tmp_path_factory):
    """A fresh clone after the README's usual commands, without Docker, with a lesson open in the browser."""
    if not conda_forge.has_rabbitmq():
        pytest.skip("conda-forge has no RabbitMQ for this system.")
    clone = clone_as_it_is(tmp_path_factory.mktemp("usual") / "my lab")
    nbformat.write(core(clone / LESSON), clone / LESSON)
    lines = block("README.md", "jupyter lab").splitlines()
    install, _docker, start = (shlex.split(line, comments=True) for line in lines)
    settings = {name: None for name in os.environ if name.startswith(("LABKIT_", "PYTHON", "AMQP_"))}
    settings |= {
        "PATH": f"{environment / BIN}{os.pathsep}{os.environ['PATH']}",
        "DOCKER_HOST": f"unix://{clone.parent}/no-engine",
        "PIP_NO_COMPILE": "0",  # which pip reads as "compile = false"
    }
    uv("pip", "install", f"--python={environment}", "pip")
    subprocess.run(install, cwd=clone, env=variables(settings), check=True)
    bytecode.share_with_environment(environment)
    bytecode.share_with_checkout(clone)
    assert not (clone / ".labkit").exists()
    try:
        with (
            jupyter.stock_server(start, clone, clone.parent / "jupyter", **settings) as url,
            opened_page(browser, request) as page,
        ):
            jupyter.visit(page, f"{url}/lab/tree/{LESSON}?token={jupyter.TOKEN}")
            yield SimpleNamespace(clone=clone, url=url, page=page, settings=settings)
    finally:
        PrivateBroker(root=clone).delete()


def test_the_first_cell_downloads_rabbitmq_and_recovers_from_an_interrupt(usual):
    if find_programs._installed():
        pytest.skip("This machine has its own RabbitMQ, which the first cell would use.")
    state = usual.clone / ".labkit"

    def interrupt():
        usual.page.locator("progress[aria-label^='Downloading RabbitMQ']").wait_for(state="attached")
        jupyter.command(usual.page, "notebook:interrupt-kernel")

    assert jupyter.run_cell(usual.page, "Lab(", interrupt)[-1].ename == "KeyboardInterrupt"
    assert not list(state.glob("rabbitmq*"))
    assert "python -m labkit broker stop" in str(jupyter.run_cell(usual.page, "Lab("))
    assert (state / conda_forge.DEFAULT_FOLDER).is_dir() and PrivateBroker(root=usual.clone).running()


def test_a_lesson_runs_by_the_usual_route_with_its_link_and_its_terminal(usual):
    page = usual.page
    notebook = jupyter.run_lesson(page)
    jupyter.command(page, "docmanager:save")
    link = re.search(r'href="(/labkit/management/[^"]+)', str(notebook))[1]
    assert "RabbitMQ Management" in page.request.get(usual.url + link).text()
    jupyter.in_new_terminal(page, "python worker.py", "Waiting for tasks")


def test_a_stock_server_refuses_strangers_but_keeps_voila_working(usual):
    picture = anonymous_requests.PRIVATE_PICTURE
    (usual.clone / picture).write_bytes(b"the learner's own")
    assert usual.page.request.get(f"{usual.url}/voila/files/{picture}").body() == b"the learner's own"
    management = urlsplit(PrivateBroker(root=usual.clone).management_url).netloc
    assert anonymous_requests.open_doors(usual.url, management) == {}


def test_other_notebooks_and_their_terminals_are_left_alone(usual):
    page = usual.page
    cell = nbformat.v4.new_code_cell("import sys; print('labkit' in sys.modules)")
    metadata = {"kernelspec": {"name": "python3", "display_name": "Python 3"}}
    nbformat.write(nbformat.v4.new_notebook(cells=[cell], metadata=metadata), usual.clone / "other.ipynb")
    jupyter.command(page, "docmanager:open", path="other.ipynb")
    page.wait_for_function(f"{jupyter.PANEL}?.context?.path === 'other.ipynb'")
    jupyter.wait_for_kernel(page)
    assert jupyter.run_cell(page, "import sys")[0].text == "False\n"
    assert not page.evaluate(IS_FOLLOWED)
    assert jupyter.in_new_terminal(page, "env | grep -c AMQP_URL | sed s/^/count=/", r"count=(\d)")[1] == "0"


def test_a_lesson_that_is_reopened_in_notebook_7_continues_at_any_cell(usual):
    page = usual.page
    page.evaluate("window.jupyterapp.serviceManager.sessions.shutdownAll()")
    jupyter.visit(page, f"{usual.url}/notebooks/{LESSON}")
    page.get_by_text("Run a cell again to get its controls back").first.wait_for(state="attached")
    outputs = jupyter.run_cell(page, "lesson.predict(")
    assert "application/vnd.jupyter.widget-view+json" in outputs[-1].data
    assert page.evaluate(IS_FOLLOWED)


def test_commands_use_the_users_own_venv_even_if_it_is_not_activated(usual, environment):
    (usual.clone / ".venv").symlink_to(environment)
    done = terminal.labkit("broker", "stop", python=terminal.BARE_PYTHON, cwd=usual.clone, **usual.settings)
    assert done.returncode == 0, done.stderr
    assert not PrivateBroker(root=usual.clone).running()
    assert [path.resolve() for path in usual.clone.glob(".venv*")] == [environment]
