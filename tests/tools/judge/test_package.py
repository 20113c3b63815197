"""The judge in other people's projects: the pytest plugin, and the package without JupyterLab."""

import os
import re
import subprocess
import sys
import tomllib
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
JUDGES = "pika requests psutil urllib3 filelock prometheus_client chardet"  # what the judge may import
CODE = f"""
import sys
allowed = {{*"{JUDGES} certifi charset_normalizer idna".split()}}
allowed.update(sys.modules)  # what the environment loads when Python starts
import labkit.judge, labkit.commands.tools.judge_command
found = {{name.partition(".")[0] for name, module in sys.modules.items()
         if "site-packages" in (getattr(module, "__file__", None) or "")}}
found = {{name for name in found if not name.endswith("__mypyc")}}  # chardet's compiled part
assert found <= allowed, found - allowed
"""
TESTS = """
import pytest
import sys

@pytest.mark.parametrize("worker", ["main_thread.py", "variants.py EarlyAck"])
def test_the_worker_loses_no_task(worker, judge):
    assert judge(f"{sys.executable} {FOLDER}/{worker}", ["works", "early"]).passed
"""


def run(*words, folder=ROOT, **environment):
    environment = os.environ | environment
    return subprocess.run(
        [sys.executable, *words], cwd=folder, env=environment, capture_output=True, text=True
    )


def requirements(file):
    """Return the dependencies in a pyproject.toml."""
    return set(tomllib.loads((ROOT / file).read_text("utf-8"))["project"]["dependencies"])


def test_the_small_package_requires_a_part_of_what_the_whole_one_does():
    small = requirements("labkit/pyproject.toml")
    assert small < requirements("pyproject.toml")
    needed = {
        *JUDGES.replace("_", "-").split(),
        "trustme",
    }  # that is for the certificates of a private broker
    assert needed <= {re.split("[<>=]", each)[0] for each in small}


def test_the_judge_imports_nothing_that_the_small_package_lacks():
    done = run("-c", CODE)
    assert done.returncode == 0, done.stderr


def test_a_worker_is_tested_in_two_lines(broker, tmp_path):
    folder = Path(__file__).parent / "workers"
    (tmp_path / "test_worker.py").write_text(f"FOLDER = {str(folder)!r}\n{TESTS}", encoding="utf-8")
    options = ["--disable-plugin-autoload", "-p", "labkit.pytest_plugin", "-p", "no:cacheprovider"]
    done = run("-m", "pytest", *options, folder=tmp_path, PYTHONPATH=str(ROOT))
    assert "1 failed, 1 passed" in done.stdout, done.stdout + done.stderr
    assert "passed 0 of 2 trials; 2 failed" in done.stdout and "channel.basic_ack" in done.stdout
    assert broker.running()
