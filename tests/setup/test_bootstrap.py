"""Setting up on a fresh machine, in small checkouts with one small package, and what can go wrong there."""

import json
import os
import shutil
import signal
import socket
import subprocess
import sys
from pathlib import Path

import psutil
import pytest
from support.commands.terminal import BARE_PYTHON, ROOT, Program, variables
from support.setup.checkouts import fake, small_checkout
from support.waiting import until

from labkit.setup import bootstrap, python_packages, venv_files

SET_UP = """import sys
{before}
from labkit.setup import bootstrap
from labkit.commands import cli
sys.modules["labkit.commands.checks.set_up_command"] = type("set_up", (), dict(
    __doc__="", add_arguments=lambda parser: None, run=lambda args: bootstrap.ensure_environment(["--version"]) or 0))
cli.COMMANDS["set_up"] = ""
cli.COMMANDS_BY_FOLDER["checks"] += ("set_up",)
sys.exit(cli.main(["set_up"]))"""
# Keeps a start from completing its installation until there is a file named "go".
HOLD_INSTALLATION = """import os, time
from labkit.setup import python_packages
def install_and_wait(*arguments, install=python_packages.install):
    install(*arguments)
    while not os.path.exists("go"):
        time.sleep(0.05)
python_packages.install = install_and_wait"""


def command(before="pass", python=BARE_PYTHON):
    """Set the checkout up as every subcommand does, and end with ``labkit --version`` in its environment."""
    return [python, "-c", SET_UP.format(before=before)]


def set_up(checkout, before="pass", **environment):
    return subprocess.run(
        command(before), cwd=checkout, env=variables(environment), capture_output=True, text=True, timeout=200
    )


def failed(answer):
    """Return the standard error of a failed command: two sentences and no traceback, with status 1."""
    assert answer.returncode == 1, answer.stdout + answer.stderr
    what, do = answer.stderr.splitlines()[-2:]
    assert what.startswith("labkit: ") and do.startswith("  → ")
    assert "Traceback" not in answer.stderr
    return answer.stderr


@pytest.fixture
def checkout(installation, tmp_path):
    return small_checkout(tmp_path / "checkout")


@pytest.fixture(scope="module")
def ready(installation, tmp_path_factory):
    """A checkout that has been set up; tests break it and repair it, one after the other."""
    folder = small_checkout(tmp_path_factory.mktemp("ready") / "checkout")
    answer = set_up(folder)
    assert answer.returncode == 0, answer.stderr
    return folder


@pytest.fixture
def no_index():
    """pip's settings for an index that refuses connections, and no other source."""
    nowhere = "http://127.0.0.1:9/simple"
    return {
        "PIP_INDEX_URL": nowhere,
        "PIP_CONFIG_FILE": os.devnull,
        "PIP_FIND_LINKS": "",
        "PIP_RETRIES": 0,
        "UV_HTTP_RETRIES": 0,
    }


def test_a_second_setup_installs_nothing(ready):
    answer = set_up(ready)
    assert answer.stdout.startswith("labkit "), answer.stdout


def test_bytecode_is_stored_although_pythondontwritebytecode_is_set(ready):
    shutil.rmtree(ready / "labkit" / "__pycache__", ignore_errors=True)
    assert set_up(ready, PYTHONDONTWRITEBYTECODE=1).returncode == 0
    assert list((ready / "labkit" / "__pycache__").glob("__main__*.pyc"))


def test_requirements_for_other_versions_of_python_are_ignored(ready, monkeypatch):
    wanted = (ready / "requirements.txt").read_text()
    other = 'no-such-package==1.0; python_version < "3.15"  # for an older one\n'
    (ready / "requirements.txt").write_text(
        wanted.strip().replace("  #", '; python_version >= "3.15"  #') + f"\n{other}"
    )
    answer = set_up(ready)
    (ready / "requirements.txt").write_text(wanted)
    assert answer.returncode == 0 and "Installing Python packages" in answer.stdout, (
        answer.stdout + answer.stderr
    )


@pytest.fixture
def venv(tmp_path, monkeypatch):
    """The path of ``.venv`` in an empty folder; nothing is installed into it."""
    venv = tmp_path / ".venv"
    python = venv / bootstrap.VENV_PYTHON.relative_to(bootstrap.VENV)
    paths = {"VENV": venv, "STAMP": venv / "labkit.json", "VENV_PYTHON": python}
    for name, path in paths.items():
        monkeypatch.setattr(bootstrap, name, path)
    monkeypatch.setattr(python_packages, "install", lambda *_: None)
    return venv


