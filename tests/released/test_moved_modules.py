"""A module that has moved can be imported, run and loaded by Jupyter under the path that a release gave it."""

import json
import re
import subprocess
import sys
from pathlib import Path

import pytest
from jupyter_server.extension.manager import ExtensionPackage
from support.project.releases import ROOT, released

BEFORE_THE_SUBFOLDERS = "815ec6cf"
EXTENSIONS_FILE = "labkit/setup/jupyter/jupyter_server_config.d/labkit.json"


def python(*arguments):
    return subprocess.run([sys.executable, *arguments], cwd=ROOT, capture_output=True, text=True)


def test_every_public_module_is_a_file_that_type_checkers_can_find():
    table = released(BEFORE_THE_SUBFOLDERS, "docs/reference/api.md")
    paths = [ROOT.joinpath(*name.split(".")) for name in re.findall(r"^\| `(labkit[\w.]*)`", table, re.M)]
    assert ROOT / "labkit" / "judge" in paths
    for path in paths:
        assert path.with_suffix(".py").is_file() or (path / "__init__.py").is_file(), path


@pytest.mark.parametrize(
    "script",
    [
        "import labkit.judge.judge; from labkit.judge import judge; assert callable(judge)",
        "from labkit.plan import plan; import labkit.plan.plan; assert labkit.plan.plan is plan",
        "from labkit.judge import TRIALS, trials, verdicts; assert trials.TRIALS is TRIALS",
        "from labkit.watch import readings as old; from labkit.tools.diagnosis.measuring import readings;"
        " assert old is readings and old.Reading",
        "import labkit.compare; assert labkit.compare.strategy.Strategy is labkit.Strategy",
        "import labkit.charts; assert not hasattr(labkit.charts, 'nothing')",
    ],
)
def test_an_old_path_leads_to_the_same_objects(script):
    done = python("-c", script)
    assert done.returncode == 0, done.stderr


def test_python_runs_a_moved_module_as_a_program():
    """The hub of a class that was started before an update launches each learner's server like this."""
    old = python("-m", "labkit.classroom.voting.server")  # which needs arguments
    new = python("-m", "labkit.teaching.classroom.voting.server")
    assert str(Path("teaching", "classroom", "voting", "server.py")) in old.stderr
    assert (old.returncode, old.stderr) == (new.returncode, new.stderr)


def test_jupyter_loads_the_server_extensions_by_their_released_names():
    """Under a second name, an installed configuration would load one twice, or no longer turn it off."""
    configuration = json.loads(released(BEFORE_THE_SUBFOLDERS, EXTENSIONS_FILE))
    assert json.loads((ROOT / EXTENSIONS_FILE).read_text(encoding="utf-8")) == configuration
    names = configuration["ServerApp"]["jpserver_extensions"]
    packages = [ExtensionPackage(name=name, enabled=True) for name in names]
    assert [len(package.extension_points) for package in packages if package.validate()] == [1] * 4
