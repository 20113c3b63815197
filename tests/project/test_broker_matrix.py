"""Which RabbitMQ ``labkit test --brokers`` runs the tests on."""

import argparse
import os
import sys
from pathlib import Path
from types import SimpleNamespace

import pytest
from support.runner import several_brokers
from support.setup import fake_machine

from labkit import brokers
from labkit.errors import SetupError
from labkit.setup import conda_forge, debian, node_version
from labkit.setup.find_programs import find_rabbitmq

pytestmark = pytest.mark.skipif(sys.platform == "win32", reason="conda-forge has no RabbitMQ for Windows.")
REPORT = '<testsuite tests="1" skipped="0" failures="0" errors="0" time="1"/>'


@pytest.fixture
def started(tmp_path, monkeypatch):
    """The versions and images that were started, on a machine where conda-forge has every series except 4.0."""
    versions = []

    def download(series):
        if series == (4, 0):
            raise SetupError("conda-forge has no RabbitMQ 4.0.", do="Try another series.")
        fake_machine.downloaded(f"{node_version.as_text(series or (4, 3))}.1")

    def find(on_progress):
        in_docker = os.environ["LABKIT_BROKER"] == "compose"
        version = os.environ["RABBITMQ_IMAGE"] if in_docker else find_rabbitmq().version_text
        return SimpleNamespace(
            vhost="/",
            start=lambda on_progress: versions.append(version),
            status=lambda: SimpleNamespace(rabbitmq_version=version),
            delete=lambda on_progress: None,
            ctl=lambda *arguments: "",
        )

    fake_machine.empty_machine(tmp_path, monkeypatch)
    monkeypatch.setattr(conda_forge, "has_rabbitmq", lambda: True)
    monkeypatch.setattr(conda_forge, "download_rabbitmq", download)
    monkeypatch.setattr(debian, "can_unpack", lambda: False)
    monkeypatch.setattr(brokers, "find", find)
    monkeypatch.setattr(several_brokers, "engine_answers", lambda: False)
    return versions


def passing_tests(arguments):
    """Stand in for pytest: write a report with one test that passed."""
    (option,) = (argument for argument in arguments if argument.startswith("--junitxml="))
    Path(option.partition("=")[2]).write_text(REPORT, encoding="utf-8")
    return 0


def test_without_docker_each_series_is_downloaded_and_the_default_stays_the_same(started):
    assert several_brokers.run(["3.10", "9.9", "node"], [], passing_tests) == 0
    assert started == ["3.10.1", "9.9.1", "4.3.1"]


def test_a_series_overrides_the_rabbitmq_that_the_environment_names(started, tmp_path, monkeypatch):
    monkeypatch.setenv("LABKIT_RABBITMQ_HOME", str(fake_machine.installed(tmp_path, "4.1.3").parent))
    assert several_brokers.run(["3.10", "node"], [], passing_tests) == 0
    assert started == ["3.10.1", "4.1.3"]


def test_with_docker_a_version_is_an_image_unless_a_private_node_is_requested(started, monkeypatch):
    monkeypatch.setattr(several_brokers, "engine_answers", lambda: True)
    monkeypatch.setattr(several_brokers, "has_image", lambda image: "3.10" in image)
    monkeypatch.setattr(several_brokers, "user_agrees", lambda question: False)
    with pytest.raises(SetupError, match=r"have rabbitmq:4\.3\.1-management\."):
        several_brokers.run(["3.10", "4.3.1"], [], passing_tests)
    assert several_brokers.run(["3.10", "4.3.1"], [], passing_tests, yes=True) == 0
    monkeypatch.setenv("LABKIT_BROKER", "node")
    assert several_brokers.run(["3.10"], [], passing_tests) == 0
    assert started == ["rabbitmq:3.10-management", "rabbitmq:4.3.1-management", "3.10.1"]


def test_a_reconfigured_broker_is_not_bypassed_by_parallel_processes(started):
    processes = []

    def count_processes(arguments):
        parser = argparse.ArgumentParser()
        parser.add_argument("-n", "--numprocesses", type=int)
        processes.append(parser.parse_known_args(arguments)[0].numprocesses)
        return passing_tests(arguments)

    assert several_brokers.run(["3.13", "3.13+quorum"], ["-n", "4"], count_processes) == 0
    assert processes == [4, 0]


@pytest.mark.parametrize(("name", "reason"), [("4.0", "RabbitMQ 4.0"), ("4.3.1", "Only Docker")])
def test_an_unavailable_version_fails_the_run_but_the_others_are_tested(started, capsys, name, reason):
    assert several_brokers.run([name, "3.10"], [], passing_tests) == 1
    assert started == ["3.10.1"]
    output = capsys.readouterr()
    assert reason in (output.out + output.err).partition("not run:")[2]


@pytest.mark.parametrize(("ci", "status"), [("", 0), ("1", 1)])
def test_the_night_covers_3_10_without_docker_but_ci_needs_the_images_too(started, monkeypatch, ci, status):
    monkeypatch.setenv("CI", ci)
    assert several_brokers.run_at_night(passing_tests) == status
    assert started == ["3.10.1"]
