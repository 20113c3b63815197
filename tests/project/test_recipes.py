"""The code blocks of the README and the manual work as they are written, with the files that their pages show."""

import os
import re
import shlex
import shutil
import subprocess
import sys
from pathlib import Path

import nbformat
import pytest
from support.base.servers import free_port
from support.commands.terminal import ROOT, labkit, variables
from support.notebooks.kernels import core
from support.project.manual import PAGES, block, blocks, page

from labkit import lesson, management
from labkit.lab import open_labs

pytestmark = pytest.mark.timeout(600)

# The tests that run the Python blocks of other pages, which are parts of someone's own project.
PYTHON_RUN_ELSEWHERE = {"judge.md": "setup/test_install_commands.py"}
# Every command line that begins like this is run here.
COMMANDS_RUN_HERE = ("compare", "plan", "judge mine/")
# The test that runs each of the other commands, with arguments of its own.
COMMANDS_RUN_ELSEWHERE = {
    "": "setup/test_fresh_clone.py",
    "--no-browser": "commands/lessons/test_start.py",
    "--present": "notebooks/presenting/test_slides.py",
    "bench": "bench/test_bench.py",
    "broker": "commands/test_cli.py",
    "class": "teaching/classroom/test_class.py",
    "course": "teaching/course/test_teacher_and_student.py",
    "doctor": "commands/checks/test_doctor.py",
    "join": "teaching/classroom/test_class.py",
    "judge": "tools/judge/test_framework_apps.py",
    "loads": "tools/diagnosis/test_own_system.py",
    "playground": "playground/test_playground.py",
    "report": "lesson/test_report.py",
    "send": "commands/send_and_worker/test_terminals.py",
    "site": "teaching/site/test_site.py",
    "start": "commands/lessons/test_start.py",
    "tap": "commands/tap/test_tap.py",
    "test": "project/test_unit_run.py",
    "worker": "commands/send_and_worker/test_terminals.py",
}
COMMAND = re.compile(r"^(?:\$ )?(?:\w+=\S+ )*(?:(?:py|python3?) -m )?labkit\b(.*)", re.MULTILINE)
COMMANDS = dict.fromkeys(  # a line that several pages show runs once
    shlex.join(shlex.split(line, comments=True))
    for name in PAGES
    for code in blocks(name, "", "sh", "powershell")
    for line in COMMAND.findall(code)
)
PYTHON = {
    f"{name}-{number}": code
    for name in PAGES
    for number, code in enumerate(blocks(name, "python"), 1)
    if name not in (*PYTHON_RUN_ELSEWHERE, "tap.md", "loads.md", "production.md")
}
OWN_STRATEGY = block("strategies.md", "class VipLane")


@pytest.fixture
def folder(broker, tmp_path, monkeypatch):
    """Run the test in a folder with the manual's files, and close the labs that it leaves open."""
    (tmp_path / "docs").mkdir()
    shutil.copy(ROOT / "docs" / "jobs.csv", tmp_path / "docs")
    (tmp_path / "my_file.py").write_text(OWN_STRATEGY, encoding="utf-8")
    monkeypatch.chdir(tmp_path)
    already_open = open_labs.labs()
    yield tmp_path
    for lab in open_labs.labs():
        if lab not in already_open:
            lab.close()


def test_every_command_in_a_block_is_run_by_some_test():
    others = {line.partition(" ")[0] for line in COMMANDS if not line.startswith(COMMANDS_RUN_HERE)}
    assert others == COMMANDS_RUN_ELSEWHERE.keys()
    for file in (*COMMANDS_RUN_ELSEWHERE.values(), *PYTHON_RUN_ELSEWHERE.values()):
        assert (ROOT / "tests" / file).exists(), file


@pytest.mark.parametrize("line", [line for line in COMMANDS if line.startswith(COMMANDS_RUN_HERE[:2])])
def test_a_command_that_compares_or_plans_succeeds(line, folder):
    if "--course my-course" in line:
        assert labkit("course", "my-course", cwd=folder).returncode == 0
    if "--command" in line:
        line += " --workload 2,1,1"  # commands take turns, so the default workload is slow
        for name in ("worker.py", "v2.py"):
            (folder / name).write_text(block("strategies.md", "import pika"), encoding="utf-8")
    path = f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"
    done = labkit(*shlex.split(line), cwd=folder, timeout=300, PATH=path)
    assert done.returncode == 0 and done.stdout and "Traceback" not in done.stderr, done.stdout + done.stderr
    if "--save" in line:
        assert list(folder.glob("*/curves.csv" if "--vary" in line else "*/comparison.csv"))


