"""The name of a client whose connection has none."""

import os
import socket

import psutil
import pytest

from labkit.base.notebook import FOR_READERS_VARIABLE
from labkit.tap.names import name_of_command, program_on_port


@pytest.mark.parametrize(
    ("command", "name"),
    [
        ("java -cp .:amqp-client-5.16.0.jar:slf4j-api-1.7.36.jar Worker", "Worker"),
        ("java -Xmx1g --add-opens java.base/java.lang=ALL-UNNAMED com.example.jobs.Worker fast", "Worker"),
        ("java -jar target/worker-1.0.jar --fast", "worker-1.0.jar"),
        ("java -cp maven.jar org.codehaus.Launcher exec:java -Dexec.mainClass=com.example.Worker", "Worker"),
        ("python3 -W ignore worker.py", "worker.py"),
        ("python3.11 -u /home/ada/worker.py --fast", "worker.py"),
        ("python -m jobs.worker", "jobs.worker"),
        ("python3 -c import_pika", "python3"),
        ("python3 - amqp://guest:guest@127.0.0.1:5672/%2F", "python3"),
        ("python /venv/bin/celery -A tasks worker", "celery"),
        ("python /venv/bin/coverage run worker.py", "worker.py"),
        ("node -r dotenv/config worker.js", "worker.js"),
        ("nodejs --inspect src/worker.js", "worker.js"),
        ("deno run --allow-net worker.ts", "worker.ts"),
        ("ruby -I lib worker.rb", "worker.rb"),
        ("ruby3.1 -Ilib -rbundler/setup worker.rb", "worker.rb"),
        ("php8.2 -d memory_limit=1G worker.php", "worker.php"),
        ("dotnet Worker.dll", "Worker.dll"),
        ("/tmp/go-build1/exe/worker -fast", "worker"),
        (
            "beam.smp -- -root /usr/lib/erlang -progname erl -- -home /root -- -pa ebin -s worker start",
            "worker",
        ),
        (
            "beam.smp -- -home /root -- -noshell -s elixir start_cli -- -extra --no-halt worker.exs",
            "worker.exs",
        ),
        (
            "beam.smp -- -home /root -- -run escript start -- -- -extra bin/worker.escript fast",
            "worker.escript",
        ),
        ("beam.smp -- -progname erl -- -home /root -- -noshell -eval worker:start().", "erl"),
        ("mono --debug Worker.exe", "Worker.exe"),
        ("tclsh8.6 worker.tcl", "worker.tcl"),
        ("nodewatcher --all", "nodewatcher"),
        ("python3", "python3"),
        ("", ""),
    ],
)
def test_a_program_is_named_after_its_script_without_interpreter_and_options(command, name):
    assert name_of_command(command.split()) == name


def test_a_process_title_is_shortened_to_its_first_word():
    assert name_of_command(["[celeryd: celery@host:MainProcess]"]) == "celeryd"
    assert name_of_command(["sidekiq 7.0 jobs [0 of 5 busy]"]) == "sidekiq"


@pytest.mark.parametrize("refused", [False, True], ids=["all at once", "only one by one"])
def test_a_program_is_found_by_its_port_without_root(monkeypatch, refused):
    """On macOS only root may ask for the connections of all processes."""

    def refuse(**_):
        raise psutil.AccessDenied

    if refused:
        monkeypatch.setattr(psutil, "net_connections", refuse)
    with socket.create_server(("127.0.0.1", 0)) as server:
        port = server.getsockname()[1]
        with socket.create_connection(("127.0.0.1", port)) as client:
            client.sendall(b"AMQP")  # as every client has done when the tap looks it up
            assert program_on_port(client.getsockname()[1], port)[1] == os.getpid()


@pytest.mark.parametrize(("for_readers", "name"), [("", "this notebook"), ("1", "the lesson")])
def test_a_cells_own_connection_has_a_name_that_suits_its_readers(for_readers, name, monkeypatch):
    monkeypatch.setattr("labkit.tap.names.in_notebook", lambda: True)
    monkeypatch.setenv(FOR_READERS_VARIABLE, for_readers)
    with (
        socket.create_server(("127.0.0.1", 0)) as server,
        socket.create_connection(server.getsockname()) as client,
    ):
        assert program_on_port(client.getsockname()[1], server.getsockname()[1]).name == name
