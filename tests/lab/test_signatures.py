"""The keyword arguments of Lab match the classes that own the settings, and each one reaches its owner."""

import inspect
from collections.abc import Sequence
from dataclasses import fields
from unittest.mock import Mock

import pika
import pytest

from labkit import Lab
from labkit.clients import Producer, Worker, WorkerSettings
from labkit.clients.worker_settings import options
from labkit.compare import compare
from labkit.experiments.experiment import Experiment
from labkit.experiments.workspace import Workspace

pytestmark = pytest.mark.quick


def signature(function, without=()):
    """Return the type and the default of each parameter that has a default."""
    return {
        name: (parameter.annotation, parameter.default)
        for name, parameter in inspect.signature(function).parameters.items()
        if parameter.default is not parameter.empty and name not in without
    }


WORKER = {field.name: (field.type, getattr(WorkerSettings(), field.name)) for field in fields(WorkerSettings)}
PROCESS = {field.name: WORKER[field.name] for field in options()}
PRODUCER = signature(Producer, without=("ledger", "name", "pending"))
# The lab has its own default for the length of a dot, and takes a speed and a priority for each worker.
LABS_DOT = {"seconds_per_dot": (float | None, None)}
PER_WORKER = {
    "speed": (float | Sequence[float], WorkerSettings.speed),
    "priority": (int | Sequence[int] | None, WorkerSettings.priority),
}
SETTINGS = {
    Worker: WORKER,
    Lab.workers: signature(Worker, without=("settings", "failures")) | LABS_DOT | PER_WORKER,
    Lab.processes: PROCESS | LABS_DOT,
    Lab.publish: PRODUCER,
    Lab.run: PRODUCER,
    Lab.compare: signature(compare),
}


def markers(function):
    """Return a distinct value for each setting, so that a setting that is dropped or mixed up shows."""
    return {name: object() for name in SETTINGS[function]}


@pytest.fixture
def stub_lab():
    """A lab without a broker, whose experiment only records how it is called."""
    lab = Lab.__new__(Lab)
    lab.workspace = Workspace.__new__(Workspace)
    lab.progress = False
    lab.workspace.experiment = Mock(spec=Experiment, programs=Mock(used_names=set()))
    lab.finish = Mock()
    return lab


@pytest.mark.parametrize("function", SETTINGS, ids=lambda function: function.__qualname__)
def test_every_setting_is_an_explicit_keyword_with_its_owners_type_and_default(function):
    assert {name: signature(function).get(name) for name in SETTINGS[function]} == SETTINGS[function]
    kinds = {parameter.kind for parameter in inspect.signature(function).parameters.values()}
    assert inspect.Parameter.VAR_KEYWORD not in kinds


@pytest.fixture
def unchecked_settings(monkeypatch):
    """Let ``WorkerSettings`` take markers as values."""
    monkeypatch.setattr(WorkerSettings, "__post_init__", lambda self: None)


def test_a_worker_passes_on_every_setting(monkeypatch):
    owner = Mock(return_value=WorkerSettings())
    monkeypatch.setattr("labkit.clients.worker.WorkerSettings", owner)
    settings = markers(Worker)
    Worker(pika.ConnectionParameters(), "tasks", name="Ada", **settings)
    assert owner.call_args.kwargs == settings


def test_workers_passes_on_every_setting(stub_lab, unchecked_settings):
    settings = markers(Lab.workers)
    stub_lab.workers(1, "tasks", **settings)
    arguments = stub_lab.workspace.experiment.add_workers.call_args.kwargs
    (own,) = arguments["team"]
    assert settings.items() <= (arguments | vars(own)).items()


def test_processes_passes_on_every_setting(stub_lab, unchecked_settings):
    settings = markers(Lab.processes)
    stub_lab.processes(1, "tasks", **settings)
    passed = stub_lab.workspace.experiment.add_processes.call_args.kwargs["settings"]
    assert vars(passed) == vars(WorkerSettings()) | settings


@pytest.mark.parametrize("method", [Lab.publish, Lab.run], ids=["publish", "run"])
def test_publishing_passes_on_every_setting(stub_lab, method):
    settings = markers(method)
    method(stub_lab, queue="tasks", workload=[], **settings)
    assert stub_lab.workspace.experiment.add_producer.call_args.args[-1] == settings


def test_compare_passes_on_every_setting(stub_lab, monkeypatch):
    owner = Mock()
    monkeypatch.setattr("labkit.lab.lab.compare", owner)
    settings = markers(Lab.compare)
    stub_lab.compare(**settings)
    passed = inspect.signature(compare).bind(*owner.call_args.args, **owner.call_args.kwargs)
    assert passed.arguments == {"lab": stub_lab, **settings}
