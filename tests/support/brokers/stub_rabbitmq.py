"""A stub that listens on RabbitMQ's ports and sends its greeting, for tests of processes, ports and files.

It boots in a tenth of a second instead of five. Its settings are in its environment, as for the real one.

On Windows it has the real one's shape: batch files that run ``erl.exe`` as a child of cmd.exe. Its ``erl.exe`` and
``epmd.exe`` are copies of Python. Elsewhere, the tests use the real Erlang's epmd.
"""

import contextlib
import os
import re
import shutil
import signal
import socket
import struct
import sys
import threading
import time
from pathlib import Path

VERSION = "3.10.8"
# Environment variables: how long it takes until it listens, and what it prints if its boot has to fail.
BOOT_SECONDS, BOOT_ERROR = "STUB_BOOT_SECONDS", "STUB_BOOT_ERROR"
PROCESS_NAME = "STUB_PROCESS_NAME"  # the variable for its name on Linux
EMPTY = b"\0"  # a short string
METHOD, END = 1, b"\xce"
START, START_OK, TUNE, OPEN, CLOSE = (10, 10), (10, 11), (10, 30), (10, 40), (10, 50)
ANSWERS = {
    OPEN: ((10, 41), EMPTY),
    CLOSE: ((10, 51), b""),
    START_OK: (TUNE, struct.pack(">HIH", 2047, 131072, 60)),
    (20, 10): ((20, 11), struct.pack(">I", 0)),  # channel.open
    (20, 40): ((20, 41), b""),  # channel.close
    (90, 10): ((90, 11), b""),  # tx.select
}
STOP = b"init:stop()"  # what the stub's rabbitmqctl passes on to the distribution port
BATCH_FILE = """\
@echo off
setlocal
set STAR=%*
setlocal enabledelayedexpansion
"!ERLANG_HOME!\\bin\\erl.exe" -c "import stub_rabbitmq; stub_rabbitmq.{function}()" !STAR!
"""
# epmd is started without arguments, so Python has to find its work at startup.
SITE_CUSTOMIZE = """\
import sys, stub_rabbitmq
if sys.executable.endswith("epmd.exe"):
    stub_rabbitmq.port_mapper()
"""


def use(home: Path, monkeypatch, *, as_child: bool = False) -> None:
    """Install the stub in ``home``, and make it this machine's RabbitMQ."""
    monkeypatch.setenv("LABKIT_RABBITMQ_HOME", str(install(home, as_child=as_child)))
    if sys.platform == "win32":
        monkeypatch.setenv("ERLANG_HOME", str(home))


def install(home: Path, *, as_child: bool = False) -> Path:
    """Install the stub in ``home``, laid out like an unpacked RabbitMQ, for LABKIT_RABBITMQ_HOME.

    With ``as_child``, the script stays the server's parent, as it always does on Windows.
    """
    (home / "plugins" / f"rabbit-{VERSION}").mkdir(parents=True)
    (home / "sbin").mkdir()
    if sys.platform == "win32":
        _install_erlang(home / "bin")
        for script, function in (("rabbitmq-server.bat", "main"), ("rabbitmqctl.bat", "control")):
            (home / "sbin" / script).write_text(BATCH_FILE.format(function=function), encoding="ascii")
        return home
    command = f'"{sys.executable}" -I -S "{__file__}"'
    server = home / "sbin" / "rabbitmq-server"
    server.write_text(f"#!/bin/sh\n{command}\nexit\n" if as_child else f"#!/bin/sh\nexec {command}\n")
    server.chmod(0o755)
    rabbitmqctl = home / "sbin" / "rabbitmqctl"
    rabbitmqctl.write_text(f'#!/bin/sh\nexec {command} "$@"\n')
    rabbitmqctl.chmod(0o755)
    return home


def _install_erlang(folder: Path) -> None:
    python = Path(sys.base_prefix)
    folder.mkdir()
    for library in (*python.glob("python3*.dll"), *python.glob("vcruntime*.dll")):
        shutil.copy(library, folder)
    (folder / "sitecustomize.py").write_text(SITE_CUSTOMIZE, encoding="ascii")
    search_path = [python / "Lib", python / "DLLs", Path(__file__).parent, folder, "import site"]
    for name in ("erl", "epmd"):
        shutil.copy(python / "python.exe", folder / f"{name}.exe")
        (folder / f"{name}._pth").write_text("\n".join(map(str, search_path)), encoding="utf-8")


