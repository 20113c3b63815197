"""What takes long is one quiet line with the seconds: on a terminal, in a notebook, and in a file."""

import contextvars
import os
import re
import subprocess
import sys
import threading

import nbformat
import pytest
from support.commands.terminal import ROOT
from support.notebooks.kernels import client_of, kernel_of
from support.waiting import until

from labkit.base import progress, run_command
from labkit.setup import debian

START = """
import time
from labkit.base import progress
from labkit.base import run_command
from labkit.setup import debian
progress.SHORT_WAIT = progress.PLAIN_INTERVAL = progress.REFRESH_INTERVAL = 0.05
"""
WAIT = f"""{START}
from labkit.base.waiting import wait_until
as_text, texts = progress.Wait.__str__, []
progress.Wait.__str__ = lambda wait: texts.append(as_text(wait)) or texts[-1]

def wait_until_shown():
    before = len(texts)
    wait_until(lambda: len(texts) > before + 3, "the next refresh", 60)

with progress.waiting("RabbitMQ is starting") as wait:
    wait_until_shown()
    progress.say("It answers.")
    wait(3, 4, "1 elsewhere")
    wait_until_shown()
print("over")
"""


def on_terminal(code):
    """Run the code with a terminal as its output, and return what was written there."""
    pty = pytest.importorskip("pty")
    ours, theirs = pty.openpty()
    with subprocess.Popen([sys.executable, "-c", code], cwd=ROOT, stdout=theirs, stderr=theirs):
        os.close(theirs)
        written = b""
        try:
            while more := os.read(ours, 4096):
                written += more
        except OSError:  # on Linux: the last program that had the terminal has ended
            pass
    os.close(ours)
    return written.decode()


def screen(written):
    """Return the lines that a terminal shows in the end."""
    lines = []
    for line in written.split("\n"):
        shown = ""
        for part in line.split("\r"):
            shown = part + shown[len(part) :]
        lines.append(shown.rstrip())
    return lines


def test_a_terminal_shows_the_seconds_on_its_last_line_until_the_end():
    written = on_terminal(WAIT)
    assert re.search(r"RabbitMQ is starting… \d+ s ", written)
    assert re.search(r"RabbitMQ is starting… \d+ s, 3 of 4, 1 elsewhere", written)
    assert screen(written) == ["It answers.", "over", ""]


def test_a_short_wait_shows_nothing():
    assert (
        on_terminal(f"{START}\nprogress.SHORT_WAIT = 60\nwith progress.waiting('x'): time.sleep(0.3)") == ""
    )


def test_a_file_gets_plain_lines():
    done = subprocess.run([sys.executable, "-c", WAIT], cwd=ROOT, capture_output=True, text=True)
    assert done.stdout == "It answers.\nover\n"
    assert re.fullmatch(r"(RabbitMQ is starting… \d+ s(, 3 of 4, 1 elsewhere)?\n)+", done.stderr), done.stderr


def test_a_notebook_shows_a_bar_that_is_gone_in_the_end(tmp_path):
    notebook = nbformat.v4.new_notebook(cells=[nbformat.v4.new_code_cell(WAIT)])
    client, shown = client_of(notebook, tmp_path), []
    with kernel_of(client, env=os.environ | {"PYTHONPATH": str(ROOT)}):
        process = client.process_message
        client.process_message = lambda message, *more: shown.append(message) or process(message, *more)
        client.execute_cell(notebook.cells[0], 0)
    updates = [one["content"]["data"] for one in shown if one["msg_type"] == "update_display_data"]
    assert re.match(
        r'<progress aria-label="RabbitMQ is starting… \d+ s"></progress>', updates[0]["text/html"]
    )
    assert 'value="3" max="4"' in updates[-2]["text/html"]
    assert set(updates[-1].values()) == {""}


def test_foreign_text_cannot_send_escape_sequences_to_the_terminal(capsys, monkeypatch):
    monkeypatch.setattr(progress, "SHORT_WAIT", 0)
    monkeypatch.setattr(sys.stderr, "isatty", lambda: True, raising=False)
    with progress.waiting("fetching \x1b[2J"):
        until(lambda: "fetching ·[2J" in capsys.readouterr().err, "the line")


def test_the_steps_of_a_program_are_printed(capfd, monkeypatch, tmp_path):
    monkeypatch.setattr(progress, "SHORT_WAIT", 0.05)
    monkeypatch.setattr(progress, "PLAIN_INTERVAL", 0.05)
    as_text = progress.Wait.__str__

    def let_the_program_end_after_its_step(wait):
        if wait.step:
            (tmp_path / "shown").touch()
        return as_text(wait)

    monkeypatch.setattr(progress.Wait, "__str__", let_the_program_end_after_its_step)
    program = (
        "import os, time\n"
        "print('Get:7 http://x bookworm/main amd64 erlang-base amd64 1:25.2 [8 kB]', flush=True)\n"
        "while not os.path.exists('shown'): time.sleep(0.01)"
    )
    command = [sys.executable, "-c", program]
    assert run_command.run(command, "Fetching", cwd=tmp_path, step=debian.describe_step)[0] == 0
    assert "downloading erlang-base" in capfd.readouterr().err


def test_a_parallel_commands_progress_is_printed_and_ctrl_c_ends_it(capfd, monkeypatch, tmp_path):
    monkeypatch.setattr(run_command, "_interrupted", threading.Event())
    pause = [sys.executable, "-c", "import sys, time; time.sleep(float(sys.argv[1]))"]
    gong = tmp_path / "gong"
    cook = "import pathlib, sys, time\nwhile not pathlib.Path(sys.argv[1]).exists(): time.sleep(0.05)"
    with run_command.beside(lambda: run_command.run([sys.executable, "-c", cook, str(gong)], "Cooking")):
        run_command.run([*pause, "0"], "Setting the table")
        gong.touch()
    said = capfd.readouterr().out
    assert "Cooking…" in said and said.index("Setting the table… ") < said.index("Cooking… ")
    threads = []

    def wait_forever():
        threads.append(threading.current_thread())
        run_command.run([*pause, "600"], "Waiting")

    with pytest.raises(KeyboardInterrupt), run_command.beside(wait_forever):
        (child,) = until(lambda: run_command._running[:], "the program")
        raise KeyboardInterrupt
    assert child.poll() is not None
    until(lambda: not threads[0].is_alive(), "the thread to end")  # or its last line lands in the next test


def test_a_wait_is_shown_in_the_context_of_its_caller(monkeypatch):
    """That's how a kernel knows which cell the progress belongs to."""
    cell = contextvars.ContextVar("cell", default="another cell")
    cell.set("this cell")
    seen = []
    monkeypatch.setattr(progress, "_show", lambda wait, over: seen.append(cell.get()))
    with progress.waiting("Working"):
        pass
    assert seen == ["this cell"]
