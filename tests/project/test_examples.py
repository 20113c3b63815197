"""Run the examples in the package's docstrings against a real broker."""

import ast
import doctest
import importlib
import re
from pathlib import Path

import pytest

from labkit import Lab, Run, Strategy, Task
from labkit.lab import open_labs

ROOT = Path(__file__).parents[2]
MAIN_API = (Lab, Run, Strategy, Task, Lab.workers, Lab.processes, Lab.publish, Lab.compare)
OPTIONS = doctest.ELLIPSIS | doctest.NORMALIZE_WHITESPACE


def modules_with_examples():
    """Return the names of the modules that contain a doctest, without importing any."""
    return [
        ".".join(path.relative_to(ROOT).with_suffix("").parts).removesuffix(".__init__")
        for path in sorted((ROOT / "labkit").rglob("*.py"))
        if re.search(r"^\s*>>> ", path.read_text(encoding="utf-8"), re.MULTILINE)
    ]


def docstrings_with_examples(module):
    """Return how many docstrings in the module's source contain a doctest."""
    tree = ast.parse(Path(module.__file__).read_text(encoding="utf-8"))
    documented = (ast.Module, ast.ClassDef, ast.FunctionDef)
    docstrings = [ast.get_docstring(node) or "" for node in ast.walk(tree) if isinstance(node, documented)]
    return sum(">>> " in docstring for docstring in docstrings)


@pytest.fixture
def sandbox(broker, tmp_path, monkeypatch):
    """Run the test in an empty folder with the broker running, and close the labs that it leaves open."""
    monkeypatch.chdir(tmp_path)
    already_open = open_labs.labs()
    yield
    for lab in open_labs.labs():
        if lab not in already_open:
            lab.close()


@pytest.mark.parametrize("name", modules_with_examples())
def test_the_examples_in_docstrings_print_what_they_show(name, sandbox):
    """An example may use its own module's names and ``Lab`` without importing them."""
    module = importlib.import_module(name)
    finder = doctest.DocTestFinder()
    examples = [test for test in finder.find(module, extraglobs={"Lab": Lab}) if test.examples]
    assert len(examples) >= docstrings_with_examples(module), "A decorator hides an example from doctest."
    report = []
    runner = doctest.DocTestRunner(optionflags=OPTIONS, verbose=False)
    for example in examples:
        runner.run(example, out=report.append)
    if runner.failures:
        pytest.fail("".join(report), pytrace=False)


@pytest.mark.parametrize("documented", MAIN_API, ids=lambda documented: documented.__qualname__)
def test_the_main_classes_and_methods_have_an_example(documented):
    examples = doctest.DocTestParser().get_examples(documented.__doc__)
    assert any(example.want and not example.options.get(doctest.SKIP) for example in examples)
