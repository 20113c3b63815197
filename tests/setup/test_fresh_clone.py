"""From a fresh clone in an empty home to JupyterLab and a broker, with one command. All tests share one environment."""

import contextlib
import json
import os
import re
import signal
import subprocess
import urllib.request
from pathlib import Path
from urllib.parse import urlsplit

import nbformat
import psutil
import pytest
import requests
from support.base.processes import dead, listening
from support.browser import any_jupyter
from support.commands.terminal import BARE_PYTHON, Program, listen, variables
from support.notebooks.kernels import core
from support.setup import bytecode
from support.setup.checkouts import clone_as_it_is, pth_files_skipped
from support.waiting import until

from labkit.base import processes
from labkit.setup import conda_forge, node_version

pytestmark = [pytest.mark.timeout(900), pytest.mark.own_broker]
COLD = 300  # seconds for the first start on a busy machine


@pytest.fixture(scope="module")
def clone_and_variables(installation, tmp_path_factory):
    """An empty home and a clone; of this checkout's environment, only pip's settings apply there."""
    home = tmp_path_factory.mktemp("home")
    clone = clone_as_it_is(home / "my lab")
    hidden = {
        name: None for name in os.environ if name.startswith(("LABKIT_", "JUPYTER", "VIRTUAL_ENV", "PYTHON"))
    }
    caches = {
        f"{name.upper()}_CACHE_DIR": os.environ.get(f"{name.upper()}_CACHE_DIR")
        or Path.home() / ".cache" / name
        for name in ("pip", "uv")
    }
    environment = hidden | caches | {"HOME": home, "LABKIT_BROKER": "node"}
    yield clone, environment
    for each in processes_of(clone):  # after a failed test: a broker outlives the process that started it
        with contextlib.suppress(psutil.Error):
            each.kill()


def start(clone_and_variables, *arguments):
    clone, environment = clone_and_variables
    return Program(
        BARE_PYTHON,
        "-m",
        "labkit",
        *arguments,
        "--no-browser",
        "--yes",
        cwd=clone,
        **environment | {"CI": None},
    )


def stop(program):
    if program.process.poll() is None:
        program.process.send_signal(signal.SIGTERM)
        program.end(120)


def addresses(program, timeout):
    jupyter = program.wait_for(r"JupyterLab +(http://\S+)", timeout)[1]
    management = program.wait_for(r"Management UI +(http://\S+)")[1]
    program.wait_for("Press Ctrl-C to stop")
    return jupyter, management


def fetch(url, data=None, token=None):
    headers = {"Authorization": f"token {token}"} if token else {}
    request = urllib.request.Request(url, data=data, headers=headers)
    straight = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with straight.open(request, timeout=30) as answer:
        return answer.read().decode()


def processes_of(clone):
    return [
        each
        for each in psutil.process_iter(["cmdline", "status"])
        if str(clone) in " ".join(each.info["cmdline"] or []) and each.info["status"] != psutil.STATUS_ZOMBIE
    ]


@pytest.fixture(scope="module")
def running(broker, clone_and_variables):
    """``python3 -m labkit --no-browser --yes``, in a clone in which nothing was installed before."""
    with start(clone_and_variables) as program:
        jupyter, management = addresses(program, COLD)
        program.jupyter, program.management = jupyter, management
        program.base, program.token = jupyter.partition("/lab/")[0], jupyter.partition("token=")[2]
        yield program
        stop(program)


@pytest.fixture
def after_first_start(running):
    """Make sure that the lab has been started once and has ended, whichever other tests were selected."""
    stop(running)


def test_one_command_installs_everything_and_opens_the_first_notebook(running):
    assert re.search(r"^Installing Python packages into \.venv.*…$", running.output, re.MULTILINE)
    assert urlsplit(running.jupyter).path == "/lab/tree/mine/00_start_here.ipynb"
    page = fetch(running.jupyter)
    config = re.search(r'<script id="jupyter-config-data"[^>]*>(.*?)</script>', page, re.DOTALL)[1]
    assert json.loads(config)["news"] == {"disabled": True}, "a question that learners would see first"
    notebook = f"{running.base}/api/contents/mine/00_start_here.ipynb?content=0"
    assert json.loads(fetch(notebook, None, running.token))["type"] == "notebook"
    assert "RabbitMQ" in fetch(running.management)


