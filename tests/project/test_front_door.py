"""``from labkit import Lab`` works, and costs nothing until it is used."""

import subprocess
import sys

import pytest
from support.commands.terminal import ROOT

import labkit

pytestmark = pytest.mark.quick


def without_packages(code):
    """Run the code in a Python that has only the standard library and this checkout."""
    return subprocess.run([sys.executable, "-S", "-E", "-c", code], cwd=ROOT, capture_output=True, text=True)


def test_the_main_classes_are_at_the_top_of_the_package():
    from labkit import Lab, Run, Strategy, Task
    from labkit.clients import Worker

    homes = [cls.__module__ for cls in (Lab, Run, Strategy, Task, Worker)]
    assert [home.split(".")[1] for home in homes] == ["lab", "results", "compare", "tasks", "clients"]
    assert {"Lab", "Run", "Strategy", "Task"} <= set(dir(labkit))


def test_an_unknown_name_is_an_import_error():
    with pytest.raises(ImportError, match="Laboratory"):
        from labkit import Laboratory  # noqa: F401


def test_the_package_imports_with_nothing_installed():
    result = without_packages("import labkit, labkit.clients, labkit.results; print(labkit.__version__)")
    assert result.stdout.strip() == labkit.__version__, result.stderr


def test_a_missing_dependency_is_named_along_with_the_remedy():
    last_line = without_packages("from labkit import Lab").stderr.splitlines()[-1]
    assert "labkit.Lab needs the package" in last_line
    assert "python3 -m labkit shell" in last_line
