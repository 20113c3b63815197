"""A pytest plugin that fails a test if it reaches for a broker or a package index without a fixture for that.

During such a test, the environment leads to traps instead, so that the programs it starts are caught as well. The test
fails even if it swallows the error that a trap causes.
"""

import os
import shutil
import socket
import sys
import tempfile
import threading
from pathlib import Path

import pytest

from labkit.setup import find_programs
from support.runner.needs import BROKER, INSTALLATION, needs_of
from support.setup import fake_machine

# Where a client without an address looks, and where a contributor's broker may be.
DEFAULT_PORTS = (5672, 15672)
ADVICE = (
    "Request the fixture `broker` or `lab` for the lab's broker, `rabbitmq` to start a broker of the test's own, or"
    " `installation` to install packages."
)


class Tripwire:
    """The traps, and what the current test has reached for."""

    def __init__(self):
        self.is_armed = False
        self._attempts = []
        self._folder = Path(tempfile.mkdtemp(prefix="labkit-tripwire-"))
        self._started = self._folder / "started"
        broker = self._listen("connected to the lab's broker")
        index = self._listen("connected to the package index")
        self._traps = {
            "LABKIT_BROKER": "",
            "LABKIT_AMQP_URL": f"amqp://{broker}/%2F",
            "LABKIT_MANAGEMENT_URL": f"http://{broker}",
            "LABKIT_RABBITMQ_HOME": str(self._fake_rabbitmq()),
            "ERLANG_HOME": str(self._fake_erlang()),
            "PIP_INDEX_URL": f"http://{index}/simple",
        }
        self._originals = {name: os.environ.get(name) for name in self._traps}

    def _listen(self, attempt):
        """Return the address of a socket that records this attempt and hangs up."""
        server = socket.create_server(("127.0.0.1", 0))

        def accept():
            while True:
                connection, _ = server.accept()
                self._attempts.append(attempt)
                connection.close()

        threading.Thread(target=accept, name="tripwire", daemon=True).start()
        return f"127.0.0.1:{server.getsockname()[1]}"

    def _fake_rabbitmq(self):
        sbin = fake_machine.installed(self._folder, "4.2.0")
        server = sbin / f"rabbitmq-server{find_programs.SUFFIX}"
        first_line = "@echo off" if sys.platform == "win32" else "#!/bin/sh"
        server.write_text(f'{first_line}\necho > "{self._started}"\nexit 1\n', encoding="utf-8")
        server.chmod(0o755)
        return sbin.parent

    def _fake_erlang(self):
        """Return the folder of an Erlang that the lab accepts, but that has nothing to run."""
        erl = self._folder / "bin" / ("erl.exe" if sys.platform == "win32" else "erl")
        erl.parent.mkdir()
        erl.touch(0o755)
        return self._folder

    def _arm(self):
        self._attempts.clear()
        self._started.unlink(missing_ok=True)
        # A module's fixture may have set a variable for its other tests.
        for name, trap in self._traps.items():
            if os.environ.get(name) == self._originals[name]:
                os.environ[name] = trap
        self.is_armed = True
        connect = socket.socket.connect

        def checked_connect(client, address):
            # A test's stand-in for RabbitMQ takes the default ports if they are free.
            has_stand_in = os.environ.get("LABKIT_RABBITMQ_HOME") != self._traps["LABKIT_RABBITMQ_HOME"]
            if isinstance(address, tuple) and address[1] in DEFAULT_PORTS and not has_stand_in:
                self._attempts.append(f"connected to port {address[1]}")
                raise ConnectionRefusedError(ADVICE)
            connect(client, address)

        socket.socket.connect = checked_connect

    def _disarm(self):
        if self.is_armed:
            del socket.socket.connect  # which leaves the method that it inherits
            self.is_armed = False
        # This also removes a trap that a module's fixture has put back when it ended.
        for name, original in self._originals.items():
            if os.environ.get(name) == self._traps[name]:
                os.environ.pop(name)
                os.environ.update({} if original is None else {name: original})

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_protocol(self, item):
        if not needs_of(item) & {BROKER, INSTALLATION}:
            self._arm()
        try:
            return (yield)
        finally:
            self._disarm()

    @pytest.fixture(autouse=True)
    def _disarm_tripwire(self):
        """Disarm before the fixtures of the module and the session end, because they may have to stop a broker."""
        yield
        self._disarm()

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_call(self):
        try:
            return (yield)
        finally:
            attempts = {*self._attempts, *(["started RabbitMQ"] if self._started.exists() else [])}
            if self.is_armed and attempts:
                pytest.fail(f"This test {' and '.join(sorted(attempts))}. {ADVICE}")

    @pytest.hookimpl(tryfirst=True)
    def pytest_fixture_setup(self, fixturedef):
        if self.is_armed and fixturedef.argname in ("broker", "rabbitmq"):
            pytest.fail(
                f"This test asks for the fixture `{fixturedef.argname}` while it runs. Make it an argument."
            )

    def pytest_unconfigure(self):
        shutil.rmtree(self._folder, ignore_errors=True)