@pytest.mark.skipif(not conda_forge.has_rabbitmq(), reason="conda-forge has no RabbitMQ for this system.")
def test_the_broker_is_a_current_rabbitmq(running):
    password = Path(re.search(r"the password is in (.+)", running.output)[1].strip()).read_text(
        encoding="ascii"
    )
    assert password not in running.output

    def ask():  # RabbitMQ answers with an error for a moment after its start
        response = requests.get(f"{running.management}/api/overview", auth=("guest", password), timeout=30)
        return response.ok and response.json()

    overview = until(ask, "the management API's overview")
    assert node_version.parse(overview["rabbitmq_version"]) >= (4, 2)


def test_it_listens_on_loopback_only(running, clone_and_variables):
    addresses = listening(processes_of(clone_and_variables[0]))
    assert len(addresses) >= 3 and {address for address, _ in addresses} <= {"127.0.0.1", "::1"}


def test_the_kernel_uses_the_python_of_the_environment(running, clone_and_variables):
    kernel = json.loads(fetch(f"{running.base}/api/kernels", b"{}", running.token))
    assert kernel["name"] == "python3"
    pythons = [
        each.cmdline()[0]
        for each in processes_of(clone_and_variables[0])
        if kernel["id"] in str(each.cmdline())
    ]
    assert pythons == [str(clone_and_variables[0] / ".venv" / "bin" / "python")]


def test_no_configuration_is_written_to_the_home_directory(running, clone_and_variables):
    home = clone_and_variables[0].parent
    assert not [
        name
        for name in (".jupyter", ".local", ".config", ".labkit", ".erlang.cookie")
        if (home / name).exists()
    ]


def test_ctrl_c_ends_jupyterlab_its_kernels_and_the_broker(running, clone_and_variables):
    fetch(f"{running.base}/api/kernels", b"{}", running.token)
    # Check who owns the ports beforehand: once they're free, a test that runs in parallel may take them.
    owned_ports = {port for _, port in listening(processes_of(clone_and_variables[0]))}
    assert {urlsplit(url).port for url in (running.jupyter, running.management)} <= owned_ports
    running.interrupt()
    assert running.end(120) == 0
    assert "Traceback" not in running.output
    until(lambda: not processes_of(clone_and_variables[0]), "the end of every process of the clone")


@pytest.mark.usefixtures("after_first_start")
def test_a_second_start_installs_nothing_and_ends_with_its_terminal(clone_and_variables):
    """A closed terminal sends SIGHUP, and nothing more can be printed to it."""
    pty = pytest.importorskip("pty")
    clone, environment = clone_and_variables
    pid, terminal = pty.fork()
    if pid == 0:
        listen()
        os.chdir(clone)
        command = [BARE_PYTHON, "-m", "labkit", "start", "--no-browser", "--yes"]
        os.execve(BARE_PYTHON, command, variables(environment | {"CI": None}))
    said = ""
    while "Press Ctrl-C to stop JupyterLab and RabbitMQ" not in said:
        said += os.read(terminal, 4096).decode()
    assert "Installing" not in said and "Rebuilding" not in said
    broker = json.loads((clone / ".labkit" / "node" / "state.json").read_text())
    family = [*processes_of(clone), *(processes.alive(broker[name]) for name in ("broker", "epmd"))]
    assert len(family) >= 4 and None not in family, "labkit, JupyterLab, the broker and its port mapper run"
    os.close(terminal)
    until(lambda: os.waitpid(pid, os.WNOHANG)[0] == pid, "the end of labkit", timeout=120)
    until(lambda: all(map(dead, family)), lambda: f"the end of {[one for one in family if not dead(one)]}")


@pytest.mark.usefixtures("after_first_start")
def test_a_lesson_and_its_terminal_work_while_python_skips_every_pth_file(clone_and_variables, page):
    clone, _ = clone_and_variables
    lesson = clone / "mine" / "00_start_here.ipynb"
    nbformat.write(core(lesson), lesson)
    bytecode.share_with_environment(clone / ".venv")  # the tests above have covered the cold start
    bytecode.share_with_checkout(clone)
    any_jupyter.expose_app(clone / ".labkit" / "jupyter" / "config")
    with pth_files_skipped(clone / ".venv"), start(clone_and_variables) as program:
        any_jupyter.visit(page, addresses(program, COLD)[0])
        any_jupyter.run_lesson(page)
        any_jupyter.in_new_terminal(page, "python worker.py", "Waiting for tasks")
        program.interrupt()
        assert program.end(120) == 0


@pytest.mark.usefixtures("after_first_start")
def test_git_status_of_the_clone_stays_clean(clone_and_variables):
    answer = subprocess.run(
        ["git", "status", "--short"], cwd=clone_and_variables[0], capture_output=True, text=True, check=True
    )
    assert answer.stdout == ""