@pytest.mark.skipif(os.name == "nt", reason="Windows has other permissions")
def test_other_users_cannot_read_the_state_folder_that_a_first_start_creates(tmp_path, monkeypatch):
    monkeypatch.setattr(bootstrap, "LOCK", tmp_path / ".labkit" / "setup.lock")
    with bootstrap.exclusive_lock():
        assert (tmp_path / ".labkit").stat().st_mode & 0o777 == 0o700


def test_an_environment_that_the_user_has_made_is_kept_under_another_name(venv, capsys):
    venv.mkdir()
    (venv / "own package").touch()
    bootstrap.prepare([])
    (kept,) = venv.parent.glob(".venv-*")
    assert [path.name for path in kept.iterdir()] == ["own package"]
    assert f".venv wasn't created by the lab. It has been renamed to {kept.name}" in capsys.readouterr().out
    assert bootstrap.reason_to_rebuild() is None


@pytest.mark.skipif(os.name == "nt", reason="a shell script stands in for Python")
@pytest.mark.parametrize("too_old", [False, True])
def test_the_users_own_venv_is_used_unless_its_python_is_too_old(venv, too_old):
    packages = venv / "lib" / "python3" / "site-packages"
    (packages / "labkit-1.dist-info").mkdir(parents=True)
    (packages / "labkit.py").write_bytes(venv_files.import_code(ROOT))
    bootstrap.VENV_PYTHON.parent.mkdir()
    bootstrap.VENV_PYTHON.write_text(f"#!/bin/sh\nexit {too_old:d}")
    bootstrap.VENV_PYTHON.chmod(0o755)
    assert bootstrap.can_switch_to_users_venv() is not too_old


def test_an_environment_in_a_folder_with_an_umlaut_finds_the_package(venv, monkeypatch):
    monkeypatch.setattr(bootstrap, "ROOT", root := venv.parent / "Jürgen")
    root.mkdir()
    bootstrap.prepare([])
    ask = [bootstrap.VENV_PYTHON, "-c", "import sys; print(ascii(sys.path))"]
    another_encoding = {"LC_ALL": "C", "PYTHONUTF8": "0", "PYTHONCOERCECLOCALE": "0"}
    answer = subprocess.run(ask, env=variables(another_encoding), capture_output=True, text=True)
    assert ascii(str(root)) in answer.stdout, answer.stderr


def test_a_users_environment_with_everything_that_is_required_is_used(venv, monkeypatch):
    venv.mkdir()
    monkeypatch.setattr(sys, "prefix", str(venv))
    monkeypatch.setattr(bootstrap.site, "getsitepackages", list)  # the real one may have this checkout
    monkeypatch.setattr(bootstrap, "missing", lambda files: [])
    for before, after in ("", str(ROOT)), ("before", f"{ROOT}{os.pathsep}before"):
        monkeypatch.setenv("PYTHONPATH", before)
        bootstrap.ensure_environment([])
        assert os.environ["PYTHONPATH"] == after, "kernels in any folder find the package"
    assert [path.name for path in venv.parent.iterdir()] == [".venv"]


def test_the_reason_to_make_an_environment_again_is_named(ready, venv):
    """That a start prints it and makes .venv again is in the test of packages that are not required."""
    stamp, python = bootstrap.STAMP, bootstrap.VENV_PYTHON
    assert bootstrap.reason_to_rebuild() == "There is no .venv."
    python.parent.mkdir(parents=True)
    assert bootstrap.reason_to_rebuild() == ".venv wasn't created by the lab."
    complete = json.loads((ready / ".venv" / "labkit.json").read_text()) | {"folder": str(venv)}
    stamp.write_text(json.dumps(complete))
    assert "incomplete" in bootstrap.reason_to_rebuild(), "its Python is gone"
    python.touch()
    assert bootstrap.reason_to_rebuild() is None
    for other in ({}, complete | {"python": "3.9"}, complete | {"folder": str(ready / ".venv")}):
        stamp.write_text(json.dumps(other))  # the first one is that of a start that was killed
        assert "a different Python or folder" in bootstrap.reason_to_rebuild()


