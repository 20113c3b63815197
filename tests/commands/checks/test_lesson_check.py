"""``labkit test`` in an installed package. tests/setup/test_installed.py runs it from a wheel."""

import contextlib
from types import SimpleNamespace

import nbformat
import pytest

from labkit.commands.checks import lesson_check
from labkit.lesson.handout import ExecutedNotebook


@pytest.fixture
def run_check(monkeypatch, tmp_path):
    """A function that returns the exit status, and the notebooks that would have run by lesson number."""

    def run(homes, failing="", can_restart=True):
        notebooks = {}

        def run_notebooks(paths, _):
            for path in paths:
                number = path.name.partition("_")[0]
                notebooks[number] = nbformat.read(path, as_version=4)
                yield ExecutedNotebook(notebooks[number], path, 1.0, "ClaimError" * (number == failing))

        broker = SimpleNamespace(can_restart=can_restart)
        monkeypatch.setattr(lesson_check.arguments, "find_broker", lambda **_: broker)
        monkeypatch.setattr(lesson_check, "state_directory", lambda: tmp_path)
        monkeypatch.setattr(lesson_check, "temporary_brokers", lambda *_, **__: contextlib.nullcontext(homes))
        monkeypatch.setattr(lesson_check, "run_notebooks", run_notebooks)
        return lesson_check.check_core_lessons(yes=False), notebooks

    return run


@pytest.mark.parametrize(("failing", "expected"), [("", 0), ("03", 1)])
def test_every_core_runs_and_one_failure_fails_the_command(run_check, tmp_path, failing, expected):
    status, notebooks = run_check([tmp_path], failing)
    assert (status, list(notebooks)) == (expected, ["00", "01", "02", "03", "04", "05", "05a"])
    assert not any("## Deeper" in cell.source for notebook in notebooks.values() for cell in notebook.cells)
    assert list(tmp_path.iterdir()) == []


@pytest.mark.parametrize("can_restart", [True, False])
def test_the_users_own_broker_is_never_restarted(run_check, can_restart):
    _, notebooks = run_check([None], can_restart=can_restart)
    assert ("04" in notebooks) is not can_restart