def port_mapper() -> None:
    """Occupy epmd's port."""
    with socket.create_server(("127.0.0.1", int(os.environ["ERL_EPMD_PORT"]))) as server:
        while True:
            server.accept()[0].close()


def control() -> None:
    """Act as rabbitmqctl: send the last argument to the node and print it."""
    with socket.create_connection(("127.0.0.1", int(os.environ["RABBITMQ_DIST_PORT"]))) as node:
        node.sendall(sys.argv[-1].encode())
        node.recv(1)
    print(sys.argv[-1], end="")


def obey(distribution: socket.socket) -> None:
    """Exit when ``control`` asks for it, and hang up on everyone else, such as the real ``erl_call``."""
    while True:
        with contextlib.suppress(OSError), distribution.accept()[0] as client:
            if STOP in client.recv(4096):
                client.sendall(b"\0")
                os._exit(0)


def table(**fields: str | bytes) -> bytes:
    """Return an AMQP table of strings, and of tables."""
    content = b""
    for name, value in fields.items():
        inner = isinstance(value, bytes)
        written = value if isinstance(value, bytes) else struct.pack(">I", len(value)) + value.encode()
        content += bytes([len(name)]) + name.encode() + (b"F" if inner else b"S") + written
    return struct.pack(">I", len(content)) + content


def frame(channel: int, method: tuple[int, int], arguments: bytes) -> bytes:
    payload = struct.pack(">HH", *method) + arguments
    return struct.pack(">BHI", METHOD, channel, len(payload)) + payload + END


def greeting() -> bytes:
    name = os.environ["RABBITMQ_NODENAME"]
    capability_fields = (
        b"\x12publisher_confirmst\1\x0abasic.nackt\1"  # without these, pika cannot enable confirms
    )
    capability_fields = struct.pack(">I", len(capability_fields)) + capability_fields
    about = table(
        product="RabbitMQ",
        version=VERSION,
        platform="Erlang/OTP 25",
        cluster_name=name,
        capabilities=capability_fields,
    )
    return frame(
        0, START, b"\0\x09" + about + struct.pack(">I", 5) + b"PLAIN" + struct.pack(">I", 5) + b"en_US"
    )


def converse(client: socket.socket) -> None:
    """Answer a client's methods until the client closes the connection."""
    with client, contextlib.suppress(OSError, struct.error), client.makefile("rb") as incoming:
        incoming.read(8)
        client.sendall(greeting())
        while True:
            kind, channel, size = struct.unpack(">BHI", incoming.read(7))
            payload = incoming.read(size + 1)
            if kind == METHOD and (answer := ANSWERS.get(struct.unpack(">HH", payload[:4]))):
                client.sendall(frame(channel, *answer))


def main() -> None:
    """Listen on the ports of the configuration until it is told to stop."""
    if sys.platform == "linux":  # this name lets the lab find a node whose state file was lost
        Path("/proc/self/comm").write_text(os.environ.get(PROCESS_NAME, "beam.smp"))
    conf = Path(os.environ["RABBITMQ_CONFIG_FILE"]).read_text(encoding="utf-8")
    ports = [int(port) for port in re.findall(r"(?:port = |127\.0\.0\.1:)(\d+)", conf)]
    amqp = int(re.findall(r"listeners\.tcp\.1 = 127\.0\.0\.1:(\d+)", conf)[0])
    # A handler in Python would miss a signal that arrives just before the stub blocks.
    signal.signal(signal.SIGTERM, signal.SIG_DFL)
    time.sleep(float(os.environ.get(BOOT_SECONDS, 0)))
    if error := os.environ.get(BOOT_ERROR):
        sys.exit(error)
    others = []
    try:
        for port in set(ports) - {amqp}:
            others.append(socket.create_server(("127.0.0.1", port)))
        distribution = socket.create_server(("127.0.0.1", int(os.environ["RABBITMQ_DIST_PORT"])))
        listening = socket.create_server(("127.0.0.1", amqp))
    except OSError:
        sys.exit("Failed to start Ranch listener: eaddrinuse")
    threading.Thread(target=obey, args=(distribution,), daemon=True).start()
    print("  ##  ##\n  ##  ##      RabbitMQ\n  ##########\n\n  Starting broker... completed.", flush=True)
    while True:
        threading.Thread(target=converse, args=(listening.accept()[0],), daemon=True).start()


if __name__ == "__main__":
    if sys.argv[1:]:
        control()
    else:
        main()