def test_an_environment_of_an_earlier_release_is_updated_in_place(ready):
    stamp = ready / ".venv" / "labkit.json"
    about = json.loads(stamp.read_text())
    del about["files"]
    stamp.write_text(json.dumps({**about, "requirements": {"requirements.txt": "a hash"}}))
    answer = set_up(ready)
    assert "Installing" in answer.stdout and "Rebuilding" not in answer.stdout, answer.stdout + answer.stderr
    assert set_up(ready).stdout.startswith("labkit ")


def read_stamp(checkout):
    return json.loads((checkout / ".venv" / "labkit.json").read_text())


def is_complete(checkout):
    """Return True if .venv has its own Python, with everything that is required."""
    probe = "import sys, tabulate, labkit; print(sys.prefix)"
    python = checkout / ".venv" / "bin" / "python"
    answer = subprocess.run([python, "-c", probe], cwd="/", capture_output=True, text=True)
    return answer.stdout.strip() == str(checkout / ".venv")


@pytest.mark.skipif(os.name == "nt", reason="Windows has no such signals")
def test_the_next_start_completes_an_installation_that_was_killed_or_interrupted(checkout):
    """Each start finds what the one before has left while it unpacked packages."""
    packages = checkout.joinpath(".venv").glob
    for number in (signal.SIGKILL, signal.SIGINT):
        with Program(*command(HOLD_INSTALLATION), cwd=checkout) as program:
            program.wait_for("Installing Python packages")
            until(lambda: [*packages("lib/*/site-packages/*")], "a package", poll=0.002)
            if number == signal.SIGKILL:
                program.process.kill()  # but not the programs that it has started: they run on
            else:
                program.interrupt()
            assert program.end() != 0
        assert read_stamp(checkout) == {}
    assert set_up(checkout).returncode == 0
    assert is_complete(checkout)


def processes_in(folder):
    return [each for each in psutil.process_iter(["cmdline"]) if str(folder) in str(each.info["cmdline"])]


def test_two_first_starts_at_the_same_time_create_one_environment(checkout):
    held = command(HOLD_INSTALLATION)
    with Program(*held, cwd=checkout) as first:
        first.wait_for("Installing Python packages")
        with Program(*held, cwd=checkout) as second:
            second.wait_for("Waiting for it")
            (checkout / "go").touch()
            assert first.end() == 0 and second.end() == 0, first.output + second.output
    said = first.output + second.output
    assert said.count("Installing Python packages into .venv…\n") == 1
    assert is_complete(checkout)


def test_a_failed_update_leaves_the_environment_unchanged(ready, no_index):
    wanted = (ready / "requirements.txt").read_text()
    (ready / "requirements.txt").write_text("tabulate==0.8.8\n")
    assert "package index isn't responding" in failed(set_up(ready, **no_index, PIP_NO_CACHE_DIR="1"))
    (ready / "requirements.txt").write_text(wanted)
    assert set_up(ready).stdout.startswith("labkit ")


def test_an_environment_with_packages_that_are_no_longer_required_is_recreated(ready):
    stamp = ready / ".venv" / "labkit.json"
    about = json.loads(stamp.read_text())
    about["files"]["requirements.txt"] += "pika-stubs==1.0"
    stamp.write_text(json.dumps(about))
    answer = set_up(ready)
    assert ".venv has packages that are no longer required: pika-stubs. Rebuilding it." in answer.stdout
    assert set_up(ready).stdout.startswith("labkit ")


