"""`python worker.py` works in JupyterLab's terminals and in `labkit shell`, with every shell."""

import asyncio
import json
import os
import re
import select
import shutil
import ssl
import subprocess
import sys
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from urllib.parse import urlsplit

import pytest
import trustme
from support.base.servers import free_port, without_proxy
from support.commands.terminal import ROOT, variables
from support.runner.needs import how_to_install
from support.waiting import PATIENCE, until
from tornado import websocket

from labkit.commands.lessons import jupyter_servers, shell_command
from labkit.setup import lesson_copies

# A learner's program, which prints the folder of its Python, its working directory, the port of its broker, and where
# the metrics are.
PROGRAM = """
import json, os, pathlib, pika, sys
parameters = pika.URLParameters(os.environ.get("AMQP_URL", "amqp://nobody@localhost:1/"))
with pika.BlockingConnection(parameters) as connection:
    connection.channel().queue_declare("", exclusive=True)
where = os.path.dirname(sys.executable), os.getcwd(), parameters.port, os.environ.get("PROMETHEUS_URL")
print("@@" + json.dumps(where) + "@@")
"""
FOLDER_OF_PYTHON = os.path.dirname(sys.executable)  # noqa: PTH120 - as in the program
# What conda writes into such files: its own Python first.
POSIX_CONFIGURATION = 'export PATH="{folder}:$PATH"\nexport MINE_WAS_READ=yes\n'
OWN_CONFIGURATION = {
    ".bashrc": POSIX_CONFIGURATION,
    ".zshrc": POSIX_CONFIGURATION,
    ".config/fish/config.fish": 'set -gx PATH "{folder}" $PATH\nset MINE_WAS_READ yes\n',
    ".config/powershell/profile.ps1": '$env:PATH = "{folder}:$env:PATH"\n$MINE_WAS_READ = "yes"\n',
}
# fish and PowerShell wait for the terminal to answer these: what kind it is, and where its cursor is.
TERMINAL_ANSWERS = {"\x1b[0c": b"\x1b[?62c", "\x1b[6n": b"\x1b[1;1R"}


def found(text):
    """Return what the program has printed; None before that."""
    said = re.search(r"@@(\[.*?\])@@", text.replace("\r\n", ""))
    return said and json.loads(said[1])


@pytest.fixture
def program(tmp_path):
    path = tmp_path / "worker.py"
    path.write_text(PROGRAM)
    return path


@pytest.fixture
def jupyterlab(monkeypatch, tmp_path):
    """The address of a JupyterLab as ``labkit start`` runs it."""
    lesson_copies.Copies().refresh()
    with jupyter_servers.jupyterlab(None) as server:
        yield jupyter_servers.wait_until_ready(server)


@pytest.mark.timeout(200)
def test_a_program_in_a_terminal_of_jupyterlab_reaches_the_broker(jupyterlab, broker, program):
    address = urlsplit(jupyterlab)
    token = address.query.removeprefix("token=")
    for cwd, where in (({}, lesson_copies.MINE), ({"cwd": "notebooks"}, lesson_copies.NOTEBOOKS)):
        asked = urllib.request.Request(
            f"http://{address.netloc}/api/terminals",
            data=json.dumps(cwd).encode(),
            headers={"Authorization": f"token {token}"},
        )
        with without_proxy().open(asked, timeout=30) as answer:
            name = json.load(answer)["name"]
        said = typed(f"ws://{address.netloc}/terminals/websocket/{name}?token={token}", f"python {program}\r")
        assert found(said) == [
            FOLDER_OF_PYTHON,
            str(where),
            broker.parameters("test").port,
            broker.prometheus_url,
        ]
        assert "guest:guest" not in said.replace(str(program), "")


def typed(url, line):
    """Type a line into a terminal of JupyterLab; return the screen's text after the program's output."""
    screen = []

    async def converse():
        connection = await websocket.websocket_connect(url)
        await connection.write_message(json.dumps(["stdin", line]))
        while not found("".join(screen)):
            kind, *rest = json.loads(await connection.read_message())
            if kind == "stdout":
                screen.append(rest[0])
        connection.close()

    # In a thread: a browser's driver may have a loop running in this one.
    with ThreadPoolExecutor(1) as pool:
        pool.submit(asyncio.run, converse()).result(60)
    return "".join(screen)


