"""In a Jupyter server from another environment, a lesson works and says what's missing."""

import json
import shutil
import sys

import pytest
from support.browser import any_jupyter as jupyter
from support.commands.terminal import ROOT

from labkit.live.display import VIEW
from labkit.setup.jupyter_settings import LESSON_KERNEL

pytestmark = [pytest.mark.timeout(600), pytest.mark.own_broker]
LESSON = "00_start_here.ipynb"


@pytest.fixture
def server(broker, tmp_path):
    """A server that offers the browser only the extensions in the folder ``extensions``."""
    shutil.copy(ROOT / "notebooks" / LESSON, tmp_path)
    config = json.loads((LESSON_KERNEL / "jupyter_server_config.d" / "labkit.json").read_text())
    command = [sys.executable, "-m", "labkit.setup.fast_jupyter", "jupyterlab"]
    command += [
        f"--ServerApp.jpserver_extensions={name}=False" for name in config["ServerApp"]["jpserver_extensions"]
    ]
    command.append(f"--LabApp.labextensions_path={tmp_path / 'extensions'}")
    with jupyter.stock_server(command, tmp_path, tmp_path / "jupyter") as url:
        yield f"{url}/lab/tree/{LESSON}?token={jupyter.TOKEN}"


def kinds(outputs):
    return {kind for output in outputs for kind in output.get("data", [output.output_type])}


def test_a_lesson_uses_the_widgets_that_there_are_and_names_the_others(server, page, broker, tmp_path):
    jupyter.visit(page, server)
    jupyter.run_cell(page, "Lab(")
    question = jupyter.run_cell(page, "lesson.predict(")
    assert VIEW not in kinds(question) and "all of them" in str(question)
    assert "ipywidgets and anywidget" in str(question)

    widgets = "share/jupyter/labextensions/@jupyter-widgets"
    shutil.copytree(f"{sys.prefix}/{widgets}", tmp_path / "extensions" / "@jupyter-widgets")
    page.evaluate("window.jupyterapp.serviceManager.sessions.shutdownAll()")
    jupyter.visit(page, server)
    jupyter.run_cell(page, "Lab(")  # the note must survive a second run
    terminal_note = jupyter.run_cell(page, "Lab(")[-2].data["text/plain"]
    jupyter.run_cell(page, "lesson.predict(")
    page.locator(".labkit-choice input").nth(2).wait_for(state="attached")
    experiment = jupyter.run_cell(page, "live.watch(")
    assert "text/html" in kinds(experiment) and "error" not in kinds(experiment)
    panel = jupyter.run_cell(page, "panels.")
    assert VIEW not in kinds(panel) and "install anywidget" in str(panel)
    assert f'href="{broker.management_url}/' in str(jupyter.run_cell(page, "ask_ui_question("))

    _, change_folder, open_shell = terminal_note.splitlines()
    line = f"cd /; {change_folder}; echo 'echo $AMQP_URL | cut -d@ -f2; ls' | {open_shell}"
    jupyter.in_new_terminal(page, line, rf"(?s){broker.address()}/.*worker\.py")
