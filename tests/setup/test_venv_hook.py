"""Programs and kernels that run in .venv find the lab, whatever terminal or editor starts them."""

import json
import os
import subprocess
import sys
import venv

import pika
import pytest
from jupyter_client import KernelManager
from jupyter_client.kernelspec import KernelSpec
from support.base.servers import free_port
from support.commands.terminal import ROOT, variables
from support.setup.checkouts import pth_files_skipped
from support.waiting import PATIENCE

from labkit.brokers.ports import FIRST_PORTS
from labkit.brokers.private_broker import PrivateBroker
from labkit.programs.diagnosis import diagnose_output
from labkit.setup import bootstrap, venv_files
from labkit.setup.venv_hook import VARIABLES

SETTINGS = (*VARIABLES, "LABKIT_AMQP_URL", "LABKIT_BROKER", "LABKIT_NODES", "PYTHONPATH")
OWN_URL = "amqp://me:mine@127.0.0.1:1/%2F"


@pytest.fixture(scope="module")
def python(tmp_path_factory):
    """The Python of a virtual environment with the lab's files, which borrows the packages of this Python."""
    folder = tmp_path_factory.mktemp("my lab") / ".venv"
    venv.create(folder, symlinks=sys.platform != "win32")
    venv_files.write(folder, ROOT)
    packages = pika.__path__[0].removesuffix("pika")
    next(folder.rglob("labkit.pth")).with_name("packages.pth").write_text(packages, encoding="utf-8")
    return folder / bootstrap.VENV_PYTHON.relative_to(bootstrap.VENV)


@pytest.fixture
def run(python, tmp_path):
    """Run code as a learner's program, in a terminal that knows nothing about a broker."""

    def run(code, **settings):
        (tmp_path / "worker.py").write_text(f"import os\n{code}")
        return subprocess.run(
            [python, "worker.py"],
            cwd=tmp_path,
            env=variables(dict.fromkeys(SETTINGS) | {"LABKIT_HOME": tmp_path} | settings),
            input="typed\n",
            capture_output=True,
            text=True,
            timeout=PATIENCE,
        )

    return run


def test_a_program_connects_to_the_broker_and_nothing_is_printed_or_taken_from_its_input(
    run, broker, tmp_path
):
    (tmp_path / "psutil.py").write_text("raise SystemExit('the lookup imported a file of the learner')")
    code = """import pika
with pika.Connection(pika.URLParameters(os.environ["AMQP_URL"])) as connection:
    connection.channel().queue_declare("", exclusive=True)
print(input())"""
    program = run(code, LABKIT_AMQP_URL=broker.amqp_url)
    assert (program.stdout, program.stderr) == ("typed\n", "")


def test_a_program_that_crashes_because_guest_is_refused_is_told_why(run, broker):
    if not broker.password_file:
        pytest.skip("This broker isn't the lab's own, or has no secret password.")
    program = run(f"import pika\npika.Connection(pika.URLParameters('amqp://{broker.address()}'))")
    assert program.stderr.count("LABKIT_PRIVATE=0") == 1
    assert "LABKIT_PRIVATE=0" in diagnose_output("worker.py", program.stderr, None).do
    assert "LABKIT_PRIVATE" not in run("1 / 0").stderr


def test_the_port_and_the_password_are_those_of_the_private_node_at_that_moment(run, tmp_path):
    node = PrivateBroker(root=tmp_path)
    for password in ("first-secret", "second-secret"):
        ports = {name: free_port() for name in FIRST_PORTS}
        # As while a lesson restarts it: a worker should get the address and wait.
        node._state.replace({"ports": ports, "restarting": True})
        (node.directory / "password").write_text(password)
        program = run('print(*map(os.getenv, ["MANAGEMENT_URL", "PROMETHEUS_URL", "AMQP_URL"]))')
        api, metrics, url = program.stdout.split()
        assert api == f"http://127.0.0.1:{ports['management']}"
        assert metrics == f"http://127.0.0.1:{ports['prometheus']}"
        assert url == f"amqp://guest:{password}@127.0.0.1:{ports['amqp']}/%2F"
        holders = [
            path.name for path in tmp_path.rglob("*") if path.is_file() and password in path.read_text()
        ]
        assert holders == ["password"]


def test_without_a_running_broker_the_key_error_says_what_to_do_and_defaults_apply(run):
    code = 'print(os.environ.get("AMQP_URL", "default"))\nos.environ["AMQP_URL"]'
    program = run(code)
    assert program.stdout == "default\n"
    assert "isn't running" in program.stderr and "labkit broker start" in program.stderr.splitlines()[-1]


