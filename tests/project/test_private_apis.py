"""The lab keeps working if another package drops a private name, and limits the versions where it can't."""

import subprocess
import sys
import tomllib
from types import SimpleNamespace
from unittest.mock import Mock

import pytest
from IPython.core.interactiveshell import InteractiveShell
from packaging.requirements import Requirement
from support.commands.terminal import ROOT

from labkit.base import notebook

CELERY_WITHOUT_PRIVATE_METHOD = """
import celery
from celery.app.task import Task
from labkit_hooks.for_celery import _queue_of

def work(): pass

del Task._get_exec_options
app = celery.Celery(task_routes={"routed": {"queue": "by-route"}})
plain = app.task(name="plain")(work)
own = app.task(name="own", queue="by-option")(work)
routed = app.task(name="routed")(work)
print(*map(_queue_of, (plain, own, routed)))
"""


def test_the_lab_works_in_an_ipython_without_its_private_traceback_method(monkeypatch):
    shell = SimpleNamespace(events=Mock())
    monkeypatch.setattr(notebook, "in_notebook", lambda: True)
    monkeypatch.setattr("IPython.get_ipython", lambda: shell)
    clean_up = Mock()
    notebook.explain_errors(lambda error: "advice")
    notebook.when_interrupted(clean_up)
    _, after_cell = shell.events.register.call_args.args
    after_cell(SimpleNamespace(error_in_exec=KeyboardInterrupt()))
    assert clean_up.call_count == 1


def test_the_installed_ipython_still_has_that_method():
    assert callable(InteractiveShell._showtraceback)


def test_the_judge_finds_a_celery_tasks_queue_by_its_public_attributes():
    folder = ROOT / "labkit" / "tools" / "judge" / "worker_side"
    command = [sys.executable, "-c", CELERY_WITHOUT_PRIVATE_METHOD]
    assert subprocess.check_output(command, cwd=folder, text=True).split() == [
        "celery",
        "by-option",
        "by-route",
    ]


@pytest.mark.parametrize(("package", "untested"), [("jupyterlab", "5.0"), ("ipython", "10.0")])
def test_a_package_whose_internals_the_lab_uses_is_limited_to_tested_major_versions(package, untested):
    project = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))["project"]
    (requirement,) = [text for text in project["dependencies"] if Requirement(text).name == package]
    assert untested not in Requirement(requirement).specifier
