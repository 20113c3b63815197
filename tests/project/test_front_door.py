"""``from labkit import Lab`` works, and costs nothing until it is used."""

import importlib
import inspect
import pkgutil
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


def test_tab_completion_offers_the_names_that_are_not_imported_yet():
    result = without_packages("import labkit, labkit.charts; print(*dir(labkit), *dir(labkit.charts))")
    assert {"Lab", "compare", "tap", "watch_queue", "timeline"} <= set(result.stdout.split()), result.stderr


def public_callables():
    """Yield the functions and classes that the package's parts export, and the methods of those classes."""
    for part in pkgutil.iter_modules(labkit.__path__, "labkit."):
        module = importlib.import_module(part.name)
        for name in getattr(module, "__all__", ()):
            value = getattr(module, name)
            members = vars(value).values() if inspect.isclass(value) else ()
            for member in (value, *members):
                function = (
                    member.fget if isinstance(member, property) else getattr(member, "__func__", member)
                )
                if inspect.isfunction(function) or inspect.isclass(function):
                    yield function


def test_every_public_signature_can_be_shown():
    """help() and Jupyter evaluate annotations, which fails for a name that only a type checker imports."""
    callables = set(public_callables())
    assert {labkit.Lab, labkit.Lab.workers, labkit.clients.WorkerSettings} <= callables
    for function in callables:
        inspect.get_annotations(function)


def test_an_unknown_name_is_an_import_error():
    with pytest.raises(ImportError, match="Laboratory"):
        from labkit import Laboratory  # noqa: F401


def test_the_package_imports_with_nothing_installed():
    result = without_packages("import labkit, labkit.clients, labkit.results; print(labkit.__version__)")
    assert result.stdout.strip() == labkit.__version__, result.stderr


def test_the_error_for_missing_packages_has_the_remedy():
    last_line = without_packages("from labkit import Lab").stderr.splitlines()[-1]
    assert last_line.startswith("ModuleNotFoundError")
    assert "python3 -m labkit shell" in last_line
