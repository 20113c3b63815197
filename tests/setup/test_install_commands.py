"""The manual's install commands work with a git URL, and so do the commands that it then tells people to type."""

import os
import re
import shlex
import shutil
import subprocess
import sys
from urllib.parse import quote
from xml.etree import ElementTree

import pytest
from support.commands.terminal import BARE_PYTHON, ROOT, variables
from support.project.manual import block, blocks, page
from support.setup import bytecode
from support.setup.checkouts import clone_as_it_is, pip_config
from support.waiting import until

from labkit import __version__, management
from labkit.setup import python_packages

pytestmark = pytest.mark.timeout(900)
BIN = "Scripts" if os.name == "nt" else "bin"


class Project:
    """Someone else's project: a folder outside the checkout, and an activated virtual environment."""

    def __init__(self, folder, repository):
        self.folder = folder / "project"
        self.folder.mkdir()
        self._venv = folder / "venv"
        # pip 23 refuses "name @ URL" if the URL has no host.
        self._url = repository.as_uri().replace("file://", "file://localhost")
        subprocess.run([BARE_PYTHON, "-m", "venv", "--without-pip", self._venv], check=True)
        python_packages.install(self._venv, [], "Installing pip")  # the same pip as from venv, but sooner
        bytecode.share_with_environment(self._venv)
        self._path = os.pathsep.join([str(self._venv / BIN), str(python_packages.UV_PROGRAM.parent)])
        hidden = {name: None for name in os.environ if name.startswith(("LABKIT_", "PYTHON", "VIRTUAL_ENV"))}
        self._variables = hidden | {
            "PATH": f"{self._path}{os.pathsep}{os.environ['PATH']}",
            "LABKIT_HOME": folder,
            "PIP_NO_COMPILE": "0",  # which pip reads as "compile = false"
        }

    def type(self, line, *more, status=0, **environment):
        """Run a line of the manual, with the repository's address in place of URL, and return its output."""
        program, *arguments = shlex.split(line.replace("git+URL", f"git+{self._url}"))
        done = subprocess.run(
            [shutil.which(program, path=self._path), *arguments, *map(str, more)],
            cwd=self.folder,
            env=variables(self._variables | environment),
            capture_output=True,
            encoding="utf-8",
        )
        assert done.returncode == status, done.stdout + done.stderr
        if arguments[:1] == ["install"]:
            bytecode.share_with_environment(self._venv)
        return done.stdout + done.stderr

    def install_other_packages(self, line):
        """Run a pip command that doesn't install the lab. uv goes first, because pip is slow to search the index."""
        packages = shlex.split(line.removeprefix("pip install "))
        python_packages.prepare_uv().install([f"--python={self._venv}", *packages], "Installing")
        self.type(line)


def quoted(name, code):
    """Return the code, after checking that the page has it."""
    assert f"`{code}`" in page(name)
    return code


@pytest.fixture(scope="module")
def repository(installation, tmp_path_factory):
    return clone_as_it_is(tmp_path_factory.mktemp("repository") / "lab")


@pytest.fixture(scope="module")
def ci_recipe():
    """The two commands of the GitLab recipe. The one for GitHub has the same, without the JUnit file."""
    install, judge = re.findall(r"^ +- ((?:pip|labkit) .*)", block("judge.md", "junit:"), re.MULTILINE)
    assert re.findall(r"- run: (.*)", block("judge.md", "runs-on:")) == [
        install,
        judge.partition(" --junit")[0],
    ]
    return install, judge


@pytest.fixture(scope="module")
def project(repository, ci_recipe, tmp_path_factory):
    """A project with the small package. Each test installs more than the one before."""
    project = Project(tmp_path_factory.mktemp("elsewhere"), repository)
    project.type(ci_recipe[0])
    shutil.copy(
        ROOT / "tests" / "tools" / "judge" / "workers" / "main_thread.py", project.folder / "worker.py"
    )
    return project


def addresses(broker):
    return {"LABKIT_AMQP_URL": broker.amqp_url, "LABKIT_MANAGEMENT_URL": broker.management_url}


