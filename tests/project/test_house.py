"""Which part of the package may import what; `labkit test --all` also runs import-linter, mypy and ruff."""

import ast
import re
import subprocess
import sys
import tomllib
from collections import Counter
from pathlib import Path

ROOT = Path(__file__).parents[2]
PACKAGE = ROOT / "labkit"
LIMIT = 120  # seconds to import everything on a busy machine

PICTURES = ("matplotlib", "ipywidgets", "IPython", "anywidget")

# What may be imported inside a function: what is heavy and not always needed …
HEAVY = {
    *("matplotlib", "pandas", "IPython", "ipywidgets", "anywidget", "rich", "traitlets", "trustme"),
    "joblib",  # which the small package lacks
}
# … everything where nothing may be installed yet, where pytest or JupyterLab would wait for it while they start, and
# where something heavy is needed for a picture or a file only.
ANYTHING = (
    *(
        "setup/",
        *("base/file_lock.py", "base/open_files.py", "base/streams.py"),  # modules that only one system has
        "base/notebook_server.py",
        "commands/",
        "teaching/classroom/management_proxy.py",
        "teaching/classroom/teacher_page.py",
        "pytest_plugin.py",
        "results/one_run/run.py",  # the causes are needed only for an explanation
    ),
    *("lab/lab.py", "experiments/open_taps.py"),  # comparisons and taps, which most scripts don't use
    "loads/loads.py",  # its DataFrame
    "bench/browser.py",  # Playwright is installed only for the tests
    "playground/__init__.py",  # its controls: ipywidgets
    "panels/showing.py",  # likewise
    *("compare/saving.py", "compare/studies/study.py", "tools/diagnosis/output/report_files.py"),  # charts
    *(
        "compare/preparation/planning.py",
        "compare/prediction.py",
    ),  # NumPy, which the judge must start without
    *("tasks/__init__.py", "compare/compare.py", "exercises/shared/recorded_runs.py"),  # pandas and charts
)


def tiers():
    """Return the parts of each tier, from the top down, as the import contract lists them."""
    contracts = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["tool"]["importlinter"][
        "contracts"
    ]
    return [layer.split(" : ") for layer in contracts[0]["layers"]]


def modules():
    """Return the files of the package, without those that Jupyter runs."""
    return sorted(set(PACKAGE.rglob("*.py")) - set(PACKAGE.glob("setup/jupyter/**/*.py")))


def late_imports(path):
    """Yield the modules that are imported inside the functions of this file."""
    source = path.read_text(encoding="utf-8")
    if not re.search(r"^ +(from \S+ )?import ", source, re.MULTILINE):
        return
    for function in ast.walk(ast.parse(source)):
        if isinstance(function, ast.FunctionDef | ast.AsyncFunctionDef | ast.Lambda):
            for node in ast.walk(function):
                if isinstance(node, ast.Import | ast.ImportFrom):
                    yield getattr(node, "module", None) or node.names[0].name


def test_imports_are_at_the_top_of_their_module():
    wrong = [
        f"{path} imports {module} inside a function"
        for path in modules()
        if not path.relative_to(PACKAGE).as_posix().startswith(ANYTHING)
        for module in late_imports(path)
        if module.split(".")[0] not in HEAVY
    ]
    assert wrong == []


def test_the_diagram_shows_the_tiers_of_the_import_contract():
    diagram = (ROOT / "docs" / "images" / "tiers.svg").read_text("utf-8")
    drawn = [parts.split() for parts in re.findall(r'class="parts"[^>]*>([^<]*)', diagram)]
    assert drawn == [[part for part in tier if part != "__main__"] for tier in tiers()]


def test_what_runs_in_a_plain_terminal_imports_no_charts_or_widgets():
    # The commands that print results run in a terminal too.
    parts = {"results", *(part for tier in tiers()[3:] for part in tier)}
    names = [
        ".".join(path.relative_to(ROOT).with_suffix("").parts)
        for path in modules()
        if path.relative_to(PACKAGE).parts[0].removesuffix(".py") in parts
    ]
    code = f"""import importlib, sys
for name in {names}:
    importlib.import_module(name)
    assert not (found := {{*{PICTURES}}} & {{*sys.modules}}), f"{{name}} imports {{found}}"
"""
    done = subprocess.run(
        [sys.executable, "-c", code], cwd=ROOT, capture_output=True, text=True, timeout=LIMIT
    )
    assert done.returncode == 0, done.stderr


def test_the_package_is_marked_as_typed():
    assert (PACKAGE / "py.typed").exists()


def test_every_test_file_has_a_name_of_its_own():
    """pytest imports them by their bare name: two files with the same name fail every run of all tests."""
    names = Counter(path.name for path in (ROOT / "tests").rglob("test_*.py"))
    assert [name for name, count in names.items() if count > 1] == []