@pytest.mark.parametrize(
    ("code", "settings"),
    [
        ("", {"AMQP_URL": OWN_URL}),
        (f'os.environ.setdefault("AMQP_URL", "{OWN_URL}")', {}),
        (
            f'if "AMQP_URL" not in os.environ: os.environ["AMQP_URL"] = "{OWN_URL}"',
            {},
        ),  # as python-dotenv does
    ],
    ids=["terminal", "setdefault", "dotenv"],
)
def test_the_users_own_address_wins_and_is_not_mixed_with_the_labs_metrics(run, code, settings):
    code += '\nprint(os.getenv("PROMETHEUS_URL"), os.environ["AMQP_URL"])'
    program = run(code, LABKIT_AMQP_URL="amqp://lab:lab@127.0.0.1:2/%2F", **settings)
    assert program.stdout == f"None {OWN_URL}\n", program.stderr


def test_an_editors_programs_find_the_lab_without_pth_files(python, run):
    code = "import labkit, sitecustomize; print(labkit.__file__, sitecustomize.__file__, type(os.environ), sep='|')"
    with pth_files_skipped(python.parents[1]):
        package, customization, environ = run(code).stdout.split("|")
    assert package == str(ROOT / "labkit" / "__init__.py")
    # Homebrew's and Debian's Python have a sitecustomize of their own.
    assert ("LabEnviron" in environ) == customization.startswith(str(python.parents[1]))


def test_a_program_that_does_not_ask_imports_nothing_more(run):
    code = 'import sys; os.getenv("OTHER"); dict(os.environ); loaded = list(sys.modules)\n'
    program = run(code + "import json; print(json.dumps(loaded))")
    loaded = set(json.loads(program.stdout))
    assert venv_files.HOOK_MODULE in loaded
    assert not loaded & {"labkit", "subprocess", "json", "typing"}


def test_the_venv_of_an_earlier_release_gets_the_hook_without_an_installation(tmp_path, monkeypatch):
    site = tmp_path / "Lib" / "site-packages"
    site.mkdir(parents=True)
    (site / "labkit.pth").write_text(f"import sys; sys.path.append({str(ROOT)!r})\n", encoding="utf-8")
    monkeypatch.delenv(bootstrap.SERVES, raising=False)
    monkeypatch.setattr(bootstrap, "VENV", tmp_path)
    monkeypatch.setattr(bootstrap, "inside_venv", lambda: True)
    monkeypatch.setattr(bootstrap, "is_ready", lambda files: True)
    bootstrap.ensure_environment([])
    code = f"import os, site; site.addsitedir({str(site)!r}); print(type(os.environ).__name__)"
    started = subprocess.run(
        [sys.executable, "-I", "-S", "-c", code],
        env=variables({"AMQP_URL": None}),
        capture_output=True,
        text=True,
    )
    assert started.stdout == "LabEnviron\n", started.stderr


def test_a_kernel_that_vs_code_starts_is_ready_for_a_lesson_before_its_first_cell(
    python, tmp_path, monkeypatch
):
    monkeypatch.chdir(tmp_path)  # where the kernel creates its sockets
    notebook = tmp_path / "lesson.ipynb"
    notebook.write_bytes((ROOT / "notebooks" / "01_round_robin.ipynb").read_bytes())
    manager = KernelManager(transport="tcp" if sys.platform == "win32" else "ipc")
    manager._kernel_spec = KernelSpec(argv=[str(python), "-m", "ipykernel_launcher", "--f={connection_file}"])
    unset = dict.fromkeys([*SETTINGS, "JPY_SESSION_NAME"])
    manager.start_kernel(env=variables(unset | {"PATH": os.defpath, "IPYTHONDIR": tmp_path}))
    client = manager.blocking_client()

    def evaluate(expression, code=""):
        reply = client.execute(
            code, silent=True, user_expressions={"it": expression}, reply=True, timeout=PATIENCE
        )
        return reply["content"]["user_expressions"]["it"]["data"]["text/plain"]

    try:
        client.start_channels()
        client.wait_for_ready(PATIENCE)
        has_keep = "'keep' in get_ipython().magics_manager.magics['cell']"
        assert evaluate(has_keep, f"import os, shutil; __vsc_ipynb_file__ = {str(notebook)!r}") == "False"
        assert evaluate(has_keep, "pass") == "True"
        assert evaluate(f"os.path.dirname(shutil.which('python')) == {str(python.parent)!r}") == "True"
    finally:
        client.stop_channels()
        manager.shutdown_kernel(now=True)


@pytest.mark.skipif(sys.platform == "win32", reason="the command is a shell script")
def test_the_labkit_command_works_in_any_folder(python, tmp_path):
    command = [python.with_name("labkit"), "--version"]
    assert subprocess.check_output(command, cwd=tmp_path, text=True, timeout=PATIENCE).startswith("labkit ")