@pytest.mark.parametrize("shell", ["bash", "zsh", "sh", "fish", "pwsh"])
def test_a_shell_uses_the_labs_python_although_the_users_files_put_another_first(
    shell, broker, program, tmp_path
):
    pty = pytest.importorskip("pty")
    path = shutil.which(shell)
    if path is None:
        pytest.skip(how_to_install(shell))
    (tmp_path / "python").write_text("#!/bin/sh\necho another python\n")
    (tmp_path / "python").chmod(0o755)
    for name, text in OWN_CONFIGURATION.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text.format(folder=tmp_path))
    home = {"HOME": tmp_path, "ZDOTDIR": None, "XDG_CONFIG_HOME": None}
    offline = {"POWERSHELL_UPDATECHECK": "Off", "POWERSHELL_TELEMETRY_OPTOUT": 1}
    environment = variables({"SHELL": path, "PS1": "", "LABKIT_AMQP_URL": broker.amqp_url} | home | offline)
    pid, terminal = pty.fork()
    if pid == 0:
        os.chdir(ROOT)
        os.execve(sys.executable, [sys.executable, "-m", "labkit", "shell"], environment)
    try:
        screen = []

        def shown(what):
            if select.select([terminal], [], [], 0)[0]:
                screen.append(os.read(terminal, 4096).decode(errors="replace"))
                for question, answer in TERMINAL_ANSWERS.items():
                    os.write(terminal, answer * screen[-1].count(question))
            return what("".join(screen))

        if shell == "pwsh":  # it doesn't run a line that was typed ahead
            until(lambda: shown(lambda text: re.search(r"PS /.*\x1b\[6n", text)), "its prompt")
        os.write(terminal, f"python {program}; echo read=$MINE_WAS_READ\r".encode())
        until(lambda: shown(lambda text: re.search("read=(yes)?\r", text)), lambda: f"its end: {screen}")
        text = "".join(screen)
        assert found(text) and found(text)[0] == FOLDER_OF_PYTHON, text
        assert shell == "sh" or "read=yes" in text
        os.write(terminal, b"exit\n")
    finally:
        os.close(terminal)
        until(lambda: os.waitpid(pid, os.WNOHANG)[0] == pid, "the end of the shell")


def test_celery_can_use_the_address_of_a_broker_with_an_authority_of_its_own(tmp_path, monkeypatch):
    """It refuses the option in which pika finds the authority. Other programs need the public authorities."""
    authority, url = tmp_path / "authority.pem", f"amqps://me:secret@127.0.0.1:{free_port()}/%2F"
    trustme.CA().cert_pem.write_to_path(authority)
    for name, value in {"BROKER": "remote", "AMQP_URL": url, "CA": authority}.items():
        monkeypatch.setenv(f"LABKIT_{name}", str(value))
    monkeypatch.setenv("LABKIT_HOME", str(tmp_path))
    found = shell_command.broker_address()
    assert found["AMQP_URL"] == url
    (ours,) = ssl.create_default_context(cafile=authority).get_ca_certs()
    trusted = ssl.create_default_context(cafile=found["SSL_CERT_FILE"]).get_ca_certs()
    assert ours in trusted and len(trusted) > 1


@pytest.mark.skipif(sys.platform == "win32", reason="It sends a POSIX signal.")
def test_ctrl_c_does_not_close_the_shell_on_windows():
    """There the shell is a child of ``labkit shell``, and the console sends Ctrl-C to both."""
    code = """import signal, sys, types
from labkit.commands import cli
from labkit.commands.lessons import shell_command
signal.signal(signal.SIGINT, signal.default_int_handler)
shell_command.sys = types.SimpleNamespace(platform="win32")
shell_command.broker_address = dict
shell_command.prepare_shell = lambda environment: ["sh", "-c", "kill -INT $PPID && exit 7"]
sys.exit(cli.main(["shell"]))"""
    assert subprocess.run([sys.executable, "-c", code], cwd=ROOT, timeout=PATIENCE).returncode == 7