def test_an_environment_can_be_updated_with_its_own_python(ready):
    wanted = (ready / "requirements.txt").read_text()
    (ready / "requirements.txt").write_text("tabulate==0.8.10\n")
    own = ready / ".venv" / "bin" / "python"
    answer = subprocess.run(command(python=own), cwd=ready, env=variables({}), capture_output=True, text=True)
    (ready / "requirements.txt").write_text(wanted)
    assert answer.returncode == 0 and "Installing Python packages" in answer.stdout, answer.stderr
    ask = "import tabulate; print(tabulate.__version__)"
    assert subprocess.run([own, "-c", ask], capture_output=True, text=True).stdout == "0.8.10\n"
    answer = set_up(ready)  # with the Python that .venv was made from
    assert answer.returncode == 0, answer.stderr
    assert "Installing Python packages" in answer.stdout and "Rebuilding" not in answer.stdout


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
def test_an_interrupted_installation_leaves_an_empty_stamp_and_no_process(checkout, no_index, number):
    with socket.create_server(("127.0.0.1", 0)) as silent:  # an index that never answers
        no_index["PIP_INDEX_URL"] = f"http://127.0.0.1:{silent.getsockname()[1]}/simple"
        with Program(*command(), cwd=checkout, **no_index) as program:
            program.wait_for("Installing Python packages")
            # If this connection were closed, the installation could fail before the signal arrives.
            with silent.accept()[0]:
                if number == signal.SIGINT:
                    program.interrupt()
                else:
                    program.process.send_signal(number)  # to labkit alone: it has to end pip
                assert program.end() == 128 + number
            assert "Traceback" not in program.output
    assert not read_stamp(checkout)
    assert not processes_in(checkout)


DURING_THE_DOWNLOAD = """import contextlib, os, sys
from labkit.base import run_command
from labkit.setup import bootstrap
download = [sys.executable, "-c", "import os, time\\nwhile not os.path.exists('go'): time.sleep(0.05)"]
def beside():
    print("Exit status:", run_command.run(download, "Downloading")[0], flush=True)
with contextlib.ExitStack() as stack:
    bootstrap.ensure_environment([], beside=beside, unfinished=stack)
    import tabulate
    print("Ready:", sys.executable, tabulate.__file__, bootstrap.inside_venv(), sep="|", flush=True)
    print("Others:", [folder for folder in sys.path if folder.endswith("-packages") and ".venv" not in folder])
print("Downloaded:", os.path.exists("go"))"""


def test_the_packages_can_be_used_while_rabbitmq_is_still_downloading(checkout):
    with Program(BARE_PYTHON, "-c", DURING_THE_DOWNLOAD, cwd=checkout) as program:
        python, module, inside = program.wait_for(r"Ready:\|(.*)")[1].split("|")
        assert program.wait_for("Others: (.*)")[1] == "[]"
        (checkout / "go").touch()
        assert program.wait_for("Downloaded: (.*)")[1] == inside == "True"
    assert checkout / ".venv" in Path(python).parents and checkout / ".venv" in Path(module).parents


def test_ctrl_c_during_that_download_ends_it_and_keeps_the_packages(checkout):
    with Program(BARE_PYTHON, "-c", DURING_THE_DOWNLOAD, cwd=checkout) as program:
        program.wait_for("Others:")
        (download,) = until(psutil.Process(program.process.pid).children, "the download to start")
        program.process.send_signal(signal.SIGINT)  # to labkit alone: it has to end the download
        program.end()
    assert not download.is_running()
    assert "Exit status" not in program.output, "an interrupted download isn't reported as a failed one"
    assert set_up(checkout).stdout.startswith("labkit "), "the next start installs nothing"


def test_a_python_without_pip_is_reported(checkout, tmp_path):
    absent = "import importlib.util, os; importlib.util.find_spec = lambda name: None"
    said = failed(set_up(checkout, absent, PATH=fake(tmp_path, "sh")))
    assert "This Python doesn't have pip." in said


@pytest.fixture
def small_disk(tmp_path):
    """A file system of 60 MB."""
    if os.geteuid() != 0:
        pytest.skip("only root can mount a file system")
    folder = tmp_path / "disk"
    folder.mkdir()
    done = subprocess.run(
        ["mount", "-t", "tmpfs", "-o", "size=60m", "tmpfs", folder], capture_output=True, text=True
    )
    if done.returncode:
        pytest.skip(f"this root may not mount: {done.stderr}")
    yield folder
    subprocess.run(["umount", "-l", folder], check=True)


def test_a_disk_that_is_nearly_full_is_reported(small_disk):
    said = failed(set_up(small_checkout(small_disk / "checkout", uv=False)))
    assert "nearly full" in said and "at least 1 GB is free" in said


def test_a_read_only_checkout_is_reported(small_disk):
    checkout = small_checkout(small_disk / "checkout", uv=False)
    subprocess.run(["mount", "-o", "remount,ro", small_disk], check=True)
    assert "isn't writable" in failed(
        set_up(checkout, "from labkit.setup import bootstrap; bootstrap.ROOM_NEEDED = 0")
    )