def test_the_small_package_has_no_jupyterlab_and_says_so(project):
    installed = project.type("pip freeze").lower()
    assert "pika==" in installed and "jupyter" not in installed and "matplotlib" not in installed
    assert f"{__version__}+small" in project.type("pip show labkit")
    assert "jupyterlab" in project.type("labkit", status=1)


def test_the_ci_recipe_judges_a_worker(project, ci_recipe, broker):
    project.type(ci_recipe[1], "--trials", "works,early", **addresses(broker))
    report = ElementTree.parse(project.folder / "judge.xml").getroot()
    assert [report.get(count) for count in ("tests", "failures", "errors", "skipped")] == ["2", "0", "0", "0"]


def test_the_small_package_watches_a_queue(project, broker, channel, queue):
    channel.queue_declare(queue, durable=True)
    channel.confirm_delivery()
    for _ in range(7):
        channel.basic_publish("", queue, b"task")
    until(lambda: ready_according_to_the_api(broker, queue) == 7, "the API to count the messages")
    printed = project.type("labkit loads --seconds 2 --save report --queue", queue, **addresses(broker))
    assert "7 ready" in printed
    assert "Saved report.html and samples.csv" in printed


def ready_according_to_the_api(broker, queue):
    with management.of(broker) as api:
        return api.get(f"queues/{quote(broker.vhost, safe='')}/{queue}").get("messages_ready")


def test_the_small_package_has_the_pytest_plugin(project, broker):
    project.install_other_packages("pip install pytest")
    test = block("judge.md", 'judge("worker.py"').replace("allow=", 'trials=["works"], allow=')
    (project.folder / "test_worker.py").write_text(test, encoding="utf-8")
    assert "1 passed" in project.type("pytest test_worker.py", **addresses(broker))


@pytest.mark.parametrize("framework", ["celery", "dramatiq", "taskiq"])
def test_a_frameworks_recipe_works_next_to_the_small_package(project, broker, framework):
    for code in blocks("judge.md", "python"):
        if name := re.match(r"# (\S+\.py)", code):
            (project.folder / name[1]).write_text(code, encoding="utf-8")
    install, judge = block("judge.md", f'labkit judge "{framework} ').splitlines()
    project.install_other_packages(install)
    project.type("pip check")
    project.type(judge, "--trials", "works", **addresses(broker))


def test_the_plan_extra_adds_labkit_plan(project):
    shutil.copy(ROOT / "docs" / "jobs.csv", project.folder)
    project.type("labkit plan jobs.csv --workers 2", status=1)
    project.type("pip install " + quoted("judge.md", '"labkit[plan] @ git+URL#subdirectory=labkit"'))
    assert "36 tasks" in project.type("labkit plan jobs.csv --workers 2 --no-check --save plan")
    assert (project.folder / "plan" / "plan.png").exists()


def test_pip_replaces_the_small_package_with_the_whole_one_and_uninstalls_it(project):
    # test_installed.py installs its dependencies, and runs a lesson.
    project.type(quoted("installing.md", "pip install git+URL"), "--no-deps")
    assert f"Version: {__version__}\n" in project.type("pip show labkit")
    assert "00_start_here.ipynb" in project.type("pip show --files labkit")
    project.type(quoted("installing.md", "pip uninstall labkit"), "--yes")
    project.type("pip show labkit", status=1)


@pytest.mark.parametrize("command", ["uvx --from git+URL labkit", "uvx --from PATH labkit"])
def test_uvx_runs_the_lab_without_a_clone(project, repository, command):
    _, settings = python_packages.uv_settings(pip_config(sys.executable, "-m", "pip"))
    shutil.rmtree(project.folder / "mine", ignore_errors=True)
    line = quoted("installing.md", command).replace("PATH", shlex.quote(str(repository)))
    project.type(line, "reset", "00", UV_PYTHON=BARE_PYTHON, **settings)
    assert (project.folder / "mine" / "00_start_here.ipynb").exists()
