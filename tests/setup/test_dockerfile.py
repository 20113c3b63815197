"""The Dockerfile's command, run without a container."""

import json
import os
import re
import subprocess
import sys
from pathlib import Path

import pytest
from support.commands.terminal import ROOT

DOCKERFILE = (ROOT / "Dockerfile").read_text(encoding="utf-8")


@pytest.mark.skipif(sys.platform == "win32", reason="the image runs Linux")
def test_the_container_copies_the_lessons_to_an_empty_volume_and_opens_a_copy(tmp_path: Path) -> None:
    (mine := tmp_path / "mine").mkdir()
    (tmp_path / "jupyter").write_text('#!/bin/sh\necho "$@"\n', encoding="utf-8")
    (tmp_path / "jupyter").chmod(0o755)
    path = os.pathsep.join([str(tmp_path), str(Path(sys.executable).parent), os.defpath])
    (command,) = re.findall(r"^CMD (.*)", DOCKERFILE.replace("\\\n", ""), re.MULTILINE)
    environment = os.environ | {"PATH": path, "LABKIT_MINE": str(mine)}
    arguments = subprocess.check_output(json.loads(command), cwd=ROOT, env=environment, text=True)
    assert "default_url=/lab/tree/mine/00_start_here.ipynb" in arguments
    assert (mine / "00_start_here.ipynb").is_file()


def test_the_learner_owns_the_folder_that_a_new_volume_inherits_its_owner_from() -> None:
    assert "mkdir mine" in DOCKERFILE.partition("\nUSER $NB_USER\n")[2]


def test_jupyterhub_is_installed_next_to_jupyterlab() -> None:
    assert re.findall(r"(\S+) -m pip install", DOCKERFILE) == [".venv/bin/python"]
