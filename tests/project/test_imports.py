"""A script loads only what it uses, and loses nothing by that."""

import subprocess
import sys

import pytest
from support.project.releases import ROOT


def printed_by(script):
    return subprocess.check_output([sys.executable, "-c", script], cwd=ROOT, text=True).split()


def test_a_script_with_a_lab_and_charts_loads_only_the_center():
    modules = set(printed_by("import sys; from labkit import Lab, charts; print(*sys.modules)"))
    unused = {"labkit.compare", "labkit.tap.tap", "labkit.alerts", "labkit.setup.bootstrap", "matplotlib"}
    assert "labkit.clients.worker" in modules
    assert modules & unused == set()
    assert sum(name.startswith("labkit") for name in modules) <= 227


def test_the_first_cell_of_a_lesson_does_not_wait_for_matplotlib():
    imports = (
        "from labkit import Lab, charts, lesson, live, panels; from labkit.exercises.lesson_01 import answers"
    )
    assert printed_by(f"import sys; {imports}; print('matplotlib' in sys.modules)") == ["False"]


@pytest.mark.parametrize(
    "script",
    [
        "from labkit import charts; print({*charts.__all__} <= {*dir(charts)})",
        "import labkit; print(callable(labkit.compare.compare) and callable(labkit.tap.Tap))",
    ],
)
def test_a_name_is_there_whatever_else_has_been_imported(script):
    assert printed_by(script) == ["True"]
