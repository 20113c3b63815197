"""The package can be imported from a zip file, as release 012149a could."""

import subprocess
import sys
import zipfile
from pathlib import Path

import pytest
from support.project.releases import ROOT

IMPORT_EVERYTHING = """
import importlib, inspect, zipfile
from labkit.compat import renamed

# These are programs or the settings of other programs.
not_modules = ("/__main__.py", "/conf.py", "/hub_config.py")
files = [name for name in zipfile.ZipFile(sys.argv[1]).namelist() if name.endswith(".py")]
names = [name[:-3].replace("/", ".").removesuffix(".__init__") for name in files
         if not name.endswith(not_modules) and "/jupyter/" not in name]
assert len(names) > 300
for name in [*names, *renamed.MODULES]:
    try:
        importlib.import_module(name)
    except ModuleNotFoundError as error:  # an optional package, such as Sphinx, may be missing
        if error.name.startswith("labkit"):
            raise
for name, old_names in renamed.NAMES.items():
    module = sys.modules[name]
    assert inspect.getsource(module)
    for old_name in old_names:
        getattr(module, old_name)
print("imported")
"""
SMALL_PROGRAM = """
from labkit import charts, tasks
from labkit.ledger import Kind, Ledger
from labkit.results.one_run.run import Run

ledger = Ledger()
for task in tasks.equal(3):
    ledger.record(Kind.PUBLISHED, task.id)
Run.load(sys.argv[2]).save("again.jsonl")
run = Run.load("again.jsonl")
charts.timeline(run).savefig("timeline.png")
print(ledger.counts().waiting, run.counts.done, open("timeline.png", "rb").read(4)[1:].decode())
"""
FROM_THE_ZIP = """
import sys
sys.path.insert(0, sys.argv[1])
import labkit.setup.fast_jupyter
assert labkit.__file__.startswith(sys.argv[1]), labkit.__file__
"""


@pytest.fixture
def archive(tmp_path):
    path = tmp_path / "package.zip"
    with zipfile.ZipFile(path, "w") as package:
        for file in (ROOT / "labkit").rglob("*"):
            if file.is_file() and "__pycache__" not in file.parts:
                package.write(file, file.relative_to(ROOT))
    return path


def test_every_module_and_old_name_imports_and_a_small_program_works(archive):
    saved_run = Path(__file__).with_name("run-format-4-crash.jsonl")
    # One process for both, because Python compiles a zip file's modules again in each process.
    command = [sys.executable, "-c", FROM_THE_ZIP + SMALL_PROGRAM + IMPORT_EVERYTHING, archive, saved_run]
    done = subprocess.run(command, cwd=archive.parent, capture_output=True, errors="replace")
    assert done.stdout.splitlines() == ["3 12 PNG", "imported"], done.stderr
