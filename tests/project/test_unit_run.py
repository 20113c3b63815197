"""``labkit test`` provides only what the selected tests need, and a test can't use more than it has asked for."""

import re
import subprocess
import sys
from unittest.mock import Mock

import pytest
import run_tests
from support.commands.terminal import ROOT, variables

from labkit.commands import cli
from labkit.commands.checks import test_command

TESTS = """
import contextlib, socket, subprocess, sys
import pytest
from labkit import brokers
from labkit.brokers.private_broker import PrivateBroker

@pytest.fixture
def indirectly(lab): pass

def test_needs_a_lab(indirectly): pass
def test_needs_a_node(rabbitmq): pass
def test_needs_a_page(page): pass
def test_needs_packages(installation): pass
def test_plain(tmp_path): pass

def test_reaches_the_labs_broker():
    with contextlib.suppress(Exception):
        brokers.connect(brokers.find().parameters("test"))

def test_reaches_it_from_a_program():
    code = "import os, pika; pika.BlockingConnection(pika.URLParameters(os.environ['LABKIT_AMQP_URL']))"
    subprocess.run([sys.executable, "-c", code])

def test_reaches_the_default_port():
    with contextlib.suppress(OSError):
        socket.create_connection(("127.0.0.1", 5672))

def test_reaches_for_a_node(tmp_path):
    with contextlib.suppress(Exception):
        PrivateBroker(root=tmp_path).start()

def test_reaches_for_the_fixture(request):
    request.getfixturevalue("broker")

def test_plain_again(): pass
"""


def test_the_unit_run_leaves_out_tests_with_needs_and_fails_those_that_reach_for_a_broker(tmp_path):
    (tmp_path / "test_sample.py").write_text(TESTS, encoding="utf-8")
    command = [sys.executable, "-m", "pytest", "--unit", "-rA", "-p", "conftest", "-p", "no:cacheprovider"]
    environment = variables({"PYTHONPATH": ROOT / "tests", "LABKIT_HOME": tmp_path})
    done = subprocess.run(command, cwd=tmp_path, env=environment, capture_output=True, encoding="utf-8")
    outcomes = {
        name: outcome for outcome, name in re.findall(r"^(\w+) test_sample.py::(\w+)", done.stdout, re.M)
    }
    expected = dict.fromkeys(re.findall(r"test_reaches\w+", TESTS), "FAILED")
    assert outcomes == expected | {"test_plain": "PASSED", "test_plain_again": "PASSED"}, done.stdout
    assert len(re.findall(r"^E +Failed: This test ", done.stdout, re.M)) == len(expected) == 5


@pytest.fixture
def provided(monkeypatch):
    """Return a function that runs ``labkit test`` on a bare machine, without the tests, and says what it installed."""
    installed = set()
    monkeypatch.setattr(run_tests.system_packages, "browser", lambda: None)
    monkeypatch.setattr(run_tests.system_packages, "install_browser", lambda yes: installed.add("browser"))
    monkeypatch.setattr(run_tests.arguments, "install_rabbitmq", lambda *_, **__: installed.add("RabbitMQ"))
    monkeypatch.setattr(run_tests.arguments, "find_broker", Mock(return_value=Mock(kind="remote")))
    monkeypatch.setattr(run_tests, "run_phases", Mock(return_value=0))
    monkeypatch.setattr(run_tests, "compile_once", Mock())
    monkeypatch.setattr(test_command.bootstrap, "ensure_environment", lambda argv, also, beside: beside())
    monkeypatch.setattr(sys, "path", list(sys.path))

    def run(*arguments):
        assert test_command.run(Mock(**vars(cli._parse(["test", *arguments])))) == 0
        assert run_tests.run_phases.called
        return installed

    return run


@pytest.mark.parametrize(
    ("arguments", "programs"),
    [
        (["--unit"], set()),
        (["tests/base/test_log.py", "-k", "not broker and not lab"], set()),
        (["tests/clients/test_pending_tasks.py"], {"RabbitMQ"}),
        ([], {"RabbitMQ"}),
        (["--all"], {"RabbitMQ", "browser"}),
    ],
)
def test_only_the_programs_that_the_selected_tests_need_are_installed(provided, arguments, programs):
    assert provided(*arguments) == programs


def test_unit_is_refused_together_with_a_larger_run(capsys):
    assert cli.main(["test", "--unit", "--all"]) == 1
    assert "--unit" in capsys.readouterr().err