@pytest.mark.realtime
def test_the_production_worker_passes_the_judge(folder):
    (line,) = (line for line in COMMANDS if line.startswith("judge mine/"))
    assert labkit("reset", "production", cwd=folder, LABKIT_MINE=folder / "mine").returncode == 0
    done = labkit(*shlex.split(line), cwd=folder, timeout=500)
    assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.parametrize("name", PYTHON)
def test_a_python_example_runs(name, folder):
    names = {"__name__": "guide"}
    if name.startswith("courses.md"):  # its example is a cell of a lesson
        names["lesson"] = lesson
    if "VipLane(prefetch" in PYTHON[name]:
        exec(OWN_STRATEGY, names)
    exec(PYTHON[name], names)
    for saved in re.findall(r'\.save(?:fig)?\("(.+?)"\)', PYTHON[name]):
        assert (folder / saved).exists()


def test_a_program_is_watched_from_a_notebook(folder):
    opening, ending = blocks("tap.md", "python")
    names = {}
    # The broker of another test may have the default port.
    exec(opening.replace("5672", str(free_port())), names)
    url = str(names["tap"].parameters)
    program = "import pika, sys; c = pika.BlockingConnection(pika.URLParameters(sys.argv[1])).channel()"
    program += "; c.queue_declare('jobs', durable=True); c.basic_publish('', 'jobs', b'1')"
    program += "; c.basic_ack(next(c.consume('jobs'))[0].delivery_tag); c.connection.close()"
    subprocess.run([sys.executable, "-c", program, url], check=True)
    ledger = names["lab"].ledger
    assert eval(ending, names).title
    assert ledger.counts().done == 1


def test_the_production_producer_publishes(folder, broker, channel, queue, monkeypatch):
    channel.queue_declare(queue, durable=True)
    environment = variables({"AMQP_URL": broker.amqp_url, "QUEUE": queue, "PYTHONDONTWRITEBYTECODE": 1})
    command = [sys.executable, "-c", block("production.md", "import Producer")]
    assert subprocess.check_output(command, cwd=ROOT / "notebooks" / "production", env=environment) == b""
    assert channel.basic_get(queue, auto_ack=True)[2] == b"an order"


def test_the_user_that_the_manual_creates_can_watch_a_queue(folder, broker, channel, queue, monkeypatch):
    if not broker.can_restart:
        pytest.skip("The lab can't run rabbitmqctl for this broker.")
    channel.queue_declare(queue, durable=True)
    try:
        for line in block("loads.md", "add_user").splitlines():
            # At a terminal, add_user asks for the password.
            broker.ctl(*shlex.split(line)[1:], *(["secret"] if "add_user" in line else []))
        monkeypatch.setenv("LABKIT_MANAGEMENT_URL", broker.management_url.replace("//", "//watcher:secret@"))
        names = {}
        exec(block("loads.md", "watch_queue").replace("emails", queue).replace("=60", "=1"), names)
    finally:
        with management.of(broker) as api:
            api.delete("users/watcher")
    assert names["watch"].seconds >= 1 and not names["watch"].problem


@pytest.mark.realtime
def test_a_lesson_runs_headless(folder):
    (line,) = re.findall(r"^    \.venv/bin/(jupyter nbconvert .*)", page("installing.md"), re.MULTILINE)
    *words, lesson = shlex.split(line)
    (folder / "mine").mkdir()
    nbformat.write(core(ROOT / "notebooks" / Path(lesson).name), folder / lesson)
    path = f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"
    subprocess.run([sys.executable, "-m", *words, lesson], env=variables({"PATH": path}), check=True)
    saved = nbformat.read((folder / lesson).with_suffix(".nbconvert.ipynb"), as_version=4)
    assert any(
        "image/png" in output.get("data", ()) for cell in saved.cells for output in cell.get("outputs", ())
    )
